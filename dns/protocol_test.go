package dns

import (
	"encoding/hex"
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	mdns "github.com/miekg/dns"

	"github.com/federator/federator/catalog"
)

// Each case checks one rule of the DNS RFCs. The bytes of a client subnet option (RFC 7871) are the family (two bytes), the
// prefix length, the scope and the address.
func TestProtocolRules(t *testing.T) {
	s := newFixture(t).server()
	zoneA := []string{svc + " A 10.1.0.1", svc + " A 10.1.0.2"}
	for _, c := range []Case{
		{Name: "RFC 2308 no data carries the SOA", Qname: svc, Qtype: mdns.TypeMX, Ns: []string{soa}},
		{
			Name:  "RFC 2308 a missing name carries the SOA",
			Qname: "x." + svc,
			Qtype: mdns.TypeA,
			Rcode: mdns.RcodeNameError,
			Ns:    []string{soa},
		},
		{
			Name:             "names outside the zone are refused",
			Qname:            "example.com.",
			Qtype:            mdns.TypeA,
			Rcode:            mdns.RcodeRefused,
			NotAuthoritative: true,
		},
		{Name: "RFC 8914 a refusal says why", Qname: "local.", Qtype: mdns.TypeA, Rcode: mdns.RcodeRefused, NotAuthoritative: true,
			Change: edns(usualUDPSize), EDE: int(mdns.ExtendedErrorCodeNotAuthoritative)},
		{Name: "the root is refused", Qname: ".", Qtype: mdns.TypeNS, Rcode: mdns.RcodeRefused, NotAuthoritative: true},
		{
			Name:             "a zone that only ends alike is refused",
			Qname:            "xclusterset.local.",
			Qtype:            mdns.TypeA,
			Rcode:            mdns.RcodeRefused,
			NotAuthoritative: true,
		},
		{Name: "AXFR is refused", Qname: "clusterset.local.", Qtype: mdns.TypeAXFR, Rcode: mdns.RcodeRefused, NotAuthoritative: true},
		{Name: "IXFR is refused", Qname: "clusterset.local.", Qtype: mdns.TypeIXFR, Rcode: mdns.RcodeRefused, NotAuthoritative: true,
			Change: func(m *mdns.Msg) {
				m.Ns = []mdns.RR{
					&mdns.SOA{Hdr: mdns.RR_Header{Name: "clusterset.local.", Rrtype: mdns.TypeSOA, Class: 1}, Ns: "a.", Mbox: "b."},
				}
			}},
		{Name: "class CH is refused", Qname: "clusterset.local.", Qtype: mdns.TypeTXT, Rcode: mdns.RcodeRefused, NotAuthoritative: true,
			Change: func(m *mdns.Msg) { m.Question[0].Qclass = mdns.ClassCHAOS }},
		{Name: "NOTIFY is not implemented",
			Qname: "clusterset.local.", Qtype: mdns.TypeSOA, Rcode: mdns.RcodeNotImplemented, NotAuthoritative: true,
			Change: func(m *mdns.Msg) { m.Opcode = mdns.OpcodeNotify }},
		{Name: "UPDATE is not implemented",
			Qname: "clusterset.local.", Qtype: mdns.TypeSOA, Rcode: mdns.RcodeNotImplemented, NotAuthoritative: true,
			Change: func(m *mdns.Msg) { m.Opcode = mdns.OpcodeUpdate }},
		{Name: "RFC 9619 two questions are malformed", Qname: svc, Qtype: mdns.TypeA, Rcode: mdns.RcodeFormatError, NotAuthoritative: true,
			Change: func(m *mdns.Msg) { m.Question = append(m.Question, m.Question[0]) }},
		{Name: "no question is malformed", Qname: svc, Qtype: mdns.TypeA, Rcode: mdns.RcodeFormatError, NotAuthoritative: true,
			Change: func(m *mdns.Msg) { m.Question = nil }},
		{Name: "RFC 8482 ANY is minimal", Qname: svc, Qtype: mdns.TypeANY, Answer: []string{svc + ` HINFO "RFC8482" ""`}},
		{Name: "RFC 8482 ANY of an empty name has no data", Qname: "svc.clusterset.local.", Qtype: mdns.TypeANY, Ns: []string{soa}},
		{Name: "RFC 6891 two OPT records are malformed", Qname: svc, Qtype: mdns.TypeA, Rcode: mdns.RcodeFormatError, NotAuthoritative: true,
			Change: func(m *mdns.Msg) { m.SetEdns0(usualUDPSize, false); m.Extra = append(m.Extra, m.Extra[0]) }},
		{Name: "RFC 6891 another version is BADVERS", Qname: svc, Qtype: mdns.TypeA, Rcode: mdns.RcodeBadVers, NotAuthoritative: true,
			Change: func(m *mdns.Msg) { m.SetEdns0(usualUDPSize, false); m.IsEdns0().SetVersion(1) }},
		{Name: "RFC 3225 DO changes nothing but its echo", Qname: svc, Qtype: mdns.TypeA, Answer: zoneA,
			Change: func(m *mdns.Msg) { m.SetEdns0(4096, true) }},
		{Name: "other additional records are ignored", Qname: svc, Qtype: mdns.TypeA, Answer: zoneA,
			Change: func(m *mdns.Msg) {
				m.Extra = []mdns.RR{&mdns.TXT{Hdr: mdns.RR_Header{Name: "x.", Rrtype: mdns.TypeTXT, Class: 1}, Txt: []string{"y"}}}
			}},
		{Name: "RFC 7871 an address with bits past the prefix is malformed", Qname: svc, Qtype: mdns.TypeA,
			Rcode: mdns.RcodeFormatError, NotAuthoritative: true,
			Change: edns(usualUDPSize, &mdns.EDNS0_LOCAL{Code: optECS, Data: []byte{0, 1, 20, 0, 10, 1, 0xff}})},
		{Name: "RFC 7871 a scope in a question is malformed",
			Qname: svc, Qtype: mdns.TypeA, Rcode: mdns.RcodeFormatError, NotAuthoritative: true,
			Change: edns(usualUDPSize, &mdns.EDNS0_LOCAL{Code: optECS, Data: []byte{0, 1, 8, 8, 10}})},
		{Name: "RFC 7871 an unknown family is malformed", Qname: svc, Qtype: mdns.TypeA, Rcode: mdns.RcodeFormatError, NotAuthoritative: true,
			Change: edns(usualUDPSize, &mdns.EDNS0_LOCAL{Code: optECS, Data: []byte{0, 9, 8, 0, 10}})},
		{Name: "RFC 7873 a cookie of a wrong length is malformed", Qname: svc, Qtype: mdns.TypeA, Rcode: mdns.RcodeFormatError,
			NotAuthoritative: true,
			Change:           edns(usualUDPSize, &mdns.EDNS0_COOKIE{Code: optCookie, Cookie: "0011223344556677aa"})},
	} {
		t.Run(c.Name, func(t *testing.T) { c.run(t, s) })
	}
}

