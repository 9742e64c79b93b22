package dns

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"time"

	mdns "github.com/miekg/dns"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/test/support/await"
)

func exchange(t *testing.T, network, name string, qtype uint16, to netip.AddrPort) *mdns.Msg {
	t.Helper()
	m := new(mdns.Msg).SetQuestion(name, qtype)
	m.SetEdns0(usualUDPSize, false)
	c := mdns.Client{Net: network, Timeout: 30 * time.Second}
	r, _, err := c.Exchange(m, to.String())
	if err != nil {
		t.Fatalf("%s over %s: %v", name, network, err)
	}
	return r
}

// A loopback client counts as being in us-west/a, which has two IPv4 endpoints. The wildcard sockets are queried at several loopback
// addresses.
func TestAnswersOverRealSockets(t *testing.T) {
	f := newFixture(t)
	s := f.run(func(c *Config) { c.Listen = []string{"127.0.0.1:0", "[::]:0", "0.0.0.0:0"} })
	addrs := s.Addr()
	for _, to := range []netip.AddrPort{addrs[0], netip.AddrPortFrom(netip.MustParseAddr("127.0.0.1"), addrs[1].Port()),
		netip.AddrPortFrom(netip.MustParseAddr("127.0.0.7"), addrs[1].Port()),
		netip.AddrPortFrom(netip.MustParseAddr("127.0.0.9"), addrs[2].Port())} {
		for _, network := range []string{"udp", "tcp"} {
			r := exchange(t, network, svc, mdns.TypeA, to)
			if len(r.Answer) != 2 {
				t.Errorf("%s %v: want 2 addresses, got %v", network, to, r)
			}
			// The client's socket is connected, so the response came from the queried address.
			ns := exchange(t, network, "ns.dns.clusterset.local.", mdns.TypeA, to)
			if got := formatRecords(ns.Answer); len(got) != 1 || !strings.HasSuffix(got[0], " "+to.Addr().String()) {
				t.Errorf("%s %v: name server at %v, want the queried address", network, to, got)
			}
		}
	}
}

// A listen address such as ::ffff:127.0.0.1 is treated as IPv4, so the name server's own address is an A record, not AAAA.
func TestListenAcceptsIPv4MappedAddress(t *testing.T) {
	s := newFixture(t).run(func(c *Config) { c.Listen = []string{"[::ffff:127.0.0.1]:0", "[::ffff:0.0.0.0]:0"} })
	const ns = "ns.dns.clusterset.local."
	for _, a := range s.Addr() {
		if !a.Addr().Is4() {
			t.Errorf("serves %v, want IPv4", a)
		}
		to := netip.AddrPortFrom(netip.MustParseAddr("127.0.0.1"), a.Port())
		for _, network := range []string{"udp", "tcp"} {
			checkRecords(t, network+" A", exchange(t, network, ns, mdns.TypeA, to).Answer, []string{ns + " A 127.0.0.1"})
			checkRecords(t, network+" AAAA", exchange(t, network, ns, mdns.TypeAAAA, to).Answer, nil)
			checkRecords(t, network+" glue", exchange(t, network, "clusterset.local.", mdns.TypeNS, to).Extra, []string{ns + " A 127.0.0.1"})
		}
	}
}

func TestAnswersFollowTheCatalog(t *testing.T) {
	f := newFixture(t)
	s := f.run()
	f.upsert("us-west", set("us-west-1", catalog.ServiceName{Namespace: "new", Name: "one"}, ep("10.1.5.1", "a")))
	await.True(t, 30*time.Second, "an answer for the new service", func() bool {
		return len(exchange(t, "udp", "one.new.svc.clusterset.local.", mdns.TypeA, s.Addr()[0]).Answer) > 0
	})
}

// A client writes 300 queries without waiting for answers. The responses arrive in the order of their IDs.
func TestTCPAnswersPipelinedQueriesInOrder(t *testing.T) {
	s := newFixture(t).run()
	c, err := net.Dial("tcp", s.Addr()[0].String())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	const n = 300
	var all []byte
	for i := range n {
		m := new(mdns.Msg).SetQuestion(svc, mdns.TypeA)
		m.Id = uint16(i)
		p, _ := m.Pack()
		all = append(binary.BigEndian.AppendUint16(all, uint16(len(p))), p...) // over TCP, each message follows its length
	}
	go c.Write(all)
	c.SetReadDeadline(time.Now().Add(30 * time.Second))
	for i := range n {
		var size [2]byte
		if _, err := io.ReadFull(c, size[:]); err != nil {
			t.Fatalf("answer %d: %v", i, err)
		}
		b := make([]byte, binary.BigEndian.Uint16(size[:]))
		if _, err := io.ReadFull(c, b); err != nil {
			t.Fatal(err)
		}
		if r := unpack(t, b); int(r.Id) != i || len(r.Answer) != 2 {
			t.Fatalf("answer %d: want that ID and the 2 endpoints of us-west/a, got %v", i, r)
		}
	}
}

func TestTCPConnectionsOfOneClientAreBounded(t *testing.T) {
	s := newFixture(t).run()
	for range maxPerClient {
		c, err := net.Dial("tcp", s.Addr()[0].String())
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
	}
	c, err := net.Dial("tcp", s.Addr()[0].String())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	c.SetReadDeadline(time.Now().Add(tcpIdleTimeout - time.Second)) // so that it is not closed for being idle
	if _, err := c.Read(make([]byte, 1)); err != io.EOF && !strings.Contains(fmt.Sprint(err), "reset") {
		t.Errorf("one connection too many was not closed: %v", err)
	}
}

