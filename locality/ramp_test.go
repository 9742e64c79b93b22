package locality

import (
	"fmt"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/federator/federator/federation/catalog"
)

var (
	west = catalog.Locality{Region: "us-west", Zone: "a"}
	east = catalog.Locality{Region: "asia-east", Zone: "a"}
)

// moment is one step of a ramp: a locality's availability in percent, or -1 if it is gone, and the percentage that is
// admitted.
type moment struct {
	second       float64
	target, want int
}

func TestReturningCapacityRamps(t *testing.T) {
	for _, tt := range []struct {
		name    string
		over    time.Duration
		moments []moment
	}{
		{name: "no ramp at the first step", over: 10 * time.Second, moments: []moment{{0, 70, 70}, {1, 70, 70}}},
		{name: "a fall takes effect at once", over: 10 * time.Second, moments: []moment{{0, 100, 100}, {1, 30, 30}, {2, 0, 0}}},
		{
			name: "a rise is linear from a tenth of it",
			over: 10 * time.Second,
			moments: []moment{
				{0, 100, 100}, {1, 0, 0}, {5, 100, 10}, {10, 100, 55}, {14.9, 100, 99}, {15, 100, 100}, {99, 100, 100}},
		},
		{
			name:    "a rise starts at the previous availability",
			over:    10 * time.Second,
			moments: []moment{{0, 50, 50}, {1, 100, 55}, {6, 100, 77}, {11, 100, 100}},
		},
		{
			name:    "a removed locality returns like a failed one",
			over:    10 * time.Second,
			moments: []moment{{0, 100, 100}, {1, -1, 0}, {2, 100, 10}, {7, 100, 55}, {12, 100, 100}},
		},
		{
			name: "a flapping locality starts over",
			over: 10 * time.Second,
			moments: []moment{
				{0, 100, 100}, {1, 0, 0}, {2, 100, 10}, {7, 100, 55}, {8, 0, 0}, {9, 100, 10}, {14, 100, 55}, {19, 100, 100}},
		},
		{
			name:    "a further rise ramps from what is admitted",
			over:    10 * time.Second,
			moments: []moment{{0, 100, 100}, {1, 0, 0}, {2, 40, 4}, {7, 40, 22}, {7, 100, 29}, {17, 100, 100}},
		},
		{
			name:    "a fall to what is more than admitted only lowers the goal",
			over:    10 * time.Second,
			moments: []moment{{0, 100, 100}, {1, 0, 0}, {2, 100, 10}, {7, 100, 55}, {7, 60, 55}, {12, 60, 60}},
		},
		{
			name:    "a clock that goes back takes nothing away",
			over:    10 * time.Second,
			moments: []moment{{0, 100, 100}, {1, 0, 0}, {5, 100, 10}, {10, 100, 55}, {2, 100, 55}, {15, 100, 100}},
		},
		{name: "no ramp if the duration is 0", over: 0, moments: []moment{{0, 0, 0}, {1, 100, 100}}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			var r Ramp
			for _, m := range tt.moments {
				now := epoch.Add(time.Duration(m.second * float64(time.Second)))
				target := map[catalog.Locality]uint32{east: Unit}
				if m.target >= 0 {
					target[west] = uint32(m.target) * Unit / 100
				}
				factors, next := r.Step(now, tt.over, target)
				if got := admitted(factors, target) * 100 / Unit; got != uint64(m.want) {
					t.Errorf("at %v s: admitted %d %%, want %d", m.second, got, m.want)
				}
				if ramping := len(factors) > 0; ramping == next.IsZero() || ramping && !next.After(now) {
					t.Errorf("at %v s: step again at %v", m.second, next)
				}
			}
		})
	}
}

// admitted is the availability of west after the factors.
func admitted(f Factors, target map[catalog.Locality]uint32) uint64 {
	factor, ok := f[west]
	if !ok {
		factor = Unit
	}
	// Round, because the factor is rounded down.
	return (uint64(target[west])*uint64(factor) + Unit - 1) / Unit
}