// If a query has an OPT record, so must its error response. Each case changes an SOA query for the zone so that it is rejected.
func TestRFC6891ErrorsEchoOPT(t *testing.T) {
	s := newFixture(t).server()
	for _, c := range []Case{
		{Name: "NOTIFY", Rcode: mdns.RcodeNotImplemented, Change: func(m *mdns.Msg) { m.Opcode = mdns.OpcodeNotify }},
		{Name: "UPDATE", Rcode: mdns.RcodeNotImplemented, Change: func(m *mdns.Msg) { m.Opcode = mdns.OpcodeUpdate }},
		{
			Name:   "another opcode without a question",
			Rcode:  mdns.RcodeNotImplemented,
			Change: func(m *mdns.Msg) { m.Opcode, m.Question = 6, nil },
		},
		{Name: "another opcode with a bad option", Rcode: mdns.RcodeNotImplemented, Change: func(m *mdns.Msg) {
			m.Opcode = mdns.OpcodeStatus
			edns(usualUDPSize, &mdns.EDNS0_LOCAL{Code: optECS, Data: []byte{0, 9, 8, 0, 10}})(m) // the unknown address family 9
		}},
		{
			Name:   "another class",
			Rcode:  mdns.RcodeRefused,
			EDE:    edeNotAuthoritative,
			Change: func(m *mdns.Msg) { m.Question[0].Qclass = mdns.ClassCHAOS },
		},
		{
			Name:   "a zone transfer",
			Rcode:  mdns.RcodeRefused,
			EDE:    edeNotSupported,
			Change: func(m *mdns.Msg) { m.Question[0].Qtype = mdns.TypeAXFR },
		},
		{Name: "two questions", Rcode: mdns.RcodeFormatError, Change: func(m *mdns.Msg) { m.Question = append(m.Question, m.Question[0]) }},
		{Name: "no question", Rcode: mdns.RcodeFormatError, Change: func(m *mdns.Msg) { m.Question = nil }},
		{Name: "a question for OPT", Rcode: mdns.RcodeFormatError, Change: func(m *mdns.Msg) { m.Question[0].Qtype = mdns.TypeOPT }},
		{Name: "another version", Rcode: mdns.RcodeBadVers, Change: func(m *mdns.Msg) { m.IsEdns0().SetVersion(1) }},
	} {
		change := c.Change
		c.Qname = "clusterset.local."
		c.Qtype = mdns.TypeSOA
		c.NotAuthoritative = true
		t.Run(c.Name, func(t *testing.T) {
			c.Change = func(m *mdns.Msg) { edns(usualUDPSize)(m); change(m) }
			c.run(t, s) // checks that the answer has an OPT
		})
	}
}

