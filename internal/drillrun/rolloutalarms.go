package drillrun

import (
	"context"
	"log/slog"

	"github.com/federator/federator/federation/catalog"
)

// RolloutAlarms polls the alarms of rollouts in the same way as those of drills.
type RolloutAlarms struct{ alarms *alarms }

// NewRolloutAlarms returns a poller. The caller must close it.
func NewRolloutAlarms(log *slog.Logger) RolloutAlarms {
	a := newAlarms(log)
	a.subject = "rollout"
	return RolloutAlarms{a}
}

// WithCredentials makes the poller read a file of credentials. Call it before the first poll.
func (r RolloutAlarms) WithCredentials(file string) RolloutAlarms {
	r.alarms.credentials = file
	return r
}

// Watch polls the alarms of these rollouts from now on, and stops polling all others.
func (r RolloutAlarms) Watch(ctx context.Context, byRollout map[string][]catalog.Alarm) {
	r.alarms.watch(ctx, byRollout)
}

// Failed describes an alarm of the rollout that has failed permanently, or returns "".
func (r RolloutAlarms) Failed(rollout string) string { return r.alarms.failing(rollout) }

// Passing reports whether the last poll of an alarm succeeded.
func (r RolloutAlarms) Passing(rollout string, index int) bool {
	r.alarms.mu.Lock()
	defer r.alarms.mu.Unlock()
	return r.alarms.passing[rollout][index]
}

// Query returns the single value of a Prometheus query.
func (r RolloutAlarms) Query(ctx context.Context, prometheus, query string) (float64, error) {
	return r.alarms.fetch(ctx, catalog.Alarm{Prometheus: prometheus, Query: query})
}

// Close stops polling, and waits for the goroutines.
func (r RolloutAlarms) Close() { r.alarms.close() }
