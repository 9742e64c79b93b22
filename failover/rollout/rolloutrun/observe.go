package rolloutrun

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/canary"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/failover/rollout"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/signals"
	"github.com/federator/federator/signals/loadreport"
)

const (
	// reportDelay is how long after a request its report may arrive.
	reportDelay = 2 * time.Second
	// heardWithin is how old the last report may be of a version that still answers.
	heardWithin = reportDelay + time.Second
	// waitingWithin is how long a report of unanswered requests counts.
	waitingWithin = 15 * time.Second
	// baselineFactor is how many times the minimum number of requests a baseline should have.
	baselineFactor = 20
	// latencyEvery is how often the latency query runs.
	latencyEvery = 2 * time.Second
)

// reports returns what this region's clients have reported about both versions since a time.
// Outside a rollout, clients report the stable version under the service's own name.
func (r *Runner) reports(v *canary.View, since time.Time) (out rollout.Reports) {
	return r.byVersion(v, func(service catalog.ServiceName) loadreport.Usage {
		return r.Load.Read(loadreport.Query{Service: service, Since: since})
	})
}

// calledAs returns the services whose requests a rollout moves: its own, and those whose routes lead to it.
func (r *Runner) calledAs(ro *canary.Rollout) []catalog.ServiceName {
	name := catalog.ServiceName(ro.Service)
	return append(r.Catalog.RoutedTo(name), name)
}

// byVersion divides the rows of this region's clients between both versions.
func (r *Runner) byVersion(v *canary.View, read func(catalog.ServiceName) loadreport.Usage) (out rollout.Reports) {
	for _, service := range r.calledAs(&v.Rollout) {
		usage := read(service)
		out.Period = max(0, usage.To.Sub(usage.From))
		for _, row := range usage.Rows {
			switch version := traffic.Name(row.Version); {
			case row.ClientRegion != r.self() || !row.Kind.CallsFederation():
			case version == v.To():
				out.Canary = append(out.Canary, row)
			case version == v.From || version == v.Service:
				out.Stable = append(out.Stable, row)
			}
		}
	}
	return out
}

// golden returns the golden signals that this region's Envoys have reported for both versions since a time.
func (r *Runner) golden(v *canary.View, since time.Time) (out rollout.Golden) {
	for _, service := range r.calledAs(&v.Rollout) {
		for _, row := range r.Load.ReadGolden(loadreport.Query{Service: service, Since: since}).Rows {
			switch version := traffic.Name(row.Version); {
			case row.ClientRegion != r.self() || row.Kind != signals.Federated || row.Locality.Region == "":
			case version == v.To():
				out.Canary = append(out.Canary, row)
			case version == v.From || version == v.Service:
				out.Stable = append(out.Stable, row)
			}
		}
	}
	return out
}

// waiting returns how many requests to each version have no answer yet. Clients report that every second. It is
// the peak of the last seconds, so that a late report does not pass for an answer.
func (r *Runner) waiting(v *canary.View, now time.Time) (next, stable uint64) {
	for since := now.Add(-waitingWithin); since.Before(now); since = since.Add(time.Second) {
		second := r.byVersion(v, func(service catalog.ServiceName) loadreport.Usage {
			return r.Load.Signals(loadreport.Waiting, loadreport.Query{Service: service, Since: since, Until: since.Add(time.Second)})
		})
		next, stable = max(next, second.Canary.Total().Requests), max(stable, second.Stable.Total().Requests)
	}
	return next, stable
}

// missed returns how many requests the connected clients that have had no answer since a time would usually have sent.
func (r *Runner) missed(v *canary.View, since time.Time) (requests float64) {
	for _, service := range r.calledAs(&v.Rollout) {
		all := r.Load.Signals(loadreport.Quiet, loadreport.Query{Service: service, Since: since}).Rows
		own := all.Where(func(k loadreport.Key) bool { return k.ClientRegion == r.self() })
		requests += float64(own.Total().Requests) / loadreport.QuietScale
	}
	return requests
}

// baseline measures the stable version before a rollout, over the shortest period that suffices.
func (r *Runner) baseline(v *canary.View, now time.Time) (m canary.Measurement) {
	switched := stableSince(r.Catalog.RolloutsOf(catalog.ServiceName(v.Service)), r.self())
	enough := uint64(v.Spec.Analysis.MinRequests)
	for _, period := range []time.Duration{time.Minute, 10 * time.Minute, loadreport.Retention} {
		since := slices.MaxFunc([]time.Time{switched, now.Add(-period)}, time.Time.Compare)
		reports, golden := r.reports(v, since), r.golden(v, since)
		if v.To() == v.Service {
			reports.Stable = append(reports.Stable, reports.Canary...)
			golden.Stable = append(golden.Stable, golden.Canary...)
		}
		reports.Canary = nil
		recentRate := m.PerSecond
		_, m = reports.Measure(enough)
		m.PerSecond = cmp.Or(recentRate, m.PerSecond) // a longer period would hide traffic that has just begun
		m.P99 = rollout.P99(golden.Stable, enough)
		m.RejectedRate, m.RejectedSamples = rollout.RejectedShare(golden.Stable, enough)
		if m.Requests >= baselineFactor*enough {
			break
		}
	}
	next, stable := r.waiting(v, now)
	m.Waiting = next + stable // the new version has no traffic yet, unless it has the name under which the stable one is reported
	return m
}

