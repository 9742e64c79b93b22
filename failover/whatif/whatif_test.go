package whatif

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"google.golang.org/protobuf/testing/protocmp"
	"pgregory.net/rapid"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/api/arrivalspb"
	"github.com/federator/federator/internal/api/whatifpb"
	"github.com/federator/federator/internal/persistent"
	"github.com/federator/federator/kinds/egress/gateway"
	"github.com/federator/federator/locality"
	"github.com/federator/federator/signals"
	"github.com/federator/federator/telemetry/callgraph"
)

func shop(name string) catalog.ServiceName { return catalog.ServiceName{Namespace: "shop", Name: name} }

var ignorePlaces = protocmp.IgnoreFields(&whatifpb.Loss{}, "places")

// sizes are numbers of healthy endpoints, or requests per second, by REGION or REGION/ZONE.
type sizes = map[string]int

func mustLocality(text string) catalog.Locality {
	at, err := catalog.ParseLocality(text)
	if err != nil {
		panic(err)
	}
	return at
}

// service has one cluster in each of its regions.
func service(name string, endpoints sizes) *catalog.Service {
	s := &catalog.Service{Name: shop(name)}
	for _, place := range slices.Sorted(maps.Keys(endpoints)) {
		at := mustLocality(place)
		if n := len(s.Backends); n == 0 || s.Backends[n-1].Region != at.Region {
			set := &catalog.EndpointSet{SetKey: catalog.SetKey{Cluster: at.Region + "-1", Service: s.Name}, Check: &catalog.Check{}}
			s.Backends = append(s.Backends, catalog.Backend{Region: at.Region, Set: set})
		}
		b := &s.Backends[len(s.Backends)-1]
		for i := range endpoints[place] {
			b.Set.Endpoints = append(b.Set.Endpoints, catalog.Endpoint{ID: fmt.Sprint(place, i), Zone: at.Zone, Weight: 1, Health: catalog.Healthy})
			b.Health = append(b.Health, catalog.Healthy)
		}
	}
	return s
}

func demanded(s *catalog.Service, demand sizes) *catalog.Service {
	for _, place := range slices.Sorted(maps.Keys(demand)) {
		s.Demand = append(s.Demand, catalog.Demand{Client: mustLocality(place), RequestsPerSecond: uint32(demand[place])})
	}
	return s
}

// newWorld has the regions asia, eu and us, of which eu is nearest to both others. An endpoint of checkout serves 100
// requests a second.
func newWorld(services ...*catalog.Service) World {
	const near, far = 80 * time.Millisecond, 150 * time.Millisecond
	slices.SortFunc(services, func(a, b *catalog.Service) int { return a.Name.Compare(b.Name) })
	capacity := &catalog.Capacity{RequestsPerEndpoint: 100, UnreportedDemand: map[string]uint32{"us": 0}} // all its clients report
	return World{Services: services, Conditions: &catalog.Conditions{
		Region:    "us",
		Reach:     map[string]catalog.Reach{"asia": catalog.Reachable, "eu": catalog.Reachable, "us": catalog.Reachable},
		Distances: map[string]map[string]time.Duration{"us": {"eu": near, "asia": far}, "asia": {"eu": near, "us": far}, "eu": {"us": near, "asia": far}},
		Policies:  persistent.Of(map[string]catalog.Policy{"shop/checkout": {Capacity: capacity}}),
	}}
}

func TestAbandonedAnalysisExaminesNoLoss(t *testing.T) {
	w := newWorld(service("checkout", sizes{"us/a": 3, "eu/a": 4}))
	ctx, cancel := context.WithCancel(t.Context())
	w.Abandoned = ctx.Done()
	cancel()
	if losses := Analyze(w, Outages(w.Conditions), catalog.ServiceName{}).GetLosses(); len(losses) > 0 {
		t.Errorf("it went on to examine %v", losses)
	}
}

