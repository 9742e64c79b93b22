package dns

import (
	"fmt"
	"maps"
	"math"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"time"

	mdns "github.com/miekg/dns"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/locality"
)

// tallyFixture is a server whose one worker is tallied.
type tallyFixture struct {
	*Server
	w *worker
}

func (f *fixture) talliedServer(change ...func(*Config)) tallyFixture {
	s := f.server(change...)
	return tallyFixture{s, s.newWorker(s.newStats())}
}

func (c tallyFixture) ask(t testing.TB, name string, qtype uint16, client string) {
	t.Helper()
	m := new(mdns.Msg).SetQuestion(name, qtype)
	m.SetEdns0(maxUDP, false)
	p, err := m.Pack()
	if err != nil {
		t.Fatal(err)
	}
	c.w.answerTimed(p, peer{from: netip.MustParseAddr(client)}, nil)
}

// Tally counts the lookups, and for each region the answers that contained one of its endpoints. Drills use these counts.
//
// Each case sends one query, and checks how Tally counts it. shop/checkout runs in all three regions. shop/dead has one unhealthy
// endpoint and no panic mode, and shop/none has no endpoints.
func TestTallyCountsAnsweredRegions(t *testing.T) {
	f := newFixture(t)
	f.upsert("us-west", object(catalog.KindPolicy, "shop/dead", `{"panicThresholdPercent":0}`),
		set("us-west-1", catalog.ServiceName{Namespace: "shop", Name: "dead"}, dead("10.1.4.1", "a")),
		set("us-west-1", catalog.ServiceName{Namespace: "shop", Name: "none"}))
	const db = "db.shop.svc.clusterset.local." // headless, and only in us-west
	named := func(regions ...string) map[string]uint64 {
		out := map[string]uint64{}
		for _, r := range regions {
			out[r] = 1
		}
		return out
	}
	// Named counts the regions in an answer, and SRV answers include the standby regions. A query for one region or endpoint counts only
	// as Explicit.
	all := named("us-west", "eu-central", "asia-east")
	for _, tt := range []struct {
		what, name, client string
		qtype              uint16
		want               Tally
	}{
		{what: "a known client", name: svc, client: westClient, qtype: mdns.TypeA, want: Tally{Lookups: 1, Named: named("us-west")}},
		{
			what:   "a client in another region",
			name:   svc,
			client: "10.2.0.9",
			qtype:  mdns.TypeA,
			want:   Tally{Lookups: 1, Named: named("eu-central")},
		},
		{what: "AAAA", name: svc, client: westClient, qtype: mdns.TypeAAAA, want: Tally{Lookups: 1, Named: named("us-west")}},
		{
			what:   "an empty AAAA answer for an IPv4 service is no failure",
			name:   "catalog.shop.svc.clusterset.local.",
			client: westClient,
			qtype:  mdns.TypeAAAA,
			want:   Tally{Lookups: 1},
		},
		{
			what:   "an empty answer for an unhealthy service is a failure",
			name:   "dead.shop.svc.clusterset.local.",
			client: westClient,
			qtype:  mdns.TypeA,
			want:   Tally{Lookups: 1, Failed: 1},
		},
		{
			what:   "an empty AAAA answer for an unhealthy IPv4 service is no failure",
			name:   "dead.shop.svc.clusterset.local.",
			client: westClient,
			qtype:  mdns.TypeAAAA,
			want:   Tally{Lookups: 1},
		},
		{
			what:   "a service without any endpoint fails",
			name:   "none.shop.svc.clusterset.local.",
			client: westClient,
			qtype:  mdns.TypeAAAA,
			want:   Tally{Lookups: 1, Failed: 1},
		},
		{
			what:   "SRV names all tiers",
			name:   "_http._tcp." + svc,
			client: westClient,
			qtype:  mdns.TypeSRV,
			want:   Tally{Lookups: 1, Named: all},
		},
		{
			what:   "SRV at the service's own name names all tiers",
			name:   svc,
			client: westClient,
			qtype:  mdns.TypeSRV,
			want:   Tally{Lookups: 1, Named: all},
		},
		{
			what:   "an empty SRV answer is a failure",
			name:   "_http._tcp.dead.shop.svc.clusterset.local.",
			client: westClient,
			qtype:  mdns.TypeSRV,
			want:   Tally{Lookups: 1, Failed: 1},
		},
		{
			what:   "a headless service names all",
			name:   db,
			client: westClient,
			qtype:  mdns.TypeA,
			want:   Tally{Lookups: 1, Named: named("us-west")},
		},
		{
			what:   "a pinned name is explicit",
			name:   "checkout.shop.svc.asia-east.region.clusterset.local.",
			client: westClient,
			qtype:  mdns.TypeA,
			want:   Tally{Explicit: 1},
		},
		{
			what:   "a pinned port is explicit",
			name:   "_http._tcp.checkout.shop.svc.asia-east.region.clusterset.local.",
			client: westClient,
			qtype:  mdns.TypeSRV,
			want:   Tally{Explicit: 1},
		},
		{
			what:   "an endpoint's name is explicit",
			name:   "10-1-0-1." + svc,
			client: westClient,
			qtype:  mdns.TypeA,
			want:   Tally{Explicit: 1},
		},
		{
			what:   "a headless endpoint's name is explicit",
			name:   "db-0.us-west-1." + db,
			client: westClient,
			qtype:  mdns.TypeA,
			want:   Tally{Explicit: 1},
		},
		{what: "a TXT query is not counted", name: svc, client: westClient, qtype: mdns.TypeTXT, want: Tally{}},
		{
			what:   "an unknown name is not counted",
			name:   "x.shop.svc.clusterset.local.",
			client: westClient,
			qtype:  mdns.TypeA,
			want:   Tally{},
		},
		{what: "the apex is not counted", name: "clusterset.local.", client: westClient, qtype: mdns.TypeSOA, want: Tally{}},
	} {
		t.Run(tt.what, func(t *testing.T) {
			c := f.talliedServer(noRateLimit)
			before := c.Tally()
			c.ask(t, tt.name, tt.qtype, tt.client)
			got := c.Tally().Since(before)
			if n := got.Latency.total(); n != 1 {
				t.Errorf("%d answers were timed, want 1", n)
			}
			if got.Lookups != tt.want.Lookups || got.Failed != tt.want.Failed || got.Explicit != tt.want.Explicit ||
				!maps.Equal(got.Named, tt.want.Named) {
				t.Errorf("got %+v, want %+v", got, tt.want)
			}
			// A service's own tally has the answers with an endpoint and the failures, and nothing of another service.
			for _, name := range []string{"checkout", "db", "dead", "none"} {
				var want Tally
				if strings.Contains(tt.name, name+".shop") && len(tt.want.Named)+int(tt.want.Failed) > 0 {
					want = tt.want
				}
				own := c.TallyOf(catalog.ServiceName{Namespace: "shop", Name: name})
				if own.Lookups != want.Lookups || own.Failed != want.Failed || !maps.Equal(own.Named, want.Named) {
					t.Errorf("for %s, got %+v, want %+v", name, own, want)
				}
			}
		})
	}
}

