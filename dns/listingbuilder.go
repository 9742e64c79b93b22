package dns

import (
	"cmp"
	"hash/fnv"
	"net/netip"
	"slices"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/locality"
)

// listingBuilder builds a [listing], the prepared answer that lists a service's endpoints for clients in one locality.
type listingBuilder struct {
	key        listingKey
	service    *catalog.Service
	tallyIndex *tallyIndex
	zone       []byte // wire form with the root label
	ttl        uint32

	exposed map[string][]catalog.Port // the listed ports, as each cluster exposes them
	groups  []groupShare              // the traffic share of each locality, from which SRV weights follow
	records []*listedRecord
	byID    map[recordID]*listedRecord
}

// listedRecord is one record of a listing. Endpoints that have the same target name and
// port number share a record: the two addresses of one hostname, or one address in two
// clusters.
type listedRecord struct {
	name      []byte // the SRV target; nil for an address record
	number    uint16
	priority  uint16
	addresses []netip.Addr
	counters  []counterIDs
	recordShare
	at   catalog.Locality
	rank int // the record's position within its locality
}

// recordID identifies an SRV record by name and number, and an address record by address.
type recordID struct {
	name    string
	number  uint16
	address netip.Addr
}

// candidate is an endpoint that a listing may contain.
type candidate struct {
	*locality.Endpoint
	hash uint64
}

// build builds the listing. resolve resolves the service with the traffic split of a TCP port; 0 selects no particular port.
func (b *listingBuilder) build(resolve func(port uint16) locality.Resolution) *listing {
	b.byID = map[recordID]*listedRecord{}
	b.addPorts(resolve)
	b.order()
	l := &listing{key: b.key}
	for _, r := range b.records {
		for _, n := range r.counters {
			l.counters = lists.AppendNew(l.counters, n)
		}
	}
	l.counters = b.tallyIndex.combine(l.counters)
	if b.key.qtype == typeSRV {
		b.writeSRV(l)
		return l
	}
	for _, r := range b.records {
		l.records = appendAddress(put16(l.records, pointerToQuestion), r.addresses[0], b.ttl)
		l.ends = append(l.ends, len(l.records))
	}
	return l
}

func (b *listingBuilder) writeSRV(l *listing) {
	l.weights.groups = b.groups
	for _, r := range b.records {
		l.weights.records = append(l.weights.records, r.recordShare)
	}
	seen := map[srvAddress]bool{}
	for i, weight := range new(weigher).weigh(&l.weights, len(b.records), b.key.active) {
		l.appendSRV(b.records[i], weight, b.ttl, seen)
	}
}

// addPorts adds the records of the listed ports. An SRV record names a port, so each port can
// follow a split of its own.
func (b *listingBuilder) addPorts(resolve func(port uint16) locality.Resolution) {
	ports := b.service.Ports
	if b.key.port != (catalog.Port{}) {
		ports = []catalog.Port{b.key.port}
	}
	add := func(number uint16, ports ...catalog.Port) {
		res := resolve(number)
		if b.key.qtype != typeSRV {
			res, _ = forFamily(res, b.key.qtype) // moves the shares of localities that lack this address family
		}
		b.exposed = b.exposedPorts(ports)
		b.addLocalities(&res)
	}
	if b.key.qtype != typeSRV || b.service.Headless || len(b.service.Versions) == 0 { // no port has its own traffic split
		add(0, ports...)
		return
	}
	for _, p := range ports {
		if p.Protocol == catalog.TCP {
			add(p.Number, p)
		} else {
			add(0, p) // no split applies, because this port has none
		}
	}
}

// portCount returns how many of the listed ports an endpoint has.
func (b *listingBuilder) portCount(c candidate) int {
	if c.Port != 0 { // the service was resolved for a single port
		return 1
	}
	return len(b.exposed[c.Cluster])
}

// exposedPorts returns, by cluster, those of the ports that the cluster exposes.
func (b *listingBuilder) exposedPorts(ports []catalog.Port) map[string][]catalog.Port {
	exposed := map[string][]catalog.Port{}
	for _, backend := range b.service.Backends {
		if backend.Set == nil {
			continue
		}
		for _, port := range ports {
			if p, ok := backend.Set.Exposes(port); ok {
				exposed[backend.Set.Cluster] = append(exposed[backend.Set.Cluster], p)
			}
		}
	}
	return exposed
}

// addLocalities adds the localities that get traffic now at priority 0. Unless the name
// is below active.ZONE, each standby tier follows with a priority of its own.
func (b *listingBuilder) addLocalities(res *locality.Resolution) {
	for i := range res.Priorities {
		for j := range res.Priorities[i].Localities {
			if l := &res.Priorities[i].Localities[j]; l.Weight > 0 {
				b.addLocality(0, l, l.Weight)
			}
		}
	}
	priority := uint16(1)
	for i := 0; !b.key.active && i < len(res.Priorities) && len(b.records) < maxRecords; i++ {
		standsBy := false
		for j := range res.Priorities[i].Localities {
			if l := &res.Priorities[i].Localities[j]; l.Weight == 0 { // on standby; Configured is its share regardless of health
				standsBy = b.addLocality(priority, l, max(1, l.Configured)) || standsBy
			}
		}
		if standsBy {
			priority++
		}
	}
}