func TestListenReportsAddressInUse(t *testing.T) {
	f := newFixture(t)
	s := f.run()
	cfg := config()
	cfg.Listen = []string{s.Addr()[0].String()}
	other, err := New(cfg, f.cat)
	if err != nil {
		t.Fatal(err)
	}
	if err := other.Run(context.Background()); err == nil || !strings.Contains(err.Error(), "is another server there?") {
		t.Errorf("a second server on the same port returned %v, want a hint about the other server", err)
	}
}

// observedCatalog calls onRead before it lists the services.
type observedCatalog struct {
	Catalog
	onRead func()
}

func (c observedCatalog) Services() []*catalog.Service {
	c.onRead()
	return c.Catalog.Services()
}

// Run opens no socket while it loads the catalog, so the first query already gets its answer.
func TestListenWaitsForPreparedAnswers(t *testing.T) {
	cfg := config()
	cfg.Listen = []string{"127.0.0.1:0"}
	loading, proceed := make(chan struct{}), make(chan struct{})
	s, err := New(cfg, observedCatalog{Catalog: newFixture(t).cat, onRead: sync.OnceFunc(func() {
		close(loading)
		<-proceed
	})})
	if err != nil {
		t.Fatal(err)
	}
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() {
		if err := s.Run(t.Context()); err != nil {
			t.Error(err)
		}
	})
	<-loading
	select {
	case <-s.Ready():
		t.Errorf("the server listens on %v before it has loaded the catalog", s.Addr())
	case <-time.After(100 * time.Millisecond): // enough for a server that does not wait to open its sockets
	}
	close(proceed)
	await.True(t, 30*time.Second, "the server listens", func() bool { return s.Addr() != nil })
	// A loopback client counts as being in us-west/a, which has two IPv4 endpoints.
	if r := exchange(t, "udp", svc, mdns.TypeA, s.Addr()[0]); len(r.Answer) != 2 {
		t.Errorf("want 2 addresses in the first answer, got %v", r)
	}
}

func TestMetricsCountQueries(t *testing.T) {
	reg := prometheus.NewPedanticRegistry()
	f := newFixture(t)
	s := f.run(func(c *Config) { c.Registerer = reg })
	for range 3 {
		exchange(t, "udp", svc, mdns.TypeA, s.Addr()[0])
	}
	// This name is outside the zone, and so is refused. MX has no label of its own, and counts as "other".
	exchange(t, "tcp", "example.com.", mdns.TypeMX, s.Addr()[0])
	families, err := reg.Gather()
	if err != nil {
		t.Fatal(err)
	}
	got := map[string]float64{}
	for _, fam := range families {
		for _, m := range fam.Metric {
			key := fam.GetName()
			for _, l := range m.Label {
				key += " " + l.GetValue()
			}
			got[key] = m.GetCounter().GetValue() + m.GetGauge().GetValue()
		}
	}
	for key, want := range map[string]float64{
		"federator_dns_queries_total NOERROR A":     3,
		"federator_dns_queries_total REFUSED other": 1,
		"federator_dns_prepared_services":           3, // the fixture's checkout, db and catalog
	} {
		if got[key] != want {
			t.Errorf("%s is %v, want %v", key, got[key], want)
		}
	}
}

// While a goroutine changes reachability, health and services, no answer may be empty or lack most of its SRV records.
func TestAnswersStayCompleteDuringConcurrentChanges(t *testing.T) {
	f := newFixture(t)
	s := f.run(func(c *Config) { c.Clock = time.Now })
	changesDone, enoughQueries := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(changesDone)
		mayStop := false
		for i := 0; i < 150 || !mayStop; i++ { // at least 150 rounds, and more until enough queries have run
			select {
			case <-enoughQueries:
				mayStop = true
			default:
			}
			reach, health := catalog.Reachable, catalog.Healthy
			if i%2 == 1 {
				reach, health = catalog.Out, catalog.Unhealthy
			}
			f.cat.SetReachability(catalog.Reachability{Regions: map[string]catalog.Reach{"asia-east": reach}}, epoch)
			change := catalog.HealthChange{
				Service:  checkoutService,
				Endpoint: "10.1.0.1",
				Health:   health,
				Version:  catalog.HealthVersion{Epoch: 1, Tenure: 1, Seq: uint64(i + 1)},
			}
			f.cat.ApplyHealth(catalog.HealthDelta{Cluster: "us-west-1", Changes: []catalog.HealthChange{change}}, epoch)
			f.upsert("us-west", set("us-west-1", catalog.ServiceName{Namespace: "new", Name: fmt.Sprint("s", i%150)}, ep("10.1.5.1", "a")))
			time.Sleep(time.Millisecond)
		}
	}()
	stop := sync.OnceFunc(func() { close(enoughQueries) })
	defer func() { stop(); <-changesDone }()
	for round := 0; ; round++ {
		if round == 10 { // at least this many queries overlap with the changes
			stop()
		}
		select {
		case <-changesDone:
			return
		default:
		}
		for _, name := range []string{svc, "db.shop.svc.clusterset.local.", "10-1-0-2." + svc} {
			if r := exchange(t, "udp", name, mdns.TypeA, s.Addr()[0]); len(r.Answer) == 0 {
				t.Fatalf("empty answer %v", r)
			}
		}
		// svc has nine endpoints, so five are a majority. The changes affect only two of them.
		if r := exchange(t, "tcp", "_http._tcp."+svc, mdns.TypeSRV, s.Addr()[0]); len(r.Answer) < 5 {
			t.Fatalf("short answer %v", r)
		}
	}
}
