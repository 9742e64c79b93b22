package federation

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/federator/federator/federation/internal/diagnose"
	"github.com/federator/federator/internal/host/interfaces"
	"github.com/federator/federator/source/probe"
)

// probeFaultFor is how long "federator check" keeps reporting a health check that could not run.
const probeFaultFor = 30 * time.Second

// probeFault records when health checks fail because of this machine, for example because it is offline.
type probeFault struct {
	mu          sync.Mutex
	first, last time.Time
	err         error
	// checks has the errors for which the endpoints are to blame.
	checks diagnose.HealthChecks
}

// watch wraps the function that makes one health check, and records its errors.
func (f *probeFault) watch(checkOnce func(context.Context, probe.Target) error) func(context.Context, probe.Target) error {
	return func(ctx context.Context, t probe.Target) error {
		err := checkOnce(ctx, t)
		if probe.IsInconclusive(err) {
			f.mu.Lock()
			defer f.mu.Unlock()
			if time.Since(f.last) > probeFaultFor {
				f.first = time.Now()
			}
			f.last, f.err = time.Now(), err
		} else if err != nil && ctx.Err() == nil {
			f.checks.NoteFailure(t, err, time.Now())
		}
		return err
	}
}

// ignoreInterrupted makes a failed health check inconclusive if the machine lost its address while the
// check was in flight. Its connection then times out, although the endpoint may be healthy.
func ignoreInterrupted(checkOnce func(context.Context, probe.Target) error, addressLost func() bool) func(context.Context, probe.Target) error {
	return func(ctx context.Context, t probe.Target) error {
		lostBefore := addressLost()
		err := checkOnce(ctx, t)
		if err != nil && !lostBefore && addressLost() && !probe.IsInconclusive(err) {
			return fmt.Errorf("%w: %w", interfaces.ErrOffline, err)
		}
		return err
	}
}

// current returns the latest local error, and when the errors began; nil if they have stopped.
func (f *probeFault) current() (since time.Time, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if time.Since(f.last) > probeFaultFor {
		return time.Time{}, nil
	}
	return f.first, f.err
}
