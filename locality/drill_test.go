package locality

import (
	"fmt"
	"maps"
	"math"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/federator/federator/catalog"
)

// drill(id, scope, 100) takes all traffic away from a region, a zone or a cluster. The drill is listed in Omitted if it
// applies, and in Ignored if it must not. By default the client is in us-west/a, and eu-central is nearer than asia-east.
// Each letter is an endpoint: h healthy, u unhealthy, ? unknown.
func TestDrillExcludesItsScope(t *testing.T) {
	// Each argument of world is a cluster, and clusterNamed renames the last one. The second argument of evacuate is its start time.
	threeRegions := func() Input { return world("asia-east/a hh", "eu-central/a hh", "us-west/a hh /b h") }
	clusters := func() Input {
		return world("eu-central/a hh", "us-west/a hh", "us-west/a h /b h").clusterNamed("us-west-2")
	}
	later := func(d *catalog.DrillInForce) { d.Begun = epoch.Add(time.Second) }
	pinned := func(in Input, r string) Input { in.Pin = r; return in }
	for _, tt := range []struct {
		name             string
		in               Input
		want             []prioritySummary
		omitted, ignored []exclusionSummary
	}{
		{
			name: "a region",
			in:   threeRegions().drill("d", "us-west", 100),
			want: []prioritySummary{
				{Load: 100, Localities: []localityShare{{At: "eu-central/a", Percent: 100}}},
				{Load: 0, Localities: []localityShare{{At: "asia-east/a", Percent: 0}}},
			},
			omitted: []exclusionSummary{{At: "us-west", Cause: Drilled}},
		},
		{
			name: "a zone",
			in:   threeRegions().drill("d", "us-west/a", 100),
			want: []prioritySummary{
				{Load: 100, Localities: []localityShare{{At: "us-west/b", Percent: 100}}},
				{Load: 0, Localities: []localityShare{{At: "eu-central/a", Percent: 0}}},
				{Load: 0, Localities: []localityShare{{At: "asia-east/a", Percent: 0}}},
			},
			omitted: []exclusionSummary{{At: "us-west/a", Cause: Drilled}},
		},
		{
			name: "a cluster that has a zone to itself",
			in:   clusters().drill("d", "us-west cluster us-west-2", 100),
			want: []prioritySummary{
				{Load: 100, Localities: []localityShare{{At: "us-west/a", Percent: 100}}},
				{Load: 0, Localities: []localityShare{{At: "eu-central/a", Percent: 0}}},
			},
			omitted: []exclusionSummary{{At: "us-west, cluster us-west-2", Cause: Drilled}},
		},
		{
			// The client has no zone, so both zones share a priority. Each has two endpoints left.
			name: "a cluster that shares a zone takes its weight with it",
			in: world("us-west/a hh /b hh", "us-west/a hhhh").clusterNamed("us-west-2").from("us-west").
				drill("d", "us-west cluster us-west-2", 100),
			want: []prioritySummary{{
				Load:       100,
				Localities: []localityShare{{At: "us-west/a", Percent: 50}, {At: "us-west/b", Percent: 50}},
			}},
			omitted: []exclusionSummary{{At: "us-west, cluster us-west-2", Cause: Drilled}},
		},
		{
			name: "a region, of one service",
			in:   threeRegions().drill("d", "us-west service shop/checkout", 100),
			want: []prioritySummary{
				{Load: 100, Localities: []localityShare{{At: "eu-central/a", Percent: 100}}},
				{Load: 0, Localities: []localityShare{{At: "asia-east/a", Percent: 0}}},
			},
			omitted: []exclusionSummary{{At: "us-west", Cause: Drilled}},
		},
		{
			name: "a drill of another service has no effect",
			in:   threeRegions().drill("d", "us-west service shop/other", 100),
			want: []prioritySummary{
				{Load: 100, Localities: []localityShare{{At: "us-west/a", Percent: 100}}},
				{Load: 0, Localities: []localityShare{{At: "us-west/b", Percent: 0}}},
				{Load: 0, Localities: []localityShare{{At: "eu-central/a", Percent: 0}}},
				{Load: 0, Localities: []localityShare{{At: "asia-east/a", Percent: 0}}},
			},
		},
		{
			name: "a scope without endpoints has no effect",
			in:   threeRegions().drill("d", "sa-east", 100),
			want: []prioritySummary{
				{Load: 100, Localities: []localityShare{{At: "us-west/a", Percent: 100}}},
				{Load: 0, Localities: []localityShare{{At: "us-west/b", Percent: 0}}},
				{Load: 0, Localities: []localityShare{{At: "eu-central/a", Percent: 0}}},
				{Load: 0, Localities: []localityShare{{At: "asia-east/a", Percent: 0}}},
			},
		},
		{
			name:    "beside an evacuation",
			in:      threeRegions().evacuate("eu-central", fromTheStart).drill("d", "us-west", 100),
			want:    []prioritySummary{{Load: 100, Localities: []localityShare{{At: "asia-east/a", Percent: 100}}}},
			omitted: []exclusionSummary{{At: "eu-central", Cause: Evacuated}, {At: "us-west", Cause: Drilled}},
		},
		{
			// The evacuations apply first and leave only us-west, so the drill would remove the last endpoints.
			name: "after all evacuations, whenever they began",
			in:   threeRegions().evacuate("eu-central", time.Hour).evacuate("asia-east", 2*time.Hour).drill("d", "us-west", 100),
			want: []prioritySummary{
				{Load: 100, Localities: []localityShare{{At: "us-west/a", Percent: 100}}},
				{Load: 0, Localities: []localityShare{{At: "us-west/b", Percent: 0}}},
			},
			omitted: []exclusionSummary{{At: "eu-central", Cause: Evacuated}, {At: "asia-east", Cause: Evacuated}},
			ignored: []exclusionSummary{{At: "us-west", Cause: Drilled}},
		},
		{
			name: "ignored if only endpoints of unknown health would remain",
			in:   world("eu-central/a ??", "us-west/a hh").drill("d", "us-west", 100),
			want: []prioritySummary{
				{Load: 100, Localities: []localityShare{{At: "us-west/a", Percent: 100}}},
				{Load: 0, Localities: []localityShare{{At: "eu-central/a", Percent: 0}}},
			},
			ignored: []exclusionSummary{{At: "us-west", Cause: Drilled}},
		},
		{
			// Only unhealthy endpoints would remain.
			name: "ignored even if forced",
			in:   world("eu-central/a uu", "us-west/a hh").drill("d", "us-west", 100, forced),
			want: []prioritySummary{
				{Load: 100, Localities: []localityShare{{At: "us-west/a", Percent: 100}}},
				{Load: 0, Localities: []localityShare{{At: "eu-central/a", Percent: 0}}},
			},
			ignored: []exclusionSummary{{At: "us-west", Cause: Drilled}},
		},
		{
			name:    "applies if no endpoint is available anyway",
			in:      world("eu-central/a uu", "us-west/a uu").drill("d", "us-west", 100),
			want:    []prioritySummary{{Load: 100, Panic: true, Localities: []localityShare{{At: "eu-central/a", Percent: 100}}}},
			omitted: []exclusionSummary{{At: "us-west", Cause: Drilled}},
		},
		{
			name: "only the earliest drill applies",
			in:   threeRegions().drill("d2", "us-west", 100, later).drill("d1", "eu-central", 100),
			want: []prioritySummary{
				{Load: 100, Localities: []localityShare{{At: "us-west/a", Percent: 100}}},
				{Load: 0, Localities: []localityShare{{At: "us-west/b", Percent: 0}}},
				{Load: 0, Localities: []localityShare{{At: "asia-east/a", Percent: 0}}},
			},
			omitted: []exclusionSummary{{At: "eu-central", Cause: Drilled}},
			ignored: []exclusionSummary{{At: "us-west", Cause: Drilled, Rule: "would be the second drill on the service, beside d1"}},
		},
		{
			name: "simultaneous drills are ordered by ID",
			in:   threeRegions().drill("d2", "us-west", 100).drill("d1", "eu-central", 100, forced),
			want: []prioritySummary{
				{Load: 100, Localities: []localityShare{{At: "us-west/a", Percent: 100}}},
				{Load: 0, Localities: []localityShare{{At: "us-west/b", Percent: 0}}},
				{Load: 0, Localities: []localityShare{{At: "asia-east/a", Percent: 0}}},
			},
			omitted: []exclusionSummary{{At: "eu-central", Cause: Drilled}},
			ignored: []exclusionSummary{{At: "us-west", Cause: Drilled, Rule: "would be the second drill on the service, beside d1"}},
		},
		{
			name: "a drill with share 0 does not block another",
			in:   threeRegions().drill("d1", "us-west", 0).drill("d2", "eu-central", 100),
			want: []prioritySummary{
				{Load: 100, Localities: []localityShare{{At: "us-west/a", Percent: 100}}},
				{Load: 0, Localities: []localityShare{{At: "us-west/b", Percent: 0}}},
				{Load: 0, Localities: []localityShare{{At: "asia-east/a", Percent: 0}}},
			},
			omitted: []exclusionSummary{{At: "eu-central", Cause: Drilled}},
		},
		{
			name: "ignored for a name that is pinned to its region",
			in:   pinned(threeRegions(), "us-west").drill("d", "us-west/a", 100),
			want: []prioritySummary{
				{Load: 100, Localities: []localityShare{{At: "us-west/a", Percent: 100}}},
				{Load: 0, Localities: []localityShare{{At: "us-west/b", Percent: 0}}},
			},
			omitted: []exclusionSummary{{At: "asia-east", Cause: NotPinned}, {At: "eu-central", Cause: NotPinned}},
			ignored: []exclusionSummary{{At: "us-west/a", Cause: Drilled, Rule: "does not apply to a name that asks for region us-west"}},
		},
		{
			name:    "no effect on a name that is pinned to another region",
			in:      pinned(threeRegions(), "eu-central").drill("d", "us-west", 100),
			want:    []prioritySummary{{Load: 100, Localities: []localityShare{{At: "eu-central/a", Percent: 100}}}},
			omitted: []exclusionSummary{{At: "asia-east", Cause: NotPinned}, {At: "us-west", Cause: NotPinned}},
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			res := Resolve(tt.in)
			if diff := cmp.Diff(tt.want, prioritiesOf(res)); diff != "" {
				t.Errorf("priorities (-want +got):\n%s", diff)
			}
			if diff := cmp.Diff(tt.omitted, exclusionsOf(res.Omitted)); diff != "" {
				t.Errorf("omitted (-want +got):\n%s", diff)
			}
			if diff := cmp.Diff(tt.ignored, exclusionsOf(res.Ignored)); diff != "" {
				t.Errorf("ignored (-want +got):\n%s", diff)
			}
		})
	}
}

