// Package wait provides a sleep that a context can cancel, the pauses between retries, and a way to wake a loop.
package wait

import (
	"context"
	"time"
)

// For sleeps for d. It returns false if ctx is canceled.
func For(ctx context.Context, d time.Duration) bool {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-ctx.Done():
		return false
	case <-t.C:
		return ctx.Err() == nil
	}
}

// Backoff returns the pause after another failure: twice the previous pause, at least first, and
// at most limit. The limit wins if it is below first. Pass 0 as previous after a success.
//
// It has no state and adds no jitter, so it suits callers with their own clock, source of
// randomness or changing limit.
func Backoff(previous, first, limit time.Duration) time.Duration {
	return min(max(2*previous, first), limit)
}

// Wake signals a channel with a buffer of one, and never blocks. Signals that the reader has not yet
// received merge into one.
func Wake(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// Earliest returns the earlier of two deadlines. The zero time stands for never.
func Earliest(a, b time.Time) time.Time {
	if a.IsZero() || !b.IsZero() && b.Before(a) {
		return b
	}
	return a
}
