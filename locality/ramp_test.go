package locality

import (
	"fmt"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/federator/federator/catalog"
)

var (
	west = catalog.Locality{Region: "us-west", Zone: "a"}
	east = catalog.Locality{Region: "asia-east", Zone: "a"}
)

// moment is one step of a ramp. available and wantAdmitted are percentages of a locality's endpoints.
type moment struct {
	second                  float64
	available, wantAdmitted int
}

// removed is the availability of a locality that no longer exists.
const removed = -1

// When the availability of a locality rises, a tenth of the rise is admitted at once, and the rest linearly. A rise from 0 to
// 100 % is thus at 55 % after half of the duration.
func TestReturningCapacityRamps(t *testing.T) {
	for _, tt := range []struct {
		name     string
		duration time.Duration
		moments  []moment
	}{
		{name: "no ramp at the first step", duration: 10 * time.Second, moments: []moment{
			{second: 0, available: 70, wantAdmitted: 70},
			{second: 1, available: 70, wantAdmitted: 70},
		}},
		{name: "a fall takes effect at once", duration: 10 * time.Second, moments: []moment{
			{second: 0, available: 100, wantAdmitted: 100},
			{second: 1, available: 30, wantAdmitted: 30},
			{second: 2, available: 0, wantAdmitted: 0},
		}},
		{
			name:     "a rise is linear from a tenth of it",
			duration: 10 * time.Second,
			moments: []moment{
				{second: 0, available: 100, wantAdmitted: 100},
				{second: 1, available: 0, wantAdmitted: 0},
				{second: 5, available: 100, wantAdmitted: 10},
				{second: 10, available: 100, wantAdmitted: 55},
				{second: 14.9, available: 100, wantAdmitted: 99},
				{second: 15, available: 100, wantAdmitted: 100},
				{second: 99, available: 100, wantAdmitted: 100},
			},
		},
		{
			name:     "a rise starts at the previous availability",
			duration: 10 * time.Second,
			moments: []moment{
				{second: 0, available: 50, wantAdmitted: 50},
				{second: 1, available: 100, wantAdmitted: 55},
				{second: 6, available: 100, wantAdmitted: 77}, // halfway from 55 to 100
				{second: 11, available: 100, wantAdmitted: 100},
			},
		},
		{
			name:     "a removed locality returns like a failed one",
			duration: 10 * time.Second,
			moments: []moment{
				{second: 0, available: 100, wantAdmitted: 100},
				{second: 1, available: removed, wantAdmitted: 0},
				{second: 2, available: 100, wantAdmitted: 10},
				{second: 7, available: 100, wantAdmitted: 55},
				{second: 12, available: 100, wantAdmitted: 100},
			},
		},
		{
			name:     "a flapping locality starts over",
			duration: 10 * time.Second,
			moments: []moment{
				{second: 0, available: 100, wantAdmitted: 100},
				{second: 1, available: 0, wantAdmitted: 0},
				{second: 2, available: 100, wantAdmitted: 10},
				{second: 7, available: 100, wantAdmitted: 55},
				{second: 8, available: 0, wantAdmitted: 0},
				{second: 9, available: 100, wantAdmitted: 10},
				{second: 14, available: 100, wantAdmitted: 55},
				{second: 19, available: 100, wantAdmitted: 100},
			},
		},
		{
			name:     "a further rise ramps from what is admitted",
			duration: 10 * time.Second,
			moments: []moment{
				{second: 0, available: 100, wantAdmitted: 100},
				{second: 1, available: 0, wantAdmitted: 0},
				{second: 2, available: 40, wantAdmitted: 4},
				// 22 is halfway from 4 to 40. A tenth of the remaining 78 is then admitted at once.
				{second: 7, available: 40, wantAdmitted: 22},
				{second: 7, available: 100, wantAdmitted: 29},
				{second: 17, available: 100, wantAdmitted: 100},
			},
		},
		{
			name:     "a fall to what is more than admitted only lowers the goal",
			duration: 10 * time.Second,
			moments: []moment{
				{second: 0, available: 100, wantAdmitted: 100},
				{second: 1, available: 0, wantAdmitted: 0},
				{second: 2, available: 100, wantAdmitted: 10},
				{second: 7, available: 100, wantAdmitted: 55},
				{second: 7, available: 60, wantAdmitted: 55},
				{second: 12, available: 60, wantAdmitted: 60},
			},
		},
		{
			name:     "a clock that goes back takes nothing away",
			duration: 10 * time.Second,
			moments: []moment{
				{second: 0, available: 100, wantAdmitted: 100},
				{second: 1, available: 0, wantAdmitted: 0},
				{second: 5, available: 100, wantAdmitted: 10},
				{second: 10, available: 100, wantAdmitted: 55},
				{second: 2, available: 100, wantAdmitted: 55},
				{second: 15, available: 100, wantAdmitted: 100},
			},
		},
		{name: "no ramp if the duration is 0", duration: 0, moments: []moment{
			{second: 0, available: 0, wantAdmitted: 0},
			{second: 1, available: 100, wantAdmitted: 100},
		}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			var r Ramp
			for _, m := range tt.moments {
				now := epoch.Add(time.Duration(m.second * float64(time.Second)))
				target := map[catalog.Locality]uint32{east: Unit} // east is always available; the moments describe west
				if m.available != removed {
					target[west] = uint32(m.available) * Unit / 100
				}
				factors, next := r.Step(now, tt.duration, target)
				if got := admitted(factors, target) * 100 / Unit; got != uint64(m.wantAdmitted) {
					t.Errorf("at %v s: admitted %d %%, want %d", m.second, got, m.wantAdmitted)
				}
				if ramping := len(factors) > 0; ramping == next.IsZero() || ramping && !next.After(now) {
					t.Errorf("at %v s: the next step is at %v, want a future time exactly while a ramp runs", m.second, next)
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

// A locality's availability (the target) changes at random times. The admitted part never exceeds it, and falls only when it
// falls. Once the changes stop, the ramp ends.
func TestRampNeverExceedsItsTargetRisesSteadilyAndArrives(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var r Ramp
		duration := time.Duration(rapid.Int64Range(0, int64(MaxRamp)).Draw(t, "over"))
		now := epoch
		target := map[catalog.Locality]uint32{west: Unit}
		var lastAdmitted uint64
		var lastTarget uint32
		for range rapid.IntRange(1, 20).Draw(t, "steps") {
			now = now.Add(time.Duration(rapid.Int64Range(0, int64(duration)+1).Draw(t, "pause")))
			if rapid.Bool().Draw(t, "turn") {
				target[west] = rapid.Uint32Range(0, Unit).Draw(t, "target")
			}
			factors, _ := r.Step(now, duration, target)
			got := admitted(factors, target)
			if got > uint64(target[west]) {
				t.Fatalf("admitted %d, want at most %d", got, target[west])
			}
			if target[west] >= lastTarget && got < lastAdmitted {
				t.Fatalf("fell from %d to %d although the target did not fall", lastAdmitted, got)
			}
			lastAdmitted, lastTarget = got, target[west]
		}

		// The changes stop. Step returns the time of the next step, or zero when the ramp has ended.
		for range 1000 {
			factors, next := r.Step(now, duration, target)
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

// A locality that appears after the first step gets its traffic gradually, for which Ramp keeps an entry. Ramp keeps at most
// maxRampEntries of them, although twice as many localities appear here, and drops those of localities that are gone.
func TestRampLimitsTrackedLocalities(t *testing.T) {
	var r Ramp
	target := map[catalog.Locality]uint32{}
	r.Step(epoch, time.Second, target)
	for i := range 2 * maxRampEntries {
		target[catalog.Locality{Region: "us-west", Zone: fmt.Sprint(i)}] = Unit
	}
	if factors, _ := r.Step(epoch, time.Second, target); len(factors) != maxRampEntries || len(r.entries) != maxRampEntries {
		t.Errorf("%d factors, %d entries, want %d", len(factors), len(r.entries), maxRampEntries)
	}

	// All localities disappear.
	r.Step(epoch, time.Second, nil)
	if len(r.entries) != 0 {
		t.Errorf("%d entries of localities that are gone", len(r.entries))
	}
}

// The evacuation ends at 60 s. The default ramp admits 10 % at once, 55 % after 5 s and all after 10 s. The overprovisioning of 140
// % turns the first two into loads of 14 % and 77 %. Each h is a healthy endpoint.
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
			in:     in().evacuate("us-west", fromTheStart),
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
			in:     in().reach("us-west", catalog.Out), // neither its replicas nor its endpoints answer
			want:   []prioritySummary{{Load: 100, Localities: []localityShare{{At: "eu-central/a", Percent: 100}}}},
		},
		{
			// us-west is back. With a ramp of 0, it gets all traffic at once.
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
