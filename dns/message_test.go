package dns

import (
	"bytes"
	"context"
	"errors"
	mathrand "math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	mdns "github.com/miekg/dns"

	"github.com/federator/federator/test/support/await"
)

func packQuery(t testing.TB, name string, qtype uint16, changes ...func(*mdns.Msg)) []byte {
	t.Helper()
	m := new(mdns.Msg).SetQuestion(name, qtype)
	for _, change := range changes {
		change(m)
	}
	packet, err := m.Pack()
	if err != nil {
		t.Fatal(err)
	}
	return packet
}

func rawOption(code uint16, data ...byte) mdns.EDNS0 {
	return &mdns.EDNS0_LOCAL{Code: code, Data: data}
}

// FuzzFastPathAgreesWithMiekg checks that the hand-written parser and miekg/dns accept the same ordinary queries, and answer
// them with the same bytes.
func FuzzFastPathAgreesWithMiekg(f *testing.F) {
	cookie := rawOption(optCookie, 1, 2, 3, 4, 5, 6, 7, 8)
	longest := strings.Repeat(strings.Repeat("a", 63)+".", 3) + strings.Repeat("b", 61) + "."
	for _, name := range []string{svc, strings.ToUpper(svc), "_http._tcp." + svc, `a\.b\000.` + svc, ".", longest} {
		for _, qtype := range []uint16{typeA, typeSRV} {
			f.Add(packQuery(f, name, qtype), false)
			f.Add(packQuery(f, name, qtype, edns(600, subnetOf("10.3.0.0/24"), cookie)), false)
			f.Add(packQuery(f, name, qtype, edns(0, rawOption(mdns.EDNS0NSID), subnetOf("fd01::/33"))), true)
			f.Add(packQuery(f, name, qtype, func(m *mdns.Msg) { m.SetEdns0(4096, true).CheckingDisabled = true }), true)
		}
	}
	s := newFixture(f).server(noRateLimit)
	f.Fuzz(func(t *testing.T, packet []byte, tcp bool) {
		if !isQuery(packet) || len(packet) > maxUnusualBytes {
			return
		}
		fast := &worker{s: s, stats: &stats{}, rand: *mathrand.NewPCG(1, 2)}
		general := &worker{s: s, stats: &stats{}, rand: *mathrand.NewPCG(1, 2)}
		p := peer{from: netip.MustParseAddr("192.0.2.1"), local: netip.MustParseAddr("127.0.0.1"), tcp: tcp}
		m, wellFormed := decode(packet)
		scanned := fast.q.scan(packet)
		switch {
		case scanned && wellFormed:
			if got, want := fast.respond(p, nil), general.answerMessage(m, p, nil); !bytes.Equal(got, want) {
				t.Fatalf("query %x\nfast path %x\nmiekg/dns %x", packet, got, want)
			}
		case scanned:
			// miekg/dns also checks the contents of options that the server ignores.
			if !hasIgnoredOption(packet[headerLen+len(fast.q.question):]) {
				t.Fatalf("only the fast path accepts %x", packet)
			}
		case wellFormed && general.q.rcode(m, general.q.read(m)) == rcodeOK:
			ordinary := len(m.Question) == 1 && len(m.Answer)+len(m.Ns) == 0 && (len(m.Extra) == 0 || len(m.Extra) == 1 && m.IsEdns0() != nil)
			if packed, _ := m.Pack(); ordinary && bytes.Equal(packed, packet) {
				t.Fatalf("only miekg/dns accepts %x", packet)
			}
		}
	})
}

// hasIgnoredOption reports whether a valid OPT record has any option besides one subnet and one cookie.
func hasIgnoredOption(opt []byte) bool {
	var q query
	q.scanOPT(opt)
	known := 11 // an OPT record without options
	for _, data := range [][]byte{q.ecs.raw, q.cookie} {
		if data != nil {
			known += 4 + len(data)
		}
	}
	return len(opt) > known
}

