package inpod

import (
	"context"
	"errors"
	"time"
)

const cleanupFailed = "could not delete the credentials that this replica joined with; trying again while this replica runs"

// cleanUpJoin records that the trust domain was created (Founded), and deletes the pod's join credentials (Settled).
func (r *runner) cleanUpJoin(ctx context.Context) error {
	var errs []error
	for _, step := range []func(context.Context) error{r.Pod.Founded, r.Pod.Settled} {
		short, cancel := context.WithTimeout(ctx, callTimeout)
		errs = append(errs, step(short))
		cancel()
	}
	return errors.Join(errs...)
}

// retryCleanup retries a cleanup that failed at startup until it succeeds, and logs each new error. The cleanup
// is required for two reasons. While the pod is marked as waiting, other replicas create join tokens
// for it during a long outage. And unless the trust domain is recorded as created, a lost volume leads
// to a second trust domain.
func (r *runner) retryCleanup(ctx context.Context) {
	if r.cleanupErr == nil {
		return
	}
	lastError := r.cleanupErr.Error()
	err := retryWithBackoff(ctx, func() error { return r.cleanUpJoin(ctx) }, func(err error, _ time.Duration) {
		if err.Error() != lastError && ctx.Err() == nil {
			lastError = err.Error()
			r.Log.Warn(cleanupFailed, "error", err)
		}
	})
	if err == nil {
		r.Log.Info("deleted the credentials that this replica joined with")
	}
}
