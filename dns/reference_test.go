package dns

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"

	mdns "github.com/miekg/dns"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/locality"
)

// reference is a slow but simple implementation of the server, which resolves the service again for every query. It lists
// the records that an answer must have, or may have if they are chosen at random.
type reference struct {
	cat  *catalog.Catalog
	cond *catalog.Conditions
	// cluster is the server's own cluster, or "". The next field holds its clusterset IPs.
	cluster string
	vips    map[catalog.ServiceName][]netip.Addr
}

type expected struct {
	rcode int
	may   []string // the records that the answer may have
	must  bool     // the answer must have all of them
	some  bool     // the answer must have at least one of them
}

func (r *reference) answer(name string, qtype uint16, client netip.Addr) expected {
	name = strings.ToLower(name)
	if name != "clusterset.local." && !strings.HasSuffix(name, ".clusterset.local.") {
		return expected{rcode: mdns.RcodeRefused}
	}
	labels := strings.Split(strings.TrimSuffix(strings.TrimSuffix(name, "clusterset.local."), "."), ".")
	active := labels[len(labels)-1] == "active"
	if active {
		labels = labels[:len(labels)-1]
	}
	k := len(labels)
	switch {
	case k == 0:
		return expected{}
	case labels[0] == "" && k == 1,
		name == "dns-version.clusterset.local.", name == "dns.clusterset.local.", name == "ns.dns.clusterset.local.":
		return expected{}
	case labels[k-1] == "svc":
		return r.below(labels[:k-1], "", active, name, qtype, client)
	case labels[k-1] == "region" && (k == 1 || r.known(labels[k-2]) && k == 2):
		return expected{}
	case labels[k-1] == "region" && k > 2 && r.known(labels[k-2]) && labels[k-3] == "svc":
		return r.below(labels[:k-3], labels[k-2], active, name, qtype, client)
	}
	return expected{rcode: mdns.RcodeNameError}
}

func (r *reference) known(region string) bool { return slices.Contains(r.cond.Regions(), region) }

// below answers for the labels in front of "svc". pin is the region that the name is pinned to, if any.
func (r *reference) below(labels []string, pin string, active bool, name string, qtype uint16, client netip.Addr) expected {
	none, empty := expected{rcode: mdns.RcodeNameError}, expected{}
	m := len(labels)
	if m == 0 {
		return empty
	}
	if m == 1 {
		for _, s := range r.cat.Services() {
			if s.Name.Namespace == labels[0] {
				return empty
			}
		}
		return none
	}
	s := r.cat.Service(catalog.ServiceName{Namespace: labels[m-1], Name: labels[m-2]})
	if s != nil { // DNS behaves as if the clusters of other networks exported no endpoints
		s = new(*s)
		s.Backends = slices.DeleteFunc(slices.Clone(s.Backends), func(b catalog.Backend) bool { return r.cond.Topology.Remote(b.Region) })
	}
	if s == nil || s.Headless && !slices.ContainsFunc(s.Backends, func(b catalog.Backend) bool { return len(open(s, b)) > 0 }) {
		return none
	}
	res := r.resolve(s, pin, client)
	if m == 2 && (qtype == mdns.TypeA || qtype == mdns.TypeAAAA) {
		res = withSubstitutes(res, qtype)
	}
	if active {
		res = withoutStandbys(res)
	}
	rest := strings.Join(labels[:m-2], ".")
	vip := r.vips[s.Name]
	if pin != "" || active || s.Headless || !r.inside(client) {
		vip = nil
	}
	switch {
	case rest == "" && qtype == mdns.TypeSRV && len(vip) > 0:
		e := expected{must: true}
		for _, p := range s.Ports {
			e.srv(name, p.Number, s.Name.Name+"."+s.Name.Namespace+".svc.clusterset.local.")
		}
		return e
	case rest == "" && qtype == mdns.TypeSRV:
		return r.targets(s, res, name, s.Ports)
	case rest == "" && len(vip) > 0:
		e := expected{must: true}
		for _, ip := range vip {
			e.add(name, ip, qtype)
		}
		return e
	case strings.HasPrefix(rest, "_") && qtype == mdns.TypeSRV && len(vip) > 0:
		e := r.port(s, res, rest, name, qtype)
		if len(e.may) > 0 {
			_, number, _ := strings.Cut(e.may[0], " ")
			number, _, _ = strings.Cut(number, " ")
			e.may = []string{name + " " + number + " " + s.Name.Name + "." + s.Name.Namespace + ".svc.clusterset.local."}
		}
		return e
	case rest == "":
		e := r.addresses(s, res, name, qtype)
		e.must = e.must && (s.Headless || areEquallyNear(e.may, client)) || active
		return e
	case strings.HasPrefix(labels[m-3], "_"):
		return r.port(s, res, rest, name, qtype)
	case pin != "" || active:
		return none
	}
	return r.endpoint(s, rest, name, qtype)
}

