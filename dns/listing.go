package dns

import (
	"encoding/binary"
	"net/netip"
	"slices"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/locality"
)

// listing is a prepared answer that lists endpoints: SRV records, or the addresses of a name below active.ZONE. It is immutable.
// Consumers such as HAProxy and Prometheus treat the answer as the membership of the service, so it must not change while the
// service does not. The records therefore have a fixed order (see [listingBuilder.order]), and an answer that cannot hold all of
// them holds the first ones.
type listing struct {
	key      listingKey
	records  []byte // whole records, owned by the query's name
	ends     []int  // the offset of the end of each record
	targets  []srvTarget
	counters []counterIDs
	weights  srvWeights // empty unless the records are SRV records of endpoints
}

// listingKey tells the listings of one table apart.
type listingKey struct {
	qtype  uint16
	active bool         // the name is below active.ZONE, which lists only endpoints that get traffic
	port   catalog.Port // the zero value stands for all ports
}

// srvTarget is an address record for the additional section. Its owner is the target name
// at an offset of the listing's records.
type srvTarget struct {
	offset int
	record []byte
}

// srvAddress is an address of a target.
type srvAddress struct {
	name string
	ip   netip.Addr
}

// srvWeightOffset is the offset of the weight in an SRV record, after the owner, the fixed fields and the priority.
const srvWeightOffset = 2 + 10 + 2

// appendSRV adds one SRV record, and those addresses of its target that are not in seen.
// One target may have several ports.
func (l *listing) appendSRV(r *listedRecord, weight uint16, ttl uint32, seen map[srvAddress]bool) {
	l.records = appendRecordHeader(put16(l.records, pointerToQuestion), typeSRV, ttl, 6+len(r.name)) // 6: priority, weight, port
	l.records = put16(put16(put16(l.records, int(r.priority)), int(weight)), int(r.number))
	for _, a := range r.addresses {
		if one := (srvAddress{string(r.name), a}); !seen[one] {
			seen[one] = true
			l.targets = append(l.targets, srvTarget{len(l.records), appendAddress(put16(nil, pointerToQuestion), a, ttl)})
		}
	}
	l.records = append(l.records, r.name...)
	l.ends = append(l.ends, len(l.records))
}

// listingFor returns the listing that a query asks for. It is built at the first query.
func (w *worker) listingFor(snapshot *snapshot, name *node, t *table) *listing {
	key := listingKey{qtype: w.q.qtype, active: name.active, port: name.port}
	var cached []*listing
	old := t.listings.Load()
	if old != nil {
		cached = *old
	}
	for _, l := range cached {
		if l.key == key {
			return l
		}
	}
	b := listingBuilder{key: key, service: name.service.service, tallyIndex: name.service.tallyIndex, zone: w.s.zone, ttl: name.service.ttl}
	l := b.build(func(port uint16) locality.Resolution { return name.service.resolve(snapshot, t.key, port) })
	next := append(slices.Clip(cached), l)
	t.listings.CompareAndSwap(old, &next) // if another worker was faster, a later query builds it again
	return l
}

// list answers with as many records of a listing as fit, and then with the addresses of
// their targets.
func (w *worker) list(l *listing) {
	n := w.recordLimit(len(l.ends))
	truncated := n > 0 && len(w.out)+l.ends[n-1] > w.limit
	if truncated {
		n, _ = slices.BinarySearch(l.ends, w.limit-len(w.out)+1) // the number of records that end within the limit
		w.truncate()
	}
	w.an = n // the record count of the answer section
	w.listed = l.counters
	if n == 0 {
		return
	}
	at := len(w.out)
	w.out = append(w.out, l.records[:l.ends[n-1]]...)
	if n < len(l.weights.records) { // some SRV records are left out
		w.reweigh(l, w.out[at:], n)
	}
	if truncated {
		return
	}
	const maxPointerOffset = 0x3fff // a compression pointer has 14 bits
	for _, target := range l.targets {
		owner := at - w.base + target.offset // the offset of the target's name in the message, which begins at w.base
		if target.offset >= l.ends[n-1] || owner > maxPointerOffset || len(w.out)+len(target.record) > w.limit {
			break
		}
		w.out = retarget(w.out, target.record, owner)
		w.ar++ // the record count of the additional section
	}
}

// reweigh overwrites the weights of the first n SRV records, so that each locality keeps
// its share although some of its endpoints are left out.
func (w *worker) reweigh(l *listing, records []byte, n int) {
	start := 0
	for i, weight := range w.weigher.weigh(&l.weights, n, l.key.active) {
		binary.BigEndian.PutUint16(records[start+srvWeightOffset:], weight)
		start = l.ends[i]
	}
}

// recordLimit returns how many of n records the sender of the query accepts.
func (w *worker) recordLimit(n int) int {
	if w.q.edns && w.q.do { // recursive resolvers set the DO bit
		return min(n, maxResolverRecords)
	}
	return min(n, maxRecords)
}

// truncate tells a client that asked over UDP to ask again over TCP. An answer over TCP
// is never marked: there is no larger transport, and resolvers treat the mark as an error.
func (w *worker) truncate() {
	if !w.tcp {
		w.flags |= flagTC
	}
}
