package drill

import (
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/test/support/testcatalog"
)

// groupSummary is a [Group] with its loads in whole percent.
type groupSummary struct {
	Services []string
	Count    int
	Load     []Load
	Clients  []Client
	SetAside bool
}

func summarizeGroups(p Plan) (groups []groupSummary) {
	for _, g := range p.Groups {
		summary := groupSummary{Services: g.Services, Count: g.Count, Load: inPercent(g.Load), SetAside: g.SetAside}
		for _, c := range g.Clients {
			summary.Clients = append(summary.Clients, Client{Region: c.Region, Load: inPercent(c.Load), Stale: c.Stale})
		}
		groups = append(groups, summary)
	}
	return groups
}

func inPercent(loads []Load) (out []Load) {
	for _, l := range loads {
		l.Before /= 10_000
		l.After /= 10_000
		out = append(out, l)
	}
	return out
}

// inScope returns the load of the drilled part of a region, before and during the drill.
func inScope(region string, before, after uint32) Load {
	return Load{Place: region, Drilled: true, Before: before, After: after}
}

// outOfScope is like inScope, for endpoints that are not drilled.
func outOfScope(region string, before, after uint32) Load {
	return Load{Place: region, Before: before, After: after}
}

// movedToEurope is the expected group for services whose traffic moves from us-west to eu-central. Before the drill, two of the
// three client regions use us-west, which is 66 % of the load.
func movedToEurope(services ...string) groupSummary {
	return groupSummary{
		Services: services,
		Count:    len(services),
		Load:     []Load{inScope("us-west", 66, 0), outOfScope("eu-central", 33, 100)},
		Clients: []Client{
			{Region: "asia-east", Load: []Load{inScope("us-west", 100, 0), outOfScope("eu-central", 0, 100)}},
			{Region: "eu-central", Load: []Load{outOfScope("eu-central", 100, 100)}},
			{Region: "us-west", Load: []Load{inScope("us-west", 100, 0), outOfScope("eu-central", 0, 100)}},
		},
	}
}

// keptInWest is the expected group for services that only us-west can serve, and that therefore ignore the drill.
func keptInWest(services ...string) groupSummary {
	return groupSummary{
		Services: services,
		Count:    len(services),
		Load:     []Load{inScope("us-west", 100, 100)},
		Clients: []Client{
			{Region: "asia-east", Load: []Load{inScope("us-west", 100, 100)}},
			{Region: "eu-central", Load: []Load{inScope("us-west", 100, 100)}},
			{Region: "us-west", Load: []Load{inScope("us-west", 100, 100)}},
		},
		SetAside: true,
	}
}

// movedWithinWest is the expected group for services whose traffic moves to the other half of us-west.
func movedWithinWest(services ...string) groupSummary {
	return groupSummary{
		Services: services,
		Count:    len(services),
		Load:     []Load{inScope("us-west", 50, 0), outOfScope("us-west", 50, 100)},
		Clients: []Client{
			{Region: "asia-east", Load: []Load{inScope("us-west", 50, 0), outOfScope("us-west", 50, 100)}},
			{Region: "eu-central", Load: []Load{inScope("us-west", 50, 0), outOfScope("us-west", 50, 100)}},
			{Region: "us-west", Load: []Load{inScope("us-west", 50, 0), outOfScope("us-west", 50, 100)}},
		},
	}
}

// keptInBoth is the expected group for services in us-west and eu-central that ignore the drill because of a safety rule.
func keptInBoth(services ...string) groupSummary {
	return groupSummary{
		Services: services,
		Count:    len(services),
		Load:     []Load{inScope("us-west", 66, 66), outOfScope("eu-central", 33, 33)},
		Clients: []Client{
			{Region: "asia-east", Load: []Load{inScope("us-west", 100, 100)}},
			{Region: "eu-central", Load: []Load{outOfScope("eu-central", 100, 100)}},
			{Region: "us-west", Load: []Load{inScope("us-west", 100, 100)}},
		},
		SetAside: true,
	}
}

