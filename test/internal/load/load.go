// Package load is a client under steady load, which records the outcome of every call.
//
//	l := load.Start(t, 10*time.Millisecond, call)
//	l.AwaitAnswers(30, "west")
//	server.PowerOff()
//	l.AwaitAnswers(30, "east")
//	for _, failure := range l.Stop().Failures() { ... }
package load

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/federator/federator/test/support/await"
)

// patience bounds every wait.
const patience = 90 * time.Second

// Call makes one request and returns its answer, which should say who has answered. It must limit its own duration: the
// context does not end, because a cancelled call has no outcome.
type Call func(context.Context) (string, error)

// Within returns the call with a time limit.
func (c Call) Within(limit time.Duration) Call {
	return func(ctx context.Context) (string, error) {
		ctx, cancel := context.WithTimeout(ctx, limit)
		defer cancel()
		return c(ctx)
	}
}

// Outcome is the result of one call.
type Outcome struct {
	Began, Ended time.Time
	Answer       string
	Err          error
}

func (o Outcome) String() string {
	when := fmt.Sprintf("the call at %s", o.Began.Format("15:04:05.000"))
	took := o.Ended.Sub(o.Began).Round(time.Millisecond)
	if o.Err != nil {
		return fmt.Sprintf("%s failed after %v: %v", when, took, o.Err)
	}
	return fmt.Sprintf("%s got %q after %v", when, o.Answer, took)
}

// Outcomes are in the order in which their calls ended.
type Outcomes []Outcome

// Failures returns the outcomes that have an error.
func (all Outcomes) Failures() Outcomes {
	return slices.DeleteFunc(slices.Clone(all), func(o Outcome) bool { return o.Err == nil })
}

// Since returns the outcomes of the calls that began after a time.
func (all Outcomes) Since(t time.Time) Outcomes {
	return slices.DeleteFunc(slices.Clone(all), func(o Outcome) bool { return !o.Began.After(t) })
}

// Load makes calls until it is stopped or the test ends.
type Load struct {
	tb      testing.TB
	stop    context.CancelFunc
	callers sync.WaitGroup

	mu sync.Mutex
	// outcomes only grows, so a part of it can be read without the lock.
	outcomes Outcomes
}

// Start begins each of the calls once in every interval, whether or not earlier ones have ended. So a server that hangs
// gets as many calls as one that answers. If the test process is paused, it does not make up for the missed calls.
func Start(tb testing.TB, interval time.Duration, calls ...Call) *Load {
	return start(tb, interval, calls, func(l *Load, c Call) { l.callers.Go(func() { l.record(c) }) })
}

// StartSerial is like [Start], but each of the calls waits until its predecessor has ended. It is for a client that must
// stay on one connection.
func StartSerial(tb testing.TB, interval time.Duration, calls ...Call) *Load {
	return start(tb, interval, calls, (*Load).record)
}

func start(tb testing.TB, interval time.Duration, calls []Call, begin func(*Load, Call)) *Load {
	ctx, stop := context.WithCancel(context.Background())
	l := &Load{tb: tb, stop: stop}
	for _, c := range calls {
		l.callers.Go(func() {
			for ticks := time.Tick(interval); ctx.Err() == nil; {
				begin(l, c)
				select {
				case <-ticks:
				case <-ctx.Done():
				}
			}
		})
	}
	tb.Cleanup(func() { l.Stop() })
	return l
}

func (l *Load) record(c Call) {
	o := Outcome{Began: time.Now()}
	o.Answer, o.Err = c(context.Background())
	o.Ended = time.Now()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.outcomes = append(l.outcomes, o)
}

// Outcomes returns those of the calls that have ended so far. The caller must not change them.
func (l *Load) Outcomes() Outcomes {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clip(l.outcomes)
}

// Stop waits for the calls in flight, and returns the outcomes of all calls.
func (l *Load) Stop() Outcomes {
	l.stop()
	l.callers.Wait()
	return l.Outcomes()
}

// AwaitMore waits until n more calls have ended, with any outcome.
func (l *Load) AwaitMore(n int) {
	l.tb.Helper()
	want := len(l.Outcomes()) + n
	await.True(l.tb, patience, fmt.Sprint(n, " more calls"), func() bool { return len(l.Outcomes()) >= want })
}

// AwaitAnswers waits until n more calls have ended, and the latest n have succeeded with answers that start with a prefix.
func (l *Load) AwaitAnswers(n int, prefix string) {
	l.tb.Helper()
	before := len(l.Outcomes())
	await.Until(l.tb, patience, fmt.Sprintf("%d answers %q in a row", n, prefix), func() error {
		all := l.Outcomes()[before:]
		if len(all) < n {
			return fmt.Errorf("only %d calls have ended", len(all))
		}
		for _, o := range all[len(all)-n:] {
			if o.Err != nil || !strings.HasPrefix(o.Answer, prefix) {
				return fmt.Errorf("%v", o)
			}
		}
		return nil
	})
}
