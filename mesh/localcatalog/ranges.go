package localcatalog

import (
	"maps"
	"net/netip"
	"slices"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/dataplane/sidecar"
)

// A sidecar asks a replica before its first call to an address in the ranges, and forwards all other calls at once. An
// address that lies in no declared network is therefore covered by a network around it, whose size is a trade-off. A wide
// one makes calls to its other addresses depend on a replica. A narrow one changes the configuration of every sidecar
// more often, and a sidecar that has lost its replica would call a new neighbour in plaintext instead of waiting.
type coverSize struct{ ipv4, ipv6 int }

var (
	// Cluster IPs are spread over a network of their own.
	serviceCover = coverSize{16, 56}
	// Pods without a declared network get their addresses from those of a cloud, which also has databases.
	podCover = coverSize{24, 80}
	// The neighbours of an external address are outside.
	externalCover = coverSize{32, 128}
)

// ranges covers all known addresses with a few networks.
type ranges struct {
	services, clients []netip.Prefix
	// addresses counts the users of each address, and covers those of the networks that are not declared.
	addresses map[coveredAddress]int
	covers    map[netip.Prefix]int
	stale     bool
	list      []netip.Prefix
}

// coveredAddress is an address to cover.
type coveredAddress struct {
	address netip.Addr
	size    coverSize
}

func (a coveredAddress) cover() netip.Prefix {
	bits := a.size.ipv6
	if a.address.Is4() {
		bits = a.size.ipv4
	}
	return netip.PrefixFrom(a.address, bits).Masked()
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
				networks.add(p.Prefix)
			}
		}
	}
	r.declare(&r.clients, slices.Collect(maps.Keys(networks)))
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

// count adds or removes one user of the address of a pod, or of an external address.
func (r *ranges) count(address netip.Addr, external, present bool) {
	a := coveredAddress{address, podCover}
	if external {
		a.size = externalCover
	}
	r.countAddress(a, present)
}

func (r *ranges) countAddress(a coveredAddress, present bool) {
	n := -1
	if present {
		n = 1
	}
	addCount(r.addresses, a, n)
	r.countCover(a, n)
}

func (r *ranges) countCover(a coveredAddress, n int) {
	if isWithin(r.services, a.address) || isWithin(r.clients, a.address) {
		return
	}
	before := len(r.covers)
	addCount(r.covers, a.cover(), n)
	r.stale = r.stale || len(r.covers) != before
}

// isWithin searches the result of [sidecar.Outermost], which may have a network for each node.
func isWithin(networks []netip.Prefix, address netip.Addr) bool {
	i, found := slices.BinarySearchFunc(networks, address, func(p netip.Prefix, a netip.Addr) int { return p.Addr().Compare(a) })
	return found || i > 0 && networks[i-1].Contains(address)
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
