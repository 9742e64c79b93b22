package rolloutrun

import (
	"time"

	"github.com/federator/federator/catalog/policy/canary"
	"github.com/federator/federator/failover/rollout"
	"github.com/federator/federator/signals/loadreport"
)

const (
	// pausedAfter is a time between two judgements after which the leader must have been paused or stuck.
	pausedAfter = 5 * time.Second
	// confirmedFor is how long one report confirms a silence. It allows for a report that is late or lost.
	confirmedFor = 2 * heardWithin
)

// outageTimer is what the leader remembers about the reports that a step lacks.
//
// A new version that refuses connections has no reports, because gRPC does not report calls that reach no
// endpoint. So is a good one whose clients have lost their replica. Any silence holds a step. It fails a step
// only for as long as clients confirm it, by reporting that they have had no answer.
type outageTimer struct {
	step     int
	judgedAt time.Time
	// since is when the new version last answered, and quietSince when clients began to confirm its silence.
	since, quietSince time.Time
	// downSince is when the new version last had a healthy endpoint.
	downSince time.Time
	// piledSince is when requests began to pile up.
	piledSince time.Time
	// interrupted is [rollout.Situation.Interrupted].
	interrupted time.Time
}

// measureOutage adds to an observation how long the new version has been without answers, down or overrun. It updates s.
// founded is when the region was founded.
func (r *Runner) measureOutage(s *outageTimer, v *canary.View, o *rollout.Observation, founded, now time.Time) {
	step := v.Ballot(r.self()).Current()
	if s.step == step.Number && now.Sub(s.judgedAt) > pausedAfter {
		r.Load.Interrupt(now)
		s.step = 0
	}
	recovering := r.Load.Recovering(founded, now)
	if s.step != step.Number {
		*s = outageTimer{step: step.Number, since: now, quietSince: now, downSince: now, piledSince: now}
		if recovering {
			s.interrupted = now // the step's earlier reports may be lost
		}
	}
	s.judgedAt = now
	recent := r.reports(v, now.Add(-heardWithin))
	answered := len(recent.Canary) > 0
	confirmed := r.missed(v, now.Add(-confirmedFor)) > 0
	if o.Disrupted || answered {
		s.since = now
	}
	if o.Disrupted || answered || !confirmed {
		s.quietSince = now
	}
	// A replica that was emptied or restored knows no endpoints until their sources have published them again.
	unpublished := o.Endpoints == 0 && r.Load.Restarted(founded) && now.Sub(r.Load.Began()) < loadreport.ReconnectWithin
	if o.Disrupted || o.Healthy > 0 || unpublished {
		s.downSince = now
	}
	if o.Disrupted || recovering && !answered && !confirmed && len(recent.Stable) == 0 {
		s.interrupted = now
	}
	o.UnansweredFor = now.Sub(s.since)
	o.QuietFor = now.Sub(s.quietSince)
	o.DownFor = now.Sub(s.downSince)
	o.Missed = r.missed(v, s.quietSince)
	o.BaselineLost = r.Load.Restarted(founded) && step.Started.Sub(r.Load.Began()) < loadreport.ReconnectWithin
	if o.Disrupted || !rollout.PiledUp(v.Spec.Analysis, *o) {
		s.piledSince = now
	}
	o.PiledUpFor = now.Sub(s.piledSince)
}
