package locality

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/federator/federator/catalog"
)

// safetyCase holds the expected effect of evacuations and drills under a safety rule.
type safetyCase struct {
	name             string
	in               Input
	omitted, ignored []exclusionSummary
	broken           string
}

func safetyCases() []safetyCase {
	rule := func(regions, percent uint32) catalog.Policy {
		return catalog.Policy{Safety: &catalog.Safety{MinRegions: regions, MinEndpointsPercent: percent}}
	}
	threeRegions := func(p catalog.Policy) Input {
		return world("asia-east/a hh", "eu-central/a hh", "us-west/a hhhh").policy(p)
	}
	two := func(eu, us string, p catalog.Policy) Input {
		return world("eu-central/a "+eu, "us-west/a "+us).policy(p)
	}
	forcedEvacuation := func(in Input, region string) Input {
		return in.evacuate(region, 0, func(e *catalog.ActiveEvacuation) { e.Forced = true })
	}
	weighted := rule(2, 0)
	weighted.Weights = weights("us-west", 1, "eu-central", 1, "asia-east", 0)
	return []safetyCase{
		{
			name:    "a drill that leaves enough applies",
			in:      threeRegions(rule(2, 50)).drill("d", "us-west", 100),
			omitted: []exclusionSummary{{At: "us-west", Cause: Drilled}},
		},
		{
			name:    "a drill that leaves too few regions is ignored",
			in:      threeRegions(rule(3, 0)).drill("d", "us-west", 100),
			ignored: []exclusionSummary{{At: "us-west", Cause: Drilled, Rule: "would leave 2 regions serving, the policy asks for 3"}},
		},
		{
			name:    "a drill that leaves too few endpoints is ignored",
			in:      threeRegions(rule(0, 51)).drill("d", "us-west", 100),
			ignored: []exclusionSummary{{At: "us-west", Cause: Drilled, Rule: "would leave 4 of 8 endpoints serving, the policy asks for 51 %"}},
		},
		{
			name:    "a partial drill is checked as if it were complete",
			in:      threeRegions(rule(0, 51)).drill("d", "us-west", 5),
			ignored: []exclusionSummary{{At: "us-west", Cause: Drilled, Rule: "would leave 4 of 8 endpoints serving, the policy asks for 51 %"}},
		},
		{
			name:    "a zone is not a region",
			in:      world("eu-central/a hh", "us-west/a h /b h").policy(rule(2, 75)).drill("d", "us-west/a", 100),
			omitted: []exclusionSummary{{At: "us-west/a", Cause: Drilled}},
		},
		{
			name:    "an evacuation that leaves too few regions is ignored",
			in:      two("h", "h", rule(2, 0)).evacuate("us-west", fromTheStart),
			ignored: []exclusionSummary{{At: "us-west", Cause: Evacuated, Rule: "would leave 1 region serving, the policy asks for 2"}},
		},
		{
			name:    "a forced evacuation applies",
			in:      forcedEvacuation(two("h", "h", rule(2, 0)), "us-west"),
			omitted: []exclusionSummary{{At: "us-west", Cause: Evacuated}},
			broken:  "1 region serving, the policy asks for 2",
		},
		{
			name:    "a forced drill applies",
			in:      threeRegions(rule(3, 0)).drill("d", "us-west", 100, forced),
			omitted: []exclusionSummary{{At: "us-west", Cause: Drilled}},
			broken:  "2 regions serving, the policy asks for 3",
		},
		{
			name:    "a forced evacuation of the last healthy endpoint is ignored",
			in:      forcedEvacuation(two("u", "h", rule(1, 0)), "us-west"),
			ignored: []exclusionSummary{{At: "us-west", Cause: Evacuated}},
		},
		{
			name:    "evacuations come before the drill",
			in:      threeRegions(rule(2, 0)).evacuate("eu-central", fromTheStart).drill("d", "us-west", 100),
			omitted: []exclusionSummary{{At: "eu-central", Cause: Evacuated}},
			ignored: []exclusionSummary{{At: "us-west", Cause: Drilled, Rule: "would leave 1 region serving, the policy asks for 2"}},
		},
		{
			name:    "a region with only unhealthy endpoints does not count",
			in:      two("uu", "hh", rule(1, 0)).drill("d", "us-west", 100),
			ignored: []exclusionSummary{{At: "us-west", Cause: Drilled}},
		},
		{
			name:    "a region with only unknown health does not count",
			in:      world("asia-east/a h", "eu-central/a ??", "us-west/a h").policy(rule(2, 0)).drill("d", "us-west", 100),
			ignored: []exclusionSummary{{At: "us-west", Cause: Drilled, Rule: "would leave 1 region serving, the policy asks for 2"}},
		},
		{
			name:    "degraded ones count",
			in:      two("dd", "hh", rule(1, 50)).drill("d", "us-west", 100),
			omitted: []exclusionSummary{{At: "us-west", Cause: Drilled}},
		},
		{
			name: "a broken rule is not made worse",
			in:   two("uu", "hu", rule(0, 50)).drill("d", "eu-central", 100),
			ignored: []exclusionSummary{{
				At:    "eu-central",
				Cause: Drilled,
				Rule:  "would leave 1 of 4 endpoints serving, the policy asks for 50 %",
			}},
			broken: "1 of 4 endpoints serving, the policy asks for 50 %",
		},
		{
			name:    "a region that is out does not count",
			in:      threeRegions(rule(2, 0)).reach("asia-east", catalog.Out).drill("d", "us-west", 100),
			omitted: []exclusionSummary{{At: "asia-east", Cause: RegionOut}},
			ignored: []exclusionSummary{{At: "us-west", Cause: Drilled, Rule: "would leave 1 region serving, the policy asks for 2"}},
		},
		{
			name:    "a region with weight 0 does not count",
			in:      threeRegions(weighted).evacuate("us-west", fromTheStart),
			omitted: []exclusionSummary{{At: "asia-east/a", Cause: ZeroWeight}},
			ignored: []exclusionSummary{{At: "us-west", Cause: Evacuated, Rule: "would leave 1 region serving, the policy asks for 2"}},
		},
		{
			name:    "a failure during a drill suspends it",
			in:      threeRegions(rule(2, 0)).reach("eu-central", catalog.Out).drill("d", "us-west", 100),
			omitted: []exclusionSummary{{At: "eu-central", Cause: RegionOut}},
			ignored: []exclusionSummary{{At: "us-west", Cause: Drilled, Rule: "would leave 1 region serving, the policy asks for 2"}},
		},
	}
}

