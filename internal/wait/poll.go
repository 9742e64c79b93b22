package wait

import (
	"context"
	"time"
)

// Realign makes the polls of the context's [Clock] count from now. Call it directly after a library has started a ticker, and the
// loops share that ticker's wake-ups.
func Realign(ctx context.Context) { ClockOf(ctx).origin.Store(new(time.Now())) }

// Poll is like [For], but ends early to share a wake-up with the other loops of the context's [Clock]. Waking an idle process
// costs far more CPU time than a typical poll does. Use it between the rounds of a loop, with a multiple of 100 ms where possible.
func Poll(ctx context.Context, interval time.Duration) bool {
	return For(ctx, ClockOf(ctx).UntilPoll(interval))
}

// PollIf is [Poll] for a loop that has work only after changed has been signalled. Without a signal it returns within a second, so
// that the loop can retry what has failed, and expire what is old.
func PollIf(ctx context.Context, changed <-chan struct{}, interval time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-changed:
		return Poll(ctx, interval)
	case <-NextPoll(ctx, time.Second):
		return ctx.Err() == nil
	}
}

// NextPoll is [Poll] for a select statement. The channel receives one value.
func NextPoll(ctx context.Context, interval time.Duration) <-chan time.Time {
	return time.After(ClockOf(ctx).UntilPoll(interval))
}

// UntilPoll returns how long a [Poll] that begins now would wait. That is positive, and at most interval.
func (c *Clock) UntilPoll(interval time.Duration) time.Duration {
	origin := c.origin.Load()
	if origin == nil || interval <= 0 {
		return interval
	}
	return interval - (time.Since(*origin)+interval)%min(interval, time.Second)
}

// Tick is the interval at which a replica wakes up in any case.
const Tick = 100 * time.Millisecond

// NearestTick returns the time within half a [Tick] of t at which the loops of the clock wake up.
func (c *Clock) NearestTick(t time.Time) time.Time {
	origin := c.origin.Load()
	if origin == nil {
		return t
	}
	return origin.Add(t.Sub(*origin).Round(Tick))
}