// Packets that are shorter than a header, and responses, get no reply.
func TestNonQueriesAreDropped(t *testing.T) {
	s := newFixture(t).server()
	m := new(mdns.Msg).SetQuestion(svc, mdns.TypeA)
	m.Response = true
	response, _ := m.Pack()
	for _, p := range [][]byte{nil, {1}, make([]byte, headerLen-1), response} {
		if got := askRaw(s, p, westClient, overUDP); len(got) != 0 {
			t.Errorf("%x was answered with %x", p, got)
		}
	}
}

// The EDNS client subnet selects the answer only if the sender is trusted, here 192.0.2.0/24. The response echoes it, with the
// length of the matching network as its scope: 10.3.0.0/16 is asia-east, and fd01::/32 is us-west/b. The replica is in us-west/a.
func TestRFC7871SubnetCountsFromTrustedSendersOnly(t *testing.T) {
	s := newFixture(t).server()
	const asia, west = svc + " A 10.3.0.1", svc + " A 10.1.0.1"
	for _, c := range []struct {
		name, client, subnet, answer string
		scope                        uint8
	}{
		{name: "a trusted sender's subnet locates the client", client: "192.0.2.1", subnet: "10.3.7.0/24", answer: asia, scope: 16},
		{name: "an untrusted sender's subnet is ignored", client: "198.51.100.1", subnet: "10.3.7.0/24", answer: west, scope: 0},
		{
			name:   "an untrusted sender is located by its own address",
			client: "10.3.0.1",
			subnet: "10.1.0.0/24",
			answer: asia,
			scope:  0,
		},
		{
			name:   "an unknown subnet has the replica's locality",
			client: "192.0.2.1",
			subnet: "10.200.0.0/24",
			answer: west,
			scope:  9, // 10.128.0.0/9 is the largest network around it without an announced prefix
		},
		{
			name:   "a subnet of length 0 is not used",
			client: "192.0.2.1",
			subnet: "0.0.0.0/0",
			answer: west,
			scope:  0,
		},
		{name: "a subnet may be of IPv6", client: "192.0.2.1", subnet: "fd01:0:1::/48", answer: svc + " A 10.1.0.3", scope: 32},
	} {
		t.Run(c.name, func(t *testing.T) {
			m := new(mdns.Msg).SetQuestion(svc, mdns.TypeA)
			edns(usualUDPSize, subnetOf(c.subnet))(m)
			r := ask(t, s, m, c.client)
			if len(r.Answer) == 0 || !strings.Contains(strings.Join(formatRecords(r.Answer), "\n"), c.answer) {
				t.Errorf("answer %v lacks %s", formatRecords(r.Answer), c.answer)
			}
			e, ok := r.IsEdns0().Option[0].(*mdns.EDNS0_SUBNET)
			if !ok {
				t.Fatalf("the response does not echo the subnet: %v", r)
			}
			want := subnetOf(c.subnet)
			if e.Family != want.Family || e.SourceNetmask != want.SourceNetmask || !e.Address.Equal(want.Address) {
				t.Errorf("the response echoes %+v, want %+v", e, want)
			}
			if got := e.SourceScope; got != c.scope {
				t.Errorf("scope: got %v, want %v", got, c.scope)
			}
		})
	}

	withoutSubnet := new(mdns.Msg).SetQuestion(svc, mdns.TypeA).SetEdns0(usualUDPSize, false)
	if o := ask(t, s, withoutSubnet, "192.0.2.1").IsEdns0(); len(o.Option) != 0 {
		t.Errorf("a query without a subnet got the options %v, want none", o.Option)
	}
}

