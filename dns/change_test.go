package dns

import (
	"fmt"
	"math"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	mdns "github.com/miekg/dns"

	"github.com/federator/federator/catalog"
)

// addresses asks for A and returns the addresses in the order of the answer.
func addresses(t testing.TB, s *Server, name, client string) []string {
	t.Helper()
	var out []string
	for _, rr := range ask(t, s, new(mdns.Msg).SetQuestion(name, mdns.TypeA), client).Answer {
		out = append(out, rr.(*mdns.A).A.String())
	}
	return out
}

// follow returns a function that passes the latest changes of the catalog to s. Its argument is the time since epoch.
func (f *fixture) follow(s *Server) func(at time.Duration) {
	w := f.cat.Watch()
	f.t.Cleanup(w.Close)
	w.Take()
	return func(at time.Duration) { s.apply(w.Take(), epoch.Add(at)) }
}

func TestUnhealthyEndpointLeavesTheAnswersAtOnce(t *testing.T) {
	f := newFixture(t)
	s := f.server()
	applyChangesAt := f.follow(s)
	addresses(t, s, svc, westClient) // prepares an answer that has 10.1.0.1
	f.cat.ApplyHealth(catalog.HealthDelta{Cluster: "us-west-1", Changes: []catalog.HealthChange{
		{
			Service:  checkoutService,
			Endpoint: "10.1.0.1",
			Health:   catalog.Unhealthy,
			Version:  catalog.HealthVersion{Epoch: 1, Tenure: 1, Seq: 1},
		}}}, epoch)
	applyChangesAt(0)
	if got := addresses(t, s, svc, westClient); slices.Contains(got, "10.1.0.1") || len(got) == 0 {
		t.Errorf("got %s, want an answer without the unhealthy 10.1.0.1", got)
	}
}

// While us-west is evacuated, even its own clients get other regions. The names of its single endpoints keep resolving.
func TestEvacuatedRegionLeavesTheAnswersOfEveryService(t *testing.T) {
	f := newFixture(t)
	s := f.server()
	applyChangesAt := f.follow(s)
	f.evacuateUSWest()
	applyChangesAt(0)
	if got := addresses(t, s, svc, westClient); len(got) == 0 || strings.HasPrefix(got[0], "10.1.") {
		t.Errorf("got %v, want addresses outside us-west (10.1.0.0/16)", got)
	}
	if got := addresses(t, s, "db-0.us-west-1.db.shop.svc.clusterset.local.", westClient); len(got) != 1 {
		t.Errorf("an endpoint's own name must still resolve during an evacuation, got %v", got)
	}
}

// A region that was unreachable gets its traffic back gradually. The client and the endpoint 10.3.0.1 are in that region,
// asia-east.
func TestReturningCapacityRamps(t *testing.T) {
	f := newFixture(t)
	s := f.server()
	applyChangesAt := f.follow(s)
	out := catalog.Reachability{Regions: map[string]catalog.Reach{"asia-east": catalog.Out}}
	f.cat.SetReachability(out, epoch)
	applyChangesAt(0)

	// localAnswers sends 400 queries, and counts the answers that begin with the endpoint in asia-east.
	localAnswers := func() (n int) {
		for range 400 {
			s.nextDrawPeriod()
			if got := addresses(t, s, svc, "10.3.0.9"); len(got) > 0 && got[0] == "10.3.0.1" {
				n++
			}
		}
		return n
	}
	if n := localAnswers(); n != 0 {
		t.Fatalf("%d of 400 answers lead to a region that is out", n)
	}
	f.cat.SetReachability(catalog.Reachability{}, epoch)
	applyChangesAt(time.Second)
	// A ramp starts at a tenth of the capacity and lasts 10 s. The answers are random, so the bounds are loose.
	if n := localAnswers(); n == 0 || n > 200 {
		t.Errorf("at the start of the ramp %d of 400 answers are local, want some but at most half", n)
	}
	if r := s.Ramp(checkoutService); len(r) != 1 {
		t.Errorf("expected one locality to ramp up, found %v", r)
	}
	s.stepRamps(epoch.Add(time.Minute))
	if got := localAnswers(); got != 400 {
		t.Errorf("local answers after the ramp: got %v, want 400", got)
	}
	if len(s.rampDue) != 0 || len(s.Ramp(checkoutService)) != 0 {
		t.Errorf("%d ramps are left, want none: %v", len(s.rampDue), s.Ramp(checkoutService))
	}
}

