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

	"github.com/federator/federator/test/internal/cgroup"
	"github.com/federator/federator/test/internal/load"
	"github.com/federator/federator/test/internal/world"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/fleet"
	"github.com/federator/federator/test/support/must"
)

func TestMain(m *testing.M) { world.Main(m) }

// A flood is measured for floodLength, after warmUp, in which queues fill.
const warmUp, floodLength = 15 * time.Second, 10 * time.Second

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
	// recovery is how soon after a flood it must work normally, unless its backlog of calls takes longer.
	recovery time.Duration
	backlog  int
	// expectReported runs during the flood, and expectUnharmed after the recovery.
	expectReported, expectUnharmed func()
}

// peakRate returns how many calls a second the server answers for a few clients that each wait for their answer.
func (s server) peakRate(t *testing.T) float64 {
	const clients, length = 32, 5 * time.Second
	l := load.StartSerial(t, time.Millisecond, slices.Repeat([]load.Call{s.call}, clients)...)
	l.AwaitMore(4 * clients)
	start := time.Now()
	time.Sleep(length)
	return successRate(l.Stop(), start, length)
}

// floodFiles is how many connections the callers of a flood may hold, so that they fit into a limit of 20,000 open files.
const floodFiles = 16_000

// slowDown limits the server's CPU, and returns its peak rate. Each call of a flood holds a connection until its deadline, so a
// fast machine's server gets less CPU than it asks for.
func (s server) slowDown(t *testing.T) (peak float64) {
	highest := floodFiles / (10 * callerPatience.Seconds())
	for milliCPU := s.milliCPU; ; milliCPU = int(0.9 * float64(milliCPU) * highest / peak) {
		limitCPU(t, s.pid, milliCPU)
		if peak = s.peakRate(t); peak <= highest {
			t.Logf("the server has %d millicores", milliCPU)
			return peak
		}
	}
}

// flood limits the server's CPU, and offers it ten times its peak rate.
func (s server) flood(t *testing.T) {
	peak := s.slowDown(t)
	const length = warmUp + floodLength
	measured := time.Now().Add(warmUp)
	done := make(chan load.Outcomes, 1)
	go func() { done <- offer(s.call, int(10*peak*length.Seconds()), length) }()
	time.Sleep(warmUp - 2*time.Second)
	s.expectReported()

	// The load lasts until its last call has ended, because a caller's kernel repeats a dropped SYN until then.
	useful := successRate(<-done, measured, floodLength)
	ended := time.Now()
	recovery := max(s.recovery, time.Duration(float64(s.backlog)/peak*float64(time.Second)))
	await.True(t, recovery, "calls to succeed within a second", func() bool {
		return len(offer(s.call.Within(time.Second), 5, time.Second).Failures()) == 0
	})
	t.Logf("%.1f calls a second succeed at the peak, and %.1f (%.0f %%) at ten times that load; normal again after %.0f s",
		peak, useful, 100*useful/peak, time.Since(ended).Seconds())
	s.expectUnharmed()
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