func TestAnalyzeSaysWhereTrafficGoesAndHowFullThatIs(t *testing.T) {
	w := newWorld(demanded(service("checkout", sizes{"us/a": 3, "us/b": 3, "eu/a": 4, "asia/a": 2}), sizes{"us/a": 200, "us/b": 200, "eu/a": 250, "asia/a": 100}))
	got := Analyze(w, []Outage{{{Region: "us"}}, {{Region: "us", Zone: "a"}}}, catalog.ServiceName{}).GetLosses()
	destination := func(region string, share, before, after float64) *whatifpb.Destination {
		return &whatifpb.Destination{Region: region, SharePercent: share, FullestService: "shop/checkout", BeforePercent: before, AfterPercent: after}
	}
	want := []*whatifpb.Loss{
		{
			Region: "us", Verdict: Overloaded, Services: 1, RequestsPerSecond: 400, OverloadedCount: 1,
			Destinations: []*whatifpb.Destination{destination("eu", 62.5, 63, 125), destination("asia", 37.5, 50, 125)},
			Overloaded: []*whatifpb.Overload{
				{Service: "shop/checkout", Region: "asia", RequestsPerSecond: 250, CapacityPerSecond: 200, Percent: 125},
				{Service: "shop/checkout", Region: "eu", RequestsPerSecond: 500, CapacityPerSecond: 400, Percent: 125},
			},
		},
		{
			Region: "us", Zone: "a", Verdict: OK, Services: 1, RequestsPerSecond: 200,
			Destinations: []*whatifpb.Destination{destination("eu", 50, 63, 88), destination("us", 50, 67, 100), destination("asia", 0, 50, 50)},
		},
	}
	if diff := cmp.Diff(want, got, protocmp.Transform(), ignorePlaces); diff != "" {
		t.Errorf("-want +got:\n%s", diff)
	}
}

func TestAnalyzeFollowsTheTrafficOfAServiceWithoutACapacity(t *testing.T) {
	w := newWorld(service("search", sizes{"us": 30, "eu": 1, "asia": 5}), service("unreported", sizes{"us": 1, "asia": 1}))
	w.Traffic = map[catalog.ServiceName]map[string]float64{shop("search"): {"us": 90, "asia": 10}}
	got := Analyze(w, []Outage{{{Region: "us"}}}, catalog.ServiceName{})
	want := &whatifpb.Loss{
		Region: "us", Verdict: Unknown, UnknownCount: 2, Services: 2, RequestsPerSecond: 90,
		Destinations: []*whatifpb.Destination{{Region: "eu", SharePercent: 100}},
	}
	if diff := cmp.Diff(want, got.GetLosses()[0], protocmp.Transform(), ignorePlaces); diff != "" || !strings.Contains(got.GetUnknown()[0], "declares a capacity") {
		t.Errorf("-want +got:\n%s%q", diff, got.GetUnknown())
	}

	w.Traffic[shop("search")] = map[string]float64{"asia": 10}
	want.RequestsPerSecond = 0
	want.Destinations = []*whatifpb.Destination{{Region: "asia", SharePercent: 100}}
	if diff := cmp.Diff(want, Analyze(w, []Outage{{{Region: "us"}}}, catalog.ServiceName{}).GetLosses()[0], protocmp.Transform(), ignorePlaces); diff != "" {
		t.Errorf("where only unreported traffic moves: -want +got:\n%s", diff)
	}
}

