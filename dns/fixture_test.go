package dns

import (
	"context"
	"fmt"
	mathrand "math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	mdns "github.com/miekg/dns"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/test/support/leaks"
)

func TestMain(m *testing.M) { leaks.Main(m) }

var (
	epoch             = time.Unix(1_700_000_000, 0)
	checkoutService   = catalog.ServiceName{Namespace: "shop", Name: "checkout"}
	dbService         = catalog.ServiceName{Namespace: "shop", Name: "db"}
	europeOnlyService = catalog.ServiceName{Namespace: "shop", Name: "catalog"}
	ownLocality       = catalog.Locality{Region: "us-west", Zone: "a"}
	ports             = []catalog.Port{
		{Name: "http", Protocol: catalog.TCP, Number: 80},
		{Name: "dns", Protocol: catalog.UDP, Number: 53},
		{Protocol: catalog.TCP, Number: 9},
	}
)

// fixture is a federation of three regions, as one replica of us-west knows it.
type fixture struct {
	t   testing.TB
	cat *catalog.Catalog
	seq map[string]uint64
}

// newFixture returns a federation whose clients and endpoints are in 10.1.0.0/16 (us-west), 10.2.0.0/16 (eu-central) and 10.3.0.0/16
// (asia-east). shop/checkout runs everywhere, the headless shop/db in us-west, and shop/catalog in eu-central.
func newFixture(t testing.TB) *fixture {
	f := &fixture{t: t, cat: catalog.New("us-west", "elsewhere"), seq: map[string]uint64{}}
	f.region("us-west", f.cluster("us-west-1", "10.1.0.0/16", "a"), f.cluster("us-west.two", "fd01::/32", "b"),
		set("us-west-1", checkoutService, ep("10.1.0.1", "a"), ep("10.1.0.2", "a"), ep("10.1.0.3", "b"), ep("fd01::1", "a"), ep("fd01::2", "b")),
		headlessSet("us-west-1", dbService, host("db-0", "10.1.1.1", "a"), host("db-0", "fd01::11", "a"), host("", "10.1.1.2", "b")),
		headlessSet("us-west.two", dbService, host("db-0", "10.1.2.1", "b")),
	)
	f.region("eu-central", f.cluster("eu-central-1", "10.2.0.0/16", ""),
		set("eu-central-1", checkoutService, ep("10.2.0.1", "a"), ep("10.2.0.2", "b"), ep("fd02::1", "a")),
		set("eu-central-1", europeOnlyService, ep("10.2.1.1", "a")),
	)
	f.region("asia-east", f.cluster("asia-east-1", "10.3.0.0/16", ""), set("asia-east-1", checkoutService, ep("10.3.0.1", "a")))
	return f
}

func ep(addr, zone string) catalog.Endpoint {
	return catalog.Endpoint{ID: addr, Address: netip.MustParseAddr(addr), Zone: zone, Weight: 1, Health: catalog.Healthy}
}

func host(name, addr, zone string) catalog.Endpoint {
	e := ep(addr, zone)
	e.Hostname = name
	return e
}

// headlessSet is like set, for a headless service.
func headlessSet(cluster string, name catalog.ServiceName, eps ...catalog.Endpoint) catalog.Record {
	r := set(cluster, name, eps...)
	r.Set.Headless = true
	return r
}

// set returns a cluster's export of a service, with the fixture's ports.
func set(cluster string, name catalog.ServiceName, eps ...catalog.Endpoint) catalog.Record {
	return catalog.Record{Set: &catalog.EndpointSet{
		SetKey: catalog.SetKey{Cluster: cluster, Service: name}, Source: "file",
		Ports: ports, CreatedAt: epoch, Endpoints: eps,
	}}
}

func (f *fixture) cluster(name, prefix, zone string) catalog.Record {
	return catalog.Record{Cluster: &catalog.Cluster{
		Name:     name,
		Prefixes: []catalog.ClientPrefix{{Prefix: netip.MustParsePrefix(prefix), Zone: zone}},
	}}
}

