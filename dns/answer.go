package dns

import (
	"encoding/binary"
	mathrand "math/rand/v2"
	"net/netip"
	"slices"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/locality/follow/completeness"
)

// Every answer keeps these invariants:
//
//   - A pod never gets an address at which the service's port is closed. For the plain name it gets the clusterset IP, or
//     endpoints that listen at the service's ports, or nothing. A sender that may be a pod is treated like one.
//   - NXDOMAIN and an empty answer mean that there is none. What is not known yet gets REFUSED.
//   - An answer from data that may be old has an extended error that says so.
//   - No answer has an address of another network.
//   - A repeated query does not allocate, and never reads the catalog. That for a name which exists takes no lock.

// peer is the sender of a query, and the transport that it used.
type peer struct {
	from  netip.Addr // unmapped, without a zone
	local netip.Addr // the address that received the query
	tcp   bool
}

// worker turns query packets into responses for a socket, one at a time. It reuses its fields, so that answers do not allocate.
type worker struct {
	s     *Server
	stats *stats
	rand  mathrand.PCG
	// The current second, how many packets have arrived in it, and how many of them the fast parser ([query.scan]) declined.
	second           uint32
	packets, unusual uint64
	outdated         bool // the copy of the local region may be old; see [worker.checkAge]

	// doubt is set instead of a response if the answer must wait, which it never does if impatient is true; see wait.go.
	doubt     <-chan struct{}
	impatient bool

	q query
	// from is the query's sender. If that is a configured resolver, the program that asks is known only if it is trusted.
	from                  netip.Addr
	isResolver, isTrusted bool
	picks                 picks
	listed                []counterIDs // the counters to increment after an answer from a listing
	weigher               weigher
	// The remaining fields hold the response that is being built.
	out   []byte
	base  int // the offset of the message in out
	limit int // the maximum length of out, which leaves room for the OPT record
	tcp   bool
	flags uint16
	rcode int
	ede   int // the extended DNS error (RFC 8914), or edeNone
	scope int // the scope length for the client subnet option (RFC 7871)
	// provisional marks a negative answer that a new export or endpoint would turn into records.
	provisional bool
	an, ns, ar  int // the numbers of records in the answer, authority and additional sections
}

// answer appends the response to a packet to out, or nothing if the packet is not a query.
func (w *worker) answer(packet []byte, p peer, out []byte) []byte {
	w.doubt = nil
	switch {
	case !isQuery(packet):
		w.stats.dropped.Add(1)
		return out
	case w.q.scan(packet):
		return w.respond(p, out)
	}
	return w.answerUnusual(packet, p, out)
}

// respond appends the response to the valid query w.q.
func (w *worker) respond(p peer, out []byte) []byte {
	w.begin(p, out)
	if w.q.question != nil {
		w.resolve(p)
	}
	if w.doubt != nil {
		return out
	}
	w.finish(p)
	w.stats.count(w.q.qtype, w.rcode, w.flags&flagTC != 0)
	return w.out
}

// begin starts the response with an empty header, which finish fills in, and the question as it was asked.
func (w *worker) begin(p peer, out []byte) {
	w.base = len(out)
	w.tcp = p.tcp
	w.flags, w.rcode, w.ede, w.scope = 0, rcodeOK, edeNone, 0
	w.an, w.ns, w.ar = 0, 0, 0
	w.provisional = false
	size := maxMessage
	if !p.tcp {
		size = min(maxUDP, w.q.size)
	}
	w.limit = w.base + size - w.optSize()
	w.out = append(out, make([]byte, headerLen)...)
	w.out = append(w.out, w.q.question...)
}

func (w *worker) resolve(p peer) {
	q, s := &w.q, w.s
	below := q.labels - s.zoneLabels // the number of labels in front of the zone
	switch {
	case q.qtype == typeOPT:
		w.rcode = rcodeFormat
	case q.qclass != classIN || below < 0 || string(q.name[q.starts[below]:q.nameLen]) != string(s.zone):
		w.rcode, w.ede = rcodeRefused, edeNotAuthoritative
		if w.hasServiceForm() {
			w.countUnknown()
		}
	case q.qtype == typeAXFR || q.qtype == typeIXFR:
		w.rcode, w.ede = rcodeRefused, edeNotSupported
	default:
		snapshot := s.snapshot.Load()
		if snapshot == nil {
			w.rcode, w.ede = rcodeRefused, edeNotReady
			return
		}
		if s.public != nil {
			w.resolvePublic(snapshot, p, relativeName{q: q, count: below})
		} else {
			w.resolveNode(snapshot, p, s.find(snapshot, relativeName{q: q, count: below}))
		}
		if known := &snapshot.known; w.outdated || known.Missing || len(known.Unconfirmed) > 0 {
			w.qualify(known)
		}
		if w.rcode == rcodeName {
			w.countUnknown()
		}
	}
}

