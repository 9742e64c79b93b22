package federation

import (
	"context"
	"sync"
	"time"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/federation/state"
)

// objectRevision counts the changes of everything in the catalog except services and their health:
// objects, signers, regions, replicas and reachability. It is safe for concurrent use.
type objectRevision struct {
	watch *catalog.Watch

	mu    sync.Mutex
	count uint64
}

// current returns a number that increases after every such change.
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
	about    state.About
}

// objectTask is a task that visits all objects. It returns when it has to run again even if its
// inputs stay the same, or the zero time for never.
type objectTask func(context.Context) (deadline time.Time, err error)

// withoutDeadline adapts a task that does not depend on time.
func withoutDeadline(task func(context.Context) error) objectTask {
	return func(ctx context.Context) (time.Time, error) { return time.Time{}, task(ctx) }
}

// onChange returns a function that runs a task only if its inputs have changed, its deadline has passed, or its last run failed.
func onChange(inputs func() objectInputs, task objectTask) func(context.Context) error {
	var seen objectInputs
	var deadline time.Time
	succeeded := false
	return func(ctx context.Context) (err error) {
		current := inputs()
		if succeeded && current == seen && (deadline.IsZero() || time.Now().Before(deadline)) {
			return nil
		}
		deadline, err = task(ctx)
		seen = current
		succeeded = err == nil
		return err
	}
}