func (f *fixture) region(name string, records ...catalog.Record) {
	f.seq[name] = 1
	if err := f.cat.Reset(catalog.Snapshot{Region: name, Version: catalog.Version{Epoch: 1, Seq: 1}, Records: records}, epoch); err != nil {
		f.t.Fatal(err)
	}
}

func (f *fixture) upsert(region string, records ...catalog.Record) {
	f.apply(catalog.Delta{Region: region, Upserts: records})
}

func (f *fixture) apply(d catalog.Delta) {
	f.seq[d.Region]++
	d.Version = catalog.Version{Epoch: 1, Seq: f.seq[d.Region]}
	if err := f.cat.Apply(d, epoch); err != nil {
		f.t.Fatal(err)
	}
}

func object(kind catalog.ObjectKind, name, spec string) catalog.Record {
	return catalog.Record{Object: &catalog.Object{
		ObjectKey: catalog.ObjectKey{Kind: kind, Name: name},
		Version:   catalog.ObjectVersion{Generation: 1, HLC: epoch.UnixNano(), Region: "us-west"}, Spec: []byte(spec), Actor: "test",
	}}
}

func noRateLimit(c *Config) { c.Rate = -1 }

// The values for the parameter tcp of askRaw.
const overUDP, overTCP = false, true

// westClient is a client in us-west/a, the server's own locality.
const westClient = "10.1.0.9"

// sharedResolver is an address in eu-central that config lists among the resolvers.
const sharedResolver = "10.2.9.1"

func config() Config {
	return Config{
		Own: ownLocality, Rand: mathrand.NewPCG(1, 2), Clock: func() time.Time { return epoch },
		TrustedECS:   []netip.Prefix{netip.MustParsePrefix("192.0.2.0/24")},
		Resolvers:    []netip.Prefix{netip.MustParsePrefix("10.2.9.0/24")},
		CookieSecret: []byte("0123456789abcdef"),
	}
}

// server returns a server that has loaded the fixture, without sockets.
func (f *fixture) server(change ...func(*Config)) *Server {
	cfg := config()
	for _, c := range change {
		c(&cfg)
	}
	s, err := New(cfg, f.cat)
	if err != nil {
		f.t.Fatal(err)
	}
	s.apply(catalog.Changes{All: true}, epoch)
	return s
}

// run serves the fixture on real sockets until the test ends.
func (f *fixture) run(change ...func(*Config)) *Server {
	cfg := config()
	cfg.Listen = []string{"127.0.0.1:0"}
	for _, c := range change {
		c(&cfg)
	}
	s, err := New(cfg, f.cat)
	if err != nil {
		f.t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- s.Run(ctx) }()
	f.t.Cleanup(func() {
		cancel()
		if err := <-done; err != nil {
			f.t.Error(err)
		}
	})
	select {
	case <-s.Ready():
	case err := <-done:
		f.t.Fatal(err)
	}
	return s
}

// Case is one query and the answer it must get. Answers are written "NAME TYPE DATA" and compared without order.
type Case struct {
	Name              string
	Qname             string
	Qtype             uint16
	Client            string // 10.1.0.99 (us-west/a) if empty
	Rcode             int
	Answer, Ns, Extra []string
	Change            func(*mdns.Msg)
	NotAuthoritative  bool
	EDE               int // 0 if none
	Truncated         bool
}

const soa = "clusterset.local. SOA"

func (c Case) run(t *testing.T, s *Server) {
	t.Helper()
	m := new(mdns.Msg).SetQuestion(c.Qname, c.Qtype)
	if c.Change != nil {
		c.Change(m)
	}
	client := c.Client
	if client == "" {
		client = "10.1.0.99"
	}
	r := ask(t, s, m, client)
	if r.Rcode != c.Rcode || r.Authoritative == c.NotAuthoritative || r.Truncated != c.Truncated {
		t.Fatalf("rcode %d aa %v tc %v, want %d %v %v\n%v",
			r.Rcode, r.Authoritative, r.Truncated, c.Rcode, !c.NotAuthoritative, c.Truncated, r)
	}
	if got := edeOf(r); got != c.EDE {
		t.Errorf("extended error %d, want %d", got, c.EDE)
	}
	if asked, answered := m.IsEdns0() != nil, r.IsEdns0() != nil; asked != answered {
		t.Errorf("OPT in the question %v, in the answer %v (RFC 6891 6.1.1)", asked, answered)
	}
	checkRecords(t, "answer", r.Answer, c.Answer)
	checkRecords(t, "authority", r.Ns, c.Ns)
	checkRecords(t, "additional", r.Extra, c.Extra)
}