// The cookie equals the RFC's test vector. It is valid only for the same address, from five minutes before its timestamp to an
// hour after.
func TestRFC9018ServerCookieOfTheSpecification(t *testing.T) {
	secret, _ := hex.DecodeString("e5e973e5a6b2a43f48e7dc849e37bfcf")
	client, _ := hex.DecodeString("2464c4abcf10c957")
	c, from := cookies{secret}, netip.MustParseAddr("198.51.100.100")
	at := time.Unix(1559731985, 0)
	got := hex.EncodeToString(c.append(nil, client, from, at))
	if want := "2464c4abcf10c957010000005cf79f111f8130c3eee29480"; got != want {
		t.Errorf("cookie %s, want %s", got, want)
	}
	cookie := c.append(nil, client, from, at)
	for _, tt := range []struct {
		from string
		age  time.Duration
		want bool
	}{
		{from: "198.51.100.100", want: true},
		{from: "198.51.100.101", want: false},
		{from: "198.51.100.100", age: 61 * time.Minute, want: false},
		{from: "198.51.100.100", age: -4 * time.Minute, want: true},
		{from: "198.51.100.100", age: -6 * time.Minute, want: false},
	} {
		if got := c.valid(cookie, netip.MustParseAddr(tt.from), at.Add(tt.age)); got != tt.want {
			t.Errorf("valid from %s after %v: got %v, want %v", tt.from, tt.age, got, tt.want)
		}
	}
}

// The response has the client's cookie followed by a server cookie, even if the query has no question.
func TestRFC7873CookiesAreAnswered(t *testing.T) {
	s := newFixture(t).server()
	m := new(mdns.Msg).SetQuestion(svc, mdns.TypeA)
	edns(usualUDPSize, &mdns.EDNS0_COOKIE{Code: optCookie, Cookie: "0011223344556677"})(m)
	r := ask(t, s, m, westClient)
	c, ok := r.IsEdns0().Option[0].(*mdns.EDNS0_COOKIE)
	if !ok || len(c.Cookie) != 2*cookieLen || !strings.HasPrefix(c.Cookie, "0011223344556677") {
		t.Fatalf("got %v, want the client cookie and a server cookie", r.IsEdns0())
	}
	m.Question = nil // RFC 7873 5.4
	if r := ask(t, s, m, westClient); r.Rcode != mdns.RcodeSuccess || len(r.IsEdns0().Option) != 1 {
		t.Errorf("a question for a cookie alone: want NOERROR with the cookie, got %v", r)
	}
}