// A new service resolves at once. After its deletion, its name and its empty namespace get NXDOMAIN, and its prepared answers
// (tables) no longer count against the limit.
func TestAnswersFollowAddedAndRemovedServices(t *testing.T) {
	f := newFixture(t)
	s := f.server()
	applyChangesAt := f.follow(s)
	name := catalog.ServiceName{Namespace: "new", Name: "one"}
	f.upsert("us-west", set("us-west-1", name, ep("10.1.5.1", "a")))
	applyChangesAt(0)
	if got := addresses(t, s, "one.new.svc.clusterset.local.", westClient); len(got) != 1 {
		t.Errorf("a new service: got %v, want its one endpoint", got)
	}
	f.apply(catalog.Delta{Region: "us-west", Deletes: []catalog.RecordKey{catalog.RecordKey("set/us-west-1/new/one")}})
	applyChangesAt(0)
	Case{Qname: "one.new.svc.clusterset.local.", Qtype: mdns.TypeA, Rcode: mdns.RcodeNameError, Ns: []string{soa}}.run(t, s)
	Case{Qname: "new.svc.clusterset.local.", Qtype: mdns.TypeA, Rcode: mdns.RcodeNameError, Ns: []string{soa}}.run(t, s)
	// Once the other services have returned their tables, the budget must be full, or the deleted service has leaked one.
	for p := range s.index.all {
		p.retire(s.tableBudget)
	}
	if left := s.tableBudget.left.Load(); left != maxTables {
		t.Errorf("%d tables are not accounted for", maxTables-left)
	}
}

// Replacing the server's snapshot discards all prepared answers. New round-trip times may cause that only if they change which
// region is nearer.
func TestRoundTripTimesMatterByTheirOrderOnly(t *testing.T) {
	f := newFixture(t)
	rtt := func(asia, europe time.Duration) catalog.Reachability {
		return catalog.Reachability{RTT: map[string]time.Duration{"asia-east": asia, "eu-central": europe}}
	}
	f.cat.SetReachability(rtt(2, 1), epoch) // Europe is nearer
	s := f.server()
	applyChangesAt := f.follow(s)
	before := s.snapshot.Load()

	// Both times grow, and Europe is still nearer.
	f.cat.SetReachability(rtt(9, 3), epoch)
	applyChangesAt(0)
	if s.snapshot.Load() != before {
		t.Error("the snapshot was replaced although the order of the regions is the same")
	}

	// Asia becomes nearer.
	f.cat.SetReachability(rtt(3, 9), epoch)
	applyChangesAt(0)
	if s.snapshot.Load() == before {
		t.Error("a change of order went unnoticed")
	}
}

func setCheckoutPolicy(f *fixture, spec string) {
	f.upsert("us-west", object(catalog.KindPolicy, "shop/checkout", spec))
}

// Each of 4000 clients in an announced network gets addresses of a single region. With weights of 1 and 3, a quarter of the
// clients get us-west (10.1.0.0/16).
func TestKnownClientGetsOneLocalityByWeight(t *testing.T) {
	f := newFixture(t)
	setCheckoutPolicy(f, `{"weights":{"us-west":1,"eu-central":3}}`)
	s := f.server()
	west := 0
	const n = 4000
	for i := range n {
		got := addresses(t, s, svc, netip.AddrFrom4([4]byte{10, 2, 100 + byte(i>>8), byte(i)}).String())
		for _, a := range got {
			if a[:5] != got[0][:5] { // "10.N." identifies the region
				t.Fatalf("one answer from two regions: %v", got)
			}
		}
		if strings.HasPrefix(got[0], "10.1.") {
			west++
		}
	}
	if p := float64(west) / n; math.Abs(p-0.25) > 0.03 {
		t.Errorf("%.3f of the clients were sent to a region of weight 1 in 4", p)
	}
}