func dialDNS(t *testing.T, network string, s *Server) *mdns.Conn {
	t.Helper()
	c, err := net.Dial(network, s.Addr()[0].String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	c.SetDeadline(time.Now().Add(time.Minute))
	return &mdns.Conn{Conn: c, UDPSize: maxUDP}
}

// Malformed and uncommon queries get the same response code over both transports. opt says whether the response has an OPT
// record. The bytes of a client subnet option are the family (two bytes), the prefix length, the scope and the address.
func TestUnusualMessagesGetTheSameResponseOverUDPAndTCP(t *testing.T) {
	s := newFixture(t).run()
	query := func(changes ...func(*mdns.Msg)) []byte { return packQuery(t, svc, typeA, changes...) }
	plain, withOPT := query(), query(edns(usualUDPSize))
	version1 := func(m *mdns.Msg) { m.IsEdns0().SetVersion(1) }
	addText := func(text ...string) func(*mdns.Msg) {
		return func(m *mdns.Msg) {
			m.Extra = append(m.Extra, &mdns.TXT{Hdr: mdns.RR_Header{Name: svc, Rrtype: typeTXT, Class: classIN}, Txt: text})
		}
	}
	long := strings.Repeat("x", 255)
	cases := []struct {
		name   string
		packet []byte
		rcode  int
		opt    bool
	}{
		{name: "empty ZONEVERSION option", packet: query(edns(usualUDPSize, rawOption(mdns.EDNS0ZONEVERSION))), rcode: rcodeOK, opt: true},
		{
			name:   "long padding",
			packet: query(edns(usualUDPSize, rawOption(mdns.EDNS0PADDING, make([]byte, 2000)...))),
			rcode:  rcodeOK,
			opt:    true,
		},
		{name: "another record after OPT", packet: query(edns(usualUDPSize), addText("x")), rcode: rcodeOK, opt: true},
		// A record other than OPT needs the slow parser, which refuses messages above maxUnusualBytes (512).
		{name: "long additional record", packet: query(addText(long, long)), rcode: rcodeFormat, opt: false},
		{
			name:   "unknown subnet family",
			packet: query(edns(usualUDPSize, rawOption(optECS, 0, 9, 8, 0, 10))),
			rcode:  rcodeFormat,
			opt:    true,
		},
		// A /24 needs three address bytes, and a /8 exactly one.
		{name: "short subnet", packet: query(edns(usualUDPSize, rawOption(optECS, 0, 1, 24, 0, 10))), rcode: rcodeFormat, opt: true},
		{name: "long subnet", packet: query(edns(usualUDPSize, rawOption(optECS, 0, 1, 8, 0, 10, 0))), rcode: rcodeFormat, opt: true},
		{name: "short cookie", packet: query(edns(usualUDPSize, rawOption(optCookie, 1))), rcode: rcodeFormat, opt: true},
		{name: "EDNS version 1", packet: query(edns(usualUDPSize), version1), rcode: rcodeBadVers, opt: true},
		{
			name:   "EDNS version 1 with an unreadable option",
			packet: query(edns(usualUDPSize, rawOption(optECS)), version1),
			rcode:  rcodeBadVers,
			opt:    true,
		},
		{
			name:   "UPDATE",
			packet: query(edns(usualUDPSize), func(m *mdns.Msg) { m.Opcode = mdns.OpcodeUpdate }),
			rcode:  rcodeNotImp,
			opt:    true,
		},
		{name: "header only", packet: plain[:headerLen], rcode: rcodeFormat, opt: false},
		{name: "no class", packet: plain[:len(plain)-2], rcode: rcodeFormat, opt: false},
		// The header announces an OPT record, which is cut off.
		{name: "missing record", packet: withOPT[:len(plain)], rcode: rcodeFormat, opt: false},
		{name: "trailing byte", packet: append(slices.Clone(withOPT), 0), rcode: rcodeFormat, opt: true},
		{
			name: "compression loop",
			// The name is a pointer (0xc0) to itself, followed by the type A and the class IN.
			packet: append(slices.Clone(plain[:headerLen]), 0xc0, headerLen, 0, 1, 0, 1),
			rcode:  rcodeFormat,
			opt:    false,
		},
	}
	for _, network := range []string{"udp", "tcp"} {
		conn := dialDNS(t, network, s)
		for _, c := range cases {
			if _, err := conn.Write(c.packet); err != nil {
				t.Fatal(err)
			}
			r, err := conn.ReadMsg()
			if err != nil {
				t.Fatalf("%s over %s: %v", c.name, network, err)
			}
			hasOPT, hasAnswer := r.IsEdns0() != nil, len(r.Answer) > 0
			if r.Rcode != c.rcode || hasOPT != c.opt {
				t.Errorf("%s over %s: want response code %d and OPT %v, got\n%v", c.name, network, c.rcode, c.opt, r)
			}
			if hasAnswer != (c.rcode == rcodeOK) {
				t.Errorf("%s over %s: want records exactly if the query succeeds, got\n%v", c.name, network, r)
			}
		}
	}
}

// A client that sends a message with the QR bit, or one above maxQueryBytes, loses its connection: its next query gets no answer.
func TestTCPClosesAfterAResponseOrAnOversizedQuery(t *testing.T) {
	s := newFixture(t).run()
	for _, packet := range [][]byte{
		packQuery(t, svc, typeA, func(m *mdns.Msg) { m.Response = true }),
		packQuery(t, svc, typeA, edns(usualUDPSize, rawOption(mdns.EDNS0PADDING, make([]byte, maxQueryBytes)...))),
	} {
		conn := dialDNS(t, "tcp", s)
		conn.Write(packet)
		conn.Write(packQuery(t, svc, typeA)) // may fail, because the server closes the connection
		if r, err := conn.ReadMsg(); err == nil {
			t.Errorf("the connection stayed open after a message of %d bytes: %v", len(packet), r)
		}
	}
	await.True(t, 30*time.Second, "the connections are no longer counted", func() bool { return s.conns.open.Load() == 0 })
}

// Messages that need the slow parser, here a header without a question, are limited per second. Ordinary queries are not.
func TestFloodOfUnusualMessagesIsDroppedAndOrdinaryQueriesAreNot(t *testing.T) {
	s := newFixture(t).server()
	w, p := s.newWorker(&stats{}), peer{from: netip.MustParseAddr(westClient)}
	ordinary := packQuery(t, svc, typeA)
	answered := func(packet []byte) (n int) {
		for range maxUnusualPerSecond + 5 {
			if response := w.answerTimed(packet, p, nil); len(response) > 0 {
				n++
			}
		}
		return n
	}
	for range 2 {
		if got := answered(ordinary[:headerLen]); got != maxUnusualPerSecond {
			t.Errorf("answered %d unusual messages in one second, want %d", got, maxUnusualPerSecond)
		}
		if got, want := answered(ordinary), maxUnusualPerSecond+5; got != want {
			t.Errorf("answered %d ordinary queries in one second, want %d", got, want)
		}
		s.nextDrawPeriod() // starts the next second
	}
}

// The server is stopped after the first answer, while the client keeps sending queries. The connection must close before it
// reaches maxPipelined queries, at which it would close anyway.
func TestStoppingTheServerClosesItsTCPConnections(t *testing.T) {
	s := newFixture(t).server()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	done := make(chan error, 1)
	go func() { done <- s.serveTCP(ctx, l) }()
	conn, err := mdns.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	for queries := 0; err == nil; queries++ { // so the connection is never idle
		if queries == maxPipelined-1 {
			t.Fatal("the connection stays open")
		}
		conn.Write(packQuery(t, svc, typeA))
		_, err = conn.ReadMsg()
		cancel()
		l.Close()
	}
	if err := <-done; !errors.Is(err, net.ErrClosed) || s.conns.open.Load() != 0 {
		t.Errorf("the server returned %v with %d open connections, want net.ErrClosed and none", err, s.conns.open.Load())
	}
}