// Each case checks where a drill would move traffic, in percent, and what would block it. Clients in three regions send equal
// traffic, and a service has four endpoints in each of its locations. The cheaper Check must block the same drills.
func TestMakePlan(t *testing.T) {
	inWestAndEurope := func(name string) *catalog.Service { return serviceIn(name, "us-west", "eu-central") }
	isolate := evacuation("us-west")
	isolate.Kind = catalog.DrillIsolate
	oneCluster := evacuation("us-west")
	oneCluster.Scope.Cluster = "us-west-2"
	onlyServiceB := evacuation("us-west")
	onlyServiceB.Scope.Service = catalog.ServiceName{Namespace: "shop", Name: "b"}
	forced := evacuation("us-west")
	forced.Forced = true
	silent := newWorld(inWestAndEurope("a"))
	silent.Conditions.Reach["asia-east"] = catalog.Silent
	evacuated := newWorld(inWestAndEurope("a"))
	evacuated.Services[0].Evacuations = testcatalog.Evacuations("eu-central")
	gated := newWorld(inWestAndEurope("a")).safety("default", catalog.Safety{Gates: []string{"shop", "till", "vault"}})
	gated.Gates["till"] = catalog.Gate{Operators: []string{"bo", "cy"}, OpenUntil: noon} // just closed; "shop" is open, "vault" is missing
	withRunningDrill := newWorld(inWestAndEurope("a"))
	withRunningDrill.Drills = []catalog.DrillView{{
		Drill: catalog.Drill{ID: "d0", State: catalog.DrillRunning, Scope: catalog.Scope{Region: "eu-central"}},
		Phase: catalog.PhaseHold,
	}}
	// Clients in asia-east use us-west, so eu-central goes from a third of the traffic to all of it.
	europeTriples := Finding{
		Severity: Warns, Code: Loads, Subject: "region eu-central",
		Found: "it would get 3.0 times its current load of the affected services",
	}
	// inScope and outOfScope take a region, and its percentages of the traffic before and during the drill.
	for _, tt := range []struct {
		name         string
		world        World
		drill        catalog.Drill
		wantGroups   []groupSummary
		wantFindings []Finding
	}{
		{
			name:         "another region has all services",
			world:        newWorld(inWestAndEurope("a"), inWestAndEurope("b")),
			drill:        evacuation("us-west"),
			wantGroups:   []groupSummary{movedToEurope("shop/a", "shop/b")},
			wantFindings: []Finding{europeTriples},
		},
		{
			name:       "services only in the scope",
			world:      newWorld(serviceIn("a", "us-west"), serviceIn("c", "us-west")),
			drill:      evacuation("us-west"),
			wantGroups: []groupSummary{keptInWest("shop/a", "shop/c")},
			wantFindings: []Finding{{
				Severity: Blocks, Code: NowhereElse, Subject: "2 services (shop/a, shop/c)",
				Found: "it has no endpoints outside the scope, so the drill would skip it",
			}},
		},
		{
			name:       "one of two services only in the scope",
			world:      newWorld(inWestAndEurope("a"), serviceIn("c", "us-west")),
			drill:      evacuation("us-west"),
			wantGroups: []groupSummary{movedToEurope("shop/a"), keptInWest("shop/c")},
			wantFindings: []Finding{{
				Severity: Warns, Code: NowhereElse, Subject: "service shop/c",
				Found: "it has no endpoints outside the scope, so the drill would skip it",
			}, europeTriples},
		},
		{
			name:       "all endpoints outside the scope are unhealthy",
			world:      newWorld(withUnhealthy(inWestAndEurope("a"), "eu-central", 4)),
			drill:      evacuation("us-west"),
			wantGroups: []groupSummary{keptInWest("shop/a")},
			wantFindings: []Finding{{
				Severity: Blocks, Code: NothingLeft, Subject: "service shop/a",
				Found: "it would leave nothing that may serve, so the drill would skip it",
			}},
		},
		{
			name:       "a zone",
			world:      newWorld(serviceIn("a", "us-west/a", "us-west/b")),
			drill:      evacuation("us-west/a"),
			wantGroups: []groupSummary{movedWithinWest("shop/a")},
			wantFindings: []Finding{{
				Severity: Warns, Code: Loads, Subject: "region us-west",
				Found: "the rest of it would get 2.0 times its current load of the affected services",
			}},
		},
		{
			name:       "a cluster",
			world:      newWorld(serviceIn("a", "us-west/a/us-west-1", "us-west/a/us-west-2")),
			drill:      oneCluster,
			wantGroups: []groupSummary{movedWithinWest("shop/a")},
			wantFindings: []Finding{{
				Severity: Warns, Code: Loads, Subject: "region us-west",
				Found: "the rest of it would get 2.0 times its current load of the affected services",
			}},
		},
		{
			name:       "too few regions left",
			world:      newWorld(inWestAndEurope("a")).safety("default", catalog.Safety{MinRegions: 2}),
			drill:      evacuation("us-west"),
			wantGroups: []groupSummary{keptInBoth("shop/a")},
			wantFindings: []Finding{{
				Severity: Blocks, Code: UnderMinRegions, Subject: "service shop/a",
				Found: "it would leave 1 region serving, the policy asks for 2",
			}},
		},
		{
			name:       "too few regions left, forced",
			world:      newWorld(inWestAndEurope("a")).safety("default", catalog.Safety{MinRegions: 2}),
			drill:      forced,
			wantGroups: []groupSummary{movedToEurope("shop/a")},
			wantFindings: []Finding{{
				Severity: Blocks, Code: UnderMinRegions, Subject: "service shop/a",
				Found: "it would leave 1 region serving, the policy asks for 2",
			}, europeTriples},
		},
		{
			name:       "too few endpoints left",
			world:      newWorld(inWestAndEurope("a")).safety("shop/a", catalog.Safety{MinEndpointsPercent: 60}),
			drill:      evacuation("us-west"),
			wantGroups: []groupSummary{keptInBoth("shop/a")},
			wantFindings: []Finding{{
				Severity: Blocks, Code: UnderMinEndpoints, Subject: "service shop/a",
				Found: "it would leave 4 of 8 endpoints serving, the policy asks for 60 %",
			}},
		},
		{
			name:         "one service of two",
			world:        newWorld(serviceIn("a", "us-west"), serviceIn("b", "us-west", "eu-central")),
			drill:        onlyServiceB,
			wantGroups:   []groupSummary{movedToEurope("shop/b")},
			wantFindings: []Finding{europeTriples},
		},
		{
			name:  "an isolated region",
			world: newWorld(serviceIn("a", "us-west"), serviceIn("b", "eu-central")),
			drill: isolate,
			wantGroups: []groupSummary{{
				Services: []string{"shop/a"},
				Count:    1,
				Load:     []Load{inScope("us-west", 100, 100)},
				Clients: []Client{
					{Region: "asia-east", Load: []Load{inScope("us-west", 100, 100)}, Stale: true},
					{Region: "eu-central", Load: []Load{inScope("us-west", 100, 100)}, Stale: true},
					{Region: "us-west", Load: []Load{inScope("us-west", 100, 100)}},
				},
			}, {
				Services: []string{"shop/b"},
				Count:    1,
				Load:     []Load{outOfScope("eu-central", 100, 100)},
				Clients: []Client{
					{Region: "asia-east", Load: []Load{outOfScope("eu-central", 100, 100)}},
					{Region: "eu-central", Load: []Load{outOfScope("eu-central", 100, 100)}},
					{Region: "us-west", Load: []Load{outOfScope("eu-central", 100, 100)}, Stale: true},
				},
			}},
			wantFindings: []Finding{{
				Severity: Warns, Code: Unconfirmed, Subject: "service shop/b",
				Found: "it has no endpoints in the region, so clients there would get the last known endpoints of other regions",
			}},
		},
		{
			name:       "a silent region elsewhere",
			world:      silent,
			drill:      evacuation("us-west"),
			wantGroups: []groupSummary{movedToEurope("shop/a")},
			wantFindings: []Finding{{
				Severity: Blocks, Code: RegionUnreachable, Subject: "region asia-east",
				Found: "it is silent, seen from us-west",
			}, europeTriples},
		},
		{
			name:       "an evacuated region elsewhere",
			world:      evacuated,
			drill:      evacuation("us-west"),
			wantGroups: []groupSummary{keptInWest("shop/a")},
			wantFindings: []Finding{{
				Severity: Blocks, Code: NothingLeft, Subject: "service shop/a",
				Found: "it would leave nothing that may serve, so the drill would skip it",
			}, {
				Severity: Warns, Code: RegionEvacuated, Subject: "region eu-central",
				Found: "it is evacuated, so it cannot take over any traffic",
			}},
		},
		{
			name:  "gates",
			world: gated,
			drill: evacuation("eu-central"),
			wantGroups: []groupSummary{{
				Services: []string{"shop/a"},
				Count:    1,
				Load:     []Load{inScope("eu-central", 33, 0), outOfScope("us-west", 66, 100)},
				Clients: []Client{
					{Region: "asia-east", Load: []Load{outOfScope("us-west", 100, 100)}},
					{Region: "eu-central", Load: []Load{inScope("eu-central", 100, 0), outOfScope("us-west", 0, 100)}},
					{Region: "us-west", Load: []Load{outOfScope("us-west", 100, 100)}},
				},
			}},
			wantFindings: []Finding{{
				Severity: Blocks, Code: GateClosed, Subject: "gate till",
				Found: "it is closed; it must be open for 1 service",
			}, {
				Severity: Blocks, Code: GateClosed, Subject: "gate vault",
				Found: "it does not exist, so it is closed; it must be open for 1 service",
			}},
		},
		{
			name:       "another drill",
			world:      withRunningDrill,
			drill:      evacuation("us-west"),
			wantGroups: []groupSummary{movedToEurope("shop/a")},
			wantFindings: []Finding{{
				Severity: Blocks, Code: OtherDrill, Subject: "drill d0",
				Found: "it is running, and its scope eu-central overlaps with this drill",
			}, europeTriples},
		},
		{
			name:  "no such region",
			world: newWorld(inWestAndEurope("a")),
			drill: evacuation("mars"),
			wantFindings: []Finding{{
				Severity: Blocks, Code: NoSuchScope, Subject: "mars",
				Found: "there is no such region",
			}},
		},
		{
			name:  "no such zone",
			world: newWorld(inWestAndEurope("a")),
			drill: evacuation("us-west/z"),
			wantFindings: []Finding{{
				Severity: Blocks, Code: NoSuchScope, Subject: "us-west/z",
				Found: "it has no endpoints, so the drill would have no effect",
			}},
		},
		{
			name:  "no such service",
			world: newWorld(serviceIn("a", "us-west")),
			drill: onlyServiceB,
			wantFindings: []Finding{{
				Severity: Blocks, Code: NoSuchScope, Subject: "us-west, service shop/b",
				Found: "there is no such service",
			}},
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			p := MakePlan(tt.world, tt.drill)
			if diff := cmp.Diff(tt.wantGroups, summarizeGroups(p)); diff != "" {
				t.Errorf("groups (-want +got):\n%s", diff)
			}
			if diff := cmp.Diff(tt.wantFindings, p.Findings, cmpopts.IgnoreFields(Finding{}, "Count", "Do")); diff != "" {
				t.Errorf("findings (-want +got):\n%s", diff)
			}
			for _, f := range p.Findings {
				if f.Do == "" {
					t.Errorf("%s has no advice", f.Code)
				}
			}
			if diff := cmp.Diff(p.Unsafe(), Unsafe(Check(tt.world, tt.drill))); diff != "" {
				t.Errorf("the plan and the check disagree: -plan +check:\n%s", diff)
			}
		})
	}
}

