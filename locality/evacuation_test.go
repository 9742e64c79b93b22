package locality

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/federator/federator/federation/catalog"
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

func TestScopedEvacuationMovesItsShare(t *testing.T) {
	checkDestinations(t, []destinationCase{
		{"a zone", twoZones().evacuateScope("us-west/a", 100), "checkout us-west-1/b 100"},
		{"part of a zone", twoZones().evacuateScope("us-west/a", 25), "checkout us-west-1/a 75, checkout us-west-1/b 25"},
		{"part of a region", twoZones().evacuateScope("us-west", 10), "checkout eu-central-1/a 10, checkout us-west-1/a 90"},
		{"a cluster", twoClusters().evacuateScope("us-west cluster us-west-2", 100), "checkout us-west-1/a 100"},
		{"part of a cluster", twoClusters().evacuateScope("us-west cluster us-west-2", 40), "checkout us-west-1/a 70, checkout us-west-2/a 30"},
		{"the preferred cluster", twoClusters().preferring("us-west-2").evacuateScope("us-west cluster us-west-2", 40),
			"checkout us-west-1/a 40, checkout us-west-2/a 60"},
		{"one cluster twice", twoClusters().evacuateScope("us-west cluster us-west-2", 100).
			evacuateScope("us-west cluster us-west-2 service shop/checkout", 100), "checkout us-west-1/a 100"},
		{"overlapping scopes", twoZones().evacuateScope("us-west", 20).evacuateScope("us-west/a", 50),
			"checkout eu-central-1/a 20, checkout us-west-1/a 50, checkout us-west-1/b 30"},
		{"with a drill", twoZones().evacuateScope("us-west/a", 50).drill("d", "us-west/b", 100), "checkout eu-central-1/a 50, checkout us-west-1/a 50"},
		{"a drilled cluster", twoClusters().evacuateScope("us-west cluster us-west-2", 100).drill("d", "us-west", 50),
			"checkout eu-central-1/a 50, checkout us-west-1/a 50"},
		{"with a breaker", twoZones().evacuateScope("us-west/a", 50).breaker("us-west/b", catalog.BreakerOpen),
			"checkout eu-central-1/a 50, checkout us-west-1/a 50"},
		{"with a capacity", twoZones().evacuateScope("us-west/a", 50).policy(catalog.Policy{Capacity: &catalog.Capacity{
			RequestsPerEndpoint: 100, UnreportedDemand: map[string]uint32{"us-west/a": 200, "us-west/b": 100}}}),
			"checkout eu-central-1/a 25, checkout us-west-1/a 50, checkout us-west-1/b 25"},
		{"both versions", canaryIn("eu-central/a h", "us-west/a h").evacuateScope("us-west", 40),
			"checkout eu-central-1/a 36, checkout us-west-1/a 54, v2 eu-central-1/a 4, v2 us-west-1/a 6"},
		{"a canary that is only there", canaryIn("us-west/a h").evacuateScope("us-west", 40),
			"checkout eu-central-1/a 38, checkout us-west-1/a 56, v2 us-west-1/a 6"},
	})
}

func TestScopedEvacuationIsCheckedAsIfComplete(t *testing.T) {
	twoNeeded := catalog.Policy{Safety: &catalog.Safety{MinRegions: 2}}
	const broken = ": would leave 1 region serving, the policy asks for 2"
	force := func(e *catalog.ActiveEvacuation) { e.Forced = true }
	fromNamespace := func(e *catalog.ActiveEvacuation) { e.Object.Kind = catalog.KindClusterEvacuation }
	for _, tt := range []struct {
		name                  string
		in                    Input
		destinations, ignored string
	}{
		{"a safety rule", twoZones().policy(twoNeeded).evacuateScope("us-west", 5), "checkout us-west-1/a 100", "us-west evacuated" + broken},
		{"forced", twoZones().policy(twoNeeded).evacuateScope("us-west", 5, force), "checkout eu-central-1/a 5, checkout us-west-1/a 95", ""},
		{"the later of two", twoZones().policy(twoNeeded).evacuateScope("us-west/b", 5).evacuateScope("us-west/a", 100),
			"checkout us-west-1/a 100", "us-west/a evacuated" + broken},
		{"a drill after it", twoZones().policy(twoNeeded).evacuateScope("us-west/b", 5).drill("d", "us-west/a", 100),
			"checkout us-west-1/a 100", "us-west/a drilled" + broken},
		{"the last endpoints", world("eu-central/a u", "us-west/a h").evacuateScope("us-west/a", 50, force),
			"checkout us-west-1/a 100", "us-west/a evacuated"},
		{"an operator comes before a namespace", twoZones().evacuateScope("eu-central", 100, fromNamespace).evacuate("us-west", time.Hour),
			"checkout eu-central-1/a 100", "eu-central evacuated"},
	} {
		res := Resolve(tt.in)
		if got, ignored := destinations(res), list(res.Ignored); got != tt.destinations || ignored != tt.ignored {
			t.Errorf("%s: got %s and ignored %q, want %s and ignored %q", tt.name, got, ignored, tt.destinations, tt.ignored)
		}
	}
}

func TestScopedEvacuationsNeverEmptyAService(t *testing.T) {
	scopes := []string{"us-west", "us-west/a", "us-west/b", "us-west cluster us-west-1", "us-west cluster us-west-2", "eu-central", "eu-central/a"}
	rapid.Check(t, func(t *rapid.T) {
		health := func() string { return rapid.StringMatching(`[hhdu]{1,3}`).Draw(t, "health") }
		in := world("eu-central/a "+health(), "us-west/a "+health()+" /b "+health(), "us-west/a "+health()).clusterNamed("us-west-2")
		for _, scope := range rapid.SliceOfNDistinct(rapid.SampledFrom(scopes), 1, 5, rapid.ID).Draw(t, "scopes") {
			in = in.evacuateScope(scope, rapid.SampledFrom([]int{1, 30, 99, 100}).Draw(t, "percent"))
		}
		res := Resolve(in)
		if total := scopeShare(res, scopeOf("us-west")) + scopeShare(res, scopeOf("eu-central")); math.Abs(total-Unit) > 1 {
			t.Fatalf("the shares add up to %f", total)
		}
		for _, e := range in.Service.Evacuations {
			ignored := slices.ContainsFunc(res.Ignored, scoped(e).omission().sameExclusion)
			if kept := scopeShare(res, e.Scope); !ignored && kept > float64(Unit-e.Share)+10 {
				t.Fatalf("%s should lose %d parts of its traffic, and keeps %f parts of all traffic", e.Scope, e.Share, kept)
			}
		}
	})
}

func TestScopedEvacuationEndsWithARamp(t *testing.T) {
	var ramps SparseRamps
	after := twoZones()
	before := after
	before.Service = new(*after.Service)
	factors, _ := ramps.Step(epoch, before.evacuateScope("us-west/a", 100), after)
	if want := (Factors{{Region: "us-west", Zone: "a"}: rampFloor}); fmt.Sprint(factors) != fmt.Sprint(want) {
		t.Errorf("got the factors %v, want %v", factors, want)
	}
}

func TestExplainNamesAPartialEvacuation(t *testing.T) {
	remarks := strings.Join(Remarks(Resolve(twoZones().evacuateScope("us-west/a", 25))), "\n")
	if !strings.Contains(remarks, "us-west/a loses 25 % of its traffic") {
		t.Errorf("got the remarks %q", remarks)
	}
}