// A resolver serves many clients from one answer, so its answers mix regions. With weights of 1 and 2, a third of the addresses
// are in us-west (10.1.0.0/16).
func TestSharedResolverGetsAddressesApportionedByWeight(t *testing.T) {
	f := newFixture(t)
	setCheckoutPolicy(f, `{"weights":{"us-west":1,"eu-central":2}}`)
	s := f.server()
	share, total := 0.0, 0
	for range 3000 {
		// The server repeats its random choice of endpoints for a client during one period. Start the next period.
		s.nextDrawPeriod()
		got := addresses(t, s, svc, sharedResolver)
		west := 0
		for _, a := range got {
			if strings.HasPrefix(a, "10.1.") {
				west++
			}
		}
		share += float64(west) / float64(len(got))
		total++
	}
	if p := share / float64(total); math.Abs(p-1.0/3) > 0.05 {
		t.Errorf("%.3f of the addresses are of a region of weight 1 in 3", p)
	}
}

// Two regions have equal weights. A single client gets its A and AAAA records from the same region.
func TestAddressFamiliesShareOneSubset(t *testing.T) {
	f := newFixture(t)
	setCheckoutPolicy(f, `{"weights":{"us-west/a":1,"eu-central/a":1}}`)
	s := f.server()
	const client = "10.2.0.9"
	drawn := map[byte]bool{}
	for range 200 {
		// The server repeats its random choice of endpoints for a client during one period. Start the next period.
		s.nextDrawPeriod()
		all := addresses(t, s, svc, client)
		ipv6 := ask(t, s, new(mdns.Msg).SetQuestion(svc, mdns.TypeAAAA), client).Answer
		if len(all) == 0 || len(ipv6) == 0 {
			t.Fatalf("got %v and %v, want addresses of both families", all, ipv6)
		}
		for _, record := range ipv6 {
			all = append(all, record.(*mdns.AAAA).AAAA.String())
		}
		region := all[0][3] // the digit N in 10.N.x.x and fd0N::x
		for _, address := range all {
			if address[3] != region {
				t.Fatalf("got %v, want addresses of one region", all)
			}
		}
		drawn[region] = true
	}
	if len(drawn) != 2 {
		t.Errorf("the answers came from %d regions, want 2", len(drawn))
	}
}

// Many clients use only the first address of an answer, so each endpoint must come first in proportion to its weight.
func TestFirstAddressIsChosenByWeight(t *testing.T) {
	f := newFixture(t)
	name := catalog.ServiceName{Namespace: "new", Name: "one"}
	var eps []catalog.Endpoint
	for i := range 20 {
		e := ep(fmt.Sprintf("10.1.5.%d", i), "a")
		e.Weight = uint32(1 + i%2*3) // 1 and 4 in turn
		eps = append(eps, e)
	}
	f.upsert("us-west", set("us-west-1", name, eps...))
	s := f.server()
	w := s.newWorker(&stats{})
	first := map[string]int{}
	const n = 20000
	m := new(mdns.Msg).SetQuestion("one.new.svc.clusterset.local.", mdns.TypeA)
	packet, _ := m.Pack()
	for range n {
		// The server repeats its random choice of endpoints for a client during one period. Start the next period.
		s.nextDrawPeriod()
		r := unpack(t, w.answer(packet, peer{from: netip.MustParseAddr(westClient)}, nil))
		if len(r.Answer) > maxAddresses || len(r.Answer) < 6 { // a sample of the 20 endpoints; 6 is only a loose lower bound
			t.Fatalf("got %d addresses, want 6 to %d", len(r.Answer), maxAddresses)
		}
		first[r.Answer[0].(*mdns.A).A.String()]++
	}
	for _, e := range eps {
		want := float64(e.Weight) / 50 // ten endpoints have weight 1, and ten have weight 4
		samplingTolerance := 0.25*want + 0.003
		if got := float64(first[e.Address.String()]) / n; math.Abs(got-want) > samplingTolerance {
			t.Errorf("%s came first in %.4f of the answers, want %.4f", e.Address, got, want)
		}
	}
}