// resolveNode answers a query about a name of the zone.
func (w *worker) resolveNode(snapshot *snapshot, p peer, name node) {
	var ecs netip.Prefix
	sets := w.s.resolverSets.Load()
	w.from = p.from
	w.isTrusted = sets.trusted.has(p.from)
	w.isResolver = w.isTrusted || sets.resolvers.has(p.from)
	if w.isTrusted {
		ecs = w.q.ecs.prefix
	}
	client := snapshot.clients.locate(ecs, p.from, w.isResolver)
	// Only UDP senders can be spoofed. Unless the sender is a configured resolver, shared means that its network is unknown.
	if !p.tcp && !w.isResolver && client.shared && !w.admit(p) {
		return
	}
	w.flags |= flagAA
	zoneAt := headerLen + int(w.q.starts[w.q.labels-w.s.zoneLabels]) // the zone's offset in the question, for name compression
	switch name.kind {
	case nodeApex:
		w.apex(zoneAt, p.local)
	case nodeVersion:
		w.version()
	case nodeXDS:
		w.xds()
	case nodeNameServer:
		w.an = w.nameServerAddresses(headerLen, p.local, w.q.qtype)
	case nodeService, nodePort, nodeEndpoint:
		w.scope = client.scope
		w.service(snapshot, name, client)
	case nodeNone:
		w.rcode = rcodeName
		w.provisional = w.s.mayAppear(relativeName{q: &w.q, count: w.q.labels - w.s.zoneLabels}, snapshot.known.MissingClusters)
		if snapshot.conditions.Isolated {
			w.ede = edeStaleNX
		}
	}
	if w.q.qtype == typeANY && name.kind > nodeEmpty && w.rcode == rcodeOK { // the kinds after nodeEmpty have records
		w.answerANY()
	}
	if w.isEmpty() {
		w.ns++
		w.out = w.s.appendSOA(w.out, zoneAt, zoneAt, w.negativeTTL())
	}
}

// negativeTTL keeps a provisional answer out of caches. While the replicas are down, CoreDNS would serve it instead of the
// addresses that it has seen since. The other negative answers must be cached, because a client waits for them too.
func (w *worker) negativeTTL() uint32 {
	if w.provisional {
		return 0
	}
	return w.s.ttl
}

// isEmpty reports whether the answer says that there are no records.
func (w *worker) isEmpty() bool { return w.an == 0 && w.flags&flagTC == 0 && w.rcode != rcodeRefused }

// admit applies the rate limit to unknown clients. A client above the limit gets no records, but a
// cookie or the TC bit, so that it can retry.
func (w *worker) admit(p peer) bool {
	s := w.s
	if s.limit.allow(p.from, s.second.Load(), s.limitSeed) {
		return true
	}
	if w.q.cookie != nil && s.cookies.valid(w.q.cookie, p.from, s.clock()) {
		return true
	}
	w.stats.limited.Add(1)
	if w.q.cookie != nil {
		w.rcode = rcodeBadCookie
		return false
	}
	w.flags |= flagTC
	return false
}

// service answers for a service, one of its ports or one of its endpoints.
func (w *worker) service(snapshot *snapshot, name node, client clientInfo) {
	if (client.inside || snapshot.known.Cluster != completeness.Current) && w.answerPod(name, client, &snapshot.known) {
		w.countLookup(snapshot, &name, &client, false)
		return
	}
	if primary := name.service.service.Primary; primary != nil {
		w.provisional = true // an empty answer lasts only until the next primary is named
		if primary.Unconfirmed && name.kind != nodeEndpoint {
			w.refuse() // another replica may know the term
			return
		}
	}
	// A table is the cached resolution of the service for the clients in one locality.
	// Use the table of the client's locality. A name that is pinned to another region (REGION.region.ZONE)
	// uses that region's table instead. name.pin is the key of that table, or 0 if the name is not pinned.
	key := name.pin
	if key == 0 || snapshot.localities[client.at].Region == snapshot.localities[name.pin&^pinned].Region {
		key = name.pin&pinned | tableKey(client.at) // keeps the bit that says whether the name is pinned
		if name.service.byCluster {                 // the service prefers the client's cluster, so each cluster has its own table
			key |= tableKey(client.cluster) << clusterShift
		}
	}
	t := name.service.peek(key)
	if t == nil || t.generation != snapshot.generation {
		t = name.service.build(snapshot, key, w.s.tableBudget)
	}
	if !t.used.Load() { // a read is cheaper than a write that all workers contend for
		t.used.Store(true)
	}
	qtype := w.q.qtype
	isAddress := qtype == typeA || qtype == typeAAAA
	switch {
	case name.kind == nodeEndpoint:
		w.endpoint(name, t)
	case qtype == typeSRV || name.active && name.kind == nodeService && isAddress: // names below active.ZONE list their endpoints
		w.list(w.listingFor(snapshot, &name, t))
	case name.kind == nodeService && isAddress && t.all != nil: // only a headless service has t.all
		w.headless(t)
	case name.kind == nodeService && isAddress:
		stable := mix64(w.s.salt.Load()^client.key, name.service.hash) // constant for a second, so that A and AAAA agree
		w.picks.choose(t.outcome, qtype, client.shared, randomness{stable, w.rand.Uint64()})
		if w.picks.n > 1 {
			w.keepSharesFromSorting()
		}
		if t.watched != nil && w.mustWait(name.service.service.Name, t) {
			return
		}
		for _, r := range w.picks.records[:w.picks.n] {
			if !w.fits(len(r)) {
				break
			}
			w.out = append(w.out, r...)
			w.an++
		}
	}
	w.ede = w.staleness(snapshot, t)
	w.tally(name, t)
	if w.rcode == rcodeName || len(t.shares) == 0 && w.isEmpty() {
		w.provisional = true
		if snapshot.known.Missing { // a missing region may have endpoints
			w.refuse()
		}
	}
	w.countLookup(snapshot, &name, &client, true)
}

