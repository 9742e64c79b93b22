package drill

import (
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/federator/federator/catalog"
)

func capacityFindings(findings []Finding) (out []string) {
	for _, f := range findings {
		if f.Code == overload || f.Code == FewEndpoints {
			out = append(out, string(f.Severity)+" "+f.String())
		}
	}
	return out
}

// Each zone has four endpoints that serve 100 requests a second each. So us-west can serve 800 in its two zones, and eu-central 400.
func TestPlanBlocksAnOverload(t *testing.T) {
	isolation := evacuation("us-west")
	isolation.Kind = catalog.DrillIsolate
	running := evacuation("us-west")
	running.State = catalog.DrillRunning
	for _, c := range []struct {
		name         string
		drill        catalog.Drill
		west, europe uint32 // the requests per second of each region's clients
		want         []string
	}{
		{name: "the rest has room", drill: evacuation("us-west"), west: 300, europe: 100, want: nil},
		{
			name:   "the rest is too small",
			drill:  evacuation("us-west"),
			west:   400,
			europe: 200,
			want: []string{
				"blocks service shop/checkout: eu-central would get 600 requests a second, and can serve 400 (150 %)",
			},
		},
		{name: "a zone overflows into another region", drill: evacuation("us-west/a"), west: 600, europe: 200, want: nil},
		{
			name:   "an isolated region cannot overflow",
			drill:  isolation,
			west:   1000,
			europe: 0,
			want: []string{
				"blocks service shop/checkout: us-west would get 1000 requests a second, and can serve 800 (125 %)",
			},
		},
		{name: "a reported demand aborts no running drill", drill: running, west: 400, europe: 200, want: nil},
	} {
		s := serviceIn("checkout", "eu-central/a", "us-west/a", "us-west/b/us-west-2")
		s.Demand = []catalog.Demand{{Client: catalog.Locality{Region: "us-west", Zone: "a"}, RequestsPerSecond: c.west}}
		capacity := &catalog.Capacity{RequestsPerEndpoint: 100, UnreportedDemand: map[string]uint32{"eu-central": c.europe}}
		w := newWorld(s).policy("shop/checkout", catalog.Policy{Capacity: capacity})
		// A start and a vote use Check, and must agree with the plan.
		for _, findings := range [][]Finding{MakePlan(w, c.drill).Findings, Check(w, c.drill)} {
			if diff := cmp.Diff(c.want, capacityFindings(findings)); diff != "" {
				t.Errorf("%s: -want +got:\n%s", c.name, diff)
			}
		}
	}
}

// Without a declared capacity, a plan compares numbers of endpoints. checkout would move from 30 to 1, and gets a warning. search
// has equally many in both regions, and gets none.
func TestPlanWarnsOfMovingManyEndpointsOntoFew(t *testing.T) {
	s := withUnhealthy(serviceIn("checkout", "eu-central", "us-west"), "eu-central", 3) // one of its four endpoints is left
	west := &s.Backends[1]
	west.Set.Endpoints = slices.Repeat(west.Set.Endpoints[:1], 30)
	west.Health = slices.Repeat(west.Health[:1], 30)
	w := newWorld(s, serviceIn("search", "eu-central", "us-west"))
	want := []string{
		"warns service shop/checkout: the traffic of 30 endpoints would move onto 1 in eu-central; " +
			"without a capacity and a demand, it is unknown whether that is enough",
	}
	if diff := cmp.Diff(want, capacityFindings(MakePlan(w, evacuation("us-west")).Findings)); diff != "" {
		t.Errorf("-want +got:\n%s", diff)
	}
}

func TestPlanIsUnprovenWhileAStandbyIsUntested(t *testing.T) {
	w, d := newWorld(serviceIn("checkout", "eu-central", "us-west", "us-east")), evacuation("us-west")
	w = w.policy("shop/checkout", catalog.Policy{Capacity: &catalog.Capacity{
		RequestsPerEndpoint: 100, UnreportedDemand: map[string]uint32{"us-west": 10},
	}})
	if plan := MakePlan(w, d); plan.Verdict != PlanSafe {
		t.Fatalf("the verdict is %s: %v %v", plan.Verdict, plan.Findings, plan.Unknown)
	}
	w.Standbys = []Finding{{Code: StandbyUntested, Severity: Warns}}
	if plan := MakePlan(w, d); plan.Verdict != PlanUnknown || plan.Doubt() != "a standby was not tested" {
		t.Errorf("the verdict is %s, because %s", plan.Verdict, plan.Doubt())
	}
}
