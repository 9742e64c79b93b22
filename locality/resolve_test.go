package locality

import (
	"math"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/federator/federator/catalog"
)

// Resolve ranks localities by their nearness to the client. A priority takes 1.4 times its healthy fraction of the traffic (70
// % if half is healthy), and the rest spills over. By default the client is in us-west/a, and eu-central is nearer than
// asia-east. Each letter is an endpoint: h healthy, u unhealthy, x draining, ? unknown.
func TestResolvePriorityOrder(t *testing.T) {
	threeRegions := func() Input { return world("asia-east/a hhh", "eu-central/a hhh", "us-west/a hh /b h") }
	order := func(r ...string) catalog.Policy { return catalog.Policy{RegionOrder: r} }
	for _, tt := range []struct {
		name string
		in   Input
		want []prioritySummary
	}{
		{
			name: "own zone, own region, then by round-trip time",
			in:   threeRegions(),
			want: []prioritySummary{
				{Load: 100, Localities: []localityShare{{At: "us-west/a", Percent: 100}}},
				{Load: 0, Localities: []localityShare{{At: "us-west/b", Percent: 0}}},
				{Load: 0, Localities: []localityShare{{At: "eu-central/a", Percent: 0}}},
				{Load: 0, Localities: []localityShare{{At: "asia-east/a", Percent: 0}}},
			},
		},
		{
			name: "a client without a zone has one priority for its whole region",
			in:   threeRegions().from("us-west"),
			want: []prioritySummary{
				{Load: 100, Localities: []localityShare{{At: "us-west/a", Percent: 67}, {At: "us-west/b", Percent: 33}}},
				{Load: 0, Localities: []localityShare{{At: "eu-central/a", Percent: 0}}},
				{Load: 0, Localities: []localityShare{{At: "asia-east/a", Percent: 0}}},
			},
		},
		{
			name: "a client in a zone without endpoints has one priority for its whole region",
			in:   threeRegions().from("us-west/c"),
			want: []prioritySummary{
				{Load: 100, Localities: []localityShare{{At: "us-west/a", Percent: 67}, {At: "us-west/b", Percent: 33}}},
				{Load: 0, Localities: []localityShare{{At: "eu-central/a", Percent: 0}}},
				{Load: 0, Localities: []localityShare{{At: "asia-east/a", Percent: 0}}},
			},
		},
		{
			name: "a client without a region is in the replica's region",
			in:   threeRegions().from(""),
			want: []prioritySummary{
				{Load: 100, Localities: []localityShare{{At: "us-west/a", Percent: 67}, {At: "us-west/b", Percent: 33}}},
				{Load: 0, Localities: []localityShare{{At: "eu-central/a", Percent: 0}}},
				{Load: 0, Localities: []localityShare{{At: "asia-east/a", Percent: 0}}},
			},
		},
		{
			name: "a client in another region prefers that region",
			// asia-east has no measurements, so the replica's apply: us-west, then eu-central.
			in: threeRegions().from("asia-east"),
			want: []prioritySummary{
				{Load: 100, Localities: []localityShare{{At: "asia-east/a", Percent: 100}}},
				{Load: 0, Localities: []localityShare{{At: "us-west/a", Percent: 0}, {At: "us-west/b", Percent: 0}}},
				{Load: 0, Localities: []localityShare{{At: "eu-central/a", Percent: 0}}},
			},
		},
		{
			name: "a client in another region uses that region's measurements",
			in:   threeRegions().distances("asia-east", "eu-central 90, us-west 110").from("asia-east"),
			want: []prioritySummary{
				{Load: 100, Localities: []localityShare{{At: "asia-east/a", Percent: 100}}},
				{Load: 0, Localities: []localityShare{{At: "eu-central/a", Percent: 0}}},
				{Load: 0, Localities: []localityShare{{At: "us-west/a", Percent: 0}, {At: "us-west/b", Percent: 0}}},
			},
		},
		{
			name: "what another region measured does not count",
			in:   threeRegions().distances("us-west", "eu-central 90, asia-east 80").distances("eu-central", "asia-east 200"),
			want: []prioritySummary{
				{Load: 100, Localities: []localityShare{{At: "us-west/a", Percent: 100}}},
				{Load: 0, Localities: []localityShare{{At: "us-west/b", Percent: 0}}},
				{Load: 0, Localities: []localityShare{{At: "asia-east/a", Percent: 0}}},
				{Load: 0, Localities: []localityShare{{At: "eu-central/a", Percent: 0}}},
			},
		},
		{
			name: "a region without the service is skipped",
			in:   world("eu-central/a h"),
			want: []prioritySummary{{Load: 100, Localities: []localityShare{{At: "eu-central/a", Percent: 100}}}},
		},
		{
			name: "a policy's order beats round-trip time",
			in:   threeRegions().policy(order("asia-east", "eu-central")),
			want: []prioritySummary{
				{Load: 100, Localities: []localityShare{{At: "us-west/a", Percent: 100}}},
				{Load: 0, Localities: []localityShare{{At: "us-west/b", Percent: 0}}},
				{Load: 0, Localities: []localityShare{{At: "asia-east/a", Percent: 0}}},
				{Load: 0, Localities: []localityShare{{At: "eu-central/a", Percent: 0}}},
			},
		},
		{
			name: "the client's own region beats a policy's order",
			in:   threeRegions().policy(order("asia-east", "us-west")),
			want: []prioritySummary{
				{Load: 100, Localities: []localityShare{{At: "us-west/a", Percent: 100}}},
				{Load: 0, Localities: []localityShare{{At: "us-west/b", Percent: 0}}},
				{Load: 0, Localities: []localityShare{{At: "asia-east/a", Percent: 0}}},
				{Load: 0, Localities: []localityShare{{At: "eu-central/a", Percent: 0}}},
			},
		},
		{
			name: "an order for the client's region beats the general one",
			in: threeRegions().policy(catalog.Policy{
				RegionOrder: []string{"eu-central"}, RegionOrderFrom: map[string][]string{"us-west": {"asia-east"}},
			}),
			want: []prioritySummary{
				{Load: 100, Localities: []localityShare{{At: "us-west/a", Percent: 100}}},
				{Load: 0, Localities: []localityShare{{At: "us-west/b", Percent: 0}}},
				{Load: 0, Localities: []localityShare{{At: "asia-east/a", Percent: 0}}},
				{Load: 0, Localities: []localityShare{{At: "eu-central/a", Percent: 0}}},
			},
		},
		{
			name: "unmeasured regions follow by name",
			in:   world("af-south/a h", "aa-north/a h", "asia-east/a h"),
			want: []prioritySummary{
				{Load: 100, Localities: []localityShare{{At: "asia-east/a", Percent: 100}}},
				{Load: 0, Localities: []localityShare{{At: "aa-north/a", Percent: 0}}},
				{Load: 0, Localities: []localityShare{{At: "af-south/a", Percent: 0}}},
			},
		},
		{
			name: "traffic spills over to the next priority",
			in:   world("eu-central/a hhh", "us-west/a hu /b hu"),
			want: []prioritySummary{
				{Load: 70, Localities: []localityShare{{At: "us-west/a", Percent: 70}}},
				{Load: 30, Localities: []localityShare{{At: "us-west/b", Percent: 30}}},
				{Load: 0, Localities: []localityShare{{At: "eu-central/a", Percent: 0}}},
			},
		},
		{
			name: "nothing healthy anywhere is panic by host count",
			in:   world("eu-central/a uuu", "us-west/a u"),
			want: []prioritySummary{
				{Load: 25, Panic: true, Localities: []localityShare{{At: "us-west/a", Percent: 25}}},
				{Load: 75, Panic: true, Localities: []localityShare{{At: "eu-central/a", Percent: 75}}},
			},
		},
		{
			name: "an unknown endpoint counts but does not serve, and a draining one does neither",
			in:   world("eu-central/a hh", "us-west/a hx?"), // 1.4 * 1/2 = 70 %
			want: []prioritySummary{
				{Load: 70, Localities: []localityShare{{At: "us-west/a", Percent: 70}}},
				{Load: 30, Localities: []localityShare{{At: "eu-central/a", Percent: 30}}},
			},
		},
		{
			// The loads always add up to 100, but no endpoint may serve, so the locality gets nothing.
			name: "panic may be turned off",
			in:   world("us-west/a uu").policy(catalog.Policy{PanicThresholdPercent: ptr(uint32(0))}),
			want: []prioritySummary{{Load: 100, Localities: []localityShare{{At: "us-west/a", Percent: 0}}}},
		},
		{
			name: "overprovisioning is the policy's",
			in:   world("eu-central/a h", "us-west/a hu").policy(catalog.Policy{OverprovisioningPercent: 200}),
			want: []prioritySummary{
				{Load: 100, Localities: []localityShare{{At: "us-west/a", Percent: 100}}},
				{Load: 0, Localities: []localityShare{{At: "eu-central/a", Percent: 0}}},
			},
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if diff := cmp.Diff(tt.want, prioritiesOf(Resolve(tt.in))); diff != "" {
				t.Errorf("priorities (-want +got):\n%s", diff)
			}
		})
	}
}

