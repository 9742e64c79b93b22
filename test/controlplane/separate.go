//go:build linux

package controlplane

import (
	"context"
	"fmt"
	"net"
	"os"
)

// separationRules returns the nftables rules of a node with [Options.SeparateNetworks]. Packets
// for the pods of other clusters are dropped, and pods reach everything else from the node's address.
func (c *Cluster) separationRules() string {
	var drops string
	for _, other := range c.world.Clusters {
		if other.plan.pods != c.plan.pods {
			drops += fmt.Sprintf("ip daddr %s drop\n", other.plan.pods)
		}
	}
	return fmt.Sprintf(`table ip separate {
chain filter { type filter hook postrouting priority filter;
%s}
chain translate { type nat hook postrouting priority srcnat;
ip saddr %s ip daddr != %[2]s oifname %[3]q masquerade
}
}
`, drops, c.plan.pods, nodeLink)
}

// OpenNetwork returns the network namespace of the cluster's node.
func (c *Cluster) OpenNetwork() (*os.File, error) { return c.nodes[0].openNetwork() }

// Dial connects from the cluster's node to an IP address and port. It reaches the cluster's own
// pods and Services, even with [Options.SamePodCIDR].
func (c *Cluster) Dial(ctx context.Context, network, address string) (conn net.Conn, err error) {
	namespace, err := c.OpenNetwork()
	if err != nil {
		return nil, err
	}
	defer namespace.Close()
	err = inside(namespace, func() (err error) {
		conn, err = new(net.Dialer).DialContext(ctx, network, address)
		return err
	})
	return conn, err
}