// The limit is one answer a second for each /24, which the first query uses up. Further clients get the TC bit, or BADCOOKIE with a
// server cookie that lets their retry through. Clients in known networks are exempt.
func TestRateLimitWithholdsRecordsFromUnverifiedClients(t *testing.T) {
	s := newFixture(t).server(func(c *Config) { c.Rate = 1 })
	ask(t, s, new(mdns.Msg).SetQuestion(svc, mdns.TypeA), "203.0.113.1")
	Case{Qname: svc, Qtype: mdns.TypeA, Client: "203.0.113.2", NotAuthoritative: true, Truncated: true}.run(t, s)
	m := new(mdns.Msg).SetQuestion(svc, mdns.TypeA)
	edns(usualUDPSize, &mdns.EDNS0_COOKIE{Code: optCookie, Cookie: "0011223344556677"})(m)
	r := ask(t, s, m, "203.0.113.1")
	if r.Rcode != mdns.RcodeBadCookie || len(r.Answer) != 0 {
		t.Fatalf("want BADCOOKIE without records, got %v", r)
	}
	m.IsEdns0().Option = r.IsEdns0().Option // retry with the server's cookie
	if r := ask(t, s, m, "203.0.113.1"); len(r.Answer) == 0 {
		t.Errorf("a client with our cookie got %v", r)
	}
	s.nextDrawPeriod() // starts the next second of the rate limit
	if r := ask(t, s, new(mdns.Msg).SetQuestion(svc, mdns.TypeA), "203.0.113.1"); len(r.Answer) == 0 {
		t.Errorf("want an answer in the next second, got %v", r)
	}
	for range 10 {
		if r := ask(t, s, new(mdns.Msg).SetQuestion(svc, mdns.TypeA), westClient); len(r.Answer) == 0 {
			t.Fatalf("a client in a known network must not be limited, got %v", r)
		}
	}
}

// The service has nine endpoints, whose SRV records need more than 600 bytes.
func TestRFC7766AnswersThatDoNotFitAreTruncated(t *testing.T) {
	s := newFixture(t).server()
	const q = "_http._tcp." + svc
	m := new(mdns.Msg).SetQuestion(q, mdns.TypeSRV)
	packet, _ := m.Pack()
	if r := unpack(t, askRaw(s, packet, westClient, overTCP)); r.Truncated || len(r.Answer) != 9 {
		t.Errorf("over TCP: want all 9 records, got %v", r)
	}

	// Over UDP, the client accepts at most 600 bytes.
	edns(600)(m)
	packet, _ = m.Pack()
	got := askRaw(s, packet, westClient, overUDP)
	if len(got) > 600 {
		t.Errorf("got %d bytes, want at most 600", len(got))
	}
	r := unpack(t, got)
	isPartial := len(r.Answer) != 0 && len(r.Answer) != 9
	if !r.Truncated || !isPartial {
		t.Errorf("over UDP: want some of the records, and the TC bit, got %v", r)
	}
}

// Some clients never retry over TCP (musl before 1.2.4), so a truncated answer must still be usable.
func TestTruncatedAnswerKeepsRecordsThatFit(t *testing.T) {
	f := newFixture(t)
	many := catalog.ServiceName{Namespace: "shop", Name: "many"}
	var all []catalog.Endpoint
	for i := range 250 {
		all = append(all, ep(netip.AddrFrom4([4]byte{10, 1, 7, byte(i)}).String(), "a"), ep(fmt.Sprintf("fd01::7:%x", i+1), "a"))
	}
	f.upsert("us-west", headlessSet("us-west-1", many, all...))
	s := f.server()
	const name = "many.shop.svc.clusterset.local."
	for _, c := range []struct {
		qname           string
		qtype           uint16
		size            uint16 // the EDNS buffer size; 0 for no EDNS
		tcp             bool
		atLeast, atMost int // the number of records in each answer
		truncated       bool
		coversAll       bool // the answers together contain all 250 addresses of the family
	}{
		// The header and the question take 48 bytes, an A record 16, and an AAAA record 28. So 512 bytes hold 29 A or 16 AAAA
		// records, and 1232 bytes hold 73 A records.
		{qname: name, qtype: mdns.TypeA, atLeast: 28, atMost: 29, truncated: true, coversAll: true},
		{qname: name, qtype: mdns.TypeAAAA, atLeast: 15, atMost: 16, truncated: true, coversAll: true},
		{qname: name, qtype: mdns.TypeA, size: 1232, atLeast: 70, atMost: 75, truncated: true, coversAll: true},
		{qname: name, qtype: mdns.TypeA, tcp: true, atLeast: 250, atMost: 250, coversAll: true},
		{qname: name, qtype: mdns.TypeAAAA, tcp: true, atLeast: 250, atMost: 250, coversAll: true},
		// Each of the 500 endpoints has an SRV record, whose size depends on its name.
		{qname: "_http._tcp." + name, qtype: mdns.TypeSRV, atLeast: 5, atMost: 20, truncated: true},
		{qname: "_http._tcp." + name, qtype: mdns.TypeSRV, tcp: true, atLeast: 500, atMost: 500},
		// All three ports would need 1500 records, but an answer has at most 1000, and must fit into 64 KiB.
		{qname: name, qtype: mdns.TypeSRV, tcp: true, atLeast: 800, atMost: 1000},
	} {
		seen := map[string]bool{}
		queries := 400 // each UDP answer starts at a random address
		if c.tcp {
			queries = 1
		}
		for range queries {
			m := new(mdns.Msg).SetQuestion(c.qname, c.qtype)
			if c.size > 0 {
				edns(c.size)(m)
			}
			packet, err := m.Pack()
			if err != nil {
				t.Fatal(err)
			}
			raw := askRaw(s, packet, westClient, c.tcp)
			r := unpack(t, raw)
			exceedsBuffer := !c.tcp && len(raw) > max(512, int(c.size))
			if n := len(r.Answer); n < c.atLeast || n > c.atMost || r.Truncated != c.truncated || exceedsBuffer {
				t.Fatalf("%s %d, %d bytes over TCP %v: expected %d to %d records and truncated %v, found %d, %v, in %d bytes",
					c.qname, c.qtype, c.size, c.tcp, c.atLeast, c.atMost, c.truncated, n, r.Truncated, len(raw))
			}
			for _, rr := range formatRecords(r.Answer) {
				seen[rr] = true
			}
		}
		if c.coversAll && len(seen) != 250 {
			t.Errorf("%s %d: expected all 250 endpoints in one answer or another, found %d", c.qname, c.qtype, len(seen))
		}
	}
}

