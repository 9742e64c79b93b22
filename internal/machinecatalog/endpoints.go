package machinecatalog

import (
	"maps"
	"net/netip"
	"slices"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/sidecar"
)

// The endpoints are covered by networks of these sizes. The first call to any address in them needs a replica, so they are small.
const coverIPv4, coverIPv6 = 24, 64

// endpoints indexes those of this network that a program may dial by their own addresses, and that are not simply
// outside: the endpoints with a sidecar, and those of services without a virtual address.
type endpoints struct {
	byService map[catalog.ServiceName]listing
	byAddress map[netip.AddrPort][]endpoint
	covers    map[netip.Prefix]int
	stale     bool
	ranges    []netip.Prefix
}

// listing is what one service has added to the index.
type listing struct {
	// sets are those that it was read from. A change of health keeps them.
	sets      []*catalog.EndpointSet
	endpoints map[endpoint]bool
}

// endpoint is one TCP port of an endpoint. account is empty without a sidecar.
type endpoint struct {
	at      netip.AddrPort
	service catalog.ServiceName
	account string
}

func newEndpoints() endpoints {
	return endpoints{
		byService: map[catalog.ServiceName]listing{},
		byAddress: map[netip.AddrPort][]endpoint{},
		covers:    map[netip.Prefix]int{},
		stale:     true,
	}
}

// set reads a service, which may be nil, and returns the addresses that have changed.
func (x *endpoints) set(name catalog.ServiceName, s *catalog.Service, topology *catalog.Topology, force bool) (changed []netip.Addr) {
	old, next := x.byService[name], listing{sets: setsOf(s)}
	if !force && slices.Equal(old.sets, next.sets) {
		return nil
	}
	next.endpoints = endpointsOf(s, topology)
	for e := range next.endpoints {
		if !old.endpoints[e] {
			x.byAddress[e.at] = append(x.byAddress[e.at], e)
			x.count(e.at.Addr(), 1)
			changed = append(changed, e.at.Addr())
		}
	}
	for e := range old.endpoints {
		if !next.endpoints[e] {
			x.remove(e)
			changed = append(changed, e.at.Addr())
		}
	}
	x.byService[name] = next
	if s == nil {
		delete(x.byService, name)
	}
	return changed
}

func (x *endpoints) remove(e endpoint) {
	x.byAddress[e.at] = slices.DeleteFunc(x.byAddress[e.at], func(other endpoint) bool { return other == e })
	if len(x.byAddress[e.at]) == 0 {
		delete(x.byAddress, e.at)
	}
	x.count(e.at.Addr(), -1)
}

func setsOf(s *catalog.Service) (sets []*catalog.EndpointSet) {
	if s == nil {
		return nil
	}
	for _, b := range s.Backends {
		sets = append(sets, b.Set)
	}
	return sets
}

func endpointsOf(s *catalog.Service, topology *catalog.Topology) map[endpoint]bool {
	if s == nil {
		return nil
	}
	found, dialedDirectly := map[endpoint]bool{}, !hasVirtualAddress(s)
	for _, b := range s.Backends {
		if topology.Remote(b.Region) {
			continue
		}
		for i := range b.Set.Endpoints {
			e := &b.Set.Endpoints[i]
			if e.Sidecar == "" && !dialedDirectly || !e.Address.IsValid() || e.Address.IsLoopback() {
				continue
			}
			for _, p := range b.Set.Ports {
				if p.Protocol == catalog.TCP {
					found[endpoint{netip.AddrPortFrom(e.Address, e.PortNumber(p)), s.Name, e.Sidecar}] = true
				}
			}
		}
	}
	return found
}

func (x *endpoints) count(address netip.Addr, n int) {
	bits := coverIPv6
	if address.Is4() {
		bits = coverIPv4
	}
	cover, before := netip.PrefixFrom(address, bits).Masked(), len(x.covers)
	x.covers[cover] += n
	if x.covers[cover] == 0 {
		delete(x.covers, cover)
	}
	x.stale = x.stale || len(x.covers) != before
}

// rebuildRanges reports whether the ranges have changed.
func (x *endpoints) rebuildRanges() bool {
	if !x.stale {
		return false
	}
	before := x.ranges
	x.ranges = sidecar.FewRanges(append(slices.Collect(maps.Keys(x.covers)), sidecar.VirtualNetwork()))
	x.stale = false
	return !slices.Equal(before, x.ranges)
}

// destination answers for a real address. Any namespace can list any address, but only for itself can it say
// that there is a sidecar.
func (x *endpoints) destination(at netip.AddrPort) (d sidecar.Destination) {
	for _, e := range x.byAddress[at] {
		d.Kind = sidecar.Direct
		if e.account != "" {
			d.Servers = append(d.Servers, e.service.Namespace+"/"+e.account)
		}
	}
	slices.Sort(d.Servers)
	d.Servers = slices.Compact(d.Servers)
	return d
}
