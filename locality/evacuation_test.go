package locality

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/federator/federator/catalog"
)

// evacuateScope adds a scoped evacuation that began after the earlier ones. See [scopeOf] for the scope.
func (in Input) evacuateScope(scope string, percent int, change ...func(*catalog.ActiveEvacuation)) Input {
	since := epoch.Add(time.Duration(len(in.Service.Evacuations)+1) * time.Second)
	e := &catalog.ActiveEvacuation{Share: uint32(percent * Unit / 100), Phase: catalog.PhaseHold}
	e.ScopedEvacuation = catalog.ScopedEvacuation{Scope: scopeOf(scope), Target: e.Share, Started: since, Since: since}
	e.Object = &catalog.Object{ObjectKey: e.Scope.Key(catalog.KindScopedEvacuation)}
	for _, c := range change {
		c(e)
	}
	in.Service.Evacuations = append(in.Service.Evacuations, e)
	return in
}

func twoZones() Input { return world("eu-central/a hh", "us-west/a hh /b hh") }

func twoClusters() Input {
	return world("eu-central/a hh", "us-west/a hh", "us-west/a hh").clusterNamed("us-west-2")
}

// The scope loses the given percentage of the traffic that it would otherwise get. The client is in us-west/a. Besides
// eu-central, twoZones has us-west/a and us-west/b, and twoClusters has two equal clusters in us-west/a. canaryIn gives 10 % to
// v2. Each h is a healthy endpoint.
func TestScopedEvacuationMovesItsShare(t *testing.T) {
	checkDestinations(t, []destinationCase{
		{
			name: "a zone",
			in:   twoZones().evacuateScope("us-west/a", 100),
			want: []destination{{Version: "checkout", Cluster: "us-west-1", Zone: "b", Percent: 100}},
		},
		{
			name: "part of a zone",
			in:   twoZones().evacuateScope("us-west/a", 25),
			want: []destination{
				{Version: "checkout", Cluster: "us-west-1", Zone: "a", Percent: 75},
				{Version: "checkout", Cluster: "us-west-1", Zone: "b", Percent: 25},
			},
		},
		{
			name: "part of a region",
			in:   twoZones().evacuateScope("us-west", 10),
			want: []destination{
				{Version: "checkout", Cluster: "eu-central-1", Zone: "a", Percent: 10},
				{Version: "checkout", Cluster: "us-west-1", Zone: "a", Percent: 90},
			},
		},
		{
			name: "a cluster",
			in:   twoClusters().evacuateScope("us-west cluster us-west-2", 100),
			want: []destination{{Version: "checkout", Cluster: "us-west-1", Zone: "a", Percent: 100}},
		},
		{
			// us-west-2 keeps 60 % of its half.
			name: "part of a cluster",
			in:   twoClusters().evacuateScope("us-west cluster us-west-2", 40),
			want: []destination{
				{Version: "checkout", Cluster: "us-west-1", Zone: "a", Percent: 70},
				{Version: "checkout", Cluster: "us-west-2", Zone: "a", Percent: 30},
			},
		},
		{
			name: "the preferred cluster",
			in:   twoClusters().preferring("us-west-2").evacuateScope("us-west cluster us-west-2", 40),
			want: []destination{
				{Version: "checkout", Cluster: "us-west-1", Zone: "a", Percent: 40},
				{Version: "checkout", Cluster: "us-west-2", Zone: "a", Percent: 60},
			},
		},
		{
			name: "one cluster twice",
			in: twoClusters().evacuateScope("us-west cluster us-west-2", 100).
				evacuateScope("us-west cluster us-west-2 service shop/checkout", 100),
			want: []destination{{Version: "checkout", Cluster: "us-west-1", Zone: "a", Percent: 100}},
		},
		{
			// Shares do not add up: zone a loses the greater one. Of those 50 %, 20 leave the region, and 30 go to zone b.
			name: "overlapping scopes",
			in:   twoZones().evacuateScope("us-west", 20).evacuateScope("us-west/a", 50),
			want: []destination{
				{Version: "checkout", Cluster: "eu-central-1", Zone: "a", Percent: 20},
				{Version: "checkout", Cluster: "us-west-1", Zone: "a", Percent: 50},
				{Version: "checkout", Cluster: "us-west-1", Zone: "b", Percent: 30},
			},
		},
		{
			name: "with a drill",
			in:   twoZones().evacuateScope("us-west/a", 50).drill("d", "us-west/b", 100),
			want: []destination{
				{Version: "checkout", Cluster: "eu-central-1", Zone: "a", Percent: 50},
				{Version: "checkout", Cluster: "us-west-1", Zone: "a", Percent: 50},
			},
		},
		{
			name: "a drill of the same scope",
			in:   twoZones().evacuateScope("us-west", 20).drill("d", "us-west", 50),
			want: []destination{
				{Version: "checkout", Cluster: "eu-central-1", Zone: "a", Percent: 50},
				{Version: "checkout", Cluster: "us-west-1", Zone: "a", Percent: 50},
			},
		},
		{
			name: "to a region with the weight 0",
			in: twoZones().policy(catalog.Policy{Weights: weights("us-west/a", 1, "us-west/b", 0, "eu-central", 0)}).
				evacuateScope("us-west", 30),
			want: []destination{
				{Version: "checkout", Cluster: "eu-central-1", Zone: "a", Percent: 30},
				{Version: "checkout", Cluster: "us-west-1", Zone: "a", Percent: 70},
			},
		},
		{
			name: "a drilled cluster",
			in:   twoClusters().evacuateScope("us-west cluster us-west-2", 100).drill("d", "us-west", 50),
			want: []destination{
				{Version: "checkout", Cluster: "eu-central-1", Zone: "a", Percent: 50},
				{Version: "checkout", Cluster: "us-west-1", Zone: "a", Percent: 50},
			},
		},
		{
			// An open breaker moves all traffic away from zone b.
			name: "with a breaker",
			in:   twoZones().evacuateScope("us-west/a", 50).breaker("us-west/b", catalog.BreakerOpen),
			want: []destination{
				{Version: "checkout", Cluster: "eu-central-1", Zone: "a", Percent: 50},
				{Version: "checkout", Cluster: "us-west-1", Zone: "a", Percent: 50},
			},
		},
		{
			// Zone b can take 200 requests and has 100 of its own. That leaves room for half of zone a's 200, so the moved traffic is
			// divided equally between zone b and eu-central.
			name: "with a capacity",
			in: twoZones().evacuateScope("us-west/a", 50).policy(catalog.Policy{Capacity: &catalog.Capacity{
				RequestsPerEndpoint: 100, UnreportedDemand: map[string]uint32{"us-west/a": 200, "us-west/b": 100}}}),
			want: []destination{
				{Version: "checkout", Cluster: "eu-central-1", Zone: "a", Percent: 25},
				{Version: "checkout", Cluster: "us-west-1", Zone: "a", Percent: 50},
				{Version: "checkout", Cluster: "us-west-1", Zone: "b", Percent: 25},
			},
		},
		{
			name: "both versions",
			in:   canaryIn("eu-central/a h", "us-west/a h").evacuateScope("us-west", 40),
			want: []destination{
				{Version: "checkout", Cluster: "eu-central-1", Zone: "a", Percent: 36},
				{Version: "checkout", Cluster: "us-west-1", Zone: "a", Percent: 54},
				{Version: "v2", Cluster: "eu-central-1", Zone: "a", Percent: 4},
				{Version: "v2", Cluster: "us-west-1", Zone: "a", Percent: 6},
			},
		},
		{
			// v2 keeps 60 % of its 10 %. Of the other 94 %, 40 % move: 37.6 %.
			name: "a canary only in that region gives the moved part to the stable version",
			in:   canaryIn("us-west/a h").evacuateScope("us-west", 40),
			want: []destination{
				{Version: "checkout", Cluster: "eu-central-1", Zone: "a", Percent: 38},
				{Version: "checkout", Cluster: "us-west-1", Zone: "a", Percent: 56},
				{Version: "v2", Cluster: "us-west-1", Zone: "a", Percent: 6},
			},
		},
	})
}

