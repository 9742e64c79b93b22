package dns

import (
	"cmp"
	"net/netip"
	"slices"

	"github.com/gaissmai/bart"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/lists"
)

// localityID numbers a client locality for as long as the server lives.
type localityID uint32

// clusterID numbers a cluster for as long as the server lives. It is 0 for an unknown cluster.
type clusterID uint32

// localities numbers client localities and clusters, for the keys of prepared answers. Only the catalog's watcher uses it.
type localities struct {
	ids      map[catalog.Locality]localityID
	names    []catalog.Locality
	clusters []string // indexed by clusterID - 1
}

func (l *localities) clusterID(name string) clusterID {
	if name == "" {
		return 0
	}
	l.clusters = lists.AppendNew(l.clusters, name)
	return clusterID(slices.Index(l.clusters, name) + 1)
}

func (l *localities) id(at catalog.Locality) localityID {
	id, ok := l.ids[at]
	if !ok {
		id = localityID(len(l.names))
		if l.ids == nil {
			l.ids = map[catalog.Locality]localityID{}
		}
		l.ids[at] = id
		l.names = append(l.names, at)
	}
	return id
}

// clients maps client addresses to localities. It is immutable.
type clients struct {
	own    clientLocation // the location of clients that are in no announced network
	table  bart.Table[clientLocation]
	v4, v6 edges
	// podZone is [Config.PodZone], and zones has the location for each of its results.
	podZone func(netip.Addr) (zone string, inside bool)
	zones   map[string]clientLocation
}

// clientLocation is the locality of the clients in one network.
type clientLocation struct {
	at      localityID
	cluster clusterID
	inside  bool // the network belongs to the replica's own cluster
}

// edges are the sorted addresses at which the longest match can change: the first address of each
// prefix, and the first one after it.
type edges []netip.Addr

// newClients indexes the client networks of all clusters. If this cluster and another announce the same network, this one wins.
func newClients(own localityID, cond *catalog.Conditions, cfg *Config, ids *localities) *clients {
	local := cmp.Or(cfg.LocalCluster, cfg.Cluster) // the replica's cluster; cfg.Cluster is set only on Kubernetes
	c := &clients{own: clientLocation{at: own, cluster: ids.clusterID(local)}}
	announcers := cond.NetworkClusters(local) // the cluster that announces each network
	locations := make(map[netip.Prefix]clientLocation, len(cond.Prefixes))
	for p, at := range cond.Prefixes {
		locations[p.Masked()] = clientLocation{at: ids.id(at), cluster: ids.clusterID(announcers[p.Masked()])}
	}
	inZone := func(zone string) clientLocation {
		return clientLocation{at: ids.id(catalog.Locality{Region: cfg.Own.Region, Zone: zone}), cluster: c.own.cluster, inside: true}
	}
	c.podZone = cfg.PodZone
	c.zones = map[string]clientLocation{"": inZone("")}
	for _, p := range cond.Networks[cfg.Cluster] {
		c.zones[p.Zone] = inZone(p.Zone)
		locations[p.Prefix.Masked()] = c.zones[p.Zone]
	}
	for p, loc := range locations {
		if !p.IsValid() {
			continue
		}
		c.table.Insert(p, loc)
		familyEdges := &c.v6
		if p.Addr().Is4() {
			familyEdges = &c.v4
		}
		*familyEdges = append(*familyEdges, p.Addr())
		if after := lastOf(p).Next(); after.IsValid() {
			*familyEdges = append(*familyEdges, after)
		}
	}
	for _, familyEdges := range []*edges{&c.v4, &c.v6} {
		slices.SortFunc(*familyEdges, netip.Addr.Compare)
		*familyEdges = slices.Compact(*familyEdges)
	}
	return c
}

// lastOf returns the highest address of a prefix.
func lastOf(p netip.Prefix) netip.Addr {
	b := p.Addr().AsSlice()
	for i := p.Bits(); i < len(b)*8; i++ {
		b[i/8] |= 0x80 >> (i % 8)
	}
	a, _ := netip.AddrFromSlice(b)
	return a
}

