package verdict

import (
	"math/rand/v2"
	"testing"
	"time"
)

// answering returns a watch whose region has answered every heartbeat for a minute.
func answering() *Watch {
	w := &Watch{}
	for range time.Minute / Beat {
		w.Advance(Beat)
		w.Reply()
	}
	return w
}

// silenceUntil returns how much silence takes a watch to a stage, or Never.
func silenceUntil(w Watch, stage Stage, proven bool) time.Duration {
	for d := time.Duration(0); d < time.Minute; d += time.Millisecond {
		if w.Stage(proven) == stage {
			return d
		}
		w.Advance(time.Millisecond)
	}
	return Never
}

func TestWatchStages(t *testing.T) {
	const ms = time.Millisecond
	gap := func(d time.Duration) func(*Watch) {
		return func(w *Watch) {
			w.Advance(d)
			w.Reply()
		}
	}
	for _, tt := range []struct {
		name          string
		history       func(*Watch)
		unproven      bool
		doubt, detour time.Duration
	}{
		{name: "a good path", history: gap(Beat), doubt: 80 * ms, detour: 1200 * ms},
		{name: "no probe has ever worked", history: gap(Beat), unproven: true, doubt: 80 * ms, detour: Never},
		{name: "a path with gaps", history: gap(300 * ms), doubt: 325 * ms, detour: 2340 * ms},
		{name: "a link that has just flapped", history: gap(2 * time.Second), doubt: 80 * ms, detour: 1200 * ms},
		{name: "an outage that had a verdict", history: gap(10 * time.Second), doubt: 80 * ms, detour: 1200 * ms},
		{name: "a broken stream", history: (*Watch).Suspect, doubt: 0, detour: 1200 * ms},
		{name: "endpoints that refuse", history: (*Watch).Refuse, doubt: Never, detour: 80 * ms},
		{name: "only the replicas are lost", history: func(w *Watch) {
			w.Advance(180 * ms)
			w.Vouch(100 * ms)
		}, doubt: 900 * ms, detour: 2100 * ms},
		{name: "evidence from before the fault", history: func(w *Watch) {
			w.Advance(180 * ms)
			w.Vouch(170 * ms)
		}, doubt: 0, detour: 1020 * ms},
	} {
		w := answering()
		tt.history(w)
		doubt, detour := silenceUntil(*w, Doubt, !tt.unproven), silenceUntil(*w, Detour, !tt.unproven)
		if (doubt-tt.doubt).Abs() > 5*ms || (detour-tt.detour).Abs() > 5*ms {
			t.Errorf("%s: the doubt begins after %v and the detour after %v, want %v and %v", tt.name, doubt, detour, tt.doubt, tt.detour)
		}
	}
}

// The watch gets only heartbeats here. Its probes would add further evidence.
func TestWatchTakesNoDetourOnABadPath(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	inBurst := false
	for name, isLost := range map[string]func() bool{
		"20 % loss each way": func() bool { return r.Float64() < 0.36 },
		"bursts of 150 ms, a fifth of the time": func() bool {
			if inBurst {
				inBurst = r.Float64() >= 1.0/3
			} else {
				inBurst = r.Float64() < 1.0/12
			}
			return inBurst
		},
	} {
		w := answering()
		for i := range 24 * time.Hour / Beat {
			w.Advance(Beat)
			if w.Stage(true) == Detour {
				t.Fatalf("%s: a detour after %v", name, i*Beat)
			}
			if !isLost() {
				w.Reply()
			}
		}
	}
}