func (h *Histogram) total() (n uint64) {
	for _, k := range h {
		n += k
	}
	return n
}

func dead(addr, zone string) catalog.Endpoint {
	e := ep(addr, zone)
	e.Health = catalog.Unhealthy
	return e
}

// Named counts the answers that contained an endpoint of a region, zone, cluster or service.
func TestTallyCountsByScope(t *testing.T) {
	f := newFixture(t)
	shared := catalog.ServiceName{Namespace: "shop", Name: "shared"}
	f.upsert("us-west", set("us-west-1", shared, ep("10.1.6.1", "a"), ep("10.1.6.2", "b")),
		set("us-west.two", shared, ep("10.1.6.3", "a")))
	c := f.talliedServer()
	for range 3 {
		c.ask(t, svc, mdns.TypeA, westClient) // us-west/a, cluster us-west-1
	}
	for range 2 {
		c.ask(t, "shared.shop.svc.clusterset.local.", mdns.TypeA, westClient) // us-west/a, of both clusters
	}
	c.ask(t, svc, mdns.TypeA, "10.2.0.9") // both zones of eu-central in one answer, or one of them
	for _, tt := range []struct {
		scope catalog.Scope
		want  uint64
	}{
		{catalog.Scope{Region: "us-west"}, 5},
		{catalog.Scope{Region: "us-west", Service: checkoutService}, 3},
		{catalog.Scope{Region: "us-west", Zone: "a"}, 5},
		{catalog.Scope{Region: "us-west", Zone: "b"}, 0},
		{catalog.Scope{Region: "us-west", Cluster: "us-west-1"}, 5},
		{catalog.Scope{Region: "us-west", Cluster: "us-west.two"}, 2},
		{catalog.Scope{Region: "us-west", Zone: "a", Cluster: "us-west-1", Service: shared}, 2},
		{catalog.Scope{Region: "us-west", Zone: "a", Cluster: "us-west-1", Service: dbService}, 0},
		{catalog.Scope{Region: "eu-central"}, 1},
		{catalog.Scope{Region: "mars"}, 0},
	} {
		if got := c.Named(tt.scope); got != tt.want {
			t.Errorf("%s: %d answers, want %d", tt.scope, got, tt.want)
		}
	}
}

