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
	// A surge is judged for at least surgeLength, after warmUp, in which queues fill.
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

// server is a process that a test overloads, with its own federation.
type server struct {
	pid, milliCPU int
	// call is one unit of its work.
	call load.Call
	// expectReported runs during the overload, and expectUnharmed ten seconds after it.
	expectReported, expectUnharmed func()
}

// saturate limits the server's CPU, and keeps it at its peak with a few clients that each wait for their answer.
func (s server) saturate(t *testing.T) *load.Load {
	const clients = 32
	limitCPU(t, s.pid, s.milliCPU)
	l := load.StartSerial(t, time.Millisecond, slices.Repeat([]load.Call{s.call}, clients)...)
	l.AwaitMore(4 * clients)
	return l
}

// peakRate returns how many calls a second a server can serve in a period that has ended.
type peakRate func(from time.Time, length time.Duration) float64

// offerTenfold offers ten times the peak rate of each previous second, and waits for all calls.
func offerTenfold(call load.Call, peak peakRate, length time.Duration) load.Outcomes {
	seconds := make([]load.Outcomes, length/time.Second)
	var calls sync.WaitGroup
	start := time.Now()
	for i := range seconds {
		time.Sleep(time.Until(start.Add(time.Duration(i) * time.Second)))
		n := int(10 * peak(time.Now().Add(-time.Second), time.Second))
		calls.Go(func() { seconds[i] = offer(call, n, time.Second) })
	}
	calls.Wait()
	return slices.Concat(seconds...)
}

// surge starts two equal servers, and overloads one while the other shows their peak rate. It returns the outcomes of the judged
// period.
//
// A shared machine needs up to twice the CPU time for the same work from one second to another, so the peak of an earlier period
// can be 20 % too high or too low.
func surge(t *testing.T, keepsPercent float64, start func() server) load.Outcomes {
	control, s := start(), start()
	warming := s.saturate(t)
	baseline := control.saturate(t)
	defer baseline.Stop()
	warming.Stop()
	peak := func(from time.Time, length time.Duration) float64 {
		return successRate(baseline.Outcomes(), from, length)
	}
	// At 100 millicores, one garbage collection in either server would change the result of a shorter period by several percent.
	return s.overload(t, keepsPercent, peak, 3*surgeLength)
}

// surgeAlone is [surge] for a load that leaves two cores no room for a second server. It measures the peak beforehand.
func surgeAlone(t *testing.T, keepsPercent float64, s server) load.Outcomes {
	baseline := s.saturate(t)
	start := time.Now()
	time.Sleep(surgeLength)
	peak := successRate(baseline.Stop(), start, surgeLength)
	return s.overload(t, keepsPercent, func(time.Time, time.Duration) float64 { return peak }, surgeLength)
}

// overload offers the server ten times its peak rate, and checks the useful work and the recovery.
func (s server) overload(t *testing.T, keepsPercent float64, peakOf peakRate, length time.Duration) load.Outcomes {
	judged := time.Now().Add(warmUp)
	done := make(chan load.Outcomes, 1)
	go func() { done <- offerTenfold(s.call, peakOf, warmUp+length) }()
	time.Sleep(warmUp - 2*time.Second)
	s.expectReported()

	// The load lasts until its last call has ended, because a caller's kernel repeats a dropped SYN until then.
	outcomes := <-done
	time.Sleep(recovery - time.Second)
	if failed := offer(s.call.Within(time.Second), 5, time.Second).Failures(); len(failed) > 0 {
		t.Errorf("expected calls to succeed within %v after the load, found %v", recovery, failed[0])
	}
	s.expectUnharmed()

	peak := peakOf(judged, length)
	useful := successRate(outcomes, judged, length)
	t.Logf("%.1f calls a second succeed at the peak, and %.1f (%.0f %%) at ten times that load", peak, useful, 100*useful/peak)
	if peak == 0 || useful < keepsPercent/100*peak {
		t.Errorf("expected at least %v %% of the peak", keepsPercent)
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