// Regions with weights in the policy share one priority, and the other regions remain for failover. By default the client is in
// us-west/a. A region's weight is divided among its zones by their endpoints.
// Each letter is an endpoint: h healthy, u unhealthy.
func TestWeightsAndFailoverCompose(t *testing.T) {
	threeRegions := func(w map[string]uint32) Input {
		return world("asia-east/a hh", "eu-central/a hh", "us-west/a hh /b h").policy(catalog.Policy{Weights: w})
	}
	for _, tt := range []struct {
		name string
		in   Input
		want []prioritySummary
	}{
		{
			name: "weighted regions share one priority, the others follow",
			in:   threeRegions(weights("us-west", 90, "eu-central", 10)),
			want: []prioritySummary{
				{Load: 100, Localities: []localityShare{
					{At: "us-west/a", Percent: 60},
					{At: "us-west/b", Percent: 30},
					{At: "eu-central/a", Percent: 10},
				}},
				{Load: 0, Localities: []localityShare{{At: "asia-east/a", Percent: 0}}},
			},
		},
		{
			name: "weighted regions have the rank of the best of them",
			in:   threeRegions(weights("us-west", 90, "eu-central", 10)).from("asia-east/a"),
			want: []prioritySummary{
				{Load: 100, Localities: []localityShare{{At: "asia-east/a", Percent: 100}}},
				{Load: 0, Localities: []localityShare{
					{At: "us-west/a", Percent: 0},
					{At: "us-west/b", Percent: 0},
					{At: "eu-central/a", Percent: 0},
				}},
			},
		},
		{
			name: "zones of a weighted region can be weighted too",
			in:   threeRegions(weights("us-west", 90, "us-west/a", 1, "us-west/b", 2, "eu-central", 10)),
			want: []prioritySummary{
				{Load: 100, Localities: []localityShare{
					{At: "us-west/a", Percent: 30},
					{At: "us-west/b", Percent: 60},
					{At: "eu-central/a", Percent: 10},
				}},
				{Load: 0, Localities: []localityShare{{At: "asia-east/a", Percent: 0}}},
			},
		},
		{
			name: "zone weights without a region weight are absolute, and unlisted zones have 1",
			in:   threeRegions(weights("us-west/a", 7, "eu-central", 2)),
			want: []prioritySummary{
				{Load: 100, Localities: []localityShare{
					{At: "us-west/a", Percent: 70},
					{At: "us-west/b", Percent: 10},
					{At: "eu-central/a", Percent: 20},
				}},
				{Load: 0, Localities: []localityShare{{At: "asia-east/a", Percent: 0}}},
			},
		},
		{
			name: "weight 0 takes a locality out",
			in:   threeRegions(weights("us-west", 100, "us-west/b", 0, "eu-central", 0)),
			want: []prioritySummary{
				{Load: 100, Localities: []localityShare{{At: "us-west/a", Percent: 100}}},
				{Load: 0, Localities: []localityShare{{At: "asia-east/a", Percent: 0}}},
			},
		},
		{
			// 3 of the 5 endpoints in the weighted priority are healthy, so it takes 1.4 * 3/5 = 84 %.
			name: "a dead weighted region leaves its share to the others",
			in: world("asia-east/a hh", "eu-central/a hhh", "us-west/a uu").policy(
				catalog.Policy{Weights: weights("us-west", 90, "eu-central", 10)}),
			want: []prioritySummary{
				{Load: 84, Localities: []localityShare{{At: "us-west/a", Percent: 0}, {At: "eu-central/a", Percent: 84}}},
				{Load: 16, Localities: []localityShare{{At: "asia-east/a", Percent: 16}}},
			},
		},
		{
			name: "weights of absent regions do not matter",
			in:   world("eu-central/a h").policy(catalog.Policy{Weights: weights("us-west", 90, "eu-central", 10)}),
			want: []prioritySummary{{Load: 100, Localities: []localityShare{{At: "eu-central/a", Percent: 100}}}},
		},
		{
			name: "in panic endpoints count, not weights",
			in: world("eu-central/a uuu", "us-west/a u").policy(
				catalog.Policy{Weights: weights("us-west", 90, "eu-central", 10)}),
			want: []prioritySummary{{
				Load:       100,
				Panic:      true,
				Localities: []localityShare{{At: "us-west/a", Percent: 25}, {At: "eu-central/a", Percent: 75}},
			}},
		},
		{
			name: "weights that leave nothing are ignored",
			in:   threeRegions(weights("us-west", 0, "eu-central", 0, "asia-east", 0)),
			want: []prioritySummary{
				{Load: 100, Localities: []localityShare{{At: "us-west/a", Percent: 100}}},
				{Load: 0, Localities: []localityShare{{At: "us-west/b", Percent: 0}}},
				{Load: 0, Localities: []localityShare{{At: "eu-central/a", Percent: 0}}},
				{Load: 0, Localities: []localityShare{{At: "asia-east/a", Percent: 0}}},
			},
		},
		{
			name: "weights that leave only unhealthy endpoints are ignored",
			in: world("eu-central/a hh", "us-west/a uu").policy(
				catalog.Policy{Weights: weights("us-west", 1, "eu-central", 0)}),
			want: []prioritySummary{
				{Load: 0, Localities: []localityShare{{At: "us-west/a", Percent: 0}}},
				{Load: 100, Localities: []localityShare{{At: "eu-central/a", Percent: 100}}},
			},
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if diff := cmp.Diff(tt.want, prioritiesOf(Resolve(tt.in))); diff != "" {
				t.Errorf("priorities (-want +got):\n%s", diff)
			}
		})
	}
}