// An evacuation of only 5 % is ignored if moving 100 % of its scope would break a safety rule or leave no usable endpoint. twoZones
// has healthy endpoints in us-west/a, where the client is, in us-west/b and in eu-central/a. In world, h is a healthy endpoint, and u
// an unhealthy one.
func TestScopedEvacuationIsCheckedAsIfComplete(t *testing.T) {
	twoNeeded := catalog.Policy{Safety: &catalog.Safety{MinRegions: 2}}
	const broken = "would leave 1 region serving, the policy asks for 2"
	force := func(e *catalog.ActiveEvacuation) { e.Forced = true }
	fromNamespace := func(e *catalog.ActiveEvacuation) { e.Object.Kind = catalog.KindClusterEvacuation }
	for _, tt := range []struct {
		name    string
		in      Input
		want    []destination
		ignored []exclusionSummary
	}{
		{
			name:    "a safety rule",
			in:      twoZones().policy(twoNeeded).evacuateScope("us-west", 5),
			want:    []destination{{Version: "checkout", Cluster: "us-west-1", Zone: "a", Percent: 100}},
			ignored: []exclusionSummary{{At: "us-west", Cause: Evacuated, Rule: broken}},
		},
		{
			name: "forced",
			in:   twoZones().policy(twoNeeded).evacuateScope("us-west", 5, force),
			want: []destination{
				{Version: "checkout", Cluster: "eu-central-1", Zone: "a", Percent: 5},
				{Version: "checkout", Cluster: "us-west-1", Zone: "a", Percent: 95},
			},
		},
		{
			// Zone b counts as fully evacuated, so us-west would stop serving without zone a.
			name:    "the later of two",
			in:      twoZones().policy(twoNeeded).evacuateScope("us-west/b", 5).evacuateScope("us-west/a", 100),
			want:    []destination{{Version: "checkout", Cluster: "us-west-1", Zone: "a", Percent: 100}},
			ignored: []exclusionSummary{{At: "us-west/a", Cause: Evacuated, Rule: broken}},
		},
		{
			name:    "a drill after it",
			in:      twoZones().policy(twoNeeded).evacuateScope("us-west/b", 5).drill("d", "us-west/a", 100),
			want:    []destination{{Version: "checkout", Cluster: "us-west-1", Zone: "a", Percent: 100}},
			ignored: []exclusionSummary{{At: "us-west/a", Cause: Drilled, Rule: broken}},
		},
		{
			// Force overrides safety rules, but never removes the last healthy endpoint.
			name:    "the last endpoints",
			in:      world("eu-central/a u", "us-west/a h").evacuateScope("us-west/a", 50, force),
			want:    []destination{{Version: "checkout", Cluster: "us-west-1", Zone: "a", Percent: 100}},
			ignored: []exclusionSummary{{At: "us-west/a", Cause: Evacuated}},
		},
		{
			// Both together would leave no endpoint. The operator's evacuation wins, although it began an hour later.
			name:    "an operator comes before a namespace",
			in:      twoZones().evacuateScope("eu-central", 100, fromNamespace).evacuate("us-west", time.Hour),
			want:    []destination{{Version: "checkout", Cluster: "eu-central-1", Zone: "a", Percent: 100}},
			ignored: []exclusionSummary{{At: "eu-central", Cause: Evacuated}},
		},
	} {
		res := Resolve(tt.in)
		if diff := cmp.Diff(tt.want, destinations(res)); diff != "" {
			t.Errorf("%s: destinations (-want +got):\n%s", tt.name, diff)
		}
		if diff := cmp.Diff(tt.ignored, exclusionsOf(res.Ignored)); diff != "" {
			t.Errorf("%s: ignored (-want +got):\n%s", tt.name, diff)
		}
	}
}

