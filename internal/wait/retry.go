package wait

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"time"

	"golang.org/x/time/rate"
)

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
