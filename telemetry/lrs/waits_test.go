package lrs

import (
	"testing"
	"time"
)

// call is a request that begins at a second, and gets its answer at another one.
type call struct{ begins, answered int }

const never = 1 << 20

// callsEvery returns n calls from a second on, each of which takes as long.
func callsEvery(pause, from, n, takes int) (calls []call) {
	for i := range n {
		calls = append(calls, call{from + i*pause, from + i*pause + takes})
	}
	return calls
}

func TestOnlyAServerThatHasStoppedAnsweringHangs(t *testing.T) {
	healthy := callsEvery(1, 0, 20, 0)
	var polls, rampedPolls []call
	for i := range 10 {
		polls = append(polls, callsEvery(0, 60*i, 30, 60)...)
		rampedPolls = append(rampedPolls, callsEvery(2, 60*i, 10, 60)...)
	}
	for name, tt := range map[string]struct {
		calls [][]call
		// streams is true for gRPC. upgraded requests stay open after their answer.
		streams, upgraded bool
		// from and until are the first and the last second at which it hangs, or zero.
		from, until int
	}{
		"requests pile up":           {calls: [][]call{callsEvery(1, 0, 40, never)}, from: 15, until: 599},
		"all workers are stuck":      {calls: [][]call{healthy, callsEvery(0, 20, 100, never)}, from: 35, until: 599},
		"it recovers":                {calls: [][]call{healthy, callsEvery(0, 20, 100, 40)}, from: 35, until: 59},
		"it has never answered":      {calls: [][]call{callsEvery(0, 0, 100, never)}, from: 120, until: 599},
		"the only worker is stuck":   {calls: [][]call{healthy, {{20, never}}}, from: 140, until: 599},
		"gRPC calls pile up":         {calls: [][]call{healthy, callsEvery(1, 20, 40, never)}, streams: true, from: 35, until: 599},
		"one slow request":           {calls: [][]call{healthy, {{20, 80}}}},
		"a slow server":              {calls: [][]call{callsEvery(1, 0, 600, 10)}},
		"long polls":                 {calls: [][]call{polls}},
		"long polls among others":    {calls: [][]call{polls, callsEvery(5, 0, 120, 0)}},
		"long polls teach patience":  {calls: [][]call{rampedPolls}, from: 15, until: 59},
		"WebSockets":                 {calls: [][]call{healthy, callsEvery(1, 20, 100, 0)}, upgraded: true},
		"gRPC streams after calls":   {calls: [][]call{healthy, callsEvery(0, 20, 100, never)}, streams: true},
		"more and more gRPC streams": {calls: [][]call{callsEvery(1, 0, 600, never)}, streams: true},
	} {
		var w waits
		var from, until int
		start := time.Now()
		for second := range 600 {
			var p progress
			for _, calls := range tt.calls {
				for _, c := range calls {
					if c.begins == second {
						p.issued++
					}
					if c.answered == second {
						p.successes++
					}
					if c.begins <= second && (second < c.answered || tt.upgraded) {
						p.open++
					}
				}
			}
			now := start.Add(time.Duration(second) * time.Second)
			w.note(p, !tt.streams, now)
			if w.hangs(tt.streams, now) {
				until = second
				if from == 0 {
					from = second
				}
			}
			if len(w.arrivals) > maxArrivals {
				t.Fatalf("%s: found %d arrivals", name, len(w.arrivals))
			}
		}
		if from != tt.from || until != tt.until {
			t.Errorf("%s: expected it to hang from %d until %d, found %d and %d", name, tt.from, tt.until, from, until)
		}
	}
}

func TestOnlyRequestsWithoutAResponseWaitAtAnEnvoy(t *testing.T) {
	for name, tt := range map[string]struct {
		reports []progress
		want    uint64
	}{
		"callers leave beside WebSockets": {[]progress{{issued: 50, successes: 50, open: 50}, {issued: 100, successes: 94, open: 50}}, 0},
		"requests wait beside WebSockets": {[]progress{{issued: 50, successes: 50, open: 50}, {issued: 100, successes: 94, open: 56}}, 6},
		"another endpoint is dead":        {[]progress{{issued: 8, open: 8}, {errors: 2, open: 8}, {errors: 2, open: 8}}, 8},
		"WebSockets precede the stream":   {[]progress{{issued: 5, errors: 5, open: 100}, {open: 100}}, 0},
	} {
		var w waits
		for _, p := range tt.reports {
			w.note(p, true, time.Now())
		}
		if w.waiting != tt.want {
			t.Errorf("%s: expected %d waiting requests, found %d", name, tt.want, w.waiting)
		}
	}
}