// Two clusters share the zone us-west/a, and a drill takes all traffic from one of them, us-west-2. Its three endpoints leave the
// result, and no longer count towards the zone's health. One of the other two is healthy. A zone keeps 1.4 times its
// healthy fraction of the traffic, here 70 %. Each letter is an endpoint: h healthy, u unhealthy.
func TestDrillOfClusterKeepsOtherClustersInItsZone(t *testing.T) {
	const percent = 100
	in := world("eu-central/a h", "us-west/a hu", "us-west/a hhh").
		clusterNamed("us-west-2"). // names the last of the three clusters
		drill("d", "us-west cluster us-west-2", percent)
	l := Resolve(in).Priorities[0].Localities[0] // us-west/a, the client's zone
	if l.Total != 2 || l.Healthy != 1 {
		t.Errorf("%d of %d endpoints are healthy, want 1 of 2", l.Healthy, l.Total)
	}
	if l.Weight != 700_000 {
		t.Errorf("the zone's share is %d ppm, want 70 %%", l.Weight)
	}
	for _, e := range l.Endpoints {
		if e.Cluster == "us-west-2" {
			t.Errorf("%s of the drilled cluster is listed", e.ID)
		}
	}
}

// A drill of 25 % leaves its scope exactly 75 % of the traffic that it had. It would not be enough to treat 25 % of the endpoints as
// failed: a locality keeps 1.4 times its healthy fraction of the traffic, so nothing would move.
//
// The client is in us-west/a. Each letter is an endpoint: h healthy, u unhealthy.
func TestDrillMovesExactlyItsShare(t *testing.T) {
	for _, tt := range []struct {
		name, scope string
		want        []prioritySummary
		in          Input
	}{
		{
			name:  "all healthy",
			scope: "us-west",
			want: []prioritySummary{
				{Load: 75, Localities: []localityShare{{At: "us-west/a", Percent: 75}}},
				{Load: 25, Localities: []localityShare{{At: "eu-central/a", Percent: 25}}},
			},
			in: world("eu-central/a hh", "us-west/a hh"),
		},
		{
			// 75 % of 70 % is 52.5 %, which Load rounds up, and Percent to the even number.
			name:  "half healthy, which keeps 70 %",
			scope: "us-west",
			want: []prioritySummary{
				{Load: 53, Localities: []localityShare{{At: "us-west/a", Percent: 52}}},
				{Load: 47, Localities: []localityShare{{At: "eu-central/a", Percent: 48}}},
			},
			in: world("eu-central/a hh", "us-west/a hu"),
		},
		{
			name:  "a zone's share goes to the next zone",
			scope: "us-west/a",
			want: []prioritySummary{
				{Load: 75, Localities: []localityShare{{At: "us-west/a", Percent: 75}}},
				{Load: 25, Localities: []localityShare{{At: "us-west/b", Percent: 25}}},
				{Load: 0, Localities: []localityShare{{At: "eu-central/a", Percent: 0}}},
			},
			in: world("eu-central/a hh", "us-west/a hh /b h"),
		},
		{
			// 75 % of 50 % is 37.5 %.
			name:  "a region in a weighted priority",
			scope: "us-west",
			want: []prioritySummary{{
				Load:       100,
				Localities: []localityShare{{At: "us-west/a", Percent: 38}, {At: "eu-central/a", Percent: 62}},
			}},
			in: world("eu-central/a h", "us-west/a h").policy(catalog.Policy{Weights: weights("us-west", 1, "eu-central", 1)}),
		},
		{
			name:  "a mostly unhealthy remainder does not cause panic mode",
			scope: "us-west",
			want: []prioritySummary{
				{Load: 75, Localities: []localityShare{{At: "us-west/a", Percent: 75}}},
				{Load: 25, Localities: []localityShare{{At: "eu-central/a", Percent: 25}}},
			},
			in: world("eu-central/a huuu", "us-west/a hh"),
		},
		{
			// All four endpoints serve, so us-west keeps 75 % of its half.
			name:  "in panic mode",
			scope: "us-west",
			want: []prioritySummary{
				{Load: 38, Panic: true, Localities: []localityShare{{At: "us-west/a", Percent: 38}}},
				{Load: 62, Panic: true, Localities: []localityShare{{At: "eu-central/a", Percent: 62}}},
			},
			in: world("eu-central/a uu", "us-west/a uu"),
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			before := scopeShare(Resolve(tt.in), scopeOf(tt.scope))
			res := Resolve(tt.in.drill("d", tt.scope, 25))
			if diff := cmp.Diff(tt.want, prioritiesOf(res)); diff != "" {
				t.Errorf("priorities (-want +got):\n%s", diff)
			}
			if got := scopeShare(res, scopeOf(tt.scope)); math.Abs(got-0.75*before) > 2 { // 2 parts per million allow for rounding
				t.Errorf("the scope keeps %v, want 75 %% of %v", got, before)
			}
			if res.Drill == nil || res.Drill.ID != "d" || res.Drill.Share != 250_000 || len(res.Omitted) > 0 {
				t.Errorf("drill %v, omitted %v; want drill d at 25 %% and nothing omitted", res.Drill, res.Omitted)
			}
		})
	}
}