// A query builds a table of prepared answers, out of a limited budget. A table that is not used between two sweeps returns to the
// budget, and the next query builds it again.
func TestSweepDropsUnusedTables(t *testing.T) {
	f := newFixture(t)
	s := f.server()
	ask(t, s, new(mdns.Msg).SetQuestion(svc, mdns.TypeA), "10.3.0.9")
	before := s.tableBudget.left.Load()
	s.sweep() // clears the mark that the table was used
	s.sweep() // drops it
	if got := s.tableBudget.left.Load(); got <= before {
		t.Errorf("the budget is %d after the sweep, want more than %d", got, before)
	}
	if got := addresses(t, s, svc, "10.3.0.9"); len(got) != 1 {
		t.Errorf("after the sweep: got %v, want the one endpoint of asia-east", got)
	}
}

// A resolver reuses an answer for all clients within its scope. The locality can change only at the edges of the announced prefixes,
// so the test probes the addresses on both sides of each edge.
func TestECSScopeCoversOnlyOneLocality(t *testing.T) {
	ids := &localities{}
	prefixes := map[netip.Prefix]catalog.Locality{}

	// Each prefix belongs to a region of its own.
	for i, p := range []string{
		"10.0.0.0/8",
		"10.1.0.0/16",
		"10.1.128.0/20",
		"192.168.0.0/24",
		"0.0.0.0/1",
		"255.255.255.255/32",
		"2001:db8::/32",
		"2001:db8:1::/48",
	} {
		prefixes[netip.MustParsePrefix(p)] = catalog.Locality{Region: fmt.Sprint("r", i)}
	}

	// One of them is also the network of the replica's own cluster.
	inside := catalog.ClientPrefix{Prefix: netip.MustParsePrefix("10.1.128.0/20")}
	cond := &catalog.Conditions{Prefixes: prefixes, Networks: map[string][]catalog.ClientPrefix{"here": {inside}}}
	c := newClients(ids.id(ownLocality), cond, &Config{Own: ownLocality, Cluster: "here"}, ids)
	if at, _ := c.table.Lookup(netip.MustParseAddr("10.1.128.1")); !at.inside {
		t.Error("a client in the own cluster's network is not inside")
	}

	// Every edge address within a client's scope must have the same locality as that client.
	for _, a := range []string{
		"10.1.2.3", "10.1.128.1", "10.200.0.1", "192.168.0.7", "192.168.1.7", "172.16.0.1",
		"255.255.255.255", "255.255.255.254", "0.0.0.0", "128.0.0.0",
		"2001:db8:1::1", "2001:db8:2::", "::1", "ffff::",
	} {
		addr := netip.MustParseAddr(a)
		bits := c.scope(addr)
		covered, _ := addr.Prefix(bits)
		at, _ := c.table.Lookup(addr)
		for p := range prefixes {
			for _, probe := range []netip.Addr{p.Addr(), lastOf(p), p.Addr().Prev(), lastOf(p).Next()} {
				if other, _ := c.table.Lookup(probe); probe.IsValid() && covered.Contains(probe) && other != at {
					t.Errorf("scope %v of %s covers %v, which has another locality", covered, a, probe)
				}
			}
		}
	}
}

// After each health change and its ramp, a server that has followed all changes must answer like one that has just started.
func TestServersWithEqualCatalogsGiveEqualAnswers(t *testing.T) {
	f := newFixture(t)
	s := f.server()
	applyChangesAt := f.follow(s)
	for i := range 50 {
		health := catalog.Healthy
		if i%3 > 0 {
			health = catalog.Unhealthy
		}
		f.cat.ApplyHealth(catalog.HealthDelta{Cluster: "us-west-1", Changes: []catalog.HealthChange{{Service: checkoutService,
			Endpoint: fmt.Sprintf("10.1.0.%d", 1+i%3), Health: health,
			Version: catalog.HealthVersion{Epoch: 1, Tenure: 1, Seq: uint64(i + 1)}}}}, epoch)
		applyChangesAt(time.Duration(i) * time.Hour)
		s.stepRamps(epoch.Add(time.Duration(i)*time.Hour + 30*time.Minute))
		m := new(mdns.Msg).SetQuestion("_http._tcp."+svc, mdns.TypeSRV)
		m.SetEdns0(usualUDPSize, false)
		got := ask(t, s, m, westClient).Answer
		want := ask(t, f.server(), m, westClient).Answer
		checkRecords(t, fmt.Sprint("after change ", i, ", answer"), got, formatRecords(want))
	}
}