// Tally counts the lookups, and for each region the answers that contained one of its endpoints. Drills use these counts.
//
// Each of the ten answers has addresses of both zones of us-west, and of eu-central.
func TestTallyCountsEachRegionOncePerAnswer(t *testing.T) {
	f := newFixture(t)
	setCheckoutPolicy(f, `{"weights":{"us-west/a":1,"us-west/b":1,"eu-central":1}}`)
	c := f.talliedServer()
	for range 10 {
		c.ask(t, svc, mdns.TypeA, sharedResolver)
	}
	got := c.Tally()
	if got.Named["us-west"] != 10 || got.Named["eu-central"] != 10 || len(got.Named) != 2 {
		t.Errorf("got %v, want 10 answers each for us-west and eu-central", got.Named)
	}
	for _, zone := range []string{"a", "b"} {
		if n := c.Named(catalog.Scope{Region: "us-west", Zone: zone}); n != 10 {
			t.Errorf("%d answers name zone %s, want 10", n, zone)
		}
	}
}

// The count of the answers for a service is kept when its endpoints are replaced, and when it is deleted.
func TestTallySurvivesServiceChanges(t *testing.T) {
	f := newFixture(t)
	c := f.talliedServer()
	applyChangesAt := f.follow(c.Server)
	name := catalog.ServiceName{Namespace: "new", Name: "one"}
	for i := range 3 {
		f.upsert("us-west", set("us-west-1", name, ep(fmt.Sprintf("10.1.5.%d", i), "a")))
		applyChangesAt(0)
		c.ask(t, "one.new.svc.clusterset.local.", mdns.TypeA, westClient)
	}
	f.apply(catalog.Delta{Region: "us-west", Deletes: []catalog.RecordKey{catalog.RecordKey("set/us-west-1/new/one")}})
	applyChangesAt(0)
	if n := c.Named(catalog.Scope{Region: "us-west", Service: name}); n != 3 {
		t.Errorf("%d answers, want 3", n)
	}
}

// Four workers count their answers separately while tallies are taken. The final tally has every answer once.
func TestTallySumsConcurrentReaders(t *testing.T) {
	f := newFixture(t)
	s := f.server()
	var wg sync.WaitGroup
	const readers, each = 4, 200
	for i := range readers {
		c := tallyFixture{s, s.newWorker(s.newStats())}
		wg.Go(func() {
			for k := range each {
				c.ask(t, svc, mdns.TypeA, fmt.Sprintf("10.%d.0.9", 1+(i+k)%3))
				if k%50 == 0 {
					s.Tally()
				}
			}
		})
	}
	wg.Wait()
	got := s.Tally()
	var named uint64
	for _, n := range got.Named {
		named += n
	}
	if got.Lookups != readers*each || named != readers*each {
		t.Errorf("got %+v, want %d lookups with one region each", got, readers*each)
	}
}