func TestAnalyzeIsOKOnlyIfNothingIsUnknown(t *testing.T) {
	entry := func(region string, source catalog.DemandSource, problem string) catalog.Demand {
		return catalog.Demand{Client: catalog.Locality{Region: region}, Source: source, Problem: problem}
	}
	load := &catalog.LoadQuery{Prometheus: "main", Query: "load"}
	queried := []catalog.Demand{entry("eu", catalog.Queried, ""), entry("us", catalog.Queried, "")}
	loads := func(inEU, inUS bool) []*arrivalspb.Load {
		return []*arrivalspb.Load{
			{Service: "shop/checkout", Region: "eu", HasSeenTraffic: inEU},
			{Service: "shop/checkout", Region: "us", HasSeenTraffic: inUS},
		}
	}
	envoy := []*arrivalspb.Client{{Caller: "spiffe://td/ns/shop/sa/edge", ClientRegion: "us", Service: "shop/checkout", Region: "us", Requests: 2}}
	checkout := func() *catalog.Service { return service("checkout", sizes{"us/a": 2, "us/b": 2, "eu/a": 4}) }
	machines := func(callers ...string) []*arrivalspb.Endpoint { return reportsOf(checkout(), callers...) }
	for _, c := range []struct {
		name     string
		capacity catalog.Capacity
		demand   []catalog.Demand
		change   func(*World)
		want     string
	}{
		{name: "no lookups, and nothing sees the callers", want: "nothing shows that there are none"},
		{name: "mTLS", change: requireMTLS},
		{name: "machines see only the client that reports", change: seeing(&list{Endpoints: machines("10.9.0.1"), Clients: envoy})},
		{
			name: "they see a second caller", want: "more callers than report their demand, among 10.9.0.1, 10.9.0.2",
			change: seeing(&list{Endpoints: machines("10.9.0.1", "10.9.0.2"), Clients: envoy}),
		},
		{name: "one machine does not report", change: seeing(&list{Endpoints: machines()[1:], Clients: envoy}), want: "nothing shows"},
		{name: "no demand", change: func(w *World) { requireMTLS(w); w.Services[0].Demand = nil }, want: "no demand is known"},
		{
			name: "a query that is always 0", capacity: catalog.Capacity{Load: load}, demand: queried, want: "no traffic in eu, us",
			change: seeing(&list{Loads: loads(false, false)}),
		},
		{
			name: "it is 0 where a client calls", capacity: catalog.Capacity{Load: load}, demand: queried, want: "no traffic in us,",
			change: seeing(&list{Loads: loads(true, false), Clients: envoy}),
		},
		{
			name: "it has missed a single call to the standby", capacity: catalog.Capacity{Load: load}, demand: queried,
			change: seeing(&list{
				Loads: loads(false, true), Endpoints: machines("10.9.0.1"),
				Clients: []*arrivalspb.Client{{Service: "shop/checkout", Region: "eu", Requests: 0.02}},
			}),
		},
		{name: "lookups", demand: []catalog.Demand{entry("eu", catalog.LookedUp, "")}, want: "clients look it up in eu"},
		{
			name: "lookups with a declared demand", demand: []catalog.Demand{entry("eu", catalog.LookedUp, "")},
			capacity: catalog.Capacity{UnreportedDemand: map[string]uint32{"eu": 1}},
		},
		{
			name: "a query, and an idle standby", capacity: catalog.Capacity{Load: load}, change: seeing(&list{Loads: loads(false, true)}),
			demand: []catalog.Demand{entry("asia", catalog.LookedUp, ""), entry("eu", catalog.Queried, ""), entry("us", catalog.Queried, "")},
		},
		{
			name: "a failing query", capacity: catalog.Capacity{Load: load}, want: "fails in eu: refused",
			demand: []catalog.Demand{entry("eu", catalog.Queried, "refused"), entry("us", catalog.Queried, "")},
		},
		{name: "a silent region", change: func(w *World) { w.Conditions.Reach["eu"] = catalog.ControlPlaneLost }, want: "only the last known"},
		{name: "no health check", change: func(w *World) { w.Services[0].Backends[1].Set.Check = nil; requireMTLS(w) }, want: "may not be noticed"},
	} {
		s := demanded(checkout(), sizes{"us/a": 100, "eu/a": 100})
		s.Demand = append(s.Demand, c.demand...)
		w := newWorld(s)
		c.capacity.RequestsPerEndpoint = 100
		w.Conditions.Policies.Set("shop/checkout", catalog.Policy{Capacity: &c.capacity})
		if c.change != nil {
			c.change(&w)
		}
		got := Analyze(w, []Outage{{{Region: "us", Zone: "a"}}}, catalog.ServiceName{})
		if verdict := got.GetLosses()[0].GetVerdict(); (verdict == OK) != (c.want == "") || !strings.Contains(got.GetUnknown()[0], c.want) {
			t.Errorf("%s: expected %q, found %s: %q", c.name, c.want, verdict, got.GetUnknown())
		}
	}
}

func TestAnalyzeMultipliesTheDemand(t *testing.T) {
	w := newWorld(demanded(service("checkout", sizes{"us": 4, "eu": 4}), sizes{"us": 100, "eu": 100}))
	for factor, want := range map[float64]string{2: OK, 2.1: Overloaded} {
		w.Factor = factor
		got := Analyze(w, []Outage{{{Region: "us"}}}, catalog.ServiceName{})
		if loss := got.GetLosses()[0]; loss.GetVerdict() != want || loss.GetRequestsPerSecond() != 100*factor {
			t.Errorf("factor %g: found %v", factor, loss)
		}
		if lacks := got.GetNeeds()[0].GetNeeded() > 4; lacks != (want == Overloaded) {
			t.Errorf("factor %g: found the needs %v", factor, got.GetNeeds())
		}
	}
}

