package whatif

import (
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"google.golang.org/protobuf/testing/protocmp"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/internal/api/whatifpb"
	"github.com/federator/federator/signals"
	"github.com/federator/federator/telemetry/callgraph"
)

var (
	us1 = catalog.Scope{Region: "us", Cluster: "us-1"}
	us2 = catalog.Scope{Region: "us", Cluster: "us-2"}
)

// withSecondCluster adds the cluster us-2, with endpoints in the zone a.
func withSecondCluster(s *catalog.Service, endpoints int) *catalog.Service {
	b := service(s.Name.Name, sizes{"us/a": endpoints}).Backends[0]
	b.Set.Cluster = "us-2"
	s.Backends = append(s.Backends, b)
	return s
}

func newWorldOfClusters(services ...*catalog.Service) World {
	w := newWorld(services...)
	w.Conditions.ClusterRegion = map[string]string{"asia-1": "asia", "eu-1": "eu", "us-1": "us", "us-2": "us"}
	w.Conditions.Localities = []catalog.Locality{{Region: "eu", Zone: "a"}, {Region: "us", Zone: "a"}, {Region: "us", Zone: "b"}}
	return w
}

func lossOf(w World, lost ...catalog.Scope) *whatifpb.Loss {
	a := Analyze(w, []Outage{lost}, catalog.ServiceName{})
	return slices.Concat(a.GetLosses(), a.GetOtherLosses())[0]
}

func TestAnalyzeListsTheClustersOfARegionThatHasSeveral(t *testing.T) {
	w := newWorldOfClusters()
	a := Analyze(w, Outages(w.Conditions), catalog.ServiceName{})
	var released, others []string
	for _, l := range a.GetLosses() {
		released = append(released, l.GetRegion()+"/"+l.GetZone()+l.GetCluster())
	}
	for _, l := range a.GetOtherLosses() {
		others = append(others, l.GetCluster())
	}
	if !slices.Equal(released, []string{"asia/", "eu/", "us/", "us/a", "us/b"}) || !slices.Equal(others, []string{"us-1", "us-2"}) {
		t.Errorf("found the losses %q and %q", released, others)
	}
}

func TestParseOutage(t *testing.T) {
	w := newWorldOfClusters()
	for _, c := range []struct{ places, clusters, want string }{
		{"", "", ""},
		{"us eu/a", "", "us and eu/a"},
		{"us/a us us", "", "us"},
		{"asia us/b", "us-1", "asia, us/b and cluster us-1"},
		{"us", "us-1", "cluster us-1"},
		{"", "us-1 us-2", "us"},
		{"", "eu-1", "eu"},
		{"us-1", "", "federator what-if --cluster us-1"},
		{"us mars", "", "mars"},
		{"", "us-3", "us-3"},
		{strings.Repeat("us ", maxPlaces+1), "", "at most 256 places"},
	} {
		lost, err := w.parseOutage(&whatifpb.AnalyzeRequest{Places: strings.Fields(c.places), Clusters: strings.Fields(c.clusters)})
		if err == nil && lost.String() != c.want || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%q and the clusters %q: expected %q, found %q, %v", c.places, c.clusters, c.want, lost, err)
		}
	}
}

func TestAnalyzeLosesSeveralPlacesTogether(t *testing.T) {
	w := newWorld(demanded(service("checkout", sizes{"us": 4, "eu": 4, "asia": 4}), sizes{"us": 300, "eu": 300}), service("cart", sizes{"us": 1, "eu": 1}))
	us, eu := catalog.Scope{Region: "us"}, catalog.Scope{Region: "eu"}
	if lossOf(w, us).GetVerdict() != Unknown || lossOf(w, eu).GetVerdict() != Unknown { // shop/cart has no capacity
		t.Fatal("a single loss does harm")
	}
	want := &whatifpb.Loss{
		Places: []*whatifpb.Place{{Region: "us"}, {Region: "eu"}}, Verdict: Broken, Services: 2, RequestsPerSecond: 600,
		Destinations:    []*whatifpb.Destination{{Region: "asia", SharePercent: 100, FullestService: "shop/checkout", AfterPercent: 150}},
		Broken:          []*whatifpb.Broken{{Service: "shop/cart", Cause: NoEndpoints, Reason: "it runs only in us and eu"}},
		BrokenCount:     1,
		Overloaded:      []*whatifpb.Overload{{Service: "shop/checkout", Region: "asia", RequestsPerSecond: 600, CapacityPerSecond: 400, Percent: 150}},
		OverloadedCount: 1,
	}
	if diff := cmp.Diff(want, lossOf(w, us, eu), protocmp.Transform()); diff != "" {
		t.Errorf("-want +got:\n%s", diff)
	}
}

