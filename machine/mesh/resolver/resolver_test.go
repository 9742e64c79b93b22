package resolver

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/miekg/dns"
	"google.golang.org/grpc"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/meshpb"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/leaks"
)

func TestMain(m *testing.M) { leaks.Main(m) }

// replica has the virtual addresses of some services. An empty one is that of a headless service.
type replica struct {
	mu       sync.Mutex
	dns      string
	services map[string]string
	down     bool
}

func (r *replica) Describe(context.Context, *meshpb.DescribeRequest, ...grpc.CallOption) (*meshpb.DescribeResponse, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return &meshpb.DescribeResponse{Zone: "clusterset.local", DnsAddress: r.dns}, nil
}

func (r *replica) Resolve(_ context.Context, q *meshpb.ResolveRequest, _ ...grpc.CallOption) (*meshpb.ResolveResponse, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.down {
		return nil, errors.New("it is down")
	}
	address, exists := r.services[q.GetService()]
	return &meshpb.ResolveResponse{Exists: exists, Address: address}, nil
}

func (r *replica) change(do func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	do()
}

// listen finds a port that is free for both UDP and TCP.
func listen(t *testing.T) (*Server, string) {
	for {
		udp, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
		if err != nil {
			t.Fatal(err)
		}
		if tcp, err := net.Listen("tcp", udp.LocalAddr().String()); err == nil {
			return &Server{udp: udp, tcp: tcp}, udp.LocalAddr().String()
		}
		_ = udp.Close()
	}
}

// upstream answers every query with a code, and with a text that tells who it is.
func upstream(t *testing.T, code int, text string) string {
	sockets, address := listen(t)
	handler := dns.HandlerFunc(func(w dns.ResponseWriter, query *dns.Msg) {
		response := new(dns.Msg).SetRcode(query, code)
		response.Answer = []dns.RR{&dns.TXT{Hdr: dns.RR_Header{Name: ".", Rrtype: dns.TypeTXT, Class: dns.ClassINET}, Txt: []string{text}}}
		_ = w.WriteMsg(response)
	})
	var serving sync.WaitGroup
	serving.Go(func() { _ = dns.ActivateAndServe(nil, sockets.udp, handler) })
	serving.Go(func() { _ = dns.ActivateAndServe(sockets.tcp, nil, handler) })
	t.Cleanup(func() {
		_, _ = sockets.udp.Close(), sockets.tcp.Close()
		serving.Wait()
	})
	return address
}

// nowhere is a port on which nothing listens.
const nowhere = "127.0.0.1:1"

type program struct {
	*testing.T
	*Resolver
	replica *replica
	address string
}

