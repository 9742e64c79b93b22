// Package wait provides a sleep that a context can cancel, a clock of running time, the pauses between retries, and a way to wake a loop.
package wait

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"sync"
	"time"

	"golang.org/x/time/rate"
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

// Latest returns the later of two times.
func Latest(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}

// Earliest returns the earlier of two deadlines. The zero time stands for never.
func Earliest(a, b time.Time) time.Time {
	if a.IsZero() || !b.IsZero() && b.Before(a) {
		return b
	}
	return a
}

// Mutex is a lock that may be held while its holder waits for a disk or the network. Unlike with sync.Mutex, a goroutine that
// waits for it lets the virtual time of testing/synctest advance. The zero value is unlocked.
type Mutex struct {
	once sync.Once
	held chan struct{}
}

// Lock waits until the mutex is free, and locks it.
func (m *Mutex) Lock() {
	m.once.Do(func() { m.held = make(chan struct{}, 1) })
	m.held <- struct{}{}
}

// Unlock unlocks a locked mutex.
func (m *Mutex) Unlock() { <-m.held }

// The pause between attempts doubles from firstPause to maxPause. Jitter adds up to as much again.
const firstPause, maxPause = 250 * time.Millisecond, 4 * time.Second

// Retry calls try until it succeeds, until it fails with an error that retryable rejects, or until
// ctx ends. It returns the last error of try. A failure is logged as "could not <action>" when
// its error differs from the last one logged, and otherwise once a minute.
func Retry(ctx context.Context, log *slog.Logger, action string, retryable func(error) bool, try func() error) error {
	var lastError string
	var lastLogged time.Time
	changes := rate.NewLimiter(rate.Every(time.Minute), 10) // some errors differ each time
	for attempt, pause := 1, firstPause; ; attempt, pause = attempt+1, Backoff(pause, firstPause, maxPause) {
		err := try()
		if err == nil || ctx.Err() != nil || !retryable(err) {
			return err
		}
		if err.Error() != lastError && changes.Allow() || time.Since(lastLogged) >= time.Minute {
			log.Warn("could not "+action+"; trying again", "attempt", attempt, "error", err)
			lastError, lastLogged = err.Error(), time.Now()
		}
		if !For(ctx, pause+rand.N(pause)) {
			return err
		}
	}
}

// AnyError treats every error as retryable.
func AnyError(error) bool { return true }
