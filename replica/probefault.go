package replica

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/federator/federator/internal/host/interfaces"
	"github.com/federator/federator/replica/diagnose"
	"github.com/federator/federator/source/probe"
)

// probeFaultRetention is how long "federator check" keeps reporting a health check that could not run.
const probeFaultRetention = 30 * time.Second

// checkFunc makes one health check of an endpoint.
type checkFunc = func(context.Context, probe.Target) error

// probeFault records, for "federator check", when health checks fail because of this machine, for example because it is offline.
type probeFault struct {
	mu          sync.Mutex
	first, last time.Time // of the current series of such failures
	err         error
	checks      diagnose.HealthChecks // the other failures, which the endpoints caused
}

// watch wraps checkOnce, and records its errors.
func (f *probeFault) watch(checkOnce checkFunc) checkFunc {
	return func(ctx context.Context, t probe.Target) error {
		err := checkOnce(ctx, t)
		if probe.IsInconclusive(err) {
			f.mu.Lock()
			defer f.mu.Unlock()
			if time.Since(f.last) > probeFaultRetention {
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
func ignoreInterrupted(checkOnce checkFunc, addressLost func() bool) checkFunc {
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
	if time.Since(f.last) > probeFaultRetention {
		return time.Time{}, nil
	}
	return f.first, f.err
}
