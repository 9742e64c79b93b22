package wait

import (
	"context"
	"time"
)

type scheduleKey struct{}

// WithSchedule returns a context in which all polling loops count their intervals from the same
// instant, and therefore wake up together. Waking an idle process costs far more CPU time than a
// typical poll does.
func WithSchedule(ctx context.Context) context.Context {
	return context.WithValue(ctx, scheduleKey{}, time.Now())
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
	origin, ok := ctx.Value(scheduleKey{}).(time.Time)
	if !ok || interval <= 0 {
		return interval
	}
	return interval - (time.Since(origin)+interval)%min(interval, time.Second)
}
