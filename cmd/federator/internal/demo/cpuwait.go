package demo

import (
	"context"
	"slices"
	"time"

	"github.com/federator/federator/internal/host/cpuwait"
)

// judge sets f.waited if CPU starvation can explain a missed deadline. A delay longer than the
// longest wait for a CPU remains a failure.
func (f *measurement) judge(waits cpuwait.Waits) {
	if !f.slow() {
		return
	}
	due := cpuwait.Due{Since: f.since, Took: f.took, Bound: f.bound}
	if due.Bound == 0 { // a timeout expired
		due.Bound = due.Took / 2
	}
	_, f.waited = due.Late(waits)
}

// runStep runs one step. After an excused delay, it waits for the federation to recover.
func (s *Story) runStep(ctx context.Context, run func(context.Context) error, heal func(context.Context) bool) error {
	first := len(s.measurements)
	if err := run(ctx); err != nil {
		return err
	}
	if slices.ContainsFunc(s.measurements[first:], func(f measurement) bool { return f.waited > 0 }) {
		heal(ctx) // heal records its own failure
	}
	return firstError(ctx.Err(), failures(s.measurements[first:]))
}

// firstError returns the first error that is not nil.
func firstError(errs ...error) error {
	for _, err := range errs {
		if err != nil {
			return err
		}
	}
	return nil
}

// runningProcesses returns the names of the running processes by PID, for [cpuwait.Keep].
func (l *Lab) runningProcesses() map[int]string {
	l.mu.Lock()
	defer l.mu.Unlock()
	found := map[int]string{}
	for name, p := range l.processes {
		if p.Running() {
			found[p.pid()] = name
		}
	}
	return found
}

// until returns f with its duration measured up to now.
func (f measurement) until(now time.Time) measurement {
	f.took = now.Sub(f.since)
	return f
}