// With a quarter of its endpoints, us keeps 35 % of 100 requests. It served 25 of them before.
func TestAnalyzeSpillsOverByTheHealthyFraction(t *testing.T) {
	w := newWorldOfClusters(withSecondCluster(service("search", sizes{"us/a": 6, "eu/a": 4}), 2))
	w.Traffic = map[catalog.ServiceName]map[string]float64{shop("search"): {"us": 100}}
	want := &whatifpb.Loss{
		Region: "us", Cluster: "us-1", Verdict: Unknown, UnknownCount: 1, Services: 1, RequestsPerSecond: 75,
		Destinations: []*whatifpb.Destination{{Region: "eu", SharePercent: 86.7}, {Region: "us", SharePercent: 13.3}},
	}
	if diff := cmp.Diff(want, lossOf(w, us1), protocmp.Transform(), ignorePlaces); diff != "" {
		t.Errorf("-want +got:\n%s", diff)
	}
}

// A healthy region rules out panic mode only for the endpoints that include it. Here a route sends all traffic to those of us.
func TestKeepsHealthyRegionFollowsRoutes(t *testing.T) {
	inUS := withSecondCluster(service("canary", sizes{"us/a": 6}), 2)
	for _, backend := range []string{"search", "canary"} {
		s := withSecondCluster(service("search", sizes{"us/a": 6, "eu/a": 4}), 2)
		versions := map[string]*catalog.Service{"search": new(*s), "canary": inUS}
		to := traffic.Backend{Service: traffic.Name(shop(backend)), Weight: 1}
		s.Traffic = &traffic.Config{Splits: []traffic.Split{{Port: 80, Backends: []traffic.Backend{to}}}}
		s.Versions = map[traffic.Target]*catalog.Service{to.Target(): versions[backend]}
		w := newWorldOfClusters(s)
		w.Conditions.Policies.Set("shop/search", catalog.Policy{PanicThresholdPercent: new(uint32(50))})
		lost := Outage{us1}
		share := failingShare(lost.service(s), lost.conditions(w.Conditions), catalog.Locality{Region: "us", Zone: "a"})
		isSafe := keepsHealthyRegion(footprintOf(s, w.Conditions, lost), w.Conditions, lost)
		if isSafe != (backend == "search") || isSafe && share > 0 {
			t.Errorf("with a route to %s, panic mode is ruled out: %t, and it fails %g of the requests", backend, isSafe, share)
		}
	}
}

func TestAnalyzeFindsPanicMode(t *testing.T) {
	for _, source := range []string{"file", "kube"} {
		s := withSecondCluster(service("search", sizes{"us/a": 6}), 2)
		for _, b := range s.Backends {
			b.Set.Source = source
			if source == "kube" {
				b.Set.Check = nil
			}
		}
		w := newWorldOfClusters(s)
		w.Conditions.Policies.Set("shop/search", catalog.Policy{PanicThresholdPercent: new(uint32(50))})
		const want = "it would be in panic mode without cluster us-1, and send up to 75 % of its requests to endpoints that are down"
		if got := lossOf(w, us1).GetBroken(); len(got) != 1 || got[0].GetCause() != Panic || got[0].GetReason() != want {
			t.Errorf("%s: expected %q, found %v", source, want, got)
		}
		if got := lossOf(w, us2); got.GetVerdict() != Unknown {
			t.Errorf("%s: without the small cluster: %v", source, got)
		}
		w.Conditions.Policies.Set("shop/search", catalog.Policy{})
		if got := lossOf(w, us1); got.GetVerdict() != Unknown {
			t.Errorf("%s: without panic mode: %v", source, got)
		}
	}
}

func TestAnalyzeSaysWhatIsAlreadyDown(t *testing.T) {
	alreadyDown := func(w World) (regions []string) {
		for _, l := range Analyze(w, Outages(w.Conditions), catalog.ServiceName{}).GetLosses() {
			if l.GetAlreadyDown() {
				regions = append(regions, l.GetRegion())
			}
		}
		return regions
	}
	s := service("cart", sizes{"eu": 1, "us": 1})
	w := newWorld(s)
	expect := func(when string, want ...string) {
		if got := alreadyDown(w); !slices.Equal(got, want) {
			t.Errorf("%s: expected %q, found %q", when, want, got)
		}
	}
	w.Conditions.Policies.Set("shop/cart", catalog.Policy{FailoverRegions: []string{"us"}})
	expect("with a region that may not serve")
	s.Backends[0].Health[0] = catalog.Unhealthy
	expect("with failed endpoints", "eu")
	w.Conditions.Reach["asia"] = catalog.Out
	expect("with a region that is out", "asia", "eu")
	w.Conditions.Reach["asia"] = catalog.Reachable
	s.Backends[1].Health[0] = catalog.Unhealthy
	expect("with every service down", "asia", "eu", "us")
}

