package rolloutrun

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/canary"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/failover/alarms"
	"github.com/federator/federator/failover/rollout"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/federation/state"
)

// judgeEvery is how often a leader judges the steps when no object has changed.
const judgeEvery = 250 * time.Millisecond

// leader holds what the region's leader remembers between decisions.
type leader struct {
	*Runner
	alarms    *alarms.Poller
	latencies *latencies
	// silences has an entry for each open rollout that has begun its steps.
	outageTimers map[string]*outageTimer
	// prepared is when the clients are ready for the first step of the latest rollout, or zero.
	prepared time.Time
}

// Lead runs the leader's part until ctx ends.
func (r *Runner) Lead(ctx context.Context) {
	l := &leader{Runner: r, alarms: alarms.NewPoller(r.Log, "rollout", r.AlarmCredentials), outageTimers: map[string]*outageTimer{}}
	defer l.alarms.Close()
	l.latencies = newLatencies(l.alarms.Query, r.self())
	defer l.latencies.close()
	watch := r.Catalog.Watch()
	defer watch.Close()
	failures := feature.ErrorLog{Log: r.Log, Message: "could not act on a rollout; trying again"}
	feature.Loop(ctx, failures, func(ctx context.Context) (feature.Next, error) {
		start := time.Now()
		if !start.Before(l.prepared) {
			l.prepared = time.Time{}
		}
		busy, err := l.round(ctx)
		next := feature.Next{At: l.prepared, Objects: watch}
		if again := start.Add(judgeEvery); busy && (next.At.IsZero() || again.Before(next.At)) {
			next.At = again
		}
		return next, err
	})
}

// round decides once about every rollout that needs it, and reports whether any did.
func (l *leader) round(ctx context.Context) (busy bool, err error) {
	var due []*canary.View
	var errs []error
	for _, h := range l.Catalog.Rollouts() {
		errs = append(errs, l.recordActive(ctx, h))
		for _, v := range h.Rollouts {
			b := v.Ballot(l.self())
			if b.Region != "" && v.State != canary.Finished && (b.Abort == nil || rollout.NeedsRecount(v, b)) {
				due = append(due, v)
			}
		}
	}
	open := slices.DeleteFunc(slices.Clone(due), func(v *canary.View) bool { return v.State.Ended() })
	l.watchAlarms(ctx, open)
	l.latencies.watch(ctx, open)
	ended := func(id string) bool {
		return !slices.ContainsFunc(open, func(v *canary.View) bool { return v.ID == id })
	}
	maps.DeleteFunc(l.outageTimers, func(id string, _ *outageTimer) bool { return ended(id) })
	for _, v := range due {
		errs = append(errs, l.decide(ctx, v))
	}
	err = errors.Join(errs...)
	return len(due) > 0 || err != nil, err
}

// recordActive makes the result of a finished rollout permanent in this region.
func (l *leader) recordActive(ctx context.Context, h canary.History) error {
	if h.Active.Sequence == 0 {
		return nil
	}
	stored := canary.Active{}
	own := l.own(catalog.KindActiveBackend, h.Active.Service.String())
	if json.Unmarshal(own.Spec, &stored) == nil && stored.Compare(h.Active) >= 0 {
		return nil
	}
	event := "finished: " + h.Active.Backend.String() + " answers for " + h.Active.Service.String()
	return l.put(ctx, l.Region.Meta(), h.Active.Rollout, []string{event}, holding(own, h.Active))
}

// decide writes the region's next ballot for a rollout, if it changes.
func (l *leader) decide(ctx context.Context, v *canary.View) error {
	ballot := l.own(catalog.KindRolloutBallot, v.ID)
	if err := l.Region.AwaitCatalog(ctx, l.Catalog); err != nil {
		return err
	}
	h := l.Catalog.RolloutsOf(catalog.ServiceName(v.Service))
	i := slices.IndexFunc(h.Rollouts, func(other *canary.View) bool { return other.ID == v.ID })
	if i < 0 {
		return nil
	}
	v = h.Rollouts[i]
	d := rollout.Decide(l.situation(h, v, time.Now()))
	if d == nil {
		return nil
	}
	if err := l.put(ctx, l.Region.Meta(), v.ID, d.Events, holding(ballot, d.Ballot)); err != nil {
		return err
	}
	if granted := d.Ballot.Granted; !granted.Equal(v.Ballot(l.self()).Granted) {
		l.prepared = granted.Add(rollout.PrepareFor)
	}
	if before := v.Ballot(l.self()).Current(); before != nil && before.Verdict != d.Ballot.Steps[len(v.Ballot(l.self()).Steps)-1].Verdict {
		l.steps.WithLabelValues(string(d.Ballot.Current().Verdict)).Inc()
	}
	return nil
}

