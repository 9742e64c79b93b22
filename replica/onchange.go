package replica

import (
	"context"
	"sync"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/state"
)

// objectRevision lets the leader skip its tasks on stored objects, such as routes, while nothing changes. It counts the changes
// of objects, signers, regions, replicas and reachability, but not of services and their health. It is safe for concurrent use.
type objectRevision struct {
	watch *catalog.Watch

	mu    sync.Mutex
	count uint64
}

func (r *objectRevision) current() uint64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	select {
	case <-r.watch.Changed():
		if ch := r.watch.Take(); ch.All || ch.Conditions {
			r.count++
		}
	default:
	}
	return r.count
}

// objectInputs summarizes what the leader's tasks on objects depend on, apart from time.
type objectInputs struct {
	revision uint64
	about    state.About // the region's metadata, such as its epoch
}

// objectTask is a task that visits all objects. It returns the time at which it has to run again even if its
// inputs stay the same, or the zero time for never.
type objectTask func(context.Context) (deadline time.Time, err error)

// withoutDeadline adapts a task that does not depend on time.
func withoutDeadline(task func(context.Context) error) objectTask {
	return func(ctx context.Context) (time.Time, error) { return time.Time{}, task(ctx) }
}

// onChange returns a function that runs a task only if its inputs have changed, its deadline has passed, or its last run failed.
func onChange(inputs func() objectInputs, task objectTask) func(context.Context) error {
	var previous objectInputs
	var deadline time.Time
	succeeded := false
	return func(ctx context.Context) (err error) {
		current := inputs()
		due := !deadline.IsZero() && !time.Now().Before(deadline)
		if succeeded && current == previous && !due {
			return nil
		}
		deadline, err = task(ctx)
		previous = current
		succeeded = err == nil
		return err
	}
}
