package wait

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

const ms = time.Millisecond

// pausable returns a clock, and a function that pauses its process. The tests of source/probe pause a real process.
func pausable() (*Clock, func(time.Duration)) {
	var skipped atomic.Int64
	c := &Clock{Source: func() time.Time { return time.Now().Add(time.Duration(skipped.Load())) }}
	return c, func(d time.Duration) { skipped.Add(int64(d)) }
}

func TestClockCountsAPauseAsTheShortestStep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, pause := pausable()
		var pauses []time.Duration
		c.OnPause(func(length time.Duration) { pauses = append(pauses, length) })
		expect := func(event func(time.Duration), d, want time.Duration) {
			t.Helper()
			before := c.Now()
			event(d)
			if got := c.Now() - before; got != want {
				t.Errorf("%v counted as %v, want %v", d, got, want)
			}
		}
		stopCoarse := c.Watch(200 * ms)
		expect(time.Sleep, time.Hour, time.Hour)
		expect(pause, 5*time.Second, 200*ms)
		stopFine := c.Watch(50 * ms)
		expect(pause, 5*time.Second, 50*ms)
		expect(pause, 55*ms, 55*ms)
		stopFine()
		expect(pause, time.Second, 200*ms)
		stopCoarse()
		expect(time.Sleep, time.Hour, time.Hour)
		if want := []time.Duration{4800 * ms, 4950 * ms, 800 * ms}; !slices.Equal(pauses, want) || c.Paused() != 10550*ms {
			t.Errorf("the pauses were %v, and %v in total; want %v", pauses, c.Paused(), want)
		}
	})
}

func TestClockWakesUpOnlyWhileItIsWatched(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var readings atomic.Int64
		c := &Clock{Source: func() time.Time {
			readings.Add(1)
			return time.Now()
		}}
		stop := c.Watch(200 * ms)
		readings.Store(0)
		time.Sleep(time.Second + ms)
		stop()
		time.Sleep(time.Hour)
		if got := readings.Load(); got != 6 {
			t.Errorf("the clock read the time %d times, want 5 ticks and the stop", got)
		}
	})
}

func TestRunningTimeoutEndsOnTimeWithoutPauses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began, cause := time.Now(), errors.New("no answer")
		ctx, cancel := WithRunningTimeout(t.Context(), 3*time.Second, cause)
		defer cancel()
		<-ctx.Done()
		if took := time.Since(began); took != 3*time.Second || !errors.Is(context.Cause(ctx), cause) {
			t.Errorf("it ended after %v with %v, want 3s and %v", took, context.Cause(ctx), cause)
		}
	})
}