func TestBreaksFollowsTheCallGraph(t *testing.T) {
	everywhere := sizes{"us/a": 1, "us/b": 1, "eu/a": 1}
	call := func(from, region, to string, kind signals.Kind) callgraph.Call {
		return callgraph.Call{Caller: "spiffe://td/ns/shop/sa/" + from, Region: region, Service: shop(to), Kind: kind}
	}
	viaGateway := callgraph.Call{Caller: "spiffe://td/ns/shop/sa/checkout", Region: "us", Service: shop("bank"), Kind: signals.External, Gateway: "exit"}
	const ledger = "shop/ledger: it runs only in us"
	for _, c := range []struct {
		name     string
		place    catalog.Scope
		calls    []callgraph.Call
		exits    []string
		failover bool
		want     []string
	}{
		{name: "no calls", want: []string{ledger}},
		{name: "another region", place: catalog.Scope{Region: "eu"}, calls: []callgraph.Call{call("checkout", "us", "ledger", signals.Federated)}},
		{
			name: "a zone", place: catalog.Scope{Region: "us", Zone: "a"}, calls: []callgraph.Call{call("checkout", "us", "ledger", signals.Local)},
			want: []string{"shop/checkout: it calls shop/ledger, which runs only in us/a", "shop/ledger: it runs only in us/a"},
		},
		{name: "a Service of the caller's cluster", calls: []callgraph.Call{call("checkout", "us", "ledger", signals.Local)}, want: []string{ledger}},
		{
			name: "a declared identity", calls: []callgraph.Call{call("till", "us", "ledger", signals.Federated)},
			want: []string{"shop/checkout: it calls shop/ledger, which runs only in us", ledger},
		},
		{
			name: "a chain with a cycle, through a workload that is lost too",
			calls: []callgraph.Call{
				call("checkout", "us", "cart", signals.Local), call("cart", "us", "ledger", signals.Federated),
				call("ledger", "us", "checkout", signals.Federated), call("batch", "eu", "checkout", signals.Federated),
			},
			want: []string{
				"shop/batch: it calls shop/checkout, which calls shop/cart, which calls shop/ledger, which runs only in us",
				"shop/checkout: it calls shop/cart, which calls shop/ledger, which runs only in us", ledger,
			},
		},
		{name: "a gateway in both regions", calls: []callgraph.Call{viaGateway}, exits: []string{"us", "eu"}, want: []string{ledger}},
		{name: "a gateway that fails over", calls: []callgraph.Call{viaGateway}, exits: []string{"us", "asia"}, failover: true, want: []string{ledger}},
		{
			name: "a gateway in one region", calls: []callgraph.Call{viaGateway}, exits: []string{"us"}, failover: true,
			want: []string{"shop/checkout: it calls shop/bank, which is reached through the egress gateway exit, and that runs only in us", ledger},
		},
		{
			name: "a gateway that the standby lacks", calls: []callgraph.Call{viaGateway}, exits: []string{"us", "asia"},
			want: []string{
				"shop/checkout: it calls shop/bank, which is reached through the egress gateway exit, and that would have no Envoy in eu and does not fail over",
				ledger,
			},
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			checkout := service("checkout", everywhere)
			checkout.Backends[0].Set.Identities = []string{"shop/till"}
			w := newWorld(checkout, service("ledger", sizes{"us/a": 1}), service("egress", sizes{"us/a": 1, "us/b": 1, "eu/a": 1, "asia/a": 1}))
			w.Graph = callgraph.New("td", w.Services, c.calls)
			exit := &gateway.Gateway{Name: "exit", Service: shop("egress"), Failover: c.failover, Exits: map[string][]netip.Prefix{}}
			for _, region := range c.exits {
				exit.Exits[region] = []netip.Prefix{netip.MustParsePrefix("192.0.2.0/24")}
			}
			w.Graph.Gateways = map[string]*gateway.Gateway{"exit": exit}
			if c.place.Region == "" {
				c.place.Region = "us"
			}
			var got []string
			for _, b := range w.Breaks(Outage{c.place}) {
				got = append(got, b.Service.String()+": "+b.Reason())
			}
			if diff := cmp.Diff(c.want, got); diff != "" {
				t.Errorf("-want +got:\n%s", diff)
			}
			for _, b := range w.Breaks(Outage{c.place}) {
				needed := w.neededBy(b.Service)
				isSame := func(other Break) bool { return other.Service == b.Service && other.Reason() == b.Reason() }
				if !slices.ContainsFunc(needed.Breaks(Outage{c.place}), isSame) {
					t.Errorf("%s alone: expected it to break because %s", b.Service, b.Reason())
				}
			}
		})
	}
}

