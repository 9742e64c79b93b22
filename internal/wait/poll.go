package wait

import (
	"context"
	"sync/atomic"
	"time"
)

type scheduleKey struct{}

// Schedule makes polling loops count their intervals from the same instant, so that they wake up together.
// Waking an idle process costs far more CPU time than a typical poll does. The zero value is ready to use.
type Schedule struct{ origin atomic.Pointer[time.Time] }

// In returns a context whose loops follow the schedule.
func (s *Schedule) In(ctx context.Context) context.Context {
	s.origin.CompareAndSwap(nil, new(time.Now()))
	return context.WithValue(ctx, scheduleKey{}, s)
}

// WithSchedule returns a context with a new [Schedule].
func WithSchedule(ctx context.Context) context.Context { return new(Schedule).In(ctx) }

// Realign makes the context's schedule count from now. Call it directly after a library has started a ticker, and the
// loops share that ticker's wake-ups.
func Realign(ctx context.Context) {
	if s, ok := ctx.Value(scheduleKey{}).(*Schedule); ok {
		s.origin.Store(new(time.Now()))
	}
}

// Poll is like [For], but ends early to share a wake-up with the other loops of the context's
// schedule. Use it between the rounds of a loop, with a multiple of 100 ms where possible.
func Poll(ctx context.Context, interval time.Duration) bool {
	return For(ctx, untilPoll(ctx, interval))
}

// NextPoll is [Poll] for a select statement. The channel receives one value.
func NextPoll(ctx context.Context, interval time.Duration) <-chan time.Time {
	return time.After(untilPoll(ctx, interval))
}

// untilPoll returns a duration that is positive and at most interval.
func untilPoll(ctx context.Context, interval time.Duration) time.Duration {
	s, ok := ctx.Value(scheduleKey{}).(*Schedule)
	if !ok || interval <= 0 {
		return interval
	}
	return interval - (time.Since(*s.origin.Load())+interval)%min(interval, time.Second)
}
