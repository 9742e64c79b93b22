package locality

import (
	"fmt"
	"math"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/federator/federator/catalog"
)

// For random services, policies and conditions, Resolve must give the same priorities and shares as the simple implementation
// with exact fractions in reference_test.go.
func TestResolveAgreesWithReference(t *testing.T) {
	checkAgainstReference(t, drawInput)
}

func checkAgainstReference(t *testing.T, draw func(*rapid.T) Input) {
	rapid.Check(t, func(t *rapid.T) {
		in := draw(t)
		want, ok, drill := refResolve(in)
		res := Resolve(in)
		checkInvariants(t, in, res)
		if (res.Drill == nil) != (drill == nil) || drill != nil && res.Drill.ID != drill.ID {
			t.Fatalf("drill %v acts on %s, want %v", res.Drill, formatPriorities(res), drill)
		}
		if !ok {
			return // the reference does not cover this input; see refLoad
		}
		if drill != nil {
			want := want.scope
			if got := scopeShare(res, drill.Scope) / Unit; math.Abs(got-want) > 5e-4 {
				t.Errorf("the scope gets %f in %s, want %f", got, formatPriorities(res), want)
			}
		}
		checkSamePriorities(t, res, want, drill != nil && drill.Share < Unit)
	})
}

// checkSamePriorities compares a resolution with the reference. blended is true under a partial drill, when the loads are
// rounded from the shares of the zones, and may be off by one.
func checkSamePriorities(t *rapid.T, res Resolution, ref refResult, blended bool) {
	want := ref.levels
	if len(res.Priorities) != len(want) {
		t.Fatalf("got %s, want %d priorities", formatPriorities(res), len(want))
	}
	for i, p := range res.Priorities {
		w := want[i]
		sameLoads := int64(p.Load) == w.healthyLoad+w.degradedLoad && int64(p.DegradedLoad) == w.degradedLoad
		if !blended && (!sameLoads || p.Panic != w.panic) {
			t.Errorf("priority %d of %s: want load %d and %d, panic %v", i, formatPriorities(res), w.healthyLoad, w.degradedLoad, w.panic)
		}
		sum := 0.0
		for _, l := range p.Localities {
			k := slices.IndexFunc(want[i].zones, func(p *refZone) bool { return p.at == l.Locality })
			if k < 0 {
				t.Fatalf("%s is in priority %d of %s", l, i, formatPriorities(res))
			}
			share, _ := want[i].zones[k].share.Float64()
			sum += share
			if got := float64(l.Weight) / Unit; got-share > 5e-4 || share-got > 5e-4 {
				t.Errorf("%s gets %f in %s, want %f", l, got, formatPriorities(res), share)
			}
		}
		if math.Abs(float64(p.Load)-100*sum) > 1.01 {
			t.Errorf("priority %d of %s: want load %f", i, formatPriorities(res), 100*sum)
		}
	}
}

// checkInvariants checks what holds for every resolution.
func checkInvariants(t *rapid.T, in Input, res Resolution) {
	var load, share uint32
	seen := map[catalog.Locality]bool{}
	for _, p := range res.Priorities {
		load += p.Load
		if len(p.Localities) == 0 {
			t.Errorf("a priority is empty: %s", formatPriorities(res))
		}
		for _, l := range p.Localities {
			share += l.Weight
			if seen[l.Locality] || len(l.Endpoints) != l.Total {
				t.Errorf("%s twice, or not with %d endpoints", l, l.Total)
			}
			seen[l.Locality] = true
			serving := slices.ContainsFunc(l.Endpoints, func(e Endpoint) bool { return e.Weight > 0 })
			if l.Weight > 0 && !serving {
				t.Errorf("%s has traffic but no serving endpoint", l)
			}
		}
	}
	if len(res.Priorities) > 0 && load != 100 {
		t.Errorf("loads sum to %d, want 100: %s", load, formatPriorities(res))
	}
	policy, _ := in.Conditions.Policy(in.Service.Name)
	panicOff := policy.PanicThresholdPercent != nil && *policy.PanicThresholdPercent == 0
	mayBeEmpty := len(res.Priorities) == 0 || panicOff
	if share != Unit && !(share == 0 && mayBeEmpty) {
		t.Errorf("shares sum to %d: %s", share, formatPriorities(res))
	}
	if refReachesAny(in) && len(policy.FailoverRegions) == 0 && !panicOff && res.Empty() {
		t.Error("the resolution is empty, although the client can reach an endpoint and panic mode is on")
	}
	if again := Resolve(in); !reflect.DeepEqual(res, again) || !reflect.DeepEqual(Explain(res), Explain(again)) {
		t.Errorf("resolved again: %s, was %s", formatPriorities(again), formatPriorities(res))
	}
}

var testRegions = []string{"af-south", "asia-east", "eu-central", "us-west"}

