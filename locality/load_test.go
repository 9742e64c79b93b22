package locality

import (
	"testing"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"
)

// levelHealth is the percentage of a level's endpoints in each state.
type levelHealth struct{ Healthy, Degraded uint64 }

// levelLoad is the percentage of all traffic that a level's endpoints get.
type levelLoad struct {
	Healthy, Degraded uint64
	Panic             bool
}

// levelsOf returns levels with 100 endpoints each.
func levelsOf(health []levelHealth) (out []level) {
	for _, h := range health {
		out = append(out, level{total: 100, healthy: h.Healthy, degraded: h.Degraded, admitted: h.Healthy * Unit})
	}
	return out
}

func loadsOf(levels []level) (out []levelLoad) {
	for _, l := range levels {
		out = append(out, levelLoad{Healthy: l.healthyLoad, Degraded: l.degradedLoad, Panic: l.panic})
	}
	return out
}

// The cases are the tables in Envoy's documentation of priority levels, panic mode and degraded endpoints. Where the
// documentation rounds differently from Envoy's source, the case follows the source and is marked "source".
func TestLoadsMatchEnvoy(t *testing.T) {
	// All numbers are percentages. A level can take 1.4 times its healthy share, rounded down, and passes the rest on: 71 % healthy
	// takes 99 %. If the levels together can take less than 100 %, their loads are scaled up.
	for _, tt := range []struct {
		levels         []levelHealth
		panicThreshold uint64
		want           []levelLoad
	}{
		{levels: []levelHealth{{Healthy: 100}, {Healthy: 100}}, panicThreshold: 50, want: []levelLoad{{Healthy: 100}, {Healthy: 0}}},
		{levels: []levelHealth{{Healthy: 72}, {Healthy: 100}}, panicThreshold: 50, want: []levelLoad{{Healthy: 100}, {Healthy: 0}}},
		{levels: []levelHealth{{Healthy: 71}, {Healthy: 100}}, panicThreshold: 50, want: []levelLoad{{Healthy: 99}, {Healthy: 1}}},
		{levels: []levelHealth{{Healthy: 50}, {Healthy: 100}}, panicThreshold: 50, want: []levelLoad{{Healthy: 70}, {Healthy: 30}}},
		{levels: []levelHealth{{Healthy: 25}, {Healthy: 100}}, panicThreshold: 50, want: []levelLoad{{Healthy: 35}, {Healthy: 65}}},
		{levels: []levelHealth{{Healthy: 0}, {Healthy: 100}}, panicThreshold: 50, want: []levelLoad{{Healthy: 0}, {Healthy: 100}}},

		{levels: []levelHealth{{Healthy: 72}, {Healthy: 72}}, panicThreshold: 50, want: []levelLoad{{Healthy: 100}, {Healthy: 0}}},
		{levels: []levelHealth{{Healthy: 71}, {Healthy: 71}}, panicThreshold: 50, want: []levelLoad{{Healthy: 99}, {Healthy: 1}}},
		{levels: []levelHealth{{Healthy: 50}, {Healthy: 50}}, panicThreshold: 50, want: []levelLoad{{Healthy: 70}, {Healthy: 30}}},
		{levels: []levelHealth{{Healthy: 50}, {Healthy: 60}}, panicThreshold: 50, want: []levelLoad{{Healthy: 70}, {Healthy: 30}}},
		{
			levels:         []levelHealth{{Healthy: 25}, {Healthy: 25}},
			panicThreshold: 50,
			want:           []levelLoad{{Healthy: 50, Panic: true}, {Healthy: 50, Panic: true}},
		},
		{ // source: 7 and 92, and the first gets what rounding leaves
			levels:         []levelHealth{{Healthy: 5}, {Healthy: 65}},
			panicThreshold: 50,
			want:           []levelLoad{{Healthy: 8, Panic: true}, {Healthy: 92}},
		},

		{
			levels:         []levelHealth{{Healthy: 100}, {Healthy: 100}, {Healthy: 100}},
			panicThreshold: 50,
			want:           []levelLoad{{Healthy: 100}, {Healthy: 0}, {Healthy: 0}},
		},
		{
			levels:         []levelHealth{{Healthy: 72}, {Healthy: 72}, {Healthy: 100}},
			panicThreshold: 50,
			want:           []levelLoad{{Healthy: 100}, {Healthy: 0}, {Healthy: 0}},
		},
		{
			levels:         []levelHealth{{Healthy: 71}, {Healthy: 71}, {Healthy: 100}},
			panicThreshold: 50,
			want:           []levelLoad{{Healthy: 99}, {Healthy: 1}, {Healthy: 0}},
		},
		{
			levels:         []levelHealth{{Healthy: 50}, {Healthy: 50}, {Healthy: 100}},
			panicThreshold: 50,
			want:           []levelLoad{{Healthy: 70}, {Healthy: 30}, {Healthy: 0}},
		},
		{
			levels:         []levelHealth{{Healthy: 25}, {Healthy: 100}, {Healthy: 100}},
			panicThreshold: 50,
			want:           []levelLoad{{Healthy: 35}, {Healthy: 65}, {Healthy: 0}},
		},
		{
			levels:         []levelHealth{{Healthy: 25}, {Healthy: 25}, {Healthy: 100}},
			panicThreshold: 50,
			want:           []levelLoad{{Healthy: 35}, {Healthy: 35}, {Healthy: 30}},
		},
		{ // source: 35, 35 and 28, and the first gets what is left
			levels:         []levelHealth{{Healthy: 25}, {Healthy: 25}, {Healthy: 20}},
			panicThreshold: 0,
			want:           []levelLoad{{Healthy: 37}, {Healthy: 35}, {Healthy: 28}},
		},
		{ // all in panic: by host count
			levels:         []levelHealth{{Healthy: 25}, {Healthy: 25}, {Healthy: 20}},
			panicThreshold: 50,
			want:           []levelLoad{{Healthy: 34, Panic: true}, {Healthy: 33, Panic: true}, {Healthy: 33, Panic: true}},
		},
		{ // 84 + 28 is over 100: no panic
			levels:         []levelHealth{{Healthy: 60}, {Healthy: 20}, {Healthy: 0}},
			panicThreshold: 50,
			want:           []levelLoad{{Healthy: 84}, {Healthy: 16}, {Healthy: 0}},
		},
		{ // 70 + 14 is below 100, so the levels below the threshold panic
			levels:         []levelHealth{{Healthy: 50}, {Healthy: 10}, {Healthy: 0}},
			panicThreshold: 50,
			want:           []levelLoad{{Healthy: 84}, {Healthy: 16, Panic: true}, {Healthy: 0, Panic: true}},
		},

		{
			levels:         []levelHealth{{Healthy: 0}, {Healthy: 0}},
			panicThreshold: 50,
			want:           []levelLoad{{Healthy: 50, Panic: true}, {Healthy: 50, Panic: true}},
		},
		{
			levels:         []levelHealth{{Healthy: 0}, {Healthy: 0}, {Healthy: 0}},
			panicThreshold: 50,
			want:           []levelLoad{{Healthy: 34, Panic: true}, {Healthy: 33, Panic: true}, {Healthy: 33, Panic: true}},
		},
		{ // panic mode is off, so no endpoint serves
			levels:         []levelHealth{{Healthy: 0}, {Healthy: 0}},
			panicThreshold: 0,
			want:           []levelLoad{{Healthy: 100}, {Healthy: 0}},
		},
		{levels: []levelHealth{{Healthy: 100}}, panicThreshold: 50, want: []levelLoad{{Healthy: 100}}},
		{levels: []levelHealth{{Healthy: 0}}, panicThreshold: 50, want: []levelLoad{{Healthy: 100, Panic: true}}},

		{levels: []levelHealth{{Healthy: 71, Degraded: 0}}, panicThreshold: 50, want: []levelLoad{{Healthy: 100}}},
		{levels: []levelHealth{{Healthy: 71, Degraded: 29}}, panicThreshold: 50, want: []levelLoad{{Healthy: 99, Degraded: 1}}},
		{levels: []levelHealth{{Healthy: 25, Degraded: 65}}, panicThreshold: 50, want: []levelLoad{{Healthy: 35, Degraded: 65}}},
		{levels: []levelHealth{{Healthy: 5, Degraded: 0}}, panicThreshold: 0, want: []levelLoad{{Healthy: 100}}},
		{levels: []levelHealth{{Healthy: 5, Degraded: 0}}, panicThreshold: 50, want: []levelLoad{{Healthy: 100, Panic: true}}},
		{ // the example in Envoy's source
			levels:         []levelHealth{{Healthy: 10, Degraded: 20}, {Healthy: 20, Degraded: 10}, {Healthy: 10, Degraded: 0}},
			panicThreshold: 0,
			want:           []levelLoad{{Healthy: 16, Degraded: 28}, {Healthy: 28, Degraded: 14}, {Healthy: 14}},
		},
		{ // healthy of a lower priority before degraded of a higher
			levels:         []levelHealth{{Healthy: 0, Degraded: 50}, {Healthy: 100}},
			panicThreshold: 50,
			want:           []levelLoad{{Healthy: 0}, {Healthy: 100}},
		},
		{levels: []levelHealth{{Healthy: 0, Degraded: 100}}, panicThreshold: 50, want: []levelLoad{{Healthy: 0, Degraded: 100}}},
		{
			levels:         []levelHealth{{Healthy: 20, Degraded: 30}, {Healthy: 20, Degraded: 30}},
			panicThreshold: 50,
			want:           []levelLoad{{Healthy: 28, Degraded: 42}, {Healthy: 28, Degraded: 2}},
		},
	} {
		levels := levelsOf(tt.levels)
		setLevelLoads(levels, DefaultOverprovisioning, tt.panicThreshold)
		if diff := cmp.Diff(tt.want, loadsOf(levels)); diff != "" {
			t.Errorf("%+v with threshold %d (-want +got):\n%s", tt.levels, tt.panicThreshold, diff)
		}
	}
}