func TestBreaksCountsOnlyUsableEndpoints(t *testing.T) {
	failing := service("cart", sizes{"us": 1, "eu": 1})
	failing.Backends[0].Health[0] = catalog.Unhealthy
	w := newWorld(failing, service("search", sizes{"us": 1, "eu": 1}), service("stock", sizes{"us": 1, "asia": 1}))
	w.Conditions.Policies.Set("shop/search", catalog.Policy{FailoverRegions: []string{"us"}})
	w.Conditions.Reach["asia"] = catalog.Out
	breaks := w.Breaks(Outage{{Region: "us"}})
	if len(breaks) != 3 || breaks[0].Reason() != "it has no usable endpoint outside us" {
		t.Errorf("expected all three services to break, found %v", breaks)
	}
}

func needed(needs []Need) sizes {
	out := sizes{}
	for _, n := range needs {
		out[n.Service.Name+" "+n.Region] = n.Needed
	}
	return out
}

func TestNeeds(t *testing.T) {
	for _, c := range []struct {
		name              string
		endpoints, demand sizes
		want              sizes
	}{
		{"no demand", sizes{"us": 2, "eu": 2}, nil, sizes{}},
		{"an idle standby", sizes{"us": 10, "eu": 0}, sizes{"us": 700}, sizes{"checkout us": 7, "checkout eu": 7}},
		{
			"three regions share the reserve", sizes{"us": 1, "eu": 1, "asia": 1}, sizes{"us": 800, "eu": 400, "asia": 100},
			sizes{"checkout us": 10, "checkout eu": 8, "checkout asia": 5},
		},
		{"clients in a region without endpoints", sizes{"us": 1, "eu": 1}, sizes{"us": 100, "asia": 300}, sizes{"checkout us": 4, "checkout eu": 4}},
		{"one region with three zones", sizes{"us/a": 1, "us/b": 1, "us/c": 1}, sizes{"us": 600}, sizes{"checkout us": 9}},
	} {
		w := newWorld(demanded(service("checkout", c.endpoints), c.demand))
		if diff := cmp.Diff(c.want, needed(Needs(w.Services, w.Conditions))); diff != "" {
			t.Errorf("%s: -want +got:\n%s", c.name, diff)
		}
	}
}

// An autoscaler gives each cluster what it needs. That must survive every loss, and must not change the needs.
func TestNeedsSurviveEveryLossAndDoNotFeedBack(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		endpoints, demand := sizes{}, sizes{}
		for _, region := range []string{"asia", "eu", "us"} {
			endpoints[region] = rapid.IntRange(0, 20).Draw(t, "endpoints")
			demand[region] = rapid.IntRange(1, 2000).Draw(t, "demand")
		}
		w := newWorld(demanded(service("checkout", endpoints), demand))
		needs := Needs(w.Services, w.Conditions)
		for _, n := range needs {
			endpoints[n.Region] = n.Needed
		}
		w = newWorld(demanded(service("checkout", endpoints), demand))
		if diff := cmp.Diff(needed(needs), needed(Needs(w.Services, w.Conditions))); diff != "" {
			t.Errorf("scaling has changed the needs:\n%s", diff)
		}
		for _, loss := range Analyze(w, Outages(w.Conditions), catalog.ServiceName{}).GetLosses() {
			if loss.GetVerdict() != OK {
				t.Errorf("with %v: %v", endpoints, loss)
			}
		}
	})
}