// addLocality adds the records of a locality, and reports whether any of its endpoints can serve.
func (b *listingBuilder) addLocality(priority uint16, l *locality.Locality, weight uint32) bool {
	candidates, total := b.candidates(l)
	if len(candidates) == 0 {
		return total > 0 // endpoints may serve, but none has the queried port or address family
	}
	counters := b.tallyIndex.counterIDs(b.service.Name, l) // they count answers for drill reports
	group, first := len(b.groups), len(b.records)          // the indexes of this locality's group and first record
	b.groups = append(b.groups, groupShare{priority: priority})
	for _, c := range candidates {
		share := float64(weight) * float64(c.Weight) / float64(total)
		if len(b.records)-first >= maxRecords { // no answer has room for the endpoint, but its locality keeps the share
			b.groups[group].share += share * float64(b.portCount(c))
			continue
		}
		for _, id := range b.recordIDs(c) {
			r := b.byID[id]
			if r == nil {
				r = &listedRecord{name: []byte(id.name), number: id.number, priority: priority, at: l.Locality, rank: len(b.records) - first}
				r.group = group
				b.byID[id] = r
				b.records = append(b.records, r)
			}
			if r.priority == priority { // a record that another priority already lists gains no weight
				r.share += share
				b.groups[r.group].share += share
			}
			r.counters = lists.AppendNew(r.counters, counters)
			r.addresses = lists.AppendNew(r.addresses, c.address())
		}
	}
	return true
}

// candidates returns the endpoints of a locality that belong in the listing, ordered by a
// hash of their names, and the total weight of all its endpoints that serve. The order
// of two endpoints therefore stays the same when others are added or removed.
func (b *listingBuilder) candidates(l *locality.Locality) (list []candidate, total uint64) {
	for i := range l.Endpoints {
		c := candidate{Endpoint: &l.Endpoints[i]}
		total += uint64(c.Weight)
		wanted := b.portCount(c) > 0
		if b.key.qtype != typeSRV {
			wanted = familyOf(c.address()) == b.key.qtype
		}
		if wanted && c.Weight > 0 && c.Address.IsValid() {
			c.hash = b.hash(c)
			list = append(list, c)
		}
	}
	slices.SortFunc(list, func(x, y candidate) int {
		if x.hash != y.hash {
			return cmp.Compare(x.hash, y.hash)
		}
		return cmp.Or(cmp.Compare(x.Cluster, y.Cluster), cmp.Compare(x.ID, y.ID))
	})
	return list, total
}

// hash has no seed, because every replica must order endpoints alike.
func (b *listingBuilder) hash(c candidate) uint64 {
	if b.service.Headless && c.Hostname != "" {
		h := fnv.New64a()
		h.Write([]byte(c.Hostname + "." + c.Cluster))
		return mix64(h.Sum64(), 0)
	}
	return mix64(hashAddr(c.address()), 0)
}

// order sorts the records by priority and keeps as many as an answer may have. Within a
// priority the localities take turns, so that a short answer has endpoints of each. An
// endpoint that comes or goes thus replaces at most one other in an answer of any length.
func (b *listingBuilder) order() {
	slices.SortStableFunc(b.records, func(x, y *listedRecord) int {
		return cmp.Or(cmp.Compare(x.priority, y.priority), cmp.Compare(x.rank, y.rank), x.at.Compare(y.at))
	})
	b.records = b.records[:min(len(b.records), maxRecords)]
}

// recordIDs returns the records of an endpoint: its address, or one SRV record for each
// distinct number that the listed ports have there.
func (b *listingBuilder) recordIDs(c candidate) (ids []recordID) {
	if b.key.qtype != typeSRV {
		return []recordID{{address: c.address()}}
	}
	name := string(b.target(c))
	if c.Port != 0 {
		return []recordID{{name: name, number: c.Port}}
	}
	for _, p := range b.exposed[c.Cluster] {
		ids = lists.AppendNew(ids, recordID{name: name, number: c.PortNumber(p)})
	}
	return ids
}

// target returns the name of an endpoint in wire form.
func (b *listingBuilder) target(c candidate) []byte {
	n := packLabel(nil, endpointLabel(b.service, c.Endpoint.Endpoint))
	if b.service.Headless {
		n = packName(n, c.Cluster)
	}
	n = packLabel(packLabel(n, b.service.Name.Name), b.service.Name.Namespace)
	return append(packLabel(n, "svc"), b.zone...)
}

func (c candidate) address() netip.Addr { return c.Address.Unmap().WithZone("") }