// The cases are Envoy's table for the weights 1:2, with the second locality fully healthy. That table is rounded, so a
// result may differ by one percentage point.
func TestLocalityWeightsMatchEnvoy(t *testing.T) {
	const degraded, total = 0, 100
	// The key is the percentage of healthy endpoints in zone a, and the value is that zone's percentage of the traffic.
	for healthy, want := range map[int]float64{100: 33, 70: 33, 69: 32, 50: 26, 25: 15, 0: 0} {
		in := world("us-west/a " + healthLetters(healthy, degraded, total) + " /b " + healthLetters(total, degraded, total)).from("us-west").
			policy(catalog.Policy{Weights: weights("us-west/a", 1, "us-west/b", 2)})
		res := Resolve(in)
		got := float64(res.Priorities[0].Localities[0].Weight) / 10_000 // from parts per million to percent
		scale := min(1, 1.4*float64(healthy)/100)                       // zone a's weight, with 140 % overprovisioning
		if exact := 100 * scale / (scale + 2); math.Abs(got-exact) > 0.001 || math.Abs(got-want) > 1 {
			t.Errorf("%d %% healthy: got %.3f %%, want %.3f, in the table %.0f", healthy, got, exact, want)
		}
	}
}

// An exclusion either applies and is listed in Omitted, or would leave no usable endpoint and is listed in Ignored. The client
// and the replica are in us-west. The second argument of evacuate orders the evacuations in time.
// Each letter is an endpoint: h healthy, u unhealthy, ? unknown.
func TestResolveExclusions(t *testing.T) {
	threeRegions := func() Input { return world("asia-east/a hh", "eu-central/a hh", "us-west/a hh") }
	euAndUS := func(eu, us string) Input { return world("eu-central/a "+eu, "us-west/a "+us) }
	only := func(r ...string) catalog.Policy { return catalog.Policy{FailoverRegions: r} }
	pinned := func(in Input, r string) Input { in.Pin = r; return in }
	isolated := func(in Input) Input { in.Conditions.Isolated = true; return in }
	for _, tt := range []struct {
		name             string
		in               Input
		want             []prioritySummary
		omitted, ignored []exclusionSummary
	}{
		{
			name: "an evacuated region",
			in:   threeRegions().evacuate("eu-central", fromTheStart),
			want: []prioritySummary{
				{Load: 100, Localities: []localityShare{{At: "us-west/a", Percent: 100}}},
				{Load: 0, Localities: []localityShare{{At: "asia-east/a", Percent: 0}}},
			},
			omitted: []exclusionSummary{{At: "eu-central", Cause: Evacuated}},
		},
		{
			name: "the client's own region when evacuated",
			in:   threeRegions().evacuate("us-west", fromTheStart),
			want: []prioritySummary{
				{Load: 100, Localities: []localityShare{{At: "eu-central/a", Percent: 100}}},
				{Load: 0, Localities: []localityShare{{At: "asia-east/a", Percent: 0}}},
			},
			omitted: []exclusionSummary{{At: "us-west", Cause: Evacuated}},
		},
		{
			name:    "if all regions are evacuated, the latest evacuation is ignored",
			in:      threeRegions().evacuate("us-west", 2).evacuate("eu-central", 1).evacuate("asia-east", 3),
			want:    []prioritySummary{{Load: 100, Localities: []localityShare{{At: "asia-east/a", Percent: 100}}}},
			omitted: []exclusionSummary{{At: "eu-central", Cause: Evacuated}, {At: "us-west", Cause: Evacuated}},
			ignored: []exclusionSummary{{At: "asia-east", Cause: Evacuated}},
		},
		{
			name:    "simultaneous evacuations apply in order of name",
			in:      euAndUS("h", "h").evacuate("us-west", 0).evacuate("eu-central", 0),
			want:    []prioritySummary{{Load: 100, Localities: []localityShare{{At: "us-west/a", Percent: 100}}}},
			omitted: []exclusionSummary{{At: "eu-central", Cause: Evacuated}},
			ignored: []exclusionSummary{{At: "us-west", Cause: Evacuated}},
		},
		{
			name: "an evacuation of the last healthy endpoints is ignored",
			in:   euAndUS("uu", "hh").evacuate("us-west", fromTheStart),
			want: []prioritySummary{
				{Load: 100, Localities: []localityShare{{At: "us-west/a", Percent: 100}}},
				{Load: 0, Localities: []localityShare{{At: "eu-central/a", Percent: 0}}},
			},
			ignored: []exclusionSummary{{At: "us-west", Cause: Evacuated}},
		},
		{
			// Unknown endpoints are usable but not healthy, so they serve in panic mode.
			name:    "an evacuation may leave only endpoints of unknown health",
			in:      euAndUS("??", "hh").evacuate("us-west", fromTheStart),
			want:    []prioritySummary{{Load: 100, Panic: true, Localities: []localityShare{{At: "eu-central/a", Percent: 100}}}},
			omitted: []exclusionSummary{{At: "us-west", Cause: Evacuated}},
		},
		{
			name:    "an evacuation applies if all endpoints are unhealthy",
			in:      euAndUS("uu", "uu").evacuate("us-west", fromTheStart),
			want:    []prioritySummary{{Load: 100, Panic: true, Localities: []localityShare{{At: "eu-central/a", Percent: 100}}}},
			omitted: []exclusionSummary{{At: "us-west", Cause: Evacuated}},
		},
		{
			// Out means that neither its replicas nor its endpoints answer.
			name: "a region that is out",
			in:   threeRegions().reach("us-west", catalog.Reachable).reach("eu-central", catalog.Out),
			want: []prioritySummary{
				{Load: 100, Localities: []localityShare{{At: "us-west/a", Percent: 100}}},
				{Load: 0, Localities: []localityShare{{At: "asia-east/a", Percent: 0}}},
			},
			omitted: []exclusionSummary{{At: "eu-central", Cause: RegionOut}},
		},
		{
			name:    "the only region is kept although it is out",
			in:      world("eu-central/a hh").reach("eu-central", catalog.Out),
			want:    []prioritySummary{{Load: 100, Localities: []localityShare{{At: "eu-central/a", Percent: 100, Stale: true}}}},
			ignored: []exclusionSummary{{At: "eu-central", Cause: RegionOut}},
		},
		{
			name:    "an evacuation is ignored if the only other region is out",
			in:      euAndUS("h", "h").reach("eu-central", catalog.Out).evacuate("us-west", fromTheStart),
			want:    []prioritySummary{{Load: 100, Localities: []localityShare{{At: "us-west/a", Percent: 100}}}},
			omitted: []exclusionSummary{{At: "eu-central", Cause: RegionOut}},
			ignored: []exclusionSummary{{At: "us-west", Cause: Evacuated}},
		},
		{
			// Its replicas cannot confirm its data, so the answer is stale.
			name: "a region that lost its control plane is kept",
			in:   world("eu-central/a hh").reach("eu-central", catalog.ControlPlaneLost),
			want: []prioritySummary{{Load: 100, Localities: []localityShare{{At: "eu-central/a", Percent: 100, Stale: true}}}},
		},
		{
			// Its heartbeats have stopped, but it is still being probed, so its data is not stale yet.
			name: "a silent region is kept",
			in:   world("eu-central/a hh").reach("eu-central", catalog.Silent),
			want: []prioritySummary{{Load: 100, Localities: []localityShare{{At: "eu-central/a", Percent: 100}}}},
		},
		{
			name:    "everything else while we are isolated",
			in:      isolated(threeRegions()),
			want:    []prioritySummary{{Load: 100, Localities: []localityShare{{At: "us-west/a", Percent: 100}}}},
			omitted: []exclusionSummary{{At: "asia-east", Cause: WeIsolated}, {At: "eu-central", Cause: WeIsolated}},
		},
		{
			name: "an isolated region without usable endpoints keeps the others",
			in:   isolated(euAndUS("hh", "uu")),
			want: []prioritySummary{
				{Load: 0, Localities: []localityShare{{At: "us-west/a", Percent: 0}}},
				{Load: 100, Localities: []localityShare{{At: "eu-central/a", Percent: 100, Stale: true}}},
			},
			ignored: []exclusionSummary{{At: "eu-central", Cause: WeIsolated}},
		},
		{
			name:    "an isolated region ignores its own evacuation",
			in:      isolated(euAndUS("hh", "hh").evacuate("us-west", fromTheStart)),
			want:    []prioritySummary{{Load: 100, Localities: []localityShare{{At: "us-west/a", Percent: 100}}}},
			omitted: []exclusionSummary{{At: "eu-central", Cause: WeIsolated}},
			ignored: []exclusionSummary{{At: "us-west", Cause: Evacuated}},
		},
		{
			name:    "regions that failoverRegions do not list",
			in:      threeRegions().policy(only("eu-central")),
			want:    []prioritySummary{{Load: 100, Localities: []localityShare{{At: "eu-central/a", Percent: 100}}}},
			omitted: []exclusionSummary{{At: "asia-east", Cause: NotAllowed}, {At: "us-west", Cause: NotAllowed}},
		},
		{
			name:    "failoverRegions applies even if no endpoint is left",
			in:      world("us-west/a h").policy(only("eu-central")),
			want:    nil,
			omitted: []exclusionSummary{{At: "us-west", Cause: NotAllowed}},
		},
		{
			name:    "an evacuation of the only allowed region is ignored",
			in:      threeRegions().policy(only("eu-central")).evacuate("eu-central", fromTheStart),
			want:    []prioritySummary{{Load: 100, Localities: []localityShare{{At: "eu-central/a", Percent: 100}}}},
			omitted: []exclusionSummary{{At: "asia-east", Cause: NotAllowed}, {At: "us-west", Cause: NotAllowed}},
			ignored: []exclusionSummary{{At: "eu-central", Cause: Evacuated}},
		},
		{
			name:    "regions other than the pinned one",
			in:      pinned(threeRegions(), "asia-east"),
			want:    []prioritySummary{{Load: 100, Localities: []localityShare{{At: "asia-east/a", Percent: 100}}}},
			omitted: []exclusionSummary{{At: "eu-central", Cause: NotPinned}, {At: "us-west", Cause: NotPinned}},
		},
		{
			name: "a pinned region without the service",
			in:   pinned(threeRegions(), "af-south"),
			want: nil,
			omitted: []exclusionSummary{
				{At: "asia-east", Cause: NotPinned},
				{At: "eu-central", Cause: NotPinned},
				{At: "us-west", Cause: NotPinned},
			},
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

// Stale, Degraded and Panic describe only the endpoints that get traffic. The client is in us-west.
// Each letter is an endpoint: h healthy, d degraded, u unhealthy.
func TestResolutionFlags(t *testing.T) {
	for _, tt := range []struct {
		name                   string
		in                     Input
		stale, degraded, panic bool
	}{
		{name: "all well", in: world("eu-central/a h", "us-west/a h")},
		{
			name: "stale only where there is no traffic",
			in:   world("eu-central/a h", "us-west/a h").reach("eu-central", catalog.ControlPlaneLost),
		},
		{
			name:  "stale where traffic spills to",
			in:    world("eu-central/a h", "us-west/a u").reach("eu-central", catalog.ControlPlaneLost),
			stale: true,
		},
		{name: "degraded", in: world("us-west/a dd"), degraded: true},
		{name: "panic", in: world("us-west/a uu"), panic: true},
		// Only eu-central is below the panic threshold of 50 %, and us-west gets all traffic.
		{name: "panic where there is no traffic", in: world("eu-central/a u", "us-west/a hu").from("us-west")},
	} {
		t.Run(tt.name, func(t *testing.T) {
			res := Resolve(tt.in)
			if res.Stale != tt.stale || res.Degraded != tt.degraded || res.Panic != tt.panic {
				t.Errorf("stale, degraded, panic = %v, %v, %v, want %v, %v, %v in %s",
					res.Stale, res.Degraded, res.Panic, tt.stale, tt.degraded, tt.panic, formatPriorities(res))
			}
		})
	}
	stale := world("us-west/a h")
	stale.Service.Backends[0].Stale = true
	if !Resolve(stale).Stale {
		t.Error("a source that cannot confirm its state does not make the answer stale")
	}
}

// Two clusters share us-west/a. Half of its endpoints are healthy and take 70 % of the traffic, and us-west/b takes the rest. So the
// degraded endpoint is not needed, and has weight 0. Each letter is an endpoint: h healthy, d degraded, u unhealthy.
func TestResolveMergesClustersByLocality(t *testing.T) {
	in := world("us-west/a hu /b h", "us-west/a dh")
	in.Service.Backends[1].Set.Cluster = "us-west-2"
	in.Service.Backends[0].Set.Endpoints[0].Weight = 5
	type listed struct {
		At, Cluster, ID string
		Health          catalog.Health
		Weight          uint32
	}
	var got []listed
	for _, p := range Resolve(in).Priorities {
		for _, l := range p.Localities {
			for _, e := range l.Endpoints {
				got = append(got, listed{At: l.String(), Cluster: e.Cluster, ID: e.ID, Health: e.Health, Weight: e.Weight})
			}
		}
	}
	want := []listed{
		{At: "us-west/a", Cluster: "us-west-1", ID: "pod-0", Health: catalog.Healthy, Weight: 5},
		{At: "us-west/a", Cluster: "us-west-1", ID: "pod-1", Health: catalog.Unhealthy, Weight: 0},
		{At: "us-west/a", Cluster: "us-west-2", ID: "pod-0", Health: catalog.Degraded, Weight: 0},
		{At: "us-west/a", Cluster: "us-west-2", ID: "pod-1", Health: catalog.Healthy, Weight: 1},
		{At: "us-west/b", Cluster: "us-west-1", ID: "pod-2", Health: catalog.Healthy, Weight: 1},
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("endpoints (-want +got):\n%s", diff)
	}
}

// One endpoint of four is healthy. With an overprovisioning of 140 % it takes 35 %, and the degraded ones take the rest.
// Each letter is an endpoint: h healthy, d degraded.
func TestHealthyAndDegradedEndpointsShareALocalityByTheirLoads(t *testing.T) {
	l := Resolve(world("us-west/a hddd")).Priorities[0].Localities[0]
	var healthy, degraded float64
	for _, e := range l.Endpoints {
		if e.Health == catalog.Healthy {
			healthy += float64(e.Weight)
		} else {
			degraded += float64(e.Weight)
		}
	}
	if got := healthy / (healthy + degraded); math.Abs(got-0.35) > 0.001 || l.Serving != ServeHealthy|ServeDegraded {
		t.Errorf("the healthy one gets %.3f, want 0.35; serving %v", got, l.Serving)
	}
}

// The client's region us-west has recovered, and its ramp counts only a quarter of its endpoints so far. A locality takes 1.4 times
// that fraction of the traffic (overprovisioning), which is 35 %. Each h is a healthy endpoint.
func TestRampingLocalityGetsItsShareSlowly(t *testing.T) {
	in := world("eu-central/a hh", "us-west/a hh")
	in.Ramp = Factors{{Region: "us-west", Zone: "a"}: Unit / 4}
	want := []prioritySummary{
		{Load: 35, Localities: []localityShare{{At: "us-west/a", Percent: 35}}},
		{Load: 65, Localities: []localityShare{{At: "eu-central/a", Percent: 65}}},
	}
	if diff := cmp.Diff(want, prioritiesOf(Resolve(in))); diff != "" {
		t.Errorf("priorities (-want +got):\n%s", diff)
	}
	// Equal weights put both regions into one priority. us-west has 35 % of its weight and eu-central 100 %, so us-west gets 35/135.
	in = in.policy(catalog.Policy{Weights: weights("us-west", 1, "eu-central", 1)})
	want = []prioritySummary{{Load: 100, Localities: []localityShare{{At: "us-west/a", Percent: 26}, {At: "eu-central/a", Percent: 74}}}}
	if diff := cmp.Diff(want, prioritiesOf(Resolve(in))); diff != "" {
		t.Errorf("within a priority (-want +got):\n%s", diff)
	}
}

// An input without endpoints gives an empty resolution, which Explain can still describe.
func TestResolveEmptyInput(t *testing.T) {
	for _, in := range []Input{
		{}, {Service: &catalog.Service{}}, {Service: &catalog.Service{Backends: []catalog.Backend{{Region: "us-west"}}}}, world(),
	} {
		res := Resolve(in)
		if !res.Empty() || len(res.Priorities) > 0 || len(Explain(res)) == 0 {
			t.Errorf("got %s, want no priorities and an explanation", formatPriorities(res))
		}
	}
}