// A priority level takes 1.4 times its available fraction of the traffic, in whole percent. One endpoint of 200 gives 0.7 %, which
// rounds down to 0, so no level would take any. The first level with an available endpoint then gets all traffic, even though that
// endpoint is only degraded. The last argument, a threshold of 0, turns panic mode off.
func TestLoadGoesToFirstAvailableLevelWhenHealthRoundsToZero(t *testing.T) {
	levels := []level{{total: 200}, {total: 200, degraded: 1}, {total: 200, healthy: 1, admitted: Unit}}
	setLevelLoads(levels, DefaultOverprovisioning, 0)
	if diff := cmp.Diff([]levelLoad{{Healthy: 0}, {Healthy: 0, Degraded: 100}, {Healthy: 0}}, loadsOf(levels)); diff != "" {
		t.Errorf("loads (-want +got):\n%s", diff)
	}
}

func TestRampMovesLoadButNeverCausesPanic(t *testing.T) {
	// The first level is healthy, but its ramp admits only 10 %. The second is 40 % healthy. With overprovisioning (1.4) they can
	// take 14 % and 56 %, which are scaled up to 20 % and 80 %. Neither is in panic mode (threshold 50 %), because by real health
	// the first level could take all traffic.
	levels := []level{{total: 100, healthy: 100, admitted: 100 * Unit / 10}, {total: 100, healthy: 40, admitted: 40 * Unit}}
	setLevelLoads(levels, DefaultOverprovisioning, 50)
	if diff := cmp.Diff([]levelLoad{{Healthy: 20}, {Healthy: 80}}, loadsOf(levels)); diff != "" {
		t.Errorf("loads (-want +got):\n%s", diff)
	}
	// The admitted capacity rounds down to 0 %, so the ramp is ignored.
	levels = []level{{total: 200, healthy: 2, admitted: 2 * Unit / 10}}
	setLevelLoads(levels, DefaultOverprovisioning, 0)
	if diff := cmp.Diff([]levelLoad{{Healthy: 100}}, loadsOf(levels)); diff != "" {
		t.Errorf("loads (-want +got):\n%s", diff)
	}
}

// prorate splits an integer by weights. The parts must add up exactly, and each may differ from its exact value only by
// rounding.
func TestSplitIsExactAndWithinOneOfTheProportion(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		whole := rapid.Uint64Range(0, Unit).Draw(t, "whole")
		weights := rapid.SliceOfN(rapid.Uint64Range(0, 1e12), 1, 20).Draw(t, "weights")
		parts := make([]uint64, len(weights))
		prorate(whole, len(weights), func(i int) uint64 { return weights[i] }, func(i int, p uint64) { parts[i] = p })
		var sum, total uint64
		for i := range weights {
			sum, total = sum+weights[i], total+parts[i]
		}
		if sum == 0 {
			return
		}
		if total != whole {
			t.Fatalf("parts sum to %d, want %d", total, whole)
		}
		for i := range weights {
			exact := float64(whole) * float64(weights[i]) / float64(sum)
			if d := float64(parts[i]) - exact; d <= -1.001 || d >= 1.001 {
				t.Errorf("part %d is %d, want within one of %f", i, parts[i], exact)
			}
		}
	})
}
