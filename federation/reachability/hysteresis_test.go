package reachability

import (
	"log/slog"
	"maps"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/locality"
)

// stabilize keeps the order of the regions from changing with every measurement. A region overtakes another only if it is nearer by
// more than 2 ms (noise). Otherwise it is reported as 1 ns farther than the other, so that it stays behind.
func TestHysteresisKeepsOrderUntilChangeIsClear(t *testing.T) {
	type latencies map[string]time.Duration
	const ms, us = time.Millisecond, time.Microsecond
	for name, c := range map[string]struct{ previous, measured, want latencies }{
		"at first they are as measured": {
			previous: latencies{},
			measured: latencies{"a": 9 * ms, "b": 8 * ms},
			want:     latencies{"a": 9 * ms, "b": 8 * ms},
		},
		"noise between nearby regions": {
			previous: latencies{"a": 300 * us, "b": 400 * us},
			measured: latencies{"a": 700 * us, "b": 350 * us},
			want:     latencies{"a": 700 * us, "b": 700*us + 1},
		},
		"noise between distant regions": {
			previous: latencies{"a": 100 * ms, "b": 110 * ms},
			measured: latencies{"a": 102 * ms, "b": 100 * ms},
			want:     latencies{"a": 102 * ms, "b": 102*ms + 1},
		},
		"a change larger than noise": {
			previous: latencies{"a": 100 * ms, "b": 110 * ms},
			measured: latencies{"a": 110 * ms, "b": 100 * ms},
			want:     latencies{"a": 110 * ms, "b": 100 * ms},
		},
		"both are farther than before": {
			previous: latencies{"a": 10 * ms, "b": 11 * ms, "c": 20 * ms},
			measured: latencies{"a": 40 * ms, "b": 39 * ms, "c": 20 * ms},
			want:     latencies{"a": 40 * ms, "b": 40*ms + 1, "c": 20 * ms},
		},
		// c is clearly nearer than a, so a loses its rank. c is within noise of b, so it stays behind b.
		"only the first and last differ clearly": {
			previous: latencies{"a": 3 * ms, "b": 4 * ms, "c": 5 * ms},
			measured: latencies{"a": 5 * ms, "b": 4 * ms, "c": 2500 * us},
			want:     latencies{"b": 4 * ms, "c": 4*ms + 1, "a": 5 * ms},
		},
		"one that was not measured before": {
			previous: latencies{"a": 10 * ms},
			measured: latencies{"a": 10 * ms, "b": 9 * ms},
			want:     latencies{"b": 9 * ms, "a": 10 * ms},
		},
		"one that is not measured any more": {
			previous: latencies{"a": 10 * ms, "b": 11 * ms},
			measured: latencies{"b": 12 * ms},
			want:     latencies{"b": 12 * ms},
		},
		"their order is kept, their times are not": {
			previous: latencies{"a": 10 * ms, "b": 30 * ms},
			measured: latencies{"a": 12 * ms, "b": 60 * ms},
			want:     latencies{"a": 12 * ms, "b": 60 * ms},
		},
	} {
		if diff := cmp.Diff(map[string]time.Duration(c.want), stabilize(c.previous, c.measured)); diff != "" {
			t.Errorf("%s: (-want +got):\n%s", name, diff)
		}
	}
}

// For any input, stabilize raises a latency by at most noise and never lowers it, ranks a clearly nearer region first, and leaves
// its own result unchanged.
func TestHysteresisStaysCloseToMeasurements(t *testing.T) {
	regions := rapid.SampledFrom([]string{"a", "b", "c", "d", "e"})
	latency := rapid.Map(rapid.IntRange(1, 50_000), func(us int) time.Duration { return time.Duration(us) * time.Microsecond })
	latencies := rapid.MapOfN(regions, latency, 0, 5)
	rapid.Check(t, func(t *rapid.T) {
		previous, measured := latencies.Draw(t, "previous"), latencies.Draw(t, "measured")
		got := stabilize(previous, measured)
		for region, m := range measured {
			// Each of the up to five regions may add 1 ns to break a tie.
			if got[region] < m || isClearlyNearer(m, got[region]-5*time.Nanosecond) {
				t.Fatalf("%s is %s away and reported to be %s", region, m, got[region])
			}
			for other, n := range measured {
				if isClearlyNearer(m, n) && got[region] >= got[other] {
					t.Fatalf("%s with %s is clearly nearer than %s with %s, and reported to be %s and %s away",
						region, m, other, n, got[region], got[other])
				}
			}
		}
		if len(got) != len(measured) {
			t.Fatalf("reported %d regions, expected %d", len(got), len(measured))
		}
		if again := stabilize(got, measured); !maps.Equal(again, got) {
			t.Fatalf("with the same measurements, expected %v to stay, found %v", got, again)
		}
	})
}

// alternatingGossip is a Gossip with two regions that take turns at being nearer.
type alternatingGossip struct{ times int }

func (*alternatingGossip) Reach() (map[string]bool, bool) { return nil, false }

func (s *alternatingGossip) RTTs() map[string]time.Duration {
	s.times++
	near, far := time.Millisecond, 1500*time.Microsecond
	if s.times%2 == 0 {
		near, far = far, near
	}
	return map[string]time.Duration{"r": near, "q": far}
}

// Spillover traffic goes to the nearest other region. With two regions at about the same distance, that choice must
// not change every second.
func TestObserverKeepsOrderOfEquidistantRegions(t *testing.T) {
	c := catalog.New("home", "home")
	// alternatingGossip has two regions that take turns at being nearer. Nothing is probed, so the probe function is nil.
	o := New(c, &alternatingGossip{}, nil, slog.New(slog.DiscardHandler))
	const isolated = false
	o.publish(isolated, time.Now())
	first := c.Conditions()
	for range 10 {
		o.publish(isolated, time.Now())
		if now := c.Conditions(); !locality.Equivalent(first, now) {
			t.Fatalf("expected the same order of regions as with %v, found %v", first.RTT, now.RTT)
		}
	}
}
