package wait

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// wakeUps runs polling loops that start at different times for ten seconds, and counts the
// distinct instants at which any of them wakes up.
func wakeUps(t *testing.T, prepare func(context.Context) context.Context) (count int) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(prepare(t.Context()), 10*time.Second-time.Nanosecond)
		defer cancel()
		var loops sync.WaitGroup
		var instants sync.Map
		for i, interval := range []time.Duration{100, 100, 200, 200, 300, 500, 1000, 2000, 5000} {
			interval *= time.Millisecond
			loops.Go(func() {
				time.Sleep(time.Duration(i) * 7 * time.Millisecond)
				for last := time.Now(); Poll(ctx, interval); last = time.Now() {
					if pause := time.Since(last); pause <= 0 || pause > interval {
						t.Errorf("a loop with the interval %s paused for %s", interval, pause)
					}
					instants.Store(time.Now().UnixNano(), true)
				}
			})
		}
		loops.Wait()
		for range instants.Range {
			count++
		}
	})
	return count
}

func TestLoopsOnOneScheduleWakeUpTogether(t *testing.T) {
	if got := wakeUps(t, new(Clock).In); got != 99 {
		t.Errorf("got %d wake-ups, want the 99 of the fastest loop", got)
	}
	if got := wakeUps(t, func(ctx context.Context) context.Context { return ctx }); got < 300 {
		t.Errorf("got %d wake-ups without a schedule, want those of every loop", got)
	}
}

func TestARealignedScheduleWakesUpWithATicker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx := new(Clock).In(t.Context())
		time.Sleep(37 * time.Millisecond)
		ticker := time.NewTicker(100 * time.Millisecond)
		Realign(ctx)
		time.Sleep(time.Millisecond)
		if polled, ticked := <-NextPoll(ctx, 100*time.Millisecond), <-ticker.C; !polled.Equal(ticked) {
			t.Errorf("the poll is %s after the tick", polled.Sub(ticked))
		}
	})
}

func TestPollIfIsSlowOnlyWithoutAChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, began := new(Clock).In(t.Context()), time.Now()
		changed := make(chan struct{}, 1)
		if PollIf(ctx, changed, 200*time.Millisecond); time.Since(began) != time.Second {
			t.Errorf("without a change it returned after %s, expected a second", time.Since(began))
		}
		time.AfterFunc(250*time.Millisecond, func() { Wake(changed) })
		if PollIf(ctx, changed, 200*time.Millisecond); time.Since(began) != 1400*time.Millisecond {
			t.Errorf("after a change at 1.25 s it returned at %s, expected the next poll at 1.4 s", time.Since(began))
		}
	})
}
