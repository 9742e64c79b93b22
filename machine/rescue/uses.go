package rescue

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"

	"github.com/federator/federator/catalog"
)

// Use is one port of an endpoint. Several share an address if their pods are in several services, or behind one lane of a gateway.
type Use struct {
	Service catalog.ServiceName
	// Port is that of the service.
	Port                  uint16
	Region, Cluster, Zone string
	State                 State
	// Pod is the address of the endpoint in its own network, if it is a pod.
	Pod netip.Addr
}

// Stranded returns the addresses whose connections may be reset. Each has the mildest state of its uses, because a connection to it
// may belong to any of them.
func Stranded(c *catalog.Catalog) map[netip.AddrPort]State {
	states := map[netip.AddrPort]State{}
	cond := c.Conditions()
	mayStrand := func(s *catalog.Service) bool {
		return slices.ContainsFunc(s.Backends, func(b catalog.Backend) bool {
			_, isDetoured := cond.Detours[b.Region]
			return b.Stale || isDetoured || cond.Reach[b.Region] == catalog.Out || s.Deposes(b.Region, cond)
		})
	}
	services := c.Services()
	if !slices.ContainsFunc(services, mayStrand) {
		return states
	}
	for _, s := range services {
		for address, uses := range UsesOf(s, cond) {
			for _, u := range uses {
				states[address] = min(cmp.Or(states[address], Lost), u.State)
			}
		}
	}
	maps.DeleteFunc(states, func(_ netip.AddrPort, state State) bool { return state < Detoured })
	return states
}

// UsesOf returns those of the TCP ports of a service, which may be nil.
func UsesOf(s *catalog.Service, c *catalog.Conditions) map[netip.AddrPort][]Use {
	uses := map[netip.AddrPort][]Use{}
	if s == nil {
		return uses
	}
	for i := range s.Backends {
		b := &s.Backends[i]
		states := statesOf(s, b, c)
		for e := range b.WithWithheld() {
			u := Use{Service: s.Name, Region: b.Region, Cluster: b.Set.Cluster, Zone: e.Zone, State: Serving}
			if len(states) > 0 { // those in maintenance come last, and are left alone
				u.State = states[0]
				states = states[1:]
			}
			if cmp.Or(e.Origin, b.Set.Source) == "kube" {
				u.Pod = e.Address
			}
			for _, p := range b.Set.Ports {
				u.Port = p.Number
				for _, address := range addressesOf(b, e, p, c) {
					uses[address] = append(uses[address], u)
				}
			}
		}
	}
	return uses
}

// addressesOf returns where the region's clients reach a port of an endpoint: at its own address, or on its lane of each local gateway.
func addressesOf(b *catalog.Backend, e *catalog.Endpoint, p catalog.Port, c *catalog.Conditions) (addresses []netip.AddrPort) {
	if p.Protocol != catalog.TCP {
		return nil
	}
	if !c.Topology.Remote(b.Region) {
		if number := e.PortNumber(p); number != 0 {
			return []netip.AddrPort{netip.AddrPortFrom(e.Address, number)}
		}
		return nil
	}
	lane := b.Lanes.Number(p.Number, e.Slot)
	if pool := c.Topology.PoolOf(c.Region); pool != nil && lane != 0 {
		for _, g := range pool.Gateways {
			addresses = append(addresses, netip.AddrPortFrom(g.Address, lane), netip.AddrPortFrom(g.Address, lane+1))
		}
	}
	return addresses
}