func (l *leader) situation(h canary.History, v *canary.View, now time.Time) rollout.Situation {
	w, b := l.world(&v.Rollout, now), v.Ballot(l.self())
	healthy, endpoints := w.Health(l.self())
	s := rollout.Situation{
		Now: now.UTC(), Region: l.self(), History: h, View: v,
		Disruption: w.Disruption(&v.Rollout, v.Without), ClosedGate: w.ClosedGate(&v.Rollout), Unhealthy: rollout.Unhealthy(v.Spec.Analysis, healthy, endpoints),
	}
	if l.pollsAlarms(v) {
		s.AlarmFailed = l.alarms.Failed(v.ID)
		for i, a := range v.Spec.Alarms {
			if !l.alarms.Passing(v.ID, i) {
				s.AlarmPending = "waiting for alarm " + a.Name + " to succeed"
			}
		}
	}
	if b.Granted.IsZero() {
		s.Objection = strings.Join(w.Check(&v.Rollout), "; ")
	}
	if b.Current() == nil {
		s.Baseline = l.baseline(v, now)
	}
	_, stable, _ := l.latencies.of(v.ID)
	if v.Spec.Latency != nil {
		s.Baseline.Latency = traffic.Duration(stable)
	}
	if b.Current() != nil {
		o := l.observe(v, now)
		o.Healthy = healthy
		o.Endpoints = endpoints
		o.Disrupted = s.Disruption != ""
		l.outageTimers[v.ID] = cmp.Or(l.outageTimers[v.ID], &outageTimer{})
		l.measureOutage(l.outageTimers[v.ID], v, &o, l.Region.About().Founded, now)
		s.Interrupted = l.outageTimers[v.ID].interrupted
		o.CanaryLatency, o.StableLatency, o.LatencyError = l.latencies.of(v.ID)
		s.Judgement = rollout.Judge(v.Spec, o)
	}
	return s
}

// pollsAlarms reports whether this region polls a rollout's alarms. The region that started the
// rollout does, or the first remaining one if operators have left that region out.
func (l *leader) pollsAlarms(v *canary.View) bool {
	candidates := append([]string{v.Region}, v.Members...)
	i := slices.IndexFunc(candidates, func(region string) bool { return !slices.Contains(v.Without, region) })
	return i >= 0 && candidates[i] == l.self()
}

func (l *leader) watchAlarms(ctx context.Context, open []*canary.View) {
	all := map[string][]catalog.Alarm{}
	for _, v := range open {
		if len(v.Spec.Alarms) > 0 && l.pollsAlarms(v) {
			all[v.ID] = v.Spec.Alarms
		}
	}
	l.alarms.Watch(ctx, all)
}

// Retire deletes the objects of rollouts that are no longer retained: the local region's, and in
// the authority region also those of removed regions. Active backends are never deleted.
func (r *Runner) Retire(ctx context.Context) error {
	about := r.Region.About()
	if !feature.MayWrite(about) {
		return nil
	}
	var errs []error
	for _, key := range retired(r.Catalog, r.self(), r.Members.Regions(), about.Authority) {
		if err := r.Region.Write(ctx, &state.PutObject{ObjectKey: key, Deleted: true}); !errors.Is(err, state.ErrNotFound) {
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}

// retired returns the objects that a region has to delete.
func retired(c *catalog.Catalog, region string, members []string, isAuthority bool) (keys []catalog.ObjectKey) {
	for _, o := range c.Objects(catalog.KindRolloutRun, catalog.KindRolloutBallot) {
		responsible := o.Version.Region == region || isAuthority && !slices.Contains(members, o.Version.Region)
		if o.Deleted || !responsible {
			continue
		}
		var of struct {
			Service  catalog.ServiceName
			Sequence uint64
		}
		if json.Unmarshal(o.Spec, &of) != nil {
			continue
		}
		if all := c.RolloutsOf(of.Service).Rollouts; len(all) > 0 && of.Sequence+canary.Retained <= all[len(all)-1].Sequence {
			keys = append(keys, o.ObjectKey)
		}
	}
	return keys
}
