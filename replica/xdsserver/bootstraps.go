package xdsserver

import (
	"net/netip"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"

	"github.com/federator/federator/mesh/egressxds"
	"github.com/federator/federator/xds/ir"
)

// Bootstrap is what the bootstrap of an Envoy says about it.
type Bootstrap struct {
	Identity, Node string
	Address        netip.Addr
	// IsOld is true for that of an earlier release, and NoSignals if it also sends no golden signals.
	IsOld, NoSignals bool
	// OutOfMemory is when its predecessor was killed for lack of memory, or zero.
	OutOfMemory time.Time
}

// notableBootstrap returns nil unless the client is an Envoy whose bootstrap is old, or tells of a kill. The gateways
// between networks and those for egress send no signals, and have no version.
func (c *client) notableBootstrap(node *corev3.Node) *Bootstrap {
	isEgress := node.GetMetadata().GetFields()[egressxds.MetadataKey] != nil
	if node.GetUserAgentName() != "envoy" || c.Identity == c.server.GatewayIdentity() || isEgress {
		return nil
	}
	b := &Bootstrap{Identity: c.Identity, Node: c.node, Address: c.Address, NoSignals: !c.Signals}
	b.IsOld = ir.BootstrapVersionOf(node) < ir.SaturationBootstrap                                                  // nothing since then is worth a restart
	b.OutOfMemory, _ = time.Parse(time.RFC3339, node.GetMetadata().GetFields()[ir.OutOfMemoryKey].GetStringValue()) // usually absent
	if !b.IsOld && b.OutOfMemory.IsZero() {
		return nil
	}
	return b
}

// NotableBootstraps returns those of the connected Envoys that are old or tell of a kill, the oldest stream first.
func (s *Server) NotableBootstraps() (all []Bootstrap) {
	for _, c := range s.connected() {
		if b := c.bootstrap.Load(); b != nil {
			all = append(all, *b)
		}
	}
	return all
}