// areEquallyNear reports whether it is certain that a client's C library keeps the order of some address records.
func areEquallyNear(records []string, client netip.Addr) bool {
	lengths := map[int]bool{}
	for _, record := range records {
		a := netip.MustParseAddr(record[strings.LastIndex(record, " ")+1:])
		if a.Is4() != client.Is4() {
			return false
		}
		bits := a.BitLen()
		for !netip.PrefixFrom(a, bits).Contains(client) {
			bits--
		}
		if a.Is4() && bits < 16 {
			bits = 0
		}
		lengths[bits] = true
	}
	return len(lengths) <= 1
}

// withSubstitutes lets the localities serve that stand in for one without the queried address family.
// A locality that has passed its share on no longer serves.
func withSubstitutes(res locality.Resolution, qtype uint16) locality.Resolution {
	type entry struct {
		*locality.Locality
		tier int // 0 if it serves
		has  bool
	}
	var all []entry
	for i, p := range res.Priorities {
		for j, l := range p.Localities {
			e := entry{Locality: &p.Localities[j]}
			if l.Weight == 0 {
				e.tier = i + 1
			}
			for _, x := range l.Endpoints {
				e.has = e.has || x.Weight > 0 && x.Address.Is4() == (qtype == mdns.TypeA)
			}
			all = append(all, e)
		}
	}
	const never = 1 << 20
	for _, lacking := range all {
		if lacking.tier > 0 || lacking.has {
			continue
		}
		distance := func(e entry) int {
			switch {
			case e.has && e.Region == lacking.Region && fmt.Sprint(e.Version) == fmt.Sprint(lacking.Version):
				return e.tier
			case e.has && qtype == mdns.TypeA:
				return 1000 + e.tier
			}
			return never
		}
		nearest := distance(slices.MinFunc(all, func(a, b entry) int { return distance(a) - distance(b) }))
		for _, e := range all {
			if nearest < never && distance(e) == nearest {
				e.Weight, lacking.Weight = 1, 0
			}
		}
	}
	return res
}

func withoutStandbys(res locality.Resolution) locality.Resolution {
	for i, p := range res.Priorities {
		res.Priorities[i].Localities = slices.DeleteFunc(p.Localities, func(l locality.Locality) bool { return l.Weight == 0 })
	}
	return res
}

// inside reports whether the client's longest prefix match is a network of the server's own cluster.
func (r *reference) inside(client netip.Addr) bool {
	own, other := -1, -1
	for p := range r.cond.Prefixes {
		if p.Contains(client) {
			other = max(other, p.Bits())
		}
	}
	for _, p := range r.cond.Networks[r.cluster] {
		if p.Prefix.Contains(client) {
			own = max(own, p.Prefix.Bits())
		}
	}
	return own >= 0 && own >= other
}

// open returns the endpoints of a cluster that may appear in answers. For a headless service, those must be ready at the
// source or have a health check.
func open(s *catalog.Service, b catalog.Backend) (out []catalog.Endpoint) {
	for i, e := range b.Set.Endpoints {
		if !s.Headless || b.Set.Check != nil || b.Health[i] == catalog.Healthy || b.Health[i] == catalog.Degraded {
			out = append(out, e)
		}
	}
	return out
}

// closed reports whether an endpoint must not appear in answers.
func closed(s *catalog.Service, x locality.Endpoint) bool {
	return !slices.ContainsFunc(s.Backends, func(b catalog.Backend) bool {
		return b.Set.Cluster == x.Cluster && slices.ContainsFunc(open(s, b), func(e catalog.Endpoint) bool { return e.ID == x.ID })
	})
}