// stableSince returns since when a region's reports under the service's own name have all been
// about the version that is stable now.
func stableSince(h canary.History, region string) (since time.Time) {
	for _, v := range h.Rollouts {
		switch step := v.Ballot(region).Current(); {
		case v.State == canary.Finished && step != nil && step.Percent == 100:
			since = step.Started.Add(reportDelay)
		case v.State == canary.Finished, v.State.Ended() && step != nil && v.To() == v.Service:
			since = v.Ended().Add(reportDelay)
		}
	}
	return since
}

// observe reads the reports of this region's current step.
func (r *Runner) observe(v *canary.View, now time.Time) rollout.Observation {
	b := v.Ballot(r.self())
	step := b.Current()
	interval := time.Duration(v.Spec.Interval)
	since, timedSince := step.Started, step.Started
	if v.To() == v.Service && len(b.Steps) == 1 { // earlier reports under this name are about the stable version
		since = since.Add(reportDelay)
		timedSince = since.Add(signals.ReportInterval)
	}
	o := rollout.Observation{Now: now.UTC(), Percent: step.Percent, Elapsed: now.Sub(step.Started), Baseline: b.Baseline, Step: r.reports(v, since)}
	if now.Sub(since) > interval {
		o.Recent = r.reports(v, now.Add(-interval))
	}
	if now.Sub(timedSince) > interval {
		o.RecentGolden = r.golden(v, now.Add(-interval))
	}
	o.CanaryWaiting, o.StableWaiting = r.waiting(v, now)
	if v.To() == v.Service { // the streams from before the rollout are reported under the new version's name
		earlier := min(o.CanaryWaiting, b.Baseline.Waiting)
		o.CanaryWaiting -= earlier
		o.StableWaiting += earlier
	}
	o.Golden = r.golden(v, timedSince)
	for _, earlier := range b.Steps[:len(b.Steps)-1] {
		o.EarlierP99 = max(o.EarlierP99, time.Duration(earlier.Evidence.Canary.P99))
	}
	return o
}

// latencies runs the latency queries of open rollouts in the background.
type latencies struct {
	query  func(ctx context.Context, prometheus, query string) (float64, error)
	region string

	work    sync.WaitGroup
	mu      sync.Mutex
	watched map[string]*latency
}

// latency is the latest result for one rollout.
type latency struct {
	cancel       context.CancelFunc
	next, stable time.Duration
	problem      string
}

func newLatencies(query func(context.Context, string, string) (float64, error), region string) *latencies {
	return &latencies{query: query, region: region, watched: map[string]*latency{}}
}

// watch polls for these rollouts from now on, and stops polling for all others.
func (l *latencies) watch(ctx context.Context, open []*canary.View) {
	l.mu.Lock()
	defer l.mu.Unlock()
	maps.DeleteFunc(l.watched, func(id string, one *latency) bool {
		ended := !slices.ContainsFunc(open, func(v *canary.View) bool { return v.ID == id })
		if ended {
			one.cancel()
		}
		return ended
	})
	for _, v := range open {
		if v.Spec.Latency != nil && l.watched[v.ID] == nil {
			ctx, cancel := context.WithCancel(ctx)
			one := &latency{cancel: cancel, problem: "the latency query has not answered yet"}
			l.watched[v.ID] = one
			l.work.Go(func() { l.poll(ctx, v, one) })
		}
	}
}

func (l *latencies) poll(ctx context.Context, v *canary.View, into *latency) {
	for {
		var problem string
		ask := func(version traffic.Name) time.Duration {
			seconds, err := l.query(ctx, v.Spec.Latency.Prometheus, v.Spec.Latency.For(version, l.region))
			if err == nil && !(seconds >= 0 && seconds < 1e6) {
				err = fmt.Errorf("expected a number of seconds, found %g", seconds)
			}
			if err != nil {
				problem = fmt.Sprintf("the latency query for %s failed: %v", version, err)
				return 0
			}
			return max(time.Microsecond, time.Duration(seconds*float64(time.Second)))
		}
		stable, next := ask(v.From), ask(v.To())
		l.mu.Lock()
		into.next = next
		into.stable = stable
		into.problem = problem
		l.mu.Unlock()
		if !wait.For(ctx, latencyEvery) {
			return
		}
	}
}

func (l *latencies) of(id string) (next, stable time.Duration, problem string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if one := l.watched[id]; one != nil {
		return one.next, one.stable, one.problem
	}
	return 0, 0, ""
}

func (l *latencies) close() {
	l.watch(context.Background(), nil)
	l.work.Wait()
}
