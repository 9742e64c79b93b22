package replication

import (
	"fmt"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
)

// Random values for upstreamSelector.failed, which scales the backoff by 0.5 plus the value.
const minJitter, noJitter, maxJitter = 0, 0.5, 0.99

// d1 and d2 are replicas of the imported region, and s1 is a local relay. Each case records a history, and then picks an
// upstream. An empty want means that none is available. The first backoff is 100 ms.
func TestSelectorPicksBestAvailableUpstream(t *testing.T) {
	direct := func(name string) upstream { return upstream{Replica: catalog.Replica{Name: name, Region: "eu"}} }
	relay := func(name string) upstream {
		return upstream{Replica: catalog.Replica{Name: name, Region: "us"}, relays: true}
	}
	d1, d2, s1 := direct("d1"), direct("d2"), relay("s1")
	all := []upstream{s1, d1, d2}
	start := time.Unix(1000, 0)
	zero := func() float64 { return 0 }
	for name, c := range map[string]struct {
		among   []upstream
		prefer  preference
		history func(*upstreamSelector)
		want    string
		wait    time.Duration
	}{
		"a replica of the region first": {among: all, prefer: directFirst, history: func(*upstreamSelector) {}, want: "d1", wait: 0},
		"a relay first if preferred":    {among: all, prefer: relaysFirst, history: func(*upstreamSelector) {}, want: "s1", wait: 0},
		"never a relay with directOnly": {
			among:   []upstream{s1},
			prefer:  directOnly,
			history: func(*upstreamSelector) {},
			want:    "",
			wait:    0,
		},
		"no candidates": {prefer: directFirst, history: func(*upstreamSelector) {}, want: "", wait: 0},
		"the one that did not fail": {
			among:   all,
			prefer:  directFirst,
			history: func(selector *upstreamSelector) { selector.failed(d1, start.Add(-time.Hour), minJitter) },
			want:    "d2",
			wait:    0,
		},
		"the one not tried for longest": {
			among:   all,
			prefer:  directFirst,
			history: func(selector *upstreamSelector) { selector.tried(d1, start) },
			want:    "d2",
			wait:    0,
		},
		"a failed one again once it worked": {
			among:  all,
			prefer: directFirst,
			history: func(selector *upstreamSelector) {
				selector.failed(d1, start, minJitter)
				selector.worked(d1)
				selector.failed(d2, start, minJitter)
			},
			want: "d1",
			wait: 0,
		},
		"a relay while all others are in backoff": {
			among:  all,
			prefer: directFirst,
			history: func(selector *upstreamSelector) {
				selector.failed(d1, start, noJitter)
				selector.failed(d2, start, noJitter)
			},
			want: "s1",
			wait: 0,
		},
		"the wait until the first may be tried": {
			among:  []upstream{d1, d2},
			prefer: directFirst,
			history: func(selector *upstreamSelector) {
				selector.failed(d1, start, noJitter)
				selector.failed(d1, start, noJitter)
				selector.failed(d2, start, noJitter)
			},
			want: "",
			wait: 100 * time.Millisecond,
		},
	} {
		t.Run(name, func(t *testing.T) {
			selector := newUpstreamSelector(100*time.Millisecond, time.Second)
			selector.syncEntries(c.among, zero)
			c.history(selector)
			got, wait, ok := selector.pick(start, c.among, c.prefer, zero)
			if got.Name != c.want || ok != (c.want != "") || !ok && wait != c.wait {
				t.Fatalf("got %q after %s, want %q after %s", got.Name, wait, c.want, c.wait)
			}
		})
	}
}

func TestSelectorBackoffDoublesUpToLimit(t *testing.T) {
	u := upstream{Replica: catalog.Replica{Name: "d1", Region: "eu"}}
	const base, limit = 100 * time.Millisecond, time.Second
	selector := newUpstreamSelector(base, limit)
	selector.syncEntries([]upstream{u}, func() float64 { return 0 }) // registers u, so that pick needs no random source (nil)
	now := time.Unix(1000, 0)
	const ms = time.Millisecond
	for i, want := range []time.Duration{100 * ms, 200 * ms, 400 * ms, 800 * ms, limit, limit} {
		selector.failed(u, now, noJitter)
		if _, wait, ok := selector.pick(now, []upstream{u}, directFirst, nil); ok || wait != want {
			t.Fatalf("failure %d: wait %s, want %s", i+1, wait, want)
		}
	}
	for range 100 {
		selector.failed(u, now, maxJitter)
	}
	if _, wait, _ := selector.pick(now, []upstream{u}, directFirst, nil); wait > limit+limit/2 || wait <= 0 {
		t.Fatalf("after many failures: wait %s, want at most the limit plus half of it as jitter", wait)
	}
}

// Every attempt to reach the region times out. That takes longer than a backoff, so one of its replicas is always ready again,
// and relays could starve. Every candidate must still be tried at least once in three rounds.
func TestRelaysGetTheirTurnWhileEveryDirectAttemptTimesOut(t *testing.T) {
	const timeout = 3 * time.Second
	for replicas := 1; replicas <= 7; replicas++ {
		var candidates []upstream
		for i := range replicas {
			candidates = append(candidates, upstream{Replica: catalog.Replica{Name: fmt.Sprint("d", i), Region: "eu"}})
		}
		for _, name := range []string{"s1", "s2"} {
			candidates = append(candidates, upstream{Replica: catalog.Replica{Name: name, Region: "us"}, relays: true})
		}
		const minBackoff, maxBackoff = 250 * time.Millisecond, 4 * time.Second
		selector := newUpstreamSelector(minBackoff, maxBackoff)
		now := time.Unix(1000, 0)
		lastTried := map[string]int{}
		for attempt := 1; attempt <= 100; attempt++ {
			up, wait, ok := selector.pick(now, candidates, directFirst, func() float64 { return 0 })
			if !ok {
				now = now.Add(wait)
				continue
			}
			lastTried[up.Name] = attempt
			selector.tried(up, now)
			if !up.relays {
				now = now.Add(timeout)
			}
			selector.failed(up, now, minJitter)
			for _, c := range candidates {
				if attempt-lastTried[c.Name] > 3*len(candidates) {
					t.Fatalf("with %d replicas, %s was not tried between the attempts %d and %d",
						replicas, c.Name, lastTried[c.Name], attempt)
				}
			}
		}
	}
}
