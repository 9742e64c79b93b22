package localcatalog

import (
	"maps"
	"net/netip"
	"slices"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/sidecar"
)

// The addresses of pods and Services are covered by networks of these sizes. A new node or pod then rarely
// adds one, which would change the configuration of every sidecar.
const coverIPv4, coverIPv6 = 16, 56

// ranges covers all known addresses with a few networks.
type ranges struct {
	services, clients []netip.Prefix
	// addresses counts the users of each address, and covers those of the networks that are not declared.
	addresses map[coveredAddress]int
	covers    map[netip.Prefix]int
	stale     bool
	list      []netip.Prefix
}

// coveredAddress is an address to cover. An external one covers only itself, because its neighbours are
// outside, and calls to them should not depend on a replica.
type coveredAddress struct {
	address  netip.Addr
	external bool
}

func newRanges() ranges {
	return ranges{addresses: map[coveredAddress]int{}, covers: map[netip.Prefix]int{}}
}

// SetServiceRanges replaces the networks from which cluster IPs are assigned.
func (c *Catalog) SetServiceRanges(networks []netip.Prefix) {
	c.update(func() { c.ranges.declare(&c.ranges.services, networks) })
}

// Ranges implements [sidecar.Directory].
func (c *Catalog) Ranges() []netip.Prefix {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.ranges.list
}

// setClientNetworks declares the pod networks of the clusters. A single address is that of a node.
func (r *ranges) setClientNetworks(byCluster map[string][]catalog.ClientPrefix) {
	networks := set[netip.Prefix]{}
	for _, prefixes := range byCluster {
		for _, p := range prefixes {
			if !p.Prefix.IsSingleIP() {
				networks.add(cover(p.Prefix))
			}
		}
	}
	r.declare(&r.clients, slices.Collect(maps.Keys(networks)))
}

func cover(p netip.Prefix) netip.Prefix {
	bits := coverIPv6
	if p.Addr().Is4() {
		bits = coverIPv4
	}
	return netip.PrefixFrom(p.Addr(), min(bits, p.Bits())).Masked()
}

func (r *ranges) declare(list *[]netip.Prefix, networks []netip.Prefix) {
	networks = sidecar.Outermost(slices.Clone(networks))
	if slices.Equal(*list, networks) {
		return
	}
	*list, r.covers, r.stale = networks, map[netip.Prefix]int{}, true
	for a, n := range r.addresses {
		r.countCover(a, n)
	}
}

// count adds or removes one user of an address.
func (r *ranges) count(address netip.Addr, external, present bool) {
	a, n := coveredAddress{address, external}, -1
	if present {
		n = 1
	}
	addCount(r.addresses, a, n)
	r.countCover(a, n)
}

func (r *ranges) countCover(a coveredAddress, n int) {
	contains := func(p netip.Prefix) bool { return p.Contains(a.address) }
	if slices.ContainsFunc(r.services, contains) || slices.ContainsFunc(r.clients, contains) {
		return
	}
	network := netip.PrefixFrom(a.address, a.address.BitLen())
	if !a.external {
		network = cover(network)
	}
	before := len(r.covers)
	addCount(r.covers, network, n)
	r.stale = r.stale || len(r.covers) != before
}

func addCount[K comparable](counts map[K]int, k K, n int) {
	counts[k] += n
	if counts[k] == 0 {
		delete(counts, k)
	}
}

// rebuild reports whether the list has changed.
func (r *ranges) rebuild() bool {
	if !r.stale {
		return false
	}
	r.stale = false
	next := sidecar.FewRanges(slices.Concat(r.services, r.clients, slices.Collect(maps.Keys(r.covers))))
	if slices.Equal(r.list, next) {
		return false
	}
	r.list = next
	return true
}