func newProgram(t *testing.T) *program {
	known := &replica{dns: upstream(t, dns.RcodeSuccess, "replica"), services: map[string]string{"shop/web": "127.130.0.1", "shop/db": ""}}
	r, err := New(t.Context(), known, 1, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	machine := netip.MustParseAddrPort(upstream(t, dns.RcodeSuccess, "machine"))
	r.SetNameservers([]netip.Addr{machine.Addr()}, machine.Port())
	server, address := listen(t)
	var serving sync.WaitGroup
	serving.Go(func() { server.Serve(t.Context(), r) })
	t.Cleanup(serving.Wait)
	return &program{t, r, known, address}
}

// ask returns the response code and the data of the answer.
func (p *program) ask(network, name string, kind uint16) string {
	p.Helper()
	response, _, err := (&dns.Client{Net: network, Timeout: time.Minute}).Exchange(new(dns.Msg).SetQuestion(name, kind), p.address)
	if err != nil {
		p.Fatal(err)
	}
	text := dns.RcodeToString[response.Rcode]
	for _, record := range response.Answer {
		text += " " + strings.Trim(dns.Field(record, 1), `"`)
	}
	return text
}

func (p *program) expect(name, want string) {
	p.Helper()
	if got := p.ask("udp", name, dns.TypeA); got != want {
		p.Errorf("%s: found %q, want %q", name, got, want)
	}
}

const web = "web.shop.svc.clusterset.local."

func TestEachNameGoesToItsServer(t *testing.T) {
	p := newProgram(t)
	for _, c := range []struct {
		name string
		kind uint16
		want string
	}{
		{web, dns.TypeA, "NOERROR 127.130.0.1"},
		{"WEB.Shop.svc.clusterset.LOCAL.", dns.TypeA, "NOERROR 127.130.0.1"},
		{web, dns.TypeAAAA, "NOERROR"},
		{"missing.shop.svc.clusterset.local.", dns.TypeA, "NXDOMAIN"},
		{web, dns.TypeSRV, "NOERROR replica"},
		{"db.shop.svc.clusterset.local.", dns.TypeA, "NOERROR replica"},
		{"web.shop.svc.west.region.clusterset.local.", dns.TypeA, "NOERROR replica"},
		{"clusterset.local.", dns.TypeSOA, "NOERROR replica"},
		{"web.shop.svc.otherclusterset.local.", dns.TypeA, "NOERROR machine"},
		{web + "example.com.", dns.TypeA, "NOERROR machine"},
	} {
		for _, network := range []string{"udp", "tcp"} {
			if got := p.ask(network, c.name, c.kind); got != c.want {
				t.Errorf("%s %s over %s: found %q, want %q", dns.TypeToString[c.kind], c.name, network, got, c.want)
			}
		}
	}
}

// age makes the answer for shop/web due.
func (p *program) age() {
	p.services.mu.Lock()
	defer p.services.mu.Unlock()
	name := catalog.ServiceName{Namespace: "shop", Name: "web"}
	known := p.services.known[name]
	known.asked = known.asked.Add(-time.Hour)
	p.services.known[name] = known
}

func TestKnownNamesOutliveTheReplicasAndFollowThem(t *testing.T) {
	p := newProgram(t)
	p.expect(web, "NOERROR 127.130.0.1")
	p.replica.change(func() { p.replica.down = true })
	p.age()
	p.expect(web, "NOERROR 127.130.0.1")
	p.expect("new.shop.svc.clusterset.local.", "SERVFAIL")
	p.expect(web, "NOERROR 127.130.0.1")

	p.replica.change(func() { p.replica.down, p.replica.services["shop/web"] = false, "127.160.0.2" })
	p.age()
	await.True(t, time.Minute, "the new address", func() bool { return p.ask("udp", web, dns.TypeA) == "NOERROR 127.160.0.2" })
}

func TestQueriesMoveOnFromServersThatFail(t *testing.T) {
	p := newProgram(t)
	p.nameservers.Store(&[]string{nowhere, upstream(t, dns.RcodeRefused, "first"), upstream(t, dns.RcodeNameError, "second")})
	p.expect("example.com.", "NXDOMAIN second")

	const pinned = "web.shop.svc.west.region.clusterset.local."
	p.replicaDNS.Store(new(nowhere))
	p.expect(pinned, "NOERROR replica")
	p.replicaDNS.Store(new(nowhere))
	p.replica.change(func() { p.replica.dns = "" })
	p.expect(pinned, "NXDOMAIN second")

	p.nameservers.Store(&[]string{nowhere})
	p.expect("example.com.", "SERVFAIL")
}

func FuzzAnswer(f *testing.F) {
	seed, _ := new(dns.Msg).SetQuestion(web, dns.TypeA).Pack()
	f.Add(seed)
	r, err := New(f.Context(), &replica{services: map[string]string{"shop/web": "127.130.0.1"}}, 1, slog.New(slog.DiscardHandler))
	if err != nil {
		f.Fatal(err)
	}
	f.Fuzz(func(t *testing.T, query []byte) {
		if len(query) < headerBytes {
			return
		}
		response := r.answer(t.Context(), "udp", query, func(func()) {}) // it has no server to send anything to
		if response != nil && (len(response) < headerBytes || string(response[:2]) != string(query[:2])) {
			t.Errorf("the response %x is not for the query", response)
		}
	})
}