func (r *reference) resolve(s *catalog.Service, pin string, client netip.Addr) locality.Resolution {
	at, best := ownLocality, -1
	for p, l := range r.cond.Prefixes {
		if p.Contains(client) && p.Bits() > best {
			at, best = l, p.Bits()
		}
	}
	if pin != "" && at.Region != pin {
		at = catalog.Locality{Region: pin}
	}
	return locality.Resolve(locality.Input{Service: s, Conditions: r.cond, Client: at, Pin: pin})
}

func (r *reference) addresses(s *catalog.Service, res locality.Resolution, name string, qtype uint16) expected {
	var e expected
	serving, lacking := 0, 0
	for _, p := range res.Priorities {
		for _, l := range p.Localities {
			if l.Weight == 0 && !s.Headless {
				continue
			}
			serving++
			before := len(e.may)
			for _, x := range l.Endpoints {
				if x.Weight > 0 && !closed(s, x) {
					e.add(name, x.Address, qtype)
				}
			}
			if len(e.may) == before {
				lacking++
			}
		}
	}
	e.some = serving > 0 && lacking == 0
	e.must = s.Headless || serving <= 1 && len(e.may) <= maxAddresses
	return e
}

func (e *expected) add(name string, a netip.Addr, qtype uint16) {
	if a.Is4() && qtype == mdns.TypeA {
		e.may = append(e.may, name+" A "+a.String())
	}
	if a.Is6() && qtype == mdns.TypeAAAA {
		e.may = append(e.may, name+" AAAA "+a.String())
	}
}

func (r *reference) port(s *catalog.Service, res locality.Resolution, rest, name string, qtype uint16) expected {
	for _, p := range s.Ports {
		proto := "_" + strings.ToLower(string(p.Protocol))
		if p.Name == "" || rest != proto && rest != "_"+p.Name+"."+proto {
			continue
		}
		if rest == proto || qtype != mdns.TypeSRV {
			return expected{}
		}
		return r.targets(s, res, name, []catalog.Port{p})
	}
	return expected{rcode: mdns.RcodeNameError}
}

// targets expects an SRV record for each endpoint and number of some ports.
func (r *reference) targets(s *catalog.Service, res locality.Resolution, name string, ports []catalog.Port) expected {
	e := expected{must: true}
	for _, t := range res.Priorities {
		for _, l := range t.Localities {
			for _, x := range l.Endpoints {
				for _, p := range ports {
					if x.Weight > 0 && !closed(s, x) {
						e.srv(name, x.PortNumber(p), r.target(s, x))
					}
				}
			}
		}
	}
	return e
}

// srv adds a record, unless it is there.
func (e *expected) srv(name string, number uint16, target string) {
	if one := fmt.Sprint(name, " ", number, " ", target); !slices.Contains(e.may, one) {
		e.may = append(e.may, one)
	}
}

func (r *reference) target(s *catalog.Service, x locality.Endpoint) string {
	base := s.Name.Name + "." + s.Name.Namespace + ".svc.clusterset.local."
	label := strings.NewReplacer(".", "-", ":", "-").Replace(x.Address.String())
	if !s.Headless {
		return label + "." + base
	}
	if x.Hostname != "" {
		label = x.Hostname
	}
	return label + "." + x.Cluster + "." + base
}

func (r *reference) endpoint(s *catalog.Service, rest, name string, qtype uint16) expected {
	e := expected{rcode: mdns.RcodeNameError, must: true}
	for _, b := range s.Backends {
		for _, x := range open(s, b) {
			full := strings.TrimSuffix(r.target(s, locality.Endpoint{Endpoint: &x, Cluster: b.Set.Cluster}),
				"."+s.Name.Name+"."+s.Name.Namespace+".svc.clusterset.local.")
			switch {
			case full == rest:
				e.rcode = mdns.RcodeSuccess
				e.add(name, x.Address, qtype)
			case s.Headless && strings.HasSuffix(full, "."+rest):
				e.rcode = mdns.RcodeSuccess
			}
		}
	}
	return e
}