// clientInfo is what the server has found out about the sender of a query.
type clientInfo struct {
	at      localityID
	cluster clusterID
	shared  bool   // the sender may be a resolver that many clients share
	inside  bool   // the sender is in the replica's own cluster
	scope   int    // the number of bits of the client subnet that the answer depends on (RFC 7871)
	key     uint64 // a hash of the client's address, which seeds the choice of its answer
}

// locate looks up a sender by its client subnet if ecs is set, and otherwise by its address.
// resolver is true for a configured resolver. Its answer counts as shared, unless its subnet identifies a known client network.
func (c *clients) locate(ecs netip.Prefix, from netip.Addr, resolver bool) clientInfo {
	if ecs.IsValid() && ecs.Bits() > 0 {
		if ecs.IsSingleIP() {
			if loc, ok := c.locatePod(ecs.Addr()); ok {
				return clientInfo{at: loc.at, cluster: loc.cluster, inside: true, scope: ecs.Bits(), key: hashAddr(ecs.Addr())}
			}
		}
		loc, ok := c.table.LookupPrefix(ecs)
		if !ok {
			loc = c.own
		}
		scope := c.scope(ecs.Addr())
		return clientInfo{at: loc.at, cluster: loc.cluster, shared: !ok, inside: loc.inside, scope: scope, key: hashAddr(ecs.Addr())}
	}
	loc, ok := c.locatePod(from)
	if !ok {
		loc, ok = c.table.Lookup(from)
	}
	if !ok {
		loc = c.own
	}
	return clientInfo{at: loc.at, cluster: loc.cluster, shared: !ok || resolver, inside: loc.inside, key: hashAddr(from)}
}

// locatePod looks up a pod or node of the replica's own cluster.
func (c *clients) locatePod(a netip.Addr) (clientLocation, bool) {
	if c.podZone == nil {
		return clientLocation{}, false
	}
	zone, inside := c.podZone(a)
	if !inside {
		return clientLocation{}, false
	}
	if loc, announced := c.zones[zone]; announced {
		return loc, true
	}
	return c.zones[""], true
}

// scope returns the ECS scope of an address: the length of a prefix in which all addresses have the same locality.
func (c *clients) scope(a netip.Addr) int {
	if _, announced := c.table.Lookup(a); !announced && c.podZone != nil {
		return a.BitLen() // the next address may be a pod
	}
	familyEdges := c.v6
	if a.Is4() {
		familyEdges = c.v4
	}
	i, found := slices.BinarySearchFunc(familyEdges, a, netip.Addr.Compare)
	if found {
		i++
	}
	// The prefix must exclude the nearest address on each side that may have another locality, so it needs one bit more than it has in
	// common with either.
	scope := 0
	if i > 0 && familyEdges[i-1].Prev().IsValid() {
		scope = commonBits(a, familyEdges[i-1].Prev()) + 1
	}
	if i < len(familyEdges) {
		scope = max(scope, commonBits(a, familyEdges[i])+1)
	}
	return scope
}

// commonBits counts the leading bits that two addresses of a family share.
func commonBits(a, b netip.Addr) int {
	x, y := a.As16(), b.As16()
	n := 0
	for n < 128 && (x[n/8]^y[n/8])&(0x80>>(n%8)) == 0 {
		n++
	}
	if a.Is4() {
		n -= 96 // As16 puts the same 96 bits in front of every IPv4 address
	}
	return n
}

// senders is a set of networks.
type senders struct{ set *bart.Lite }

func newSenders(prefixes ...netip.Prefix) senders {
	s := senders{new(bart.Lite)}
	for _, p := range prefixes {
		if p.IsValid() {
			s.set.Insert(p.Masked())
		}
	}
	return s
}

func (s senders) has(a netip.Addr) bool { return s.set.Lookup(a) }