func checkRecords(t *testing.T, what string, got []mdns.RR, want []string) {
	t.Helper()
	have := formatRecords(got)
	want = slices.Clone(want)
	slices.Sort(have)
	slices.Sort(want)
	if !slices.Equal(have, want) {
		t.Errorf("%s section\n got %s\nwant %s", what, strings.Join(have, "\n     "), strings.Join(want, "\n     "))
	}
}

// formatRecords writes records as "NAME TYPE DATA", SOA without data, and leaves OPT out.
func formatRecords(rrs []mdns.RR) []string {
	out := []string{}
	for _, rr := range rrs {
		h := rr.Header()
		if h.Rrtype == mdns.TypeOPT {
			continue
		}
		data := " " + strings.TrimPrefix(rr.String(), h.String())
		if h.Rrtype == mdns.TypeSOA {
			data = ""
		}
		out = append(out, h.Name+" "+mdns.TypeToString[h.Rrtype]+data)
	}
	return out
}

func edeOf(m *mdns.Msg) int {
	if o := m.IsEdns0(); o != nil {
		for _, x := range o.Option {
			if e, ok := x.(*mdns.EDNS0_EDE); ok {
				return int(e.InfoCode)
			}
		}
	}
	return 0
}

// ask passes a query to the handler as if it had arrived over UDP.
func ask(t testing.TB, s *Server, m *mdns.Msg, client string) *mdns.Msg {
	t.Helper()
	packet, err := m.Pack()
	if err != nil {
		t.Fatal(err)
	}
	return unpack(t, askRaw(s, packet, client, overUDP))
}

func askRaw(s *Server, packet []byte, client string, tcp bool) []byte {
	w := s.newWorker(&stats{})
	return w.answer(packet, peer{from: netip.MustParseAddr(client), local: netip.MustParseAddr("127.0.0.1"), tcp: tcp}, nil)
}

func unpack(t testing.TB, b []byte) *mdns.Msg {
	t.Helper()
	r := new(mdns.Msg)
	if err := r.Unpack(b); err != nil {
		t.Fatalf("unpacking the answer %x: %v", b, err)
	}
	return r
}

// usualUDPSize is the largest UDP response that most resolvers say they accept.
const usualUDPSize = 1232

func edns(size uint16, options ...mdns.EDNS0) func(*mdns.Msg) {
	return func(m *mdns.Msg) {
		m.SetEdns0(size, false)
		m.IsEdns0().Option = options
	}
}

func subnetOf(prefix string) *mdns.EDNS0_SUBNET {
	p := netip.MustParsePrefix(prefix)
	e := &mdns.EDNS0_SUBNET{Code: mdns.EDNS0SUBNET, Family: 1, SourceNetmask: uint8(p.Bits()), Address: p.Addr().AsSlice()}
	if p.Addr().Is6() {
		e.Family = 2
	}
	return e
}

// services adds n services with three endpoints each.
func (f *fixture) services(n int) {
	var records []catalog.Record
	for i := range n {
		name := catalog.ServiceName{Namespace: fmt.Sprintf("ns%d", i%100), Name: fmt.Sprintf("svc%d", i)}
		b := byte(i >> 8)
		var eps []catalog.Endpoint
		for k := range 3 {
			eps = append(eps, ep(netip.AddrFrom4([4]byte{10, 64 + byte(k), b, byte(i)}).String(), []string{"a", "b"}[k%2]))
		}
		records = append(records, set("us-west-1", name, eps...))
	}
	f.upsert("us-west", records...)
}

func (f *fixture) evacuateUSWest() {
	spec := fmt.Sprintf(`{"region":"us-west","started":%q,"duration":"10m"}`, epoch.Format(time.RFC3339))
	f.upsert("us-west", object(catalog.KindEvacuation, "us-west", spec))
}