// staleness returns the extended error that marks an answer as possibly outdated, or edeNone. An answer with addresses is stale
// if their localities are. An empty answer is stale if any region that could have endpoints is.
func (w *worker) staleness(snapshot *snapshot, t *table) int {
	negative := w.isEmpty() && w.q.qtype != typeANY
	switch {
	case w.rcode == rcodeName && snapshot.conditions.Isolated:
		return edeStaleNX
	case w.rcode == rcodeOK && (t.stale || negative && t.unconfirmed):
		return edeStale
	}
	return edeNone
}

// headless answers with as many endpoints as fit. Those that get traffic come first, starting at a
// random one. A truncated answer keeps the records that fit, because some clients do not retry over
// TCP (musl before 1.2.4).
func (w *worker) headless(t *table) {
	f := t.all.family(w.q.qtype)
	serving := t.serving[familyIndex(w.q.qtype)] // the number of records that get traffic
	n := w.recordLimit(f.len())
	if !w.fits(n * f.stride) {
		n = max(0, w.limit-len(w.out)) / f.stride // stride is the length of one record
	}
	w.an = n
	start := 0
	if serving > 1 {
		start = int(w.rand.Uint64()%uint64(serving)) * f.stride
	}
	bytesLeft := n * f.stride
	for _, part := range [...][]byte{f.records[start : serving*f.stride], f.records[:start], f.records[serving*f.stride:]} {
		part = part[:min(len(part), bytesLeft)]
		w.out = append(w.out, part...)
		bytesLeft -= len(part)
	}
}

// fits reports whether n more bytes fit, and marks the reply truncated if not.
func (w *worker) fits(n int) bool {
	if len(w.out)+n <= w.limit {
		return true
	}
	w.truncate()
	return false
}

// endpoint answers with the addresses of one endpoint. An endpoint of a headless service that cannot serve does not exist,
// unless it gets traffic in panic mode.
func (w *worker) endpoint(name node, t *table) {
	ready := false
	var answered []netip.Addr // two endpoints may listen on one address
	name.anyEndpoint(func(b *catalog.Backend, i int) bool {
		a := b.Set.Endpoints[i].Address.Unmap().WithZone("")
		if name.service.service.Headless && !usable(b, i) && !t.all.family(familyOf(a)).has(a) {
			return false
		}
		ready = true
		// Only the name of a headless service's endpoint gets more than one address.
		isNew := w.an == 0 || name.service.service.Headless && !slices.Contains(answered, a)
		isQueriedFamily := a.IsValid() && familyOf(a) == w.q.qtype
		if isQueriedFamily && isNew && w.an < maxAddresses && w.fits(recordOverhead+a.BitLen()/8) {
			answered = append(answered, a)
			w.out = appendAddress(put16(w.out, pointerToQuestion), a, w.s.ttl)
			w.an++
		}
		return false // visit every endpoint with this name
	})
	if !ready {
		w.rcode = rcodeName
	}
}

func familyOf(a netip.Addr) uint16 {
	if a.Is4() {
		return typeA
	}
	return typeAAAA
}

// usable reports whether endpoint i of a backend is neither draining nor confirmed to be unhealthy.
func usable(b *catalog.Backend, i int) bool {
	h := b.HealthOf(i)
	return h != catalog.Unhealthy && h != catalog.Draining || b.IsPaused(i)
}

// finish appends OPT and fills in the header.
func (w *worker) finish(p peer) {
	if w.q.edns {
		w.appendOPT(p)
	}
	m := w.out[w.base:]
	binary.BigEndian.PutUint16(m, w.q.id)
	binary.BigEndian.PutUint16(m[2:], flagQR|w.q.flags|w.flags|uint16(w.rcode&0xf))
	questions := 0
	if w.q.question != nil {
		questions = 1
	}
	for i, n := range [4]int{questions, w.an, w.ns, w.ar} {
		binary.BigEndian.PutUint16(m[4+2*i:], uint16(n))
	}
}
