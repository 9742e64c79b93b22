package dns

import (
	"net/netip"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/publiczone"
)

// NewPublic returns a server for the public zone, which has the host names of ingress gateways, and the records
// that zone.Records returns. Of base it uses only the region, Completeness, Refused, Rand, Clock, Logger and Registerer.
func NewPublic(zone publiczone.Config, base Config, cat Catalog) (*Server, error) {
	zone = zone.WithDefaults()
	if err := zone.Validate(); err != nil {
		return nil, err
	}
	cfg := Config{
		Zone: zone.Zone, Listen: zone.Listen, TTL: time.Duration(zone.TTL), Rate: zone.Rate,
		Own: catalog.Locality{Region: base.Own.Region}, Completeness: base.Completeness, Refused: base.Refused,
		Rand: base.Rand, Clock: base.Clock, Logger: base.Logger, Registerer: base.Registerer,
	}
	return newServer(cfg, publicCatalog{cat}, newPublicZone(zone))
}

// publicCatalog hides every service that is not public.
type publicCatalog struct{ Catalog }

func (c publicCatalog) Service(name catalog.ServiceName) *catalog.Service {
	if name.Namespace != publiczone.Namespace {
		return nil
	}
	return publiczone.PublicPart(c.Catalog.Service(name))
}

func (c publicCatalog) Services() (public []*catalog.Service) {
	for _, s := range c.Catalog.Services() {
		if part := publiczone.PublicPart(s); part != nil {
			public = append(public, part)
		}
	}
	return public
}

// publicZone holds the additional state of a server for the public zone. The keys of its tables are the labels before the
// zone, in wire form.
type publicZone struct {
	nameServers [][]byte // in wire form, with the root label
	// clients has only the configured networks. Those that clusters announce are private.
	clients *catalog.Conditions
	// records returns the zone's TXT, CAA and CNAME records. It may be nil.
	records func() publiczone.Records

	hosts     nameTable[prepared]
	wildcards nameTable[prepared] // by the name after "*."
	parents   nameTable[int]      // the number of hosts and wildcards below each name; only the writer reads it
}

func newPublicZone(c publiczone.Config) *publicZone {
	z := &publicZone{clients: &catalog.Conditions{Prefixes: map[netip.Prefix]catalog.Locality{}}, records: c.Records}
	for _, name := range c.NameServers {
		z.nameServers = append(z.nameServers, append(packName(nil, name), 0))
	}
	for region, networks := range c.Clients {
		for _, network := range networks {
			z.clients.Prefixes[network] = catalog.Locality{Region: region}
		}
	}
	z.hosts.init()
	z.wildcards.init()
	z.parents.init()
	return z
}

func packLabels(labels []string) (key []byte) {
	for _, label := range labels {
		key = packLabel(key, label)
	}
	return key
}

// set adds or replaces the host name of a service, or removes it if p is nil.
func (z *publicZone) set(name catalog.ServiceName, p *prepared) {
	labels := publiczone.Labels(name)
	table, key := &z.hosts, labels
	if len(labels) > 0 && labels[0] == "*" {
		table, key = &z.wildcards, labels[1:]
	}
	old := table.swap(packLabels(key), p)
	for i := 1; i < len(labels); i++ {
		switch {
		case old == nil && p != nil:
			countIn(&z.parents, packLabels(labels[i:]), 1)
		case old != nil && p == nil:
			countIn(&z.parents, packLabels(labels[i:]), -1)
		}
	}
}

// find returns the service of a name, or nil. As in the Gateway API, and unlike in RFC 4592, a wildcard matches
// every name below it that has no closer match. exists is also true for a name that only has others below it.
func (z *publicZone) find(n relativeName) (p *prepared, exists bool) {
	suffixFrom := func(label int) []byte { return n.q.name[n.q.starts[label]:n.q.starts[n.count]] }
	p = z.hosts.get(suffixFrom(0))
	for label := 1; p == nil && label <= n.count; label++ {
		p = z.wildcards.get(suffixFrom(label))
	}
	return p, p != nil || n.count == 0 || z.parents.get(suffixFrom(0)) != nil
}

// recordsAt returns the records of a name besides its addresses. The host name of a gateway is never an alias.
func (z *publicZone) recordsAt(n relativeName) (records []publiczone.Record, exists bool) {
	if z.records == nil {
		return nil, false
	}
	key := n.q.name[:n.q.starts[n.count]]
	records, exists = z.records()[string(key)]
	if publiczone.IsAlias(records) && z.hosts.get(key) != nil {
		return nil, true
	}
	return records, exists
}

// resolvePublic answers a query for the public zone. Every sender is treated as a shared resolver, and the rate limit applies to
// configured networks too. Any sender's client subnet is used, because it only selects among public addresses.
func (w *worker) resolvePublic(snapshot *snapshot, p peer, n relativeName) {
	if !p.tcp && !w.admit(p) {
		return
	}
	w.flags |= flagAA
	zoneAt := headerLen + int(w.q.starts[n.count])
	service, exists := w.s.public.find(n)
	qtype := w.q.qtype
	isApex := n.count == 0
	records, hasRecords := w.s.public.recordsAt(n)
	switch {
	case !exists && !hasRecords:
		w.rcode = rcodeName
	case publiczone.IsAlias(records): // resolvers follow the CNAME themselves
		w.publicRecords(records, publiczone.TypeCNAME)
	case qtype == publiczone.TypeTXT || qtype == publiczone.TypeCAA:
		w.publicRecords(records, qtype)
	case qtype == typeANY && (isApex || service != nil || len(records) > 0):
		w.answerANY()
	case qtype == typeSOA && isApex:
		w.apex(zoneAt, p.local)
	case qtype == typeNS && isApex:
		w.publicNameServers()
	case service != nil && (qtype == typeA || qtype == typeAAAA):
		const isResolver = true
		client := snapshot.clients.locate(w.q.ecs.prefix, p.from, isResolver)
		client.shared = true
		w.scope = client.scope
		w.service(snapshot, node{kind: nodeService, service: service}, client)
	}
	if w.isEmpty() { // an empty answer has the SOA in its authority section, for negative caching
		w.ns++
		w.out = w.s.appendSOA(w.out, zoneAt, zoneAt, w.s.ttl)
	}
}

// publicRecords answers with the records of one type.
func (w *worker) publicRecords(records []publiczone.Record, qtype uint16) {
	for _, r := range records {
		if r.Type != qtype {
			continue
		}
		if !w.fits(recordOverhead + len(r.Data)) {
			return
		}
		w.out = append(appendRecordHeader(put16(w.out, pointerToQuestion), int(qtype), w.s.ttl, len(r.Data)), r.Data...)
		w.an++
	}
}

// nameServerTTL is long, so that resolvers do not go back to the parent zone whenever an address expires.
const nameServerTTL = 3600

func (w *worker) publicNameServers() {
	for _, name := range w.s.public.nameServers {
		if !w.fits(recordOverhead + len(name)) {
			return
		}
		w.out = append(appendRecordHeader(put16(w.out, pointerToQuestion), typeNS, nameServerTTL, len(name)), name...)
		w.an++
	}
}
