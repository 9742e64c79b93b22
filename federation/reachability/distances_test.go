package reachability

import (
	"maps"
	"testing"
	"time"

	"pgregory.net/rapid"
)

// A region publishes its latencies to the other regions, here a and b. The first measurement of a region is published after
// firstPublishDelay. A later change is published after changePublishDelay, and only if it alters the order of the regions, or one
// latency by more than a fifth. Each case reports the same measurements every second.
func TestDistanceFilterPublishesLastingChanges(t *testing.T) {
	type latencies = map[string]time.Duration
	const ms = time.Millisecond
	const never = 0
	all := []string{"a", "b"}
	baseline := latencies{"a": 80 * ms, "b": 120 * ms}
	for name, c := range map[string]struct {
		published, measured latencies
		regions             []string
		after               time.Duration // when the latencies are published
	}{
		"nothing is published": {measured: baseline, regions: all, after: firstPublishDelay},
		"a region is new": {
			published: latencies{"a": 80 * ms},
			measured:  baseline,
			regions:   all,
			after:     firstPublishDelay,
		},
		"nothing is measured yet": {regions: all, after: never},
		"as published":            {published: baseline, measured: baseline, regions: all, after: never},
		"noise": { // both change by about a sixth
			published: baseline,
			measured:  latencies{"a": 93 * ms, "b": 101 * ms},
			regions:   all,
			after:     never,
		},
		"b is a quarter nearer": { // only a decrease by more than a third is published at once
			published: baseline,
			measured:  latencies{"a": 80 * ms, "b": 90 * ms},
			regions:   all,
			after:     changePublishDelay,
		},
		"a and b swap ranks": { // the swap needs a's increase, which has to last
			published: baseline,
			measured:  latencies{"a": 119 * ms, "b": 94 * ms},
			regions:   all,
			after:     changePublishDelay,
		},
		// a grows by less than a fifth, but is now farther than b.
		"the order is slightly wrong": {
			published: latencies{"a": 80 * ms, "b": 85 * ms},
			measured:  latencies{"a": 92 * ms, "b": 85 * ms},
			regions:   all,
			after:     changePublishDelay,
		},
		"a is unreachable":                    {published: baseline, measured: latencies{"b": 120 * ms}, regions: all, after: never},
		"b is removed":                        {published: baseline, measured: baseline, regions: all[:1], after: changePublishDelay},
		"there is no other region (any more)": {after: never},
	} {
		var filter DistanceFilter
		begun, due := time.Unix(0, 0), time.Duration(0)
		for at := time.Duration(0); at <= 2*changePublishDelay && due == 0; at += time.Second {
			if _, isDue := filter.Due(begun.Add(at), c.published, c.measured, c.regions); isDue {
				due = at
			}
		}
		if due != c.after {
			t.Errorf("%s: expected a publication after %s, found %s", name, c.after, due)
		}
	}
}

// Congestion only adds latency. So a shorter measurement is published at once, if it changes the order of the regions or takes
// a third off a latency. A longer one has to last first. Due returns the latencies, and whether to publish them now.
func TestDistanceFilterCorrectsASlowStartAtOnce(t *testing.T) {
	type latencies = map[string]time.Duration
	const ms = time.Millisecond
	truth := latencies{"virginia": 76 * ms, "montreal": 82 * ms, "sao-paulo": 190 * ms}
	for name, c := range map[string]struct{ published, measured, want latencies }{
		"the nearest region seemed the farthest": {
			published: latencies{"virginia": 400 * ms, "montreal": 300 * ms, "sao-paulo": 190 * ms},
			measured:  truth,
			want:      truth,
		},
		"the error is less than a fifth": { // but it changes the order
			published: latencies{"virginia": 90 * ms, "montreal": 82 * ms, "sao-paulo": 190 * ms},
			measured:  truth,
			want:      truth,
		},
		"the order is right": { // but sao-paulo drops by more than a third
			published: latencies{"virginia": 76 * ms, "montreal": 82 * ms, "sao-paulo": 900 * ms},
			measured:  truth,
			want:      truth,
		},
		"another region is congested meanwhile": { // montreal's decrease is published, and virginia's increase is not
			latencies{"virginia": 76 * ms, "montreal": 300 * ms, "sao-paulo": 190 * ms},
			latencies{"virginia": 500 * ms, "montreal": 82 * ms, "sao-paulo": 190 * ms}, truth,
		},
	} {
		var filter DistanceFilter
		got, due := filter.Due(time.Unix(0, 0), c.published, c.measured, []string{"montreal", "sao-paulo", "virginia"})
		if !due || !maps.Equal(got, c.want) {
			t.Errorf("%s: expected %v at once, found %v, %v", name, c.want, got, due)
		}
	}
}

// For an hour, a latency keeps tripling, but always recovers before changePublishDelay is over. Nothing may be published.
func TestDistanceFilterIgnoresBriefCongestion(t *testing.T) {
	var filter DistanceFilter
	published := map[string]time.Duration{"a": 80 * time.Millisecond}
	for second := range 3600 {
		measured := map[string]time.Duration{"a": 80 * time.Millisecond}
		if second%300 > 30 { // congested for 4.5 of every 5 minutes, just short of changePublishDelay
			measured["a"] *= 3
		}
		if next, due := filter.Due(time.Unix(int64(second), 0), published, measured, []string{"a"}); due {
			t.Fatalf("published %v after %d s", next, second)
		}
	}
}

// Published latencies keep the order of the regions, unless one is nearer than another by more than 2 ms. To keep the order, the
// latency of a region may be raised. That must not itself look like a change, and cause a second publication.
func TestDistanceFilterPublishesOnceForUnreachableRegion(t *testing.T) {
	const us = time.Microsecond
	names, measured := []string{"a", "b", "c"}, map[string]time.Duration{"b": 1950 * us, "c": 2 * us}
	// rounded returns the latencies to publish. Region a is unreachable, and was published as farther than b. Now b measures almost
	// 2 ms, so a is raised to beyond 2 ms to stay behind it. That makes the new region c clearly nearer than a.
	first := rounded(map[string]time.Duration{"a": 2 * us, "b": us}, measured, names)
	if again := rounded(first, measured, names); differsClearly(first, again) {
		t.Errorf("expected %v to stay, found %v", first, again)
	}
}

// After one publication, the same measurements must not cause a second one. Every measured region must be published.
func TestDistanceFilterIsStableForSameMeasurements(t *testing.T) {
	names := []string{"a", "b", "c", "d", "e"}
	latencies := rapid.MapOfN(rapid.SampledFrom(names), rapid.Map(rapid.IntRange(1, 50_000), func(us int) time.Duration {
		return time.Duration(us) * time.Microsecond
	}), 0, 5)
	rapid.Check(t, func(t *rapid.T) {
		before, measured := latencies.Draw(t, "published"), latencies.Draw(t, "measured")
		// rounded returns the latencies to publish, and differsClearly decides whether they justify a publication.
		first := rounded(before, measured, names)
		if again := rounded(first, measured, names); differsClearly(first, again) {
			t.Fatalf("with the same measurements, expected %v to stay, found %v", first, again)
		}
		for region := range measured {
			if first[region] == 0 {
				t.Fatalf("%s is measured and not in %v", region, first)
			}
		}
	})
}