// check compares an answer with what the reference expects.
func (e expected) check(t *testing.T, r *mdns.Msg) {
	t.Helper()
	if r.Rcode != e.rcode {
		t.Fatalf("rcode %d, the reference says %d\n%v", r.Rcode, e.rcode, r)
	}
	if r.Rcode != mdns.RcodeRefused && len(r.Answer) == 0 && !r.Truncated && len(r.Ns) != 1 {
		t.Fatalf("a negative answer without SOA\n%v", r)
	}
	got := map[string]bool{}
	for _, rr := range r.Answer {
		x := strings.ToLower(rr.Header().Name) + " " + mdns.TypeToString[rr.Header().Rrtype] + " "
		switch v := rr.(type) {
		case *mdns.A:
			x += v.A.String()
		case *mdns.AAAA:
			x += v.AAAA.String()
		case *mdns.SRV:
			x = fmt.Sprint(strings.ToLower(v.Hdr.Name), " ", v.Port, " ", v.Target)
		default:
			continue
		}
		if got[x] {
			t.Fatalf("%s comes twice\n%v", x, r)
		}
		got[x] = true
		if !slices.Contains(e.may, x) {
			t.Fatalf("%s is not among %v", x, e.may)
		}
	}
	if e.some && len(got) == 0 {
		t.Fatalf("an empty answer, the reference says some of %v", e.may)
	}
	if e.must && !r.Truncated && len(got) != len(e.may) {
		t.Fatalf("answer %v, the reference says %v", got, e.may)
	}
}

// Any query must get an answer that the simple reference implementation allows. Three servers are checked: a plain one, one with
// clusterset IPs, and one for which eu-central is in another network.
func FuzzAnswersAreThoseOfTheReference(f *testing.F) {
	for _, n := range []string{svc, "_http._tcp." + svc, "db.shop.svc.clusterset.local.", "db-0.us-west-1.db.shop.svc.clusterset.local.",
		"two.db.shop.svc.clusterset.local.", "checkout.shop.svc.asia-east.region.clusterset.local.", "10-1-0-1." + svc, "region.clusterset.local.",
		"_dns._udp.db.shop.svc.us-west.region.clusterset.local.", "clusterset.local.", "fd01--1." + svc,
		"active.clusterset.local.", "active.active.clusterset.local.", "checkout.shop.svc.active.clusterset.local.",
		"_http._tcp.checkout.shop.svc.active.clusterset.local.",
		"db.shop.svc.active.clusterset.local.", "us-west-1.db.shop.svc.active.clusterset.local.",
		"_dns._udp.db.shop.svc.us-west.region.active.clusterset.local.",
		"10-2-0-1." + svc, "catalog.shop.svc.clusterset.local.", "checkout.shop.svc.eu-central.region.clusterset.local.",
		"mute.shop.svc.clusterset.local.", "_dns._udp.mute.shop.svc.clusterset.local.", "a.us-west-1.mute.shop.svc.clusterset.local.",
		"part.shop.svc.clusterset.local.", "b.us-west-1.part.shop.svc.clusterset.local.", "eu-central-1.part.shop.svc.clusterset.local.",
		"sick.shop.svc.clusterset.local.", "_dns._udp.sick.shop.svc.clusterset.local.", "a.us-west-1.sick.shop.svc.clusterset.local."} {
		for _, qtype := range []uint16{typeA, typeAAAA, typeSRV, typeANY, typeSOA} {
			f.Add(n, qtype, byte(len(n)), qtype%2 == 0)
		}
	}
	fx := newFixture(f)
	fx.addUnreadyServices()
	s := fx.server(noRateLimit)
	ref := &reference{cat: fx.cat, cond: fx.cat.Conditions()}
	clustersetIPs := newVIPs(map[catalog.ServiceName]string{checkoutService: "10.96.0.7 fd96::7", dbService: "10.96.0.8"})
	inside := fx.server(func(c *Config) { c.Rate, c.Cluster, c.VIPs = -1, "us-west-1", clustersetIPs })
	refInside := &reference{cat: fx.cat, cond: fx.cat.Conditions(), cluster: "us-west-1", vips: clustersetIPs.ips}
	split := newFixture(f)
	split.addUnreadyServices()
	split.setNetwork("eu-central", "gcp")
	separate := split.server(noRateLimit)
	refSeparate := &reference{cat: split.cat, cond: split.cat.Conditions()}
	clients := []string{westClient, "10.2.0.9", "10.3.0.9", "fd01::9", "203.0.113.7"}
	f.Fuzz(func(t *testing.T, name string, qtype uint16, client byte, withEDNS bool) {
		if _, ok := mdns.IsDomainName(name); !ok || !mdns.IsFqdn(name) || strings.ContainsAny(name, "\\") || qtype == typeOPT ||
			qtype == typeAXFR || qtype == typeIXFR {
			return
		}
		m := new(mdns.Msg).SetQuestion(name, qtype)
		if withEDNS {
			m.SetEdns0(usualUDPSize, false)
		}
		if _, err := m.Pack(); err != nil {
			return
		}
		from := clients[int(client)%len(clients)]
		ref.answer(name, qtype, netip.MustParseAddr(from)).check(t, ask(t, s, m, from))
		refInside.answer(name, qtype, netip.MustParseAddr(from)).check(t, ask(t, inside, m, from))
		refSeparate.answer(name, qtype, netip.MustParseAddr(from)).check(t, ask(t, separate, m, from))
	})
}