// A headless service with 5000 endpoints gets the maximum number of records. The TC bit stays clear, because no transport is
// larger.
func TestLargeServiceInOneZoneIsAnsweredOverTCP(t *testing.T) {
	f := newFixture(t)
	huge := catalog.ServiceName{Namespace: "shop", Name: "huge"}
	var all []catalog.Endpoint
	for i := range 5000 {
		all = append(all, ep(netip.AddrFrom4([4]byte{10, 1, byte(64 + i>>8), byte(i)}).String(), "a"))
	}
	f.upsert("us-west", headlessSet("us-west-1", huge, all...))
	packet, _ := new(mdns.Msg).SetQuestion("huge.shop.svc.clusterset.local.", mdns.TypeA).Pack()
	if r := unpack(t, askRaw(f.server(), packet, westClient, overTCP)); r.Truncated || len(r.Answer) != 1000 { // maxRecords
		t.Errorf("expected 1000 records, found %d, truncated %v", len(r.Answer), r.Truncated)
	}
}

// One host is in two clusters with different port numbers, so two SRV records have the same target.
func TestAdditionalSectionHasNoDuplicates(t *testing.T) {
	f := newFixture(t)
	one := catalog.ServiceName{Namespace: "shop", Name: "one"}
	moved := ep("10.1.6.1", "a")
	moved.Ports = map[string]uint16{"http": 8080}
	f.upsert("us-west", set("us-west-1", one, ep("10.1.6.1", "a")), set("us-west.two", one, moved))
	const name, target = "_http._tcp.one.shop.svc.clusterset.local.", "10-1-6-1.one.shop.svc.clusterset.local."
	Case{Qname: name, Qtype: mdns.TypeSRV, Change: edns(usualUDPSize),
		Answer: []string{name + " SRV 0 5000 80 " + target, name + " SRV 0 5000 8080 " + target},
		Extra:  []string{target + " A 10.1.6.1"}}.run(t, f.server())
}