func TestAnalyzeNamesTheClusterThatHoldsTheQuorum(t *testing.T) {
	w := newWorldOfClusters()
	voters := func(clusters ...string) (members []Member) {
		for _, cluster := range clusters {
			members = append(members, Member{Name: "of-" + cluster, Cluster: cluster, Voter: true})
		}
		return members
	}
	expect := func(want string, lost ...catalog.Scope) {
		t.Helper()
		loss, got := lossOf(w, lost...), ""
		for _, q := range loss.GetQuorumLosses() {
			got += q.GetCause()
		}
		if got != want || loss.GetVerdict() != OK {
			t.Errorf("without %v: expected %q, found %v", lost, want, loss)
		}
	}
	w.Members = map[string][]Member{"us": voters("us-1", "us-1", "us-2")}
	expect("cluster us-1 holds 2 of the region's 3 voters", us1)
	expect("", us2)
	expect("", catalog.Scope{Region: "us"})

	w.Members["us"] = voters("us-1", "us-2", "witness")
	expect("", us1)
	expect("clusters us-1, witness hold 2 of the region's 3 voters", us1, catalog.Scope{Region: "us", Cluster: "witness"})
	w.Members["us"][2].Unreachable = true
	expect("2 of the region's 3 voters would be missing, including the unreachable of-witness", us1)

	w.Members["us"] = nil
	if notes := Analyze(w, Outages(w.Conditions), catalog.ServiceName{}).GetUnknown(); !strings.Contains(notes[0], "may cost us its quorum") {
		t.Errorf("unknown voters give the notes %q", notes)
	}
}

func keepName(s *catalog.Service, cluster string, form catalog.KeptName) *catalog.Service {
	for _, b := range s.Backends {
		b.Set.Source = "kube"
		if b.Set.Cluster == cluster {
			b.Set.Properties = &catalog.Properties{KeptName: form}
		}
	}
	return s
}

func TestImmovable(t *testing.T) {
	us := catalog.Scope{Region: "us"}
	for _, c := range []struct {
		name   string
		form   catalog.KeptName
		health catalog.Health
		scope  catalog.Scope
		want   bool
	}{
		{"the overflow form", catalog.KeptOverflow, catalog.Healthy, us, true},
		{"an unknown form", "later", catalog.Healthy, us, true},
		{"the full form", catalog.KeptFull, catalog.Healthy, us, false},
		{"no kept name", "", catalog.Healthy, us, false},
		{"no ready pod", catalog.KeptOverflow, catalog.Unhealthy, us, false},
		{"the pod's zone", catalog.KeptOverflow, catalog.Healthy, catalog.Scope{Region: "us", Zone: "a"}, true},
		{"another zone", catalog.KeptOverflow, catalog.Healthy, catalog.Scope{Region: "us", Zone: "b"}, false},
		{"another cluster", catalog.KeptOverflow, catalog.Healthy, us2, false},
		{"another service", catalog.KeptOverflow, catalog.Healthy, catalog.Scope{Region: "us", Service: shop("cart")}, false},
	} {
		s := keepName(service("web", sizes{"us/a": 1}), "us-1", c.form)
		s.Backends[0].Health[0] = c.health
		if got := Immovable(s, c.scope); (len(got) > 0) != c.want {
			t.Errorf("%s: found %q", c.name, got)
		}
	}
}

func TestAnalyzeKnowsKeptNames(t *testing.T) {
	ledger := keepName(service("ledger", sizes{"eu/a": 0, "us/a": 1}), "eu-1", catalog.KeptOverflow)
	w := newWorld(keepName(service("checkout", sizes{"eu/a": 1, "us/a": 1}), "us-1", catalog.KeptOverflow), ledger)
	call := callgraph.Call{Caller: "spiffe://td/ns/shop/sa/checkout", Region: "eu", Service: shop("ledger"), Kind: signals.Local}
	w.Graph = callgraph.New("td", w.Services, []callgraph.Call{call})
	a := Analyze(w, []Outage{{{Region: "us"}}}, catalog.ServiceName{})
	if broken := a.GetLosses()[0].GetBroken(); len(broken) != 2 || broken[0].GetReason() != "it calls shop/ledger, which runs only in us" {
		t.Errorf("a call to a kept name is no dependency: %v", broken)
	}
	notes := strings.Join(a.GetUnknown(), "\n")
	for _, want := range []string{"kept name of shop/checkout stay", "only some clusters keep the name of shop/checkout, shop/ledger"} {
		if !strings.Contains(notes, want) {
			t.Errorf("expected %q in the notes:\n%s", want, notes)
		}
	}
}