// Timing every query would be expensive. In each second, a worker times its first sampleEvery queries, and after that only one in
// sampleEvery. The test sends ten times sampleEvery queries in one second, and one more in the next.
func TestLatencyIsSampledUnderLoad(t *testing.T) {
	c := newFixture(t).talliedServer()
	for range 10 * sampleEvery {
		c.ask(t, svc, mdns.TypeA, westClient)
	}
	c.nextDrawPeriod()
	c.ask(t, svc, mdns.TypeA, westClient)
	got := c.Tally()
	// The first sampleEvery queries are timed, then one in each of the other nine groups, and the first of the next second.
	if n := got.Latency.total(); n != sampleEvery+9+1 {
		t.Errorf("%d of %d were timed, want %d", n, got.Lookups, sampleEvery+9+1)
	}
}

// A quantile is reported as the next power of two in nanoseconds. The last bucket ends at 2^35, and also takes the hour.
func TestQuantilesAreUpperBounds(t *testing.T) {
	var h Histogram
	if h.Quantile(0.5) != 0 {
		t.Error("the median of an empty histogram must be 0")
	}
	for _, d := range []time.Duration{-1, 0, 1, 700, 900, 1000, 5000, time.Hour} {
		h[bucketOf(d)]++
	}
	// The eight samples are in the buckets 1, 1, 2, 1024, 1024, 1024, 8192 and 2^35. The quantile q is sample number 8q, rounded up.
	for q, want := range map[float64]time.Duration{0: 1, 0.25: 1, 0.5: 1024, 0.7: 1024, 0.8: 8192, 1: 1 << 35} {
		if got := h.Quantile(q); got != want {
			t.Errorf("%v: %d, want %d", q, got, want)
		}
	}
}

// The server counts answers for each service and locality, with at most maxCounters counters. The last maxShared of them are a
// reserve: once only those are left, further services share one counter for each locality. counts.add would panic if it got an ID
// beyond the limit.
func TestTallyCountersAreBounded(t *testing.T) {
	var index tallyIndex
	var counts counters

	// More services than there are counters run in two zones.
	for i := range maxCounters + 10 {
		at := catalog.Locality{Region: "us-west", Zone: []string{"a", "b"}[i%2]}
		id := index.id(catalog.ServiceName{Namespace: "ns", Name: fmt.Sprint(i)}, tallyArea{localities: []tallyLocality{{Locality: at}}})
		if i%1000 == 0 || i > maxCounters {
			counts.add(id)
		}
	}
	if n := len(index.list()); n != maxCounters-maxShared+2 {
		t.Errorf("got %d counters, want all unreserved ones, and a shared one for each of the two zones", n)
	}

	// Many distinct regions then use up the reserve.
	for i := range 2 * maxShared {
		counts.add(index.id(catalog.ServiceName{}, tallyArea{
			localities:  []tallyLocality{{Locality: catalog.Locality{Region: fmt.Sprint(i)}}},
			wholeRegion: true,
		}))
	}
	if n := len(index.list()); n != maxCounters {
		t.Errorf("got %d counters after filling the reserve, want %d", n, maxCounters)
	}
}

// 100 services each get three counters: for the region and its two zones. To save memory, they share the descriptions of those
// areas.
func TestTallySharesAreasBetweenServices(t *testing.T) {
	var c tallyIndex
	for i := range 100 {
		for _, zone := range []string{"a", "b"} {
			at := locality.Locality{Locality: catalog.Locality{Region: "us-west", Zone: zone}}
			c.counterIDs(catalog.ServiceName{Namespace: "ns", Name: fmt.Sprint(i)}, &at)
		}
	}
	descriptions := map[*tallyLocality]bool{}
	for _, entry := range c.list() {
		descriptions[&entry.localities[0]] = true
	}
	if len(c.list()) != 300 || len(descriptions) != 3 {
		t.Errorf("got %d counters with %d descriptions, want 300 with those of the region and its two zones",
			len(c.list()), len(descriptions))
	}
}

