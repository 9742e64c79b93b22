package machinecatalog

import (
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/dataplane/sidecar"
	"github.com/federator/federator/internal/lists"
)

// The endpoints are covered by networks of these sizes. The first call to any address in them needs a replica, so they are small.
const coverIPv4, coverIPv6 = 24, 64

// endpoints indexes those of this network that a program may dial by their own addresses, and that are not simply
// outside: the endpoints with a sidecar, and those of services without a virtual address.
type endpoints struct {
	peers     *sidecar.Peers
	byService map[catalog.ServiceName]listing
	// direct counts the services without a virtual address that list a port.
	direct map[netip.AddrPort]int
	covers map[netip.Prefix]int
	stale  bool
	ranges []netip.Prefix
	// changed has the addresses that have changed since the last call of take.
	changed []netip.Addr
}

// listing is what one service has added to the index.
type listing struct {
	// sets are those that it was read from. A change of health keeps them.
	sets   []*catalog.EndpointSet
	direct map[netip.AddrPort]bool
}

func newEndpoints() *endpoints {
	x := &endpoints{
		byService: map[catalog.ServiceName]listing{},
		direct:    map[netip.AddrPort]int{},
		covers:    map[netip.Prefix]int{},
		stale:     true,
	}
	x.peers = sidecar.NewPeers(func(p sidecar.Peer, present bool) { x.note(p.At.Addr(), present) })
	return x
}

// set reads a service, which may be nil.
func (x *endpoints) set(name catalog.ServiceName, s *catalog.Service, topology *catalog.Topology, force bool) {
	old := x.byService[name]
	next := listing{sets: setsOf(s)}
	if !force && slices.Equal(old.sets, next.sets) {
		return
	}
	backends := sidecar.InNetwork(s, topology)
	x.peers.Set(name, backends, func(*catalog.EndpointSet, sidecar.Peer) bool { return true }, time.Now())
	if s != nil && !HasVirtualAddress(s) {
		next.direct = portsOf(backends)
	}
	for at := range next.direct {
		if !old.direct[at] {
			addCount(x.direct, at, true)
			x.note(at.Addr(), true)
		}
	}
	for at := range old.direct {
		if !next.direct[at] {
			addCount(x.direct, at, false)
			x.note(at.Addr(), false)
		}
	}
	x.byService[name] = next
	if s == nil {
		delete(x.byService, name)
	}
}

func setsOf(s *catalog.Service) []*catalog.EndpointSet {
	if s == nil {
		return nil
	}
	return lists.Map(s.Backends, func(b catalog.Backend) *catalog.EndpointSet { return b.Set })
}

func portsOf(backends []catalog.Backend) map[netip.AddrPort]bool {
	found := map[netip.AddrPort]bool{}
	for _, b := range backends {
		for i := range b.Set.Endpoints {
			for _, at := range sidecar.TCPPorts(b.Set, &b.Set.Endpoints[i]) {
				found[at] = true
			}
		}
	}
	return found
}

// note records that a port of an address was added or removed.
func (x *endpoints) note(address netip.Addr, present bool) {
	bits := coverIPv6
	if address.Is4() {
		bits = coverIPv4
	}
	before := len(x.covers)
	addCount(x.covers, netip.PrefixFrom(address, bits).Masked(), present)
	x.stale = x.stale || len(x.covers) != before
	x.changed = append(x.changed, address)
}

func addCount[K comparable](counts map[K]int, key K, present bool) {
	switch {
	case present:
		counts[key]++
	case counts[key] > 1:
		counts[key]--
	default:
		delete(counts, key)
	}
}

// take adds what has changed since its last call.
func (x *endpoints) take(out *sidecar.Changes) {
	out.Addresses = append(out.Addresses, x.changed...)
	x.changed = nil
	if !x.stale {
		return
	}
	before := x.ranges
	x.ranges = sidecar.FewRanges(append(slices.Collect(maps.Keys(x.covers)), sidecar.VirtualNetwork()))
	x.stale = false
	if !slices.Equal(before, x.ranges) {
		out.Pods = append(out.Pods, sidecar.EveryMachine())
	}
}

// destination answers for a real address. Any namespace can list any address, but only for itself can it say
// that there is a sidecar.
func (x *endpoints) destination(at netip.AddrPort) (d sidecar.Destination) {
	if x.direct[at] > 0 {
		d.Kind = sidecar.Direct
	}
	return x.peers.Encrypt(at, d)
}