// As a drill's share goes down from 100 % to 0, the traffic of its scope must never fall. At 100 %, a drill that applies leaves
// it none.
func TestDrillTrafficIsMonotonicInShare(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		in := drawInput(t)
		in.Conditions.Drills = nil
		in.drill("d", drawScope(t), 100)
		scope := in.Conditions.Drills[0].Scope
		last := -1.0 // the scope's traffic under the previous, larger share
		slack := 0.0
		if scope.Cluster != "" {
			slack = 20 // the weights of endpoints are whole, so a cluster's part of a zone is not exact
		}
		for share := 100; share >= 0; share -= 5 {
			in.Conditions.Drills[0].Share = uint32(share * Unit / 100)
			res := Resolve(in)
			got := scopeShare(res, scope)
			if got < last-slack {
				t.Fatalf("at %d %% the scope gets %v, want at least the %v under a larger drill: %s",
					share, got, last, formatPriorities(res))
			}
			if share == 100 && res.Drill != nil && got != 0 {
				t.Fatalf("at 100 %% the scope still gets %v", got)
			}
			last = got
		}
	})
}

// Regions may learn of different evacuations and drills, in any order. Each must still leave its clients an endpoint, and
// must keep the safety rules unless an exclusion is forced.
func TestConcurrentExclusionsNeverDrainAService(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		in := drawInput(t)
		for i := range 3 {
			in.drill(fmt.Sprintf("e%d", i), drawScope(t), 100, func(d *catalog.DrillInForce) { d.Forced = rapid.Bool().Draw(t, "forced") })
		}
		drills, evacuations := in.Conditions.Drills, in.Service.Evacuations
		in.Conditions.Drills, in.Service.Evacuations = nil, nil
		plain := Resolve(in)
		for _, region := range []string{"us-west", "eu-central"} {
			regionView := in
			c := *in.Conditions
			regionView.Conditions = &c
			drillID := func(d catalog.DrillInForce) string { return d.ID }
			c.Drills = rapid.SliceOfNDistinct(rapid.SampledFrom(drills), 0, len(drills), drillID).Draw(t, "drills of "+region)
			regionView.Service = new(*in.Service)
			isMissed := func(*catalog.ActiveEvacuation) bool { return rapid.Bool().Draw(t, "not received") }
			regionView.Service.Evacuations = slices.DeleteFunc(slices.Clone(evacuations), isMissed)
			checkExclusionsAreSafe(t, regionView, plain)
			checkInvariants(t, regionView, Resolve(regionView))
		}
	})
}