func TestRampNeverExceedsItsTargetRisesSteadilyAndArrives(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var r Ramp
		over := time.Duration(rapid.Int64Range(0, int64(MaxRamp)).Draw(t, "over"))
		now := epoch
		target := map[catalog.Locality]uint32{west: Unit}
		before, goal := uint64(0), uint32(0)
		for range rapid.IntRange(1, 20).Draw(t, "steps") {
			now = now.Add(time.Duration(rapid.Int64Range(0, int64(over)+1).Draw(t, "pause")))
			if rapid.Bool().Draw(t, "turn") {
				target[west] = rapid.Uint32Range(0, Unit).Draw(t, "target")
			}
			factors, _ := r.Step(now, over, target)
			got := admitted(factors, target)
			if got > uint64(target[west]) {
				t.Fatalf("admitted %d of %d", got, target[west])
			}
			if target[west] >= goal && got < before {
				t.Fatalf("fell from %d to %d without reason", before, got)
			}
			before, goal = got, target[west]
		}
		for range 1000 {
			factors, next := r.Step(now, over, target)
			if next.IsZero() {
				if factors != nil {
					t.Fatalf("the ramp has ended with the factors %v, want none", factors)
				}
				return
			}
			now = next
		}
		t.Fatal("the ramp has not ended after 1000 steps")
	})
}

func TestRampLimitsTrackedLocalities(t *testing.T) {
	var r Ramp
	target := map[catalog.Locality]uint32{}
	r.Step(epoch, time.Second, target)
	for i := range 2 * maxRamp {
		target[catalog.Locality{Region: "us-west", Zone: fmt.Sprint(i)}] = Unit
	}
	if factors, _ := r.Step(epoch, time.Second, target); len(factors) != maxRamp || len(r.entries) != maxRamp {
		t.Errorf("%d factors, %d entries, want %d", len(factors), len(r.entries), maxRamp)
	}
	r.Step(epoch, time.Second, nil)
	if len(r.entries) != 0 {
		t.Errorf("%d entries of localities that are gone", len(r.entries))
	}
}

// The evacuation ends at 60 s. The default ramp admits 10 % at once, 55 % after 5 s and all after 10 s. The overprovisioning of 140
// % turns the first two into loads of 14 % and 77 %.
func TestRampsFollowAServiceThroughAnEvacuation(t *testing.T) {
	var ramps Ramps
	in := func() Input { return world("eu-central/a hh", "us-west/a hh") }
	step := func(second int, in Input) []prioritySummary {
		in.Ramp, _ = ramps.Step(epoch.Add(time.Duration(second)*time.Second), in)
		return prioritiesOf(Resolve(in))
	}
	for _, tt := range []struct {
		second int
		in     Input
		want   []prioritySummary
	}{
		{
			second: 0,
			in:     in(),
			want: []prioritySummary{
				{Load: 100, Localities: []localityShare{{At: "us-west/a", Percent: 100}}},
				{Load: 0, Localities: []localityShare{{At: "eu-central/a", Percent: 0}}},
			},
		},
		{
			second: 1,
			in:     in().evacuate("us-west", 0),
			want:   []prioritySummary{{Load: 100, Localities: []localityShare{{At: "eu-central/a", Percent: 100}}}},
		},
		{
			second: 60,
			in:     in(),
			want: []prioritySummary{
				{Load: 14, Localities: []localityShare{{At: "us-west/a", Percent: 14}}},
				{Load: 86, Localities: []localityShare{{At: "eu-central/a", Percent: 86}}},
			},
		},
		{
			second: 65,
			in:     in(),
			want: []prioritySummary{
				{Load: 77, Localities: []localityShare{{At: "us-west/a", Percent: 77}}},
				{Load: 23, Localities: []localityShare{{At: "eu-central/a", Percent: 23}}},
			},
		},
		{
			second: 70,
			in:     in(),
			want: []prioritySummary{
				{Load: 100, Localities: []localityShare{{At: "us-west/a", Percent: 100}}},
				{Load: 0, Localities: []localityShare{{At: "eu-central/a", Percent: 0}}},
			},
		},
		{
			second: 71,
			in:     in().reach("us-west", catalog.Out),
			want:   []prioritySummary{{Load: 100, Localities: []localityShare{{At: "eu-central/a", Percent: 100}}}},
		},
		{
			second: 72,
			in:     in().policy(catalog.Policy{Ramp: ptr(catalog.Duration(0))}),
			want: []prioritySummary{
				{Load: 100, Localities: []localityShare{{At: "us-west/a", Percent: 100}}},
				{Load: 0, Localities: []localityShare{{At: "eu-central/a", Percent: 0}}},
			},
		},
	} {
		if diff := cmp.Diff(tt.want, step(tt.second, tt.in)); diff != "" {
			t.Errorf("at %d s (-want +got):\n%s", tt.second, diff)
		}
	}
	ramps.Drop(checkout)
	if ramps.Len() != 0 {
		t.Error("a dropped service is remembered")
	}
	if f, next := ramps.Step(epoch, Input{}); f != nil || !next.IsZero() || ramps.Len() != 0 {
		t.Error("an input without a service must not start a ramp")
	}
}