// Under any combination of partial and complete evacuations, all traffic still goes somewhere. An evacuation of x % that is not
// ignored leaves its scope at most 100-x % of all traffic.
func TestScopedEvacuationsNeverEmptyAService(t *testing.T) {
	scopes := []string{"us-west", "us-west/a", "us-west/b",
		"us-west cluster us-west-1", "us-west cluster us-west-2", "eu-central", "eu-central/a"}
	rapid.Check(t, func(t *rapid.T) {
		// Each letter is an endpoint: h healthy, d degraded, u unhealthy. Each argument of world is a cluster; the last is us-west-2.
		health := func() string { return rapid.StringMatching(`[hhdu]{1,3}`).Draw(t, "health") }
		in := world("eu-central/a "+health(), "us-west/a "+health()+" /b "+health(), "us-west/a "+health()).clusterNamed("us-west-2")
		for _, scope := range rapid.SliceOfNDistinct(rapid.SampledFrom(scopes), 1, 5, rapid.ID).Draw(t, "scopes") {
			in = in.evacuateScope(scope, rapid.SampledFrom([]int{1, 30, 99, 100}).Draw(t, "percent"))
		}
		res := Resolve(in)
		if total := scopeShare(res, scopeOf("us-west")) + scopeShare(res, scopeOf("eu-central")); math.Abs(total-Unit) > 1 {
			t.Fatalf("the shares add up to %f, want one Unit", total)
		}
		for _, e := range in.Service.Evacuations {
			ignored := slices.ContainsFunc(res.Ignored, func(o Omission) bool { return o.Evacuation == e.Object.Name })
			if kept := scopeShare(res, e.Scope); !ignored && kept > float64(Unit-e.Share)+10 { // 10 ppm for rounding
				t.Fatalf("%s should lose %d parts of its traffic, and keeps %f parts of all traffic", e.Scope, e.Share, kept)
			}
		}
	})
}

// When the evacuation of a zone ends, its traffic returns gradually. Step compares the inputs before and after the end, and returns
// the fraction of the zone's endpoints that counts for now. That starts at a tenth (rampFloor).
func TestScopedEvacuationEndsWithARamp(t *testing.T) {
	var ramps SparseRamps
	after := twoZones()
	before := after
	before.Service = new(*after.Service) // a copy, because evacuateScope changes the service in place
	factors, _ := ramps.Step(epoch, before.evacuateScope("us-west/a", 100), after)
	if want := (Factors{{Region: "us-west", Zone: "a"}: rampFloor}); fmt.Sprint(factors) != fmt.Sprint(want) {
		t.Errorf("got the factors %v, want %v", factors, want)
	}
}

func TestExplainNamesAPartialEvacuation(t *testing.T) {
	remarks := strings.Join(Remarks(Resolve(twoZones().evacuateScope("us-west/a", 25))), "\n")
	if !strings.Contains(remarks, "us-west/a loses 25 % of its traffic") {
		t.Errorf("got the remarks %q, want one about the 25 %% that us-west/a loses", remarks)
	}
}