// Whatever bytes arrive, the server ignores them if they are not a query. Otherwise it sends a well-formed response within the
// size limit, with the query's ID and question.
func FuzzPacket(f *testing.F) {
	for _, n := range []string{svc, "_http._tcp." + svc, ".", "clusterset.local."} {
		for _, o := range []mdns.EDNS0{subnetOf("10.3.0.0/24"), &mdns.EDNS0_COOKIE{Code: optCookie, Cookie: "0011223344556677"}} {
			m := new(mdns.Msg).SetQuestion(n, mdns.TypeSRV)
			edns(usualUDPSize, o)(m)
			p, _ := m.Pack()
			f.Add(p, false)
			m.Compress = true
			m.Ns = []mdns.RR{&mdns.NS{Hdr: mdns.RR_Header{Name: n, Rrtype: typeNS, Class: classIN}, Ns: n}}
			p, _ = m.Pack()
			f.Add(p, true)
		}
	}
	f.Add([]byte("\x00\x01\x00\x00\x00\x01\x00\x00\x00\x00\x00\x00\xc0\x0c\x00\x01\x00\x01"), false) // a compression loop
	s := newFixture(f).server()
	f.Fuzz(func(t *testing.T, p []byte, tcp bool) {
		out := askRaw(s, p, "192.0.2.1", tcp)
		if len(p) < headerLen || p[2]&0x80 != 0 { // the QR bit
			if len(out) != 0 {
				t.Fatalf("answered %x to a packet that is not a query", out)
			}
			return
		}
		if len(out) > maxUDP && !tcp || len(out) > maxMessage {
			t.Fatalf("the response has %d bytes, too many for its transport", len(out))
		}
		r := unpack(t, out)
		if !r.Response || out[0] != p[0] || out[1] != p[1] {
			t.Fatalf("%x is no answer to %x", out, p)
		}
		if m, _ := decode(p); len(r.Question) > 0 && len(m.Question) > 0 && r.Question[0] != m.Question[0] {
			t.Fatalf("%x does not echo the question of %x", out, p)
		}
	})
}

// A large SRV response with EDNS options never exceeds the client's buffer size, which is clamped to the range from minUDP to
// maxUDP.
func TestFuzzSeedsStayBelowTheClientsBuffer(t *testing.T) {
	s := newFixture(t).server()
	for size := uint16(0); size < 1400; size += 13 {
		m := new(mdns.Msg).SetQuestion("_http._tcp."+svc, mdns.TypeSRV)
		edns(size, subnetOf("10.3.0.0/24"), &mdns.EDNS0_COOKIE{Code: optCookie, Cookie: "0011223344556677"})(m)
		p, _ := m.Pack()
		if got := len(askRaw(s, p, "192.0.2.1", overUDP)); got > max(minUDP, min(maxUDP, int(size))) {
			t.Errorf("%d bytes for a buffer of %d", got, size)
		}
	}
}
