package selfcheck

import (
	"errors"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/tap"
)

func TestQueueRefusesCallsOnlyWhileItFallsBehind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := NewCallQueue("queued")
		expect := func(method string, want error, after time.Duration) {
			began := time.Now()
			ctx, err := q.refuseIfFull(t.Context(), &tap.Info{FullMethodName: method})
			if err == nil {
				err = q.awaitTurn(ctx, method)
			}
			if took := time.Since(began); !errors.Is(err, want) || took != after {
				t.Errorf("%s: expected %v after %v, found %v after %v", method, want, after, err, took)
			}
		}
		// burst makes many calls, while no turn ends for some time, as if the CPU were busy.
		burst := func(busy time.Duration, want error, after time.Duration) {
			for range callsPerTurn {
				q.turns <- struct{}{}
				time.AfterFunc(busy, func() { <-q.turns })
			}
			for range 10 * minWaiting {
				go expect("queued", want, after)
			}
		}

		burst(2*maxWait, errOverloaded, maxWait)
		time.Sleep(firstEstimate)
		expect("queued", errOverloaded, 0)
		time.Sleep(pacePeriod)
		expect("queued", errOverloaded, 0)
		expect("other", nil, 0)
		if !q.Overloaded(ReportOverloadFor) {
			t.Error("expected an overload")
		}
		time.Sleep(time.Minute)

		burst(pacePeriod/2, nil, pacePeriod/2)
		time.Sleep(pacePeriod)
		if q.Overloaded(ReportOverloadFor) {
			t.Error("expected no overload from a short burst")
		}
	})
}

// The test acts as the reader of a connection, which starts a goroutine for each call and never blocks.
func TestABacklogOfCallsDoesNotPileUpInTheScheduler(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	q := NewCallQueue("queued")
	var calls sync.WaitGroup
	defer calls.Wait()
	var notYetRun atomic.Int32
	for range 8 * maxArriving {
		ctx, err := q.refuseIfFull(t.Context(), &tap.Info{FullMethodName: "queued"})
		if err != nil {
			continue
		}
		// A new period forgets up to maxArriving calls, and Gosched sometimes returns before the others have run.
		if n := notYetRun.Add(1); n > 4*maxArriving {
			t.Fatalf("expected the reader to let the calls run, found %d that have not", n)
		}
		calls.Go(func() {
			notYetRun.Add(-1)
			_ = q.awaitTurn(ctx, "queued")
		})
	}
}