// drilledCatalog is a catalog with drills in force.
type drilledCatalog struct {
	*catalog.Catalog
	drills []catalog.DrillInForce
}

func (d *drilledCatalog) Conditions() *catalog.Conditions {
	c := *d.Catalog.Conditions()
	c.Drills = d.drills
	return &c
}

// A drill moves a percentage of the traffic out of us-west. That region's clients get it in the remaining share of their answers,
// and no lookup fails. A name that is pinned to the region ignores the drill.
func TestAnswersFollowADrill(t *testing.T) {
	f := newFixture(t)
	cat := &drilledCatalog{Catalog: f.cat}
	s, err := New(config(), cat)
	if err != nil {
		t.Fatal(err)
	}
	s.apply(catalog.Changes{All: true}, epoch)
	c := tallyFixture{s, s.newWorker(s.newStats())}
	scope := catalog.Scope{Region: "us-west"}

	// localShareAt sets the drill's percentage, sends queries from clients in us-west, and returns the fraction that stays there.
	localShareAt := func(percent uint32) float64 {
		cat.drills = nil
		if percent > 0 {
			cat.drills = []catalog.DrillInForce{{ID: "d", Scope: scope, Share: percent * 10_000, Begun: epoch}} // parts per million
		}
		s.apply(catalog.Changes{Conditions: true}, epoch)
		before, failed := c.Named(scope), c.Tally().Failed
		const n = 2000
		for i := range n {
			c.ask(t, svc, mdns.TypeA, netip.AddrFrom4([4]byte{10, 1, byte(i >> 8), byte(i)}).String())
		}
		if now := c.Tally().Failed; now != failed {
			t.Errorf("%d questions failed at %d %%", now-failed, percent)
		}
		return float64(c.Named(scope)-before) / n
	}
	for _, percent := range []uint32{0, 30, 75, 100, 50, 0} {
		tolerance := 0.04
		if percent == 0 || percent == 100 {
			tolerance = 0
		}
		if got, want := localShareAt(percent), 1-float64(percent)/100; math.Abs(got-want) > tolerance {
			t.Errorf("at %d %% a part of %.3f of the answers names the region, want %.2f", percent, got, want)
		}
	}
	localShareAt(100)
	if got := addresses(t, s, "checkout.shop.svc.us-west.region.clusterset.local.", westClient); len(got) == 0 ||
		!strings.HasPrefix(got[0], "10.1.") {
		t.Errorf("a name that asks for the region gets %v, want addresses in us-west", got)
	}
}

func BenchmarkTally(b *testing.B) {
	f := newFixture(b)
	f.services(10_000)
	s := f.server()
	for range 4 {
		c := tallyFixture{s, s.newWorker(s.newStats())}
		for i := range 10_000 {
			c.ask(b, fmt.Sprintf("svc%d.ns%d.svc.clusterset.local.", i, i%100), mdns.TypeA, westClient)
		}
	}
	b.ReportAllocs()
	for b.Loop() {
		s.Tally()
		s.Named(catalog.Scope{Region: "us-west"})
	}
}

// Tally sums up how many answers pointed to each region. It must not visit a counter for every service. The test discards the list
// of those counters, and expects the right sums all the same.
func TestTallyCostIsIndependentOfServiceCount(t *testing.T) {
	f := newFixture(t)
	const services = 200
	f.services(services)
	s := f.server()
	c := tallyFixture{s, s.newWorker(s.newStats())}
	for i := range services {
		c.ask(t, fmt.Sprintf("svc%d.ns%d.svc.clusterset.local.", i, i%100), mdns.TypeSRV, westClient)
	}
	s.tallyIndex.entries = nil // the counters of single services
	if got, sets := s.Tally(), s.tallyIndex.listRegionSets(); got.Lookups != services || got.Named["us-west"] != services || len(sets) != 1 {
		t.Errorf("got %d lookups and %v from the sets %v, want %d in one set", got.Lookups, got.Named, sets, services)
	}
}
