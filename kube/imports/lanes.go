package imports

import (
	"cmp"
	"net/netip"
	"slices"

	discoveryv1 "k8s.io/api/discovery/v1"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/locality"
)

// This file lists endpoints of other networks, which pods cannot reach directly. It uses three words:
//   - A slot is a small number that a cluster gives each of its endpoints. The endpoints of a large service share slots.
//   - A lane is a pair of ports on every local gateway that forwards to one slot and service port.
//   - An entrance is a gateway's address with a lane's port. A slice lists it in place of the endpoint.
//
// All endpoints of an EndpointSlice have the same ports, so each slot needs a slice of its own.
//
// Slices always use the first port of a slot's lane. The second one exists to make xDS clients reconnect,
// but kube-proxy never moves a connection, so changing ports would only cost writes.

// topology returns the federation's networks, or nil if it has none.
func (in *Input) topology() *catalog.Topology {
	if in.Conditions == nil {
		return nil
	}
	return in.Conditions.Topology
}

// spansNetworks reports whether a cluster in another network exports the service or one of its versions.
func (in *Input) spansNetworks() bool {
	t := in.topology()
	return t.Separate() && slices.ContainsFunc(locality.AllBackends(in.Service), func(b catalog.Backend) bool { return t.Remote(b.Region) })
}

// splitByProtocol moves the ports that gateways cannot carry into classes of their own, so that they fail over within this network
// only. A class is a group of ports that the same endpoints serve.
func (in *Input) splitByProtocol(classes []portClass) []portClass {
	if in.Service.Headless || len(in.Service.Ports) == 0 || !in.spansNetworks() {
		return classes
	}
	var tunnelled, direct []portClass
	for _, class := range classes {
		tcp, other := portClass{service: class.service}, portClass{service: class.service, directOnly: true}
		for _, i := range class.ports {
			if in.Service.Ports[i].Protocol == catalog.TCP {
				tcp.ports = append(tcp.ports, i)
			} else {
				other.ports = append(other.ports, i)
			}
		}
		if len(tcp.ports) > 0 {
			tunnelled = append(tunnelled, tcp)
		}
		if len(other.ports) > 0 {
			direct = append(direct, other)
		}
	}
	return append(tunnelled, direct...)
}

// laneOf returns the first port of the lane from a port of the class to a remote endpoint, or 0 if
// no lane is open. index is that of the service's port.
func (in *Input) laneOf(e *locality.Endpoint, class portClass, index int) uint16 {
	if entrances := in.entrancesOf(e, class, index); len(entrances) > 0 {
		return entrances[0].Port() &^ 1 // the first port of the pair is the even one
	}
	return 0
}

// entrancesOf returns the address of a remote endpoint's lane on every usable gateway, the preferred gateway first.
func (in *Input) entrancesOf(e *locality.Endpoint, class portClass, index int) []netip.AddrPort {
	return e.Remote.Entrances(in.remotePort(e, class, index), catalog.MaxGateways)
}

// remotePort returns the port of a remote endpoint's own service to which a port of the class leads.
func (in *Input) remotePort(e *locality.Endpoint, class portClass, index int) uint16 {
	if class.split != 0 { // the endpoint belongs to a backend of the split, whose port may differ
		return e.Remote.ServicePort
	}
	return in.Service.Ports[index].Number
}

// entrance is how one remote endpoint is listed.
type entrance struct {
	// at is the gateway's address, with the lane of the first service port that has an open one. All ports use that gateway.
	at netip.AddrPort
	// gateways are the addresses of all local gateways that reach the endpoint.
	gateways []netip.Addr
	// shared is true if other endpoints have the same lane.
	shared bool
}