// A running drill is checked repeatedly. Its plan must stay the same once it has moved all traffic, and it must not conflict with
// itself.
func TestCheckIgnoresTheDrillsOwnEffect(t *testing.T) {
	w := newWorld(serviceIn("a", "us-west", "eu-central"))
	d := evacuation("us-west")
	d.Begun, d.State = noon, catalog.DrillRunning
	before := MakePlan(w, d)
	w.Conditions.Drills = []catalog.DrillInForce{{ID: d.ID, Scope: d.Scope, Share: 1_000_000, Begun: noon}}
	w.Drills = []catalog.DrillView{{Drill: d, Phase: catalog.PhaseHold}}
	if diff := cmp.Diff(before, MakePlan(w, d)); diff != "" {
		t.Errorf("-before +during:\n%s", diff)
	}
}

// While a scheduled drill runs, an operator may start another drill, which replaces it. A second scheduled drill is blocked.
func TestScheduledDrillDoesNotBlockOperator(t *testing.T) {
	w := newWorld(serviceIn("a", "us-west", "eu-central"))
	practice := evacuation("eu-central")
	practice.ID = "p"
	practice.Schedule = "weekly"
	practice.State = catalog.DrillRunning
	w.Drills = []catalog.DrillView{{Drill: practice, Phase: catalog.PhaseHold}}
	if reasons := Unsafe(Check(w, evacuation("us-west"))); len(reasons) > 0 {
		t.Errorf("expected a scheduled drill not to block an operator's, found %v", reasons)
	}
	other := evacuation("us-west")
	other.Schedule = "daily"
	if reasons := Unsafe(Check(w, other)); len(reasons) != 1 {
		t.Errorf("expected one scheduled drill to block another, found %v", reasons)
	}
}