// checkExclusionsAreSafe compares the resolution of in with plain, which is that without any drill or evacuation.
func checkExclusionsAreSafe(t *rapid.T, in Input, plain Resolution) {
	res := Resolve(in)
	if res.Empty() && !plain.Empty() && (res.Drill != nil || len(in.Service.Evacuations) == 0) {
		t.Fatalf("the exclusions left no endpoint: %s became %s", formatPriorities(plain), formatPriorities(res))
	}
	j := Safety(in)
	if !reflect.DeepEqual(j.Ignored, res.Ignored) || !reflect.DeepEqual(j.Drill, res.Drill) {
		t.Fatalf("Safety and Resolve disagree: %+v and %+v", j, res)
	}
	anyForced := slices.ContainsFunc(in.Conditions.Drills, func(d catalog.DrillInForce) bool { return d.Forced })
	for _, e := range in.Service.Evacuations {
		anyForced = anyForced || e.Forced
	}
	anyApplied := res.Drill != nil || slices.ContainsFunc(res.Omitted, func(o Omission) bool { return o.Cause == Evacuated })
	if anyApplied && !anyForced && j.Broken != "" {
		t.Fatalf("a safety rule is broken (%s) by the unforced exclusions %+v", j.Broken, exclusionsOf(res.Omitted))
	}
	// The order in which the exclusions arrived does not matter.
	c := *in.Conditions
	c.Drills = slices.Clone(c.Drills)
	slices.Reverse(c.Drills)
	again := in
	again.Conditions = &c
	other := Resolve(again)
	res.in, other.in = Input{}, Input{}
	if !reflect.DeepEqual(res, other) {
		t.Fatalf("with the drills in reverse order: got %s, want %s", formatPriorities(other), formatPriorities(res))
	}
}

