package locality

import (
	"maps"
	"reflect"
	"testing"

	"pgregory.net/rapid"

	"github.com/federator/federator/catalog"
)

func (in Input) detours(d map[string]catalog.Detour) Input {
	in.Conditions = new(*in.Conditions)
	in.Conditions.Detours = d
	return in
}

func TestDetourNeedsABetterRegion(t *testing.T) {
	around := map[string]catalog.Detour{"eu-central": {Around: true}}
	twoRemote := func() Input {
		return world("asia-east/a h", "eu-central/a h").policy(catalog.Policy{RegionOrder: []string{"eu-central"}})
	}
	for _, tt := range []struct {
		name string
		in   Input
		want string
	}{
		{"another region answers", twoRemote().detours(around), "asia-east"},
		{"that one is silent too", twoRemote().detours(map[string]catalog.Detour{
			"eu-central": {Around: true}, "asia-east": {},
		}), "eu-central"},
		{"its endpoint fails its check", world("asia-east/a u", "eu-central/a h").detours(around), "eu-central"},
		{"it is drilled", twoRemote().drill("d", "asia-east", 100).detours(around), "eu-central"},
		{"a fixed order", twoRemote().policy(catalog.Policy{RegionOrder: []string{"eu-central"}, FixedOrder: new(true)}).detours(around), "eu-central"},
		{"a failback", twoRemote().policy(catalog.Policy{
			RegionOrder: []string{"eu-central"}, Failback: &catalog.Failback{Manual: true},
		}).detours(around), "eu-central"},
	} {
		if res := Resolve(tt.in); scopeShare(res, catalog.Scope{Region: tt.want}) != Unit {
			t.Errorf("%s: got %s, want all traffic in %s", tt.name, formatPriorities(res), tt.want)
		}
	}
}

// Ramps follow the availability, and drills and evacuations the safety rules.
func TestDetourLeavesNoTraceAndEmptiesNothing(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		in := drawInput(t)
		detours := map[string]catalog.Detour{}
		for _, b := range in.Service.Backends {
			if rapid.Bool().Draw(t, b.Region+" is avoided") {
				detours[b.Region] = catalog.Detour{Around: rapid.Bool().Draw(t, b.Region)}
			}
		}
		detoured := in.detours(detours)
		if !maps.Equal(Availability(in), Availability(detoured)) || !reflect.DeepEqual(Safety(in), Safety(detoured)) {
			t.Fatal("the detour has changed the availability or the safety")
		}
		if before, after := Resolve(in), Resolve(detoured); after.Empty() && !before.Empty() || after.Panic && !before.Panic {
			t.Fatalf("the detour turns %s into %s", formatPriorities(before), formatPriorities(after))
		}
	})
}
