package demo

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/host/cpuwait"
)

// excuseCPUStarvation keeps "dev --story" from failing only because the machine is busy. If a step has only missed its deadline, and a
// process waited for a CPU long enough to explain the delay, it sets m.cpuWait, which lets the measurement pass.
func (m *measurement) excuseCPUStarvation(waits cpuwait.Waits) {
	if !m.onlyLate() {
		return
	}
	due := cpuwait.Due{Since: m.since, Took: m.took, Bound: m.limit}
	if due.Bound == 0 { // a timeout without a deadline is excused if half of its time was spent waiting for a CPU
		due.Bound = due.Took / 2
	}
	_, m.cpuWait = due.Late(waits)
}

// runStep runs one step of the scenario. If CPU starvation has delayed it, it waits for the federation to recover.
func (s *Story) runStep(ctx context.Context, run func(context.Context) error, awaitRecovery func(context.Context) bool) error {
	first := len(s.measurements)
	if err := run(ctx); err != nil {
		return err
	}
	if slices.ContainsFunc(s.measurements[first:], func(m measurement) bool { return m.cpuWait > 0 }) {
		awaitRecovery(ctx) // a failure is added to s.measurements
	}
	return cmp.Or(ctx.Err(), failures(s.measurements[first:]))
}

// describeCPUShortage returns a sentence without its end if a process waited for a CPU during most of a slow start, and else "".
func describeCPUShortage(waited, took time.Duration) string {
	if took < 30*time.Second || 2*waited < took {
		return ""
	}
	return fmt.Sprintf("This machine has too little free CPU: a process of the demo waited for a CPU during %s of %s. "+
		"Stop other work, such as a build or tests, or raise the CPU limit", brief.About(waited), brief.About(took))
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

// until returns m with its duration measured up to now.
func (m measurement) until(now time.Time) measurement {
	m.took = now.Sub(m.since)
	return m
}