// Of the drills that concern the service and move any traffic, only the first may apply, by start time and then by ID. Removing the
// ignored drills and evacuations from the input must not change the result.
func TestDrillPrecedenceAndIgnoredDrills(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		in := drawInput(t)

		// Add two drills, which remove 50 % and 100 % of the traffic of a random scope.
		in.drill("e", drawScope(t), 50).drill("f", drawScope(t), 100)
		res := Resolve(in)
		var first *catalog.DrillInForce
		for _, d := range in.Conditions.Drills {
			if d.Share > 0 && d.Scope.Concerns(checkout) && (first == nil || d.Compare(*first) < 0) {
				first = &d
			}
		}
		byOtherDrill := func(o Omission) bool { return o.Cause == Drilled && o.Drill != first.ID }
		if res.Drill != nil && (res.Drill.ID != first.ID || slices.ContainsFunc(res.Omitted, byOtherDrill)) {
			t.Fatalf("drill %v applies and %+v is omitted, want only the first drill %v", res.Drill, exclusionsOf(res.Omitted), first)
		}

		// Resolve a copy of the input that has only the drill and the evacuations that took effect.
		withoutIgnored := in
		c := *in.Conditions
		withoutIgnored.Conditions = &c
		if res.Drill == nil {
			c.Drills = nil
		} else {
			c.Drills = []catalog.DrillInForce{*first}
		}
		withoutIgnored.Service = new(*in.Service)
		withoutIgnored.Service.Evacuations = slices.DeleteFunc(slices.Clone(in.Service.Evacuations), func(e *catalog.ActiveEvacuation) bool {
			return slices.ContainsFunc(res.Ignored, func(o Omission) bool { return o.Evacuation == e.Object.Name })
		})
		other := Resolve(withoutIgnored)
		// Clear the fields that are expected to differ.
		res.in, other.in = Input{}, Input{}
		res.Ignored, other.Ignored = nil, nil
		if !reflect.DeepEqual(res, other) {
			t.Fatalf("got %s, but %s without the ignored drill", formatPriorities(res), formatPriorities(other))
		}
	})
}