// The name server's records and glue have the addresses of Config.Announced. A family without one has no record.
func TestNameServerUsesAnnouncedAddresses(t *testing.T) {
	const ns = "ns.dns.clusterset.local."
	s := newFixture(t).server(func(c *Config) {
		c.Announced = []netip.Addr{netip.MustParseAddr("::ffff:192.0.2.53"), netip.MustParseAddr("2001:db8::53")}
	})
	a, aaaa := ns+" A 192.0.2.53", ns+" AAAA 2001:db8::53"
	for _, c := range []Case{
		{Qname: ns, Qtype: mdns.TypeA, Answer: []string{a}},
		{Qname: ns, Qtype: mdns.TypeAAAA, Answer: []string{aaaa}},
		{Qname: "clusterset.local.", Qtype: mdns.TypeNS, Answer: []string{"clusterset.local. NS " + ns}, Extra: []string{a, aaaa}},
	} {
		c.run(t, s)
	}
	s = newFixture(t).server(func(c *Config) { c.Announced = []netip.Addr{netip.MustParseAddr("192.0.2.53")} })
	Case{Qname: ns, Qtype: mdns.TypeAAAA, Ns: []string{soa}}.run(t, s)
}

// xds.ZONE has the addresses that Config.XDS returns, and does not exist if that is nil.
func TestXDSNameListsAllReplicas(t *testing.T) {
	const xds = "xds.clusterset.local."
	s := newFixture(t).server(func(c *Config) {
		c.XDS = func() []netip.Addr {
			return []netip.Addr{netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("2001:db8::1"), netip.MustParseAddr("192.0.2.2")}
		}
	})
	Case{Qname: xds, Qtype: mdns.TypeA, Answer: []string{xds + " A 192.0.2.1", xds + " A 192.0.2.2"}}.run(t, s)
	Case{Qname: xds, Qtype: mdns.TypeAAAA, Answer: []string{xds + " AAAA 2001:db8::1"}}.run(t, s)
	Case{Qname: xds, Qtype: mdns.TypeTXT, Ns: []string{soa}}.run(t, s)
	Case{Qname: xds, Qtype: mdns.TypeA, Rcode: mdns.RcodeNameError, Ns: []string{soa}}.run(t, newFixture(t).server())
}

// The server keeps answering with data that it cannot confirm, and adds the extended error "Stale Answer" or "Stale NXDOMAIN
// Answer".
func TestRFC8914StaleAnswersAreMarked(t *testing.T) {
	f := newFixture(t)
	// The replicas of asia-east (10.3.0.0/16) are unreachable, but its endpoints answer, so its clients still get them.
	f.cat.SetReachability(catalog.Reachability{Regions: map[string]catalog.Reach{"asia-east": catalog.ControlPlaneLost}}, epoch)
	s := f.server()
	Case{
		Qname:  svc,
		Qtype:  mdns.TypeA,
		Client: "10.3.0.9",
		Change: edns(usualUDPSize),
		Answer: []string{svc + " A 10.3.0.1"},
		EDE:    edeStale,
	}.run(t, s)

	// The replica reaches no other region, so it cannot confirm remote endpoints, or that a name does not exist.
	f.cat.SetReachability(catalog.Reachability{
		Isolated: true,
		Regions:  map[string]catalog.Reach{"asia-east": catalog.Silent, "eu-central": catalog.Silent},
	}, epoch)
	s = f.server()
	Case{
		Qname:  "catalog.shop.svc.clusterset.local.",
		Qtype:  mdns.TypeA,
		Change: edns(usualUDPSize),
		Answer: []string{"catalog.shop.svc.clusterset.local. A 10.2.1.1"},
		EDE:    edeStale,
	}.run(t, s)
	Case{
		Qname:  "new.shop.svc.clusterset.local.",
		Qtype:  mdns.TypeA,
		Change: edns(usualUDPSize),
		Rcode:  mdns.RcodeNameError,
		Ns:     []string{soa},
		EDE:    edeStaleNX,
	}.run(t, s)
}