// A plan names MaxListed services and only counts the rest, whether or not the services differ from each other.
func TestPlanNamesABoundedNumberOfServices(t *testing.T) {
	const services, regions = 3 * MaxListed, 3
	for _, servicesDiffer := range []bool{false, true} {
		w := largeWorld(services, regions, servicesDiffer)
		p := MakePlan(w, evacuation("region-0"))
		named := 0
		for _, g := range p.Groups {
			named += len(g.Services)
		}
		if got := p.Concerned; got != services {
			t.Errorf("affected services: got %v, want %v", got, services)
		}
		if named != MaxListed || p.Unlisted != services-MaxListed {
			t.Errorf("named %d services and left out %d, want %d named and the rest counted", named, p.Unlisted, MaxListed)
		}
	}
}

func BenchmarkPlan(b *testing.B) {
	for name, unlike := range map[string]bool{"alike": false, "unlike": true} {
		w := largeWorld(10_000, 10, unlike)
		b.Run("10000x10-"+name, func(b *testing.B) {
			for b.Loop() {
				MakePlan(w, evacuation("region-0"))
			}
		})
		b.Run("check-10000x10-"+name, func(b *testing.B) {
			for b.Loop() {
				Check(w, evacuation("region-0"))
			}
		})
	}
}

// The groups are ordered by the traffic that they move, so the first ones matter most.
func TestPlanKeepsTheFirstGroupsWhenThereAreTooMany(t *testing.T) {
	var p Plan
	for position := range MaxListed + 5 {
		p.Groups = append(p.Groups, Group{Services: []string{"shop/a"}, Count: position}) // Count identifies the group
	}
	p.limitServiceNames()
	if len(p.Groups) != MaxListed || p.Groups[0].Count != 0 {
		t.Errorf("got %d groups from position %d, want %d from position 0", len(p.Groups), p.Groups[0].Count, MaxListed)
	}
}