// assignEntrances gives each remote endpoint an entrance in the chooser's address family.
//
// kube-proxy counts an address and port only once, so endpoints that share a slot use different
// gateways. If there are too few, the remaining endpoints get no entrance and are left out before
// the shares are computed. They still get traffic through their slot.
func (c *chooser) assignEntrances(in *Input, class portClass) {
	if in.topology() == nil {
		return
	}
	type candidate struct {
		scored
		serves bool
	}
	byLane, gateways := map[uint16][]candidate{}, map[uint16][]netip.Addr{}
	for at := range c.localities {
		for i := range at.Endpoints {
			e := &at.Endpoints[i]
			if lane, usable := c.firstLane(in, class, e); len(usable) > 0 {
				byLane[lane] = append(byLane[lane], candidate{scored{e, c.score(e)}, at.Weight > 0 && e.Weight > 0})
				gateways[lane] = usable
			}
		}
	}
	c.entrances = map[*locality.Endpoint]*entrance{}
	for lane, candidates := range byLane {
		slices.SortFunc(candidates, func(a, b candidate) int {
			return cmp.Or(btoi(b.serves)-btoi(a.serves), compareScored(a.scored, b.scored)) // serving endpoints first
		})
		usable := gateways[lane]
		for i := range min(len(candidates), len(usable)) {
			c.entrances[candidates[i].Endpoint] = &entrance{at: netip.AddrPortFrom(usable[i], lane), gateways: usable, shared: len(candidates) > 1}
		}
	}
}

// firstLane returns the first open lane to an endpoint, and the gateways of the chooser's family that
// offer it. There are none if the endpoint is in this network.
func (c *chooser) firstLane(in *Input, class portClass, e *locality.Endpoint) (lane uint16, gateways []netip.Addr) {
	for i := 0; e.Remote != nil && lane == 0 && i < len(class.ports); i++ {
		for _, at := range in.entrancesOf(e, class, class.ports[i]) {
			lane = at.Port() &^ 1 // the even port of the pair
			if at.Addr().Is4() == c.ipv4 && listable(at.Addr()) {
				gateways = append(gateways, at.Addr())
			}
		}
	}
	return lane, gateways
}

// listings holds what the existing slices list. The values are true for ready endpoints.
type listings struct {
	// targets has the port of a lane for an entrance, and port 0 for an endpoint in this network.
	targets map[netip.AddrPort]bool
	lanes   map[uint16]bool
}

func listingsOf(have []*discoveryv1.EndpointSlice) listings {
	l := listings{targets: map[netip.AddrPort]bool{}}
	for _, s := range have {
		ports := []uint16{0}
		if s.Labels[LabelSourceNetwork] != "" {
			ports = portNumbers(s.Ports)
		}
		for i := range s.Endpoints {
			for _, port := range ports {
				l.add(netip.AddrPortFrom(addressOf(&s.Endpoints[i]), port), value(s.Endpoints[i].Conditions.Ready))
			}
		}
	}
	return l
}

func (l *listings) add(target netip.AddrPort, ready bool) {
	l.targets[target] = l.targets[target] || ready
	if lane := target.Port(); lane != 0 {
		if l.lanes == nil {
			l.lanes = map[uint16]bool{}
		}
		l.lanes[lane] = l.lanes[lane] || ready
	}
}

func portNumbers(ports []discoveryv1.EndpointPort) []uint16 {
	return lists.Map(ports, func(p discoveryv1.EndpointPort) uint16 { return uint16(value(p.Port)) })
}

// wasListed reports whether the existing slices list an eligible endpoint, and whether as ready. A
// change of gateways does not change the answer for an endpoint that has a lane of its own.
func (c *chooser) wasListed(e *locality.Endpoint) (listed, ready bool) {
	switch entrance := c.entrances[e]; {
	case entrance == nil:
		ready, listed = c.listed.targets[netip.AddrPortFrom(e.Address, 0)]
	case entrance.shared:
		ready, listed = c.listed.targets[entrance.at]
	default:
		ready, listed = c.listed.lanes[entrance.at.Port()]
	}
	return listed, ready
}

// workingTargets adds the targets that lead to the layout's ready endpoints, in the form of
// [listings]. A lane works on every gateway that reaches its region, not only on the preferred one.
func (l *layout) workingTargets(targets map[netip.AddrPort]bool) {
	for _, addr := range l.addrs {
		switch m := l.members[addr]; {
		case !m.ready:
		case m.entrance == nil:
			targets[netip.AddrPortFrom(addr, 0)] = true
		default:
			for _, lane := range portNumbers(l.ports) {
				for _, gateway := range m.entrance.gateways {
					targets[netip.AddrPortFrom(gateway, lane)] = true
				}
			}
		}
	}
}
