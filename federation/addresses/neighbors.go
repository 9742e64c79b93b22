package addresses

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/peering/enroll"
)

const (
	// neighborTimeout limits all connections to the workloads of other regions together.
	neighborTimeout = 3 * time.Second
	// maxNeighborsNamed is how many clusters a warning names before it counts the rest.
	maxNeighborsNamed = 3
)

// TryNetwork returns warnings about the network of a region that this replica has just created by joining. A new network needs
// a gateway. In an existing network, this machine must reach sample endpoints of the other regions' clusters, its "neighbors".
func (j JoinTrial) TryNetwork(ctx context.Context, a *enroll.Result) []string {
	self := j.Self
	self.Network = a.Network
	inSameNetwork := func(r catalog.Replica) bool { return r.Region != self.Region && r.Network == self.Network }
	switch {
	case !a.Founding: // the region existed before this replica joined
		return nil
	case !slices.ContainsFunc(a.Directory, inSameNetwork):
		return []string{fmt.Sprintf("network %s is new, and needs a gateway before its workloads and those of other networks can call each other; start the agent, and then see `federator gateway bootstrap --help`", self.NetworkName())}
	}
	ctx, cancel := context.WithTimeout(ctx, neighborTimeout)
	defer cancel()
	return neighborWarnings(self, a.Neighbors, unreachedNeighbors(ctx, a.Neighbors, connect))
}

// connect opens and closes a TCP connection, and sends nothing.
func connect(ctx context.Context, to netip.AddrPort) error {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", to.String())
	if err == nil {
		_ = conn.Close()
	}
	return err
}

// unreachedNeighbors describes each cluster in which none of the endpoints accepts a connection.
func unreachedNeighbors(ctx context.Context, neighbors []enroll.Neighbor, connect func(context.Context, netip.AddrPort) error) (unreached []string) {
	errs := make([][]error, len(neighbors))
	var attempts sync.WaitGroup
	for i, n := range neighbors {
		errs[i] = make([]error, len(n.Endpoints))
		for k, endpoint := range n.Endpoints {
			attempts.Go(func() { errs[i][k] = connect(ctx, endpoint) })
		}
	}
	attempts.Wait()
	for i, n := range neighbors {
		if len(errs[i]) > 0 && !slices.Contains(errs[i], nil) {
			unreached = append(unreached, fmt.Sprintf("cluster %s of %s (%v)", n.Cluster, n.Region, errs[i][0]))
		}
	}
	return unreached
}

// neighborWarnings returns one warning if the new region does not seem to lie in its network.
func neighborWarnings(self catalog.Replica, neighbors []enroll.Neighbor, unreached []string) []string {
	var overlapping, findings []string
	for _, n := range neighbors {
		if len(n.Prefixes) > 0 { // Prefixes has only those that contain this replica's address
			overlapping = append(overlapping, fmt.Sprintf("%s of cluster %s of %s", n.Prefixes[0], n.Cluster, n.Region))
		}
	}
	if len(unreached) > 0 {
		findings = append(findings, "this machine cannot connect to the healthy endpoints that it tried in "+brief.List(unreached, maxNeighborsNamed))
	}
	if len(overlapping) > 0 {
		findings = append(findings, "the address of this machine lies in the client prefix "+brief.List(overlapping, maxNeighborsNamed))
	}
	if len(findings) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("region %s is in network %s, whose workloads connect to each other directly, but %s. "+
		"If the workloads have no route to each other or use the same addresses, run `federator region delete %[1]s` in another region, "+
		"and join again with an empty data directory, a new token and --network NAME",
		self.Region, self.NetworkName(), strings.Join(findings, ", and "))}
}