// drawInput draws a service in up to four regions with up to two clusters each, a client, a policy, and random outages,
// evacuations, ramps, distances and drills. The health letters are those of [clusterOf].
func drawInput(t *rapid.T) Input {
	var clusters []string
	for _, r := range testRegions {
		if rapid.Bool().Draw(t, r) {
			spec := r
			for _, zone := range []string{"a", "b"} {
				if s := rapid.StringMatching(`[hhhdux?]{0,6}`).Draw(t, r+"/"+zone); s != "" {
					spec = strings.TrimPrefix(spec+" /"+zone+" "+s, r+" ")
				}
			}
			if spec != r {
				clusters = append(clusters, r+spec)
			}
			if s := rapid.StringMatching(`[hhhdux?]{0,4}`).Draw(t, r+"-2"); s != "" {
				clusters = append(clusters, r+"/a "+s)
			}
		}
	}
	in := world(clusters...)
	for i := range in.Service.Backends {
		if b := &in.Service.Backends[i]; i > 0 && b.Region == in.Service.Backends[i-1].Region {
			b.Set.Cluster = b.Region + "-2"
		}
	}
	in = in.policy(drawPolicy(t)).from(rapid.SampledFrom([]string{"us-west/a", "us-west", "asia-east/b", "sa-east"}).Draw(t, "client"))
	for _, b := range in.Service.Backends {
		for i := range b.Set.Endpoints {
			b.Set.Endpoints[i].Weight = rapid.Uint32Range(1, 3).Draw(t, "weight")
		}
	}
	for _, r := range testRegions {
		if rapid.IntRange(0, 4).Draw(t, "reach") == 0 {
			in.reach(r, rapid.SampledFrom([]catalog.Reach{catalog.Silent, catalog.ControlPlaneLost, catalog.Out}).Draw(t, r))
		}
		if rapid.IntRange(0, 4).Draw(t, "evacuate") == 0 {
			in.evacuate(r, time.Duration(rapid.IntRange(0, 2).Draw(t, "after")), func(e *catalog.ActiveEvacuation) {
				e.Forced = rapid.IntRange(0, 3).Draw(t, "forced") == 0
			})
		}
		if rapid.IntRange(0, 3).Draw(t, "ramp") == 0 {
			if in.Ramp == nil {
				in.Ramp = Factors{}
			}
			in.Ramp[catalog.Locality{Region: r, Zone: "a"}] = rapid.Uint32Range(Unit/10, Unit).Draw(t, "factor")
		}
	}
	for _, from := range testRegions {
		if rapid.Bool().Draw(t, "publishes") {
			in.distances(from, fmt.Sprintf("%s %d, %s %d", testRegions[0], rapid.IntRange(1, 5).
				Draw(t, "first"), testRegions[2], rapid.IntRange(1, 5).Draw(t, "second")))
		}
	}
	in.Conditions.Isolated = rapid.IntRange(0, 5).Draw(t, "isolated") == 0
	for i := range rapid.IntRange(0, 2).Draw(t, "drills") {
		in.drill(fmt.Sprintf("d%d", i), drawScope(t), rapid.IntRange(0, 20).Draw(t, "share")*5, func(d *catalog.DrillInForce) {
			d.Begun = epoch.Add(time.Duration(rapid.IntRange(0, 1).Draw(t, "begun")))
			d.Forced = rapid.IntRange(0, 3).Draw(t, "forced") == 0
		})
	}
	return in
}

// drawScope draws the scope of a drill, in the notation of [Input.drill].
func drawScope(t *rapid.T) string {
	r := rapid.SampledFrom(testRegions).Draw(t, "drilled")
	scope := r + rapid.SampledFrom([]string{
		"",
		"",
		"/a",
		"/b",
		"/a cluster " + r + "-1",
		" cluster " + r + "-1",
		" cluster " + r + "-2",
	}).Draw(t, "scope")
	return scope + rapid.SampledFrom([]string{"", "", " service shop/checkout", " service shop/other"}).Draw(t, "service")
}

func drawPolicy(t *rapid.T) catalog.Policy {
	var p catalog.Policy
	regions := rapid.SliceOfNDistinct(rapid.SampledFrom(testRegions), 0, 4, rapid.ID[string])
	if rapid.Bool().Draw(t, "ordered") {
		p.RegionOrder = regions.Draw(t, "order")
		p.RegionOrderFrom = map[string][]string{"asia-east": regions.Draw(t, "order from asia-east")}
		p.FixedOrder = new(rapid.Bool().Draw(t, "fixed"))
	}
	if rapid.IntRange(0, 3).Draw(t, "limited") == 0 {
		p.FailoverRegions = regions.Draw(t, "failover")
	}
	if rapid.Bool().Draw(t, "weighted") {
		p.Weights = rapid.MapOfN(rapid.SampledFrom([]string{"us-west", "us-west/a", "us-west/b", "eu-central", "asia-east/a"}),
			rapid.SampledFrom([]uint32{0, 1, 2, 10, 50, 90, 100}), 0, 4).Draw(t, "weights")
	}
	if rapid.IntRange(0, 2).Draw(t, "grouped") == 0 {
		p.RegionGroups = [][]string{regions.Draw(t, "group")}
	}
	if rapid.IntRange(0, 2).Draw(t, "spread") == 0 {
		p.SpreadWithin = new(catalog.Duration(time.Duration(rapid.SampledFrom([]int{1, 3, 30, 200}).Draw(t, "within")) * time.Millisecond))
	}
	if rapid.Bool().Draw(t, "safe") {
		p.Safety = &catalog.Safety{
			MinRegions: rapid.Uint32Range(0, 3).Draw(t, "regions"), MinEndpointsPercent: rapid.Uint32Range(0, 20).Draw(t, "endpoints") * 5,
		}
	}
	if rapid.Bool().Draw(t, "tuned") {
		p.OverprovisioningPercent = rapid.Uint32Range(100, 300).Draw(t, "overprovisioning")
		p.PanicThresholdPercent = ptr(rapid.Uint32Range(0, 100).Draw(t, "panic"))
	}
	return p
}
