//go:build e2e

package overload

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/federator/federator/internal/test/fleet"
	"github.com/federator/federator/internal/test/must"
	"github.com/federator/federator/test/internal/cgroup"
	"github.com/federator/federator/test/internal/load"
	"github.com/federator/federator/test/internal/world"
)

func TestMain(m *testing.M) { world.Main(m) }

const (
	// A surge is judged for surgeLength, after warmUp, in which queues fill.
	warmUp, surgeLength = 15 * time.Second, 10 * time.Second
	recovery            = 10 * time.Second
	usefulPercent       = 80
)

// limitCPU limits a running process, and kills it when the test ends.
func limitCPU(t *testing.T, pid, milliCPU int) {
	group, err := cgroup.New(cgroup.Limits{MilliCPU: milliCPU})
	must.OK(t, err)
	t.Cleanup(func() { must.OK(t, group.Remove()) })
	must.OK(t, group.Add(pid))
}

// offer begins n calls evenly over a time, whether or not earlier ones have ended, and waits for all.
func offer(call load.Call, n int, length time.Duration) load.Outcomes {
	outcomes := make(load.Outcomes, n)
	var calls sync.WaitGroup
	start := time.Now()
	for i := range outcomes {
		time.Sleep(time.Until(start.Add(length * time.Duration(i) / time.Duration(n))))
		calls.Go(func() {
			o := &outcomes[i]
			o.Began = time.Now()
			o.Answer, o.Err = call(context.Background())
			o.Ended = time.Now()
		})
	}
	calls.Wait()
	return outcomes
}

// successRate returns how many calls a second have succeeded in a period.
func successRate(outcomes load.Outcomes, from time.Time, length time.Duration) float64 {
	n := 0
	for _, o := range outcomes {
		if o.Err == nil && o.Ended.After(from) && o.Ended.Sub(from) <= length {
			n++
		}
	}
	return float64(n) / length.Seconds()
}

// peakRate measures the calls a second of a few clients that each wait for their answer. They keep the server busy.
func peakRate(t *testing.T, call load.Call) float64 {
	const clients = 32
	l := load.StartSerial(t, time.Millisecond, slices.Repeat([]load.Call{call}, clients)...)
	l.AwaitMore(4 * clients)
	start := time.Now()
	time.Sleep(surgeLength)
	peak := successRate(l.Stop(), start, surgeLength)
	if peak == 0 {
		t.Fatalf("expected calls to succeed, found %v", l.Outcomes()[0])
	}
	return peak
}

// surge offers ten times the peak rate, and checks the useful work and the recovery. It calls meanwhile shortly before the
// judged period, and returns the outcomes of that period ten seconds after its end.
func surge(t *testing.T, call load.Call, meanwhile func()) load.Outcomes {
	return surgeKeeping(t, usefulPercent, call, meanwhile)
}

// surgeKeeping is [surge] for a process that must keep another percentage of its peak.
func surgeKeeping(t *testing.T, percent float64, call load.Call, meanwhile func()) load.Outcomes {
	peak := peakRate(t, call)
	judged := time.Now().Add(warmUp)
	done := make(chan load.Outcomes, 1)
	go func() { done <- offer(call, int(10*peak*(warmUp+surgeLength).Seconds()), warmUp+surgeLength) }()
	time.Sleep(warmUp - 2*time.Second)
	meanwhile()

	// The load lasts until its last call has ended, because a caller's kernel repeats a dropped SYN until then.
	outcomes := <-done
	time.Sleep(recovery - time.Second)
	if failed := offer(call.Within(time.Second), 5, time.Second).Failures(); len(failed) > 0 {
		t.Errorf("expected calls to succeed within %v after the load, found %v", recovery, failed[0])
	}
	useful := successRate(outcomes, judged, surgeLength)
	t.Logf("%.1f calls a second succeed at the peak, and %.1f (%.0f %%) at ten times that load", peak, useful, 100*useful/peak)
	if useful < percent/100*peak {
		t.Errorf("expected at least %v %% of the peak", percent)
	}
	return outcomes.Since(judged)
}

// expectQuickRefusals checks the time within which nine of ten failed calls have ended.
func expectQuickRefusals(t *testing.T, outcomes load.Outcomes, limit time.Duration) {
	var times []time.Duration
	for _, o := range outcomes.Failures() {
		times = append(times, o.Ended.Sub(o.Began))
	}
	if len(times) == 0 {
		t.Fatal("expected some calls to be refused")
	}
	slices.Sort(times)
	took := times[len(times)*9/10]
	t.Logf("nine of ten refusals take at most %v", took.Round(time.Millisecond))
	if took > limit {
		t.Errorf("expected at most %v", limit)
	}
}

// reports returns an error unless check has a problem with a code and a subject. Without a subject it must have none.
func reports(r *fleet.Replica, code, subject string) error {
	problems, err := r.Problems()
	if err != nil {
		return err
	}
	if problems[code].GetSubject() != subject {
		return fmt.Errorf("expected %s to have the subject %q, found %v among %v", code, subject, problems[code], slices.Sorted(maps.Keys(problems)))
	}
	return nil
}