// check examines only the largest loss, and takes a shortcut. It must still agree with the full analysis.
func TestCheckAgreesWithAnalyze(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		endpoints, demand := sizes{}, sizes{}
		for _, place := range []string{"asia/a", "eu/a", "us/a", "us/b"} {
			endpoints[place] = rapid.IntRange(0, 6).Draw(t, "endpoints")
			demand[place] = rapid.IntRange(0, 400).Draw(t, "demand")
		}
		w := newWorld(demanded(service("checkout", endpoints), demand))
		losses := Analyze(w, Outages(w.Conditions), catalog.ServiceName{}).GetLosses()
		harmless := OK
		if !HasDemand(w.Services[0], w.Conditions) { // nobody calls the service, so check has nothing to report
			harmless = Unknown
		}
		harmful := slices.ContainsFunc(losses, func(l *whatifpb.Loss) bool { return l.GetVerdict() != OK && l.GetVerdict() != harmless })
		problems := Snapshot{}.Examine(&feature.Facts{Services: w.Services, Conditions: w.Conditions})
		if harmful != (len(problems) > 0) {
			t.Errorf("check finds %v, and the analysis %v", problems, losses)
		}
	})
}

// The rest could serve all 300 requests. But the room that is kept for the users of eu leaves too many in us.
func TestCheckFindsAnOverloadBesideSpareCapacity(t *testing.T) {
	w := newWorld(demanded(service("checkout", sizes{"asia": 1, "eu": 2, "us": 2}), sizes{"asia": 3, "eu": 6, "us": 291}))
	if got, want := weakness(w.Services[0], w.Conditions), "if eu is lost, us would get 202 requests a second, and can serve 200 (101 %)"; got != want {
		t.Errorf("expected %q, found %q", want, got)
	}
}

func TestEachVersionHasItsOwnCapacity(t *testing.T) {
	s := service("checkout", sizes{"us": 20, "eu": 20})
	v2 := service("checkout-v2", sizes{"us": 5, "eu": 1})
	s.Ports = []catalog.Port{{Number: 80, Protocol: catalog.TCP}}
	v2.Ports = s.Ports
	for i, b := range slices.Concat(s.Backends, v2.Backends) {
		b.Set.Ports = s.Ports
		for j := range b.Set.Endpoints {
			b.Set.Endpoints[j].Address = netip.AddrFrom4([4]byte{10, 0, byte(i), byte(j)})
		}
	}
	backends := []traffic.Backend{{Service: traffic.Name(s.Name), Weight: 1}, {Service: traffic.Name(v2.Name), Weight: 1}}
	s.Versions = map[traffic.Target]*catalog.Service{backends[0].Target(): new(*s), backends[1].Target(): v2}
	s.Traffic = &traffic.Config{Splits: []traffic.Split{{Port: 80, Backends: backends}}}
	w := newWorld(s)
	w.Conditions.Policies.Get("shop/checkout").Capacity.UnreportedDemand = map[string]uint32{"us": 600}

	if got, want := weakness(s, w.Conditions), "if us is lost, eu would get 300 requests a second, and can serve 100 (300 %)"; got != want {
		t.Errorf("expected %q, found %q", want, got)
	}
	want := sizes{"checkout us": 3, "checkout eu": 3, "checkout-v2 us": 3, "checkout-v2 eu": 3}
	if diff := cmp.Diff(want, needed(Needs(w.Services, w.Conditions))); diff != "" {
		t.Errorf("-want +got:\n%s", diff)
	}
}

// largeWorld has 10,000 services in three regions with three zones each. 1,000 of them declare a capacity.
func largeWorld() World {
	places := sizes{}
	var localities []catalog.Locality
	for _, place := range strings.Fields("asia/a asia/b asia/c eu/a eu/b eu/c us/a us/b us/c") {
		places[place] = 2
		localities = append(localities, mustLocality(place))
	}
	w := newWorld()
	w.Conditions.Localities = localities
	for i := range 10_000 {
		s := service(fmt.Sprintf("s%05d", i), places)
		if i%10 == 0 {
			w.Conditions.Policies.Set(s.Name.String(), w.Conditions.Policies.Get("shop/checkout"))
			demanded(s, places)
		}
		w.Services = append(w.Services, s)
	}
	return w
}

func BenchmarkLargeFederation(b *testing.B) {
	w := largeWorld()
	for name, run := range map[string]func(){
		"analyze": func() { Analyze(w, Outages(w.Conditions), catalog.ServiceName{}) },
		"check":   func() { Snapshot{}.Examine(&feature.Facts{Services: w.Services, Conditions: w.Conditions}) },
		"gauge":   func() { Needs(w.Services, w.Conditions) },
	} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				run()
			}
		})
	}
}