// A policy's safety rules set the minimum of regions and endpoints that must keep serving. Resolve and Safety both ignore an
// evacuation or a drill that would break a rule, unless it is forced. Safety also names a rule that is broken all the same.
func TestSafetyRulesOverrideExclusions(t *testing.T) {
	for _, tt := range safetyCases() {
		t.Run(tt.name, func(t *testing.T) {
			res, j := Resolve(tt.in), Safety(tt.in)
			if diff := cmp.Diff(tt.omitted, exclusionsOf(res.Omitted)); diff != "" {
				t.Errorf("omitted (-want +got):\n%s", diff)
			}
			if diff := cmp.Diff(tt.ignored, exclusionsOf(res.Ignored)); diff != "" {
				t.Errorf("ignored by Resolve (-want +got):\n%s", diff)
			}
			if diff := cmp.Diff(tt.ignored, exclusionsOf(j.Ignored)); diff != "" {
				t.Errorf("ignored by Safety (-want +got):\n%s", diff)
			}
			if j.Broken != tt.broken {
				t.Errorf("broken %q, want %q", j.Broken, tt.broken)
			}
			wantDrillIgnored := len(tt.in.Conditions.Drills) > 0 && len(tt.ignored) > 0
			reason, drillIgnored := j.SetAside("d") // every drill of the cases has the ID d
			if drillIgnored != wantDrillIgnored {
				t.Errorf("the drill is ignored: %v, want %v", drillIgnored, wantDrillIgnored)
			}
			if drillIgnored && reason == "" {
				t.Error("the drill is ignored without a reason")
			}
		})
	}
}

// asia-east is out, and the drill counts as removing all of us-west. The draining endpoint does not count. Of the other eight, only the healthy
// and the degraded one in eu-central still serve.
// Each letter is an endpoint: h healthy, d degraded, u unhealthy, x draining, ? unknown.
func TestSafetyCountsServingEndpoints(t *testing.T) {
	in := world("asia-east/a hh", "eu-central/a hdu", "us-west/a hhx?").
		policy(catalog.Policy{Safety: &catalog.Safety{MinRegions: 1, Gates: []string{"shop"}}})
	// The drill has moved only 5 % so far, but Safety assumes that it removes its whole scope, the only zone of us-west.
	in.reach("asia-east", catalog.Out).drill("d", "us-west/a", 5)
	j := Safety(in)
	if want := (Standing{Regions: 1, Serving: 2, Total: 8}); j.Standing != want {
		t.Errorf("got the counts %+v, want %+v", j.Standing, want)
	}
	if j.Policy != "shop/checkout" || j.Rule.MinRegions != 1 || j.Drill.ID != "d" || j.Broken != "" {
		t.Errorf("got %+v, want the policy of shop/checkout with its rule unbroken, and drill d", j)
	}
	if (Safety(Input{}).Standing != Standing{}) {
		t.Error("an empty input must have no regions and no endpoints")
	}
}