// When the Availability of a locality rises, its traffic returns gradually (a ramp). After an aborted drill, traffic must return at
// once, so a drill must not lower Availability. Each h is a healthy endpoint.
func TestDrillDoesNotRamp(t *testing.T) {
	in := world("eu-central/a hh", "us-west/a hh")
	before := Availability(in)
	if got := Availability(in.drill("d", "us-west", 100)); !maps.Equal(got, before) {
		t.Errorf("available %v, want %v as before", got, before)
	}
	// The same holds for two concurrent drills from namespaces, of one service or of two.
	for name, second := range map[string]string{"of one service": "us-west", "of two services": "us-west service shop/other"} {
		in := world("eu-central/a hh", "us-west/a hh").drill("d", "us-west service shop/checkout", 100).drill("e", second, 100)
		if got := Availability(in); !maps.Equal(got, before) {
			t.Errorf("two drills %s: available %v, want %v as before", name, got, before)
		}
	}
}

// The service is partly in panic mode. A drill that turned it off would send the share of the failing endpoints to its own scope.
func TestDrillSendsNoMoreTrafficToItsScope(t *testing.T) {
	scope := catalog.Scope{Region: "us-west"}
	rapid.Check(t, func(t *rapid.T) {
		in := drawInput(t)
		policy, _ := in.Conditions.Policy(checkout)
		policy.PanicThresholdPercent = ptr(rapid.Uint32Range(30, 100).Draw(t, "threshold"))
		in = in.policy(policy)
		in.Conditions.Drills = nil
		before := scopeShare(Resolve(in), scope)
		in.drill("d", "us-west", 1)
		if after := scopeShare(Resolve(in), scope); after > before {
			t.Fatalf("the scope gets %v in a drill, and %v without", after, before)
		}
	})
}
