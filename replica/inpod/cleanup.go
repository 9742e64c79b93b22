package inpod

import (
	"context"
	"errors"

	"github.com/federator/federator/internal/wait"
)

// cleanupAction describes [runner.cleanUpJoin] in the log.
const cleanupAction = "delete the credentials that this replica joined with"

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
	err := wait.Retry(ctx, r.Log, cleanupAction, wait.AnyError, func() error { return r.cleanUpJoin(ctx) })
	if err == nil {
		r.Log.Info("deleted the credentials that this replica joined with")
	}
}