func TestAnalyzeNamesAServiceThatIsAlreadyDown(t *testing.T) {
	w := newWorld(service("cart", sizes{"west/a": 2}), service("checkout", sizes{"west/a": 2}))
	w.Conditions.Policies = persistent.Of(map[string]catalog.Policy{"shop/cart": {FailoverRegions: []string{"mars"}}})
	const want = "the verdicts leave out what is already down: shop/cart; see federator check"
	if got := Analyze(w, Outages(w.Conditions), catalog.ServiceName{}).GetUnknown(); got[0] != want {
		t.Errorf("the notes are %q, want first %q", got, want)
	}
}

// 264.9 of 200 requests are 132 %, but the rounded rate of 265 would give 133 %.
func TestDescribeReportedKeepsThePercentage(t *testing.T) {
	asia := &whatifpb.Overload{Region: "asia", RequestsPerSecond: 265, CapacityPerSecond: 200, Percent: 132}
	eu := &whatifpb.Overload{Region: "eu", RequestsPerSecond: 1200, CapacityPerSecond: 600, Percent: 200}
	for want, overloads := range map[string][]*whatifpb.Overload{
		"asia would get 265 requests a second, and can serve 200 (132 %)":      {asia},
		"asia, eu would get 1465 requests a second, and can serve 800 (183 %)": {asia, eu},
	} {
		if got := DescribeReported(overloads); got != want {
			t.Errorf("expected %q, found %q", want, got)
		}
	}
}

// manyRegions has 100 services with a capacity, each with endpoints and clients in every zone of 30 regions on a ring. Their sizes
// differ, and they use about 60 % of their capacity.
func manyRegions(zones int) World {
	const regions = 30
	name := func(region int) string { return fmt.Sprintf("region-%02d", region) }
	c := &catalog.Conditions{
		Region:    name(0),
		Reach:     map[string]catalog.Reach{},
		Distances: map[string]map[string]time.Duration{},
		Policies:  persistent.Of(map[string]catalog.Policy{catalog.DefaultPolicy: {Capacity: &catalog.Capacity{RequestsPerEndpoint: 100}}}),
	}
	for r := range regions {
		c.Reach[name(r)] = catalog.Reachable
		c.Distances[name(r)] = map[string]time.Duration{}
		for step := 1; step < regions; step++ {
			c.Distances[name(r)][name((r+step)%regions)] = time.Duration(min(step, regions-step)) * 10 * time.Millisecond
		}
		for z := range zones {
			c.Localities = append(c.Localities, catalog.Locality{Region: name(r), Zone: fmt.Sprint("zone-", z)})
		}
	}
	w := World{Conditions: c}
	random := rand.New(rand.NewPCG(1, 1))
	for i := range 100 {
		endpoints, demand := sizes{}, sizes{}
		for _, at := range c.Localities {
			endpoints[at.String()] = 1 + random.IntN(3)
			demand[at.String()] = endpoints[at.String()] * (40 + random.IntN(41))
		}
		w.Services = append(w.Services, demanded(service(fmt.Sprintf("s%03d", i), endpoints), demand))
	}
	return w
}

func BenchmarkManyRegions(b *testing.B) {
	for _, zones := range []int{1, 3} {
		w := manyRegions(zones)
		one := w.Services[0]
		for name, run := range map[string]func(){
			"analyze":     func() { Analyze(w, Outages(w.Conditions), catalog.ServiceName{}) },
			"analyze-one": func() { Analyze(w, Outages(w.Conditions), one.Name) },
			"loads":       func() { locality.Loads(locality.Input{Service: one, Conditions: w.Conditions}) },
			"resolve":     func() { locality.Resolve(locality.Input{Service: one, Conditions: w.Conditions}) },
			"resolve-all": func() {
				in := locality.Input{Service: one, Conditions: w.Conditions, Divisions: new(locality.Divisions)}
				for _, in.Client = range w.Conditions.Localities {
					locality.Resolve(in)
				}
			},
		} {
			b.Run(fmt.Sprintf("zones=%d/%s", zones, name), func(b *testing.B) {
				b.ReportAllocs()
				for b.Loop() {
					run()
				}
			})
		}
	}
}