// An empty answer gets the extended error "Stale Answer" if an unreachable region might have matching endpoints by now. Every
// query in the table has an empty answer: shop/catalog has one IPv4 endpoint in eu-central, and asia-east has no IPv6 endpoints.
func TestRFC8914StaleEmptyAnswersAreMarked(t *testing.T) {
	// A pinned name asks for the endpoints of one region. An isolated replica reaches no other region, and marks all of these
	// answers, even those for its own region us-west. shop/db runs only in us-west.
	const pinned = "checkout.shop.svc.asia-east.region.clusterset.local."
	asiaIs := func(reach catalog.Reach) catalog.Reachability {
		return catalog.Reachability{Regions: map[string]catalog.Reach{"asia-east": reach}}
	}
	isolated := catalog.Reachability{
		Isolated: true,
		Regions:  map[string]catalog.Reach{"asia-east": catalog.Silent, "eu-central": catalog.Silent},
	}
	for _, c := range []struct {
		name  string
		reach catalog.Reachability
		asked string
		qtype uint16
		ede   int
	}{
		{
			name:  "nothing is confirmed while isolated",
			reach: isolated,
			asked: "catalog.shop.svc.clusterset.local.",
			qtype: mdns.TypeAAAA,
			ede:   edeStale,
		},
		{
			name:  "a headless service while isolated",
			reach: isolated,
			asked: "db.shop.svc.eu-central.region.clusterset.local.",
			qtype: mdns.TypeA,
			ede:   edeStale,
		},
		{
			name:  "a pinned name while isolated",
			reach: isolated,
			asked: "catalog.shop.svc.us-west.region.clusterset.local.",
			qtype: mdns.TypeA,
			ede:   edeStale,
		},
		{
			name:  "a pinned port while isolated",
			reach: isolated,
			asked: "_http._tcp.catalog.shop.svc.us-west.region.clusterset.local.",
			qtype: mdns.TypeSRV,
			ede:   edeStale,
		},
		{name: "a TXT query while isolated", reach: isolated, asked: svc, qtype: mdns.TypeTXT, ede: edeStale},
		{name: "a pinned region that is out", reach: asiaIs(catalog.Out), asked: pinned, qtype: mdns.TypeAAAA, ede: edeStale},
		{
			name:  "a port in a pinned region that is out",
			reach: asiaIs(catalog.Out),
			asked: "_http._tcp.catalog.shop.svc.asia-east.region.clusterset.local.",
			qtype: mdns.TypeSRV,
			ede:   edeStale,
		},
		{
			name:  "a pinned region without its control plane",
			reach: asiaIs(catalog.ControlPlaneLost),
			asked: pinned,
			qtype: mdns.TypeAAAA,
			ede:   edeStale,
		},
		{
			name:  "a pinned region without its control plane and without the service",
			reach: asiaIs(catalog.ControlPlaneLost),
			asked: "catalog.shop.svc.asia-east.region.clusterset.local.",
			qtype: mdns.TypeA,
			ede:   edeStale,
		},
		{
			name:  "another pinned region",
			reach: asiaIs(catalog.Out),
			asked: "catalog.shop.svc.us-west.region.clusterset.local.",
			qtype: mdns.TypeA,
			ede:   0,
		},
		{
			// shop/catalog is not known to run in asia-east, so that outage does not concern it.
			name:  "a service that is elsewhere",
			reach: asiaIs(catalog.Out),
			asked: "catalog.shop.svc.clusterset.local.",
			qtype: mdns.TypeAAAA,
			ede:   0,
		},
		{name: "confirmed by all regions", reach: asiaIs(catalog.Reachable), asked: pinned, qtype: mdns.TypeAAAA, ede: 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			f := newFixture(t)
			f.cat.SetReachability(c.reach, epoch)
			Case{Qname: c.asked, Qtype: c.qtype, Change: edns(usualUDPSize), Ns: []string{soa}, EDE: c.ede}.run(t, f.server())
		})
	}

	// An answer with confirmed local endpoints is not stale, although the service also runs in the unreachable region.
	f := newFixture(t)
	f.cat.SetReachability(asiaIs(catalog.Out), epoch)
	Case{
		Qname:  svc,
		Qtype:  mdns.TypeA,
		Change: edns(usualUDPSize),
		Answer: []string{svc + " A 10.1.0.1", svc + " A 10.1.0.2"},
	}.run(t, f.server())
}

func TestConfigReportsAllErrors(t *testing.T) {
	// All four fields are invalid, and the region (Config.Own) is missing. The zone is reported in lower case.
	_, err := New(Config{Zone: "Bad_Zone", TTL: time.Millisecond, Listen: []string{"nowhere"}, CookieSecret: []byte("x")}, nil)
	for _, want := range []string{"bad_zone", "TTL", "nowhere", "cookie", "region"} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v does not mention %s", err, want)
		}
	}
}
