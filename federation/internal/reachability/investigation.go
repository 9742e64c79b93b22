package reachability

import (
	"cmp"
	"context"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/source/probe"
)

const (
	// sampleSize is how many endpoints of each cluster are probed to decide whether an unreachable region is
	// out. They are chosen from sampleSets services.
	sampleSize = 5
	sampleSets = 256
	// sweepEvery is the delay between two rounds of probes of an unreachable region.
	sweepEvery = time.Second
	// sweepWidth limits the concurrent probes of one region, and sweepLimit the endpoints in one sweep. The
	// next sweep continues from there.
	sweepWidth = 128
	sweepLimit = 500
	// maxResponders is how many endpoints that answered are asked first the next time.
	maxResponders = 32
	// probeTimeout caps a health check's own timeout, which is meant for nearby probes. The time of three round trips is added,
	// for the connection, TLS and the response. A round trip counts as unknownTravelTime if it was never measured. The addition is
	// at most maxTravelTime.
	probeTimeout      = time.Second
	trips             = 3
	unknownTravelTime = 250 * time.Millisecond
	maxTravelTime     = time.Second
	// If this process was paused for more than maxPause during a round of probes, timeouts prove nothing,
	// and the round is repeated. After maxRounds rounds the last result is used. watchEvery is how often the
	// process checks for pauses.
	maxPause   = 250 * time.Millisecond
	watchEvery = 50 * time.Millisecond
	maxRounds  = 3
)

// investigation probes the endpoints of a region whose replicas are unreachable. If any endpoint answers, the region has only
// lost its control plane (ControlPlaneLost). If none does, it is Out, and gets no traffic. Silent means undecided.
type investigation struct {
	*Observer
	region string
	// remote is set if the region lies in another network.
	remote bool
	// states holds the probe results for each set, which the catalog also has.
	states map[catalog.SetKey]map[string]probe.State
	// responders are the endpoints that answered in the last sweep. The next sweep starts at next.
	responders []probe.Target
	next       int
	// localError is set when a probe fails for a reason on this machine.
	localError atomic.Bool
}

// investigate repeatedly probes a sample of the region's endpoints, to decide quickly whether the region is
// out. In between, it sweeps all endpoints to withdraw the dead ones. ctx ends when the region is back, and replicaCtx with the replica.
func (o *Observer) investigate(ctx, replicaCtx context.Context, region string) {
	q := &investigation{Observer: o, region: region, states: map[catalog.SetKey]map[string]probe.State{}}
	defer func() {
		for k := range q.states {
			o.catalog.SetProbed(k, nil)
		}
	}()
	verdict := catalog.Silent
	for {
		if reach := q.probeSample(ctx); reach != catalog.Silent && ctx.Err() == nil {
			verdict = reach
			o.decide(ctx, region, reach)
		}
		if !wait.For(ctx, sweepEvery) {
			break
		}
		q.sweep(ctx)
	}
	if verdict == catalog.ControlPlaneLost {
		q.followFailed(replicaCtx)
	}
}

// followFailed keeps the endpoints withdrawn that have failed, until they pass a probe or catalog.HealthLapse has passed.
//
// The replicas of a region that has just come back may not have checked their endpoints yet, so its records can be older than
// these probes. That does not apply to a region that was out, where the probes probably failed because of the network.
func (q *investigation) followFailed(ctx context.Context) {
	var failed []probe.Target
	for _, set := range q.checked() {
		if q.states[set.SetKey] == nil {
			continue
		}
		for _, t := range probe.Targets(set) {
			if q.states[t.Set][t.Endpoint].Health == catalog.Unhealthy && len(failed) < sweepLimit {
				failed = append(failed, t)
			}
		}
	}
	for end := time.Now().Add(catalog.HealthLapse); time.Now().Before(end) && !q.Silent(q.region); {
		withdrawn := map[catalog.SetKey]map[string]catalog.Health{}
		for _, t := range failed {
			if withdrawn[t.Set] == nil {
				withdrawn[t.Set] = map[string]catalog.Health{}
			}
			withdrawn[t.Set][t.Endpoint] = catalog.Unhealthy
		}
		for set := range q.states {
			q.catalog.SetProbed(set, withdrawn[set])
		}
		via, _ := q.chooseRoute() // direct, or through the gateways to another network; nil if there is no route
		if via == nil || len(failed) == 0 {
			return
		}
		failed = q.stillFailing(ctx, via, failed)
		if len(failed) > 0 && !wait.For(ctx, sweepEvery) {
			return
		}
	}
}

func (q *investigation) stillFailing(ctx context.Context, via *route, targets []probe.Target) (failed []probe.Target) {
	var mu sync.Mutex
	q.probeAll(ctx, via, targets, func(t probe.Target, ok bool) {
		mu.Lock()
		defer mu.Unlock()
		if !ok {
			failed = append(failed, t)
		}
	})
	return failed
}

// probeSample probes a sample of the region's endpoints to decide whether it is out. Timeouts count only if this
// process was not paused. It returns [catalog.Silent] if local errors or a failing gateway prevent a decision.
func (q *investigation) probeSample(ctx context.Context) catalog.Reach {
	for range maxRounds {
		via, verdict := q.chooseRoute()
		if via == nil {
			return verdict // without a route, the region is Out if the path to it is blocked, and otherwise undecided
		}
		stop := watchPauses(q.clock)
		q.localError.Store(false)
		answers := q.anyAnswers(ctx, via, append(q.responders, q.sample()...))
		longestPause := stop()
		if answers {
			return catalog.ControlPlaneLost
		}
		if q.localError.Load() || !via.stillWorks(ctx) {
			return catalog.Silent
		}
		if longestPause <= maxPause {
			break
		}
	}
	return catalog.Out
}

// watchPauses starts to measure pauses of this process. The returned function stops that, and returns the longest pause.
func watchPauses(clock func() time.Time) (stop func() time.Duration) {
	done, longest := make(chan struct{}), make(chan time.Duration)
	last := clock()
	go func() {
		tick := time.NewTicker(watchEvery)
		defer tick.Stop()
		var most time.Duration
		for {
			ended := false
			select {
			case <-tick.C:
			case <-done:
				ended = true
			}
			now := clock() // check at the end too, because the process may have just been paused
			most = max(most, now.Sub(last))
			last = now
			if ended {
				longest <- most
				return
			}
		}
	}()
	return func() time.Duration { close(done); return <-longest }
}

// sample chooses random endpoints of each of the region's clusters. It prefers services that have a health check.
func (q *investigation) sample() []probe.Target {
	var out []probe.Target
	r := rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64()))
	for _, cluster := range q.catalog.Exporting(q.region) {
		backends := q.backends(cluster)
		r.Shuffle(len(backends), func(i, j int) { backends[i], backends[j] = backends[j], backends[i] })
		slices.SortStableFunc(backends, func(a, b catalog.Backend) int { return cmp.Compare(isUnchecked(a), isUnchecked(b)) })
		out = append(out, probe.Sample(backends[:min(len(backends), sampleSets)], sampleSize, r)...)
	}
	return out
}

func isUnchecked(b catalog.Backend) int {
	if b.Set.Check == nil {
		return 1
	}
	return 0
}

// sweep probes the next part of the region's endpoints and tells the catalog which it found dead or alive.
func (q *investigation) sweep(ctx context.Context) {
	via, _ := q.chooseRoute()
	if via == nil {
		return
	}
	type result struct {
		target probe.Target
		ok     bool
	}
	var mu sync.Mutex
	var results []result
	batch := q.batch()
	q.probeAll(ctx, via, batch, func(t probe.Target, ok bool) {
		mu.Lock()
		defer mu.Unlock()
		results = append(results, result{t, ok})
	})
	if ctx.Err() != nil || !via.stillWorks(ctx) {
		return
	}
	q.responders = nil
	for _, r := range results {
		t, ok := r.target, r.ok
		if ok && len(q.responders) < maxResponders {
			q.responders = append(q.responders, t)
		}
		if q.states[t.Set] == nil {
			q.states[t.Set] = map[string]probe.State{}
		}
		q.states[t.Set][t.Endpoint], _ = probe.Fold(q.states[t.Set][t.Endpoint], ok, &t.Check)
	}
	q.reportSets(batch)
}

// batch returns the next endpoints that have a health check, or a sample if no endpoint has one.
func (q *investigation) batch() []probe.Target {
	out, total := q.window(q.next)
	if len(out) == 0 && q.next > 0 { // wrap around to the first endpoint
		q.next = 0
		out, total = q.window(0)
	}
	if total == 0 {
		return q.sample()
	}
	q.next += len(out)
	return out
}

// window returns up to sweepLimit checked endpoints from an offset, and their total number.
func (q *investigation) window(from int) (out []probe.Target, total int) {
	for _, set := range q.checked() {
		n := len(set.Endpoints)
		if total+n > from && len(out) < sweepLimit {
			targets := probe.Targets(set)
			targets = targets[min(max(from-total, 0), len(targets)):]
			out = append(out, targets[:min(len(targets), sweepLimit-len(out))]...)
		}
		total += n
	}
	return out, total
}

// checked returns the region's sets that have a health check which can be run from here, sorted.
func (q *investigation) checked() []*catalog.EndpointSet {
	var sets []*catalog.EndpointSet
	for _, cluster := range q.catalog.Exporting(q.region) {
		for _, b := range q.backends(cluster) {
			if isProbed(b.Set) {
				sets = append(sets, b.Set)
			}
		}
	}
	slices.SortFunc(sets, func(a, b *catalog.EndpointSet) int {
		return cmp.Or(a.Service.Compare(b.Service), strings.Compare(a.Cluster, b.Cluster))
	})
	return sets
}

// isProbed reports whether a set's endpoints can be probed. The result is the same for all of them.
func isProbed(set *catalog.EndpointSet) bool {
	one := *set
	one.Endpoints = set.Endpoints[:min(len(set.Endpoints), 1)]
	return len(probe.Targets(&one)) > 0
}

// anyAnswers reports whether any target answers. It returns at the first answer.
func (q *investigation) anyAnswers(ctx context.Context, via *route, targets []probe.Target) bool {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	answered := make(chan struct{}, 1)
	q.probeAll(ctx, via, targets, func(_ probe.Target, ok bool) {
		if ok {
			wait.Wake(answered)
			cancel()
		}
	})
	return len(answered) > 0
}

// probeAll probes the targets until ctx ends, and calls report concurrently with each result. A local error is not a result.
func (q *investigation) probeAll(ctx context.Context, via *route, targets []probe.Target, report func(probe.Target, bool)) {
	var wg sync.WaitGroup
	defer wg.Wait()
	slots := make(chan struct{}, sweepWidth)
	extra := q.extraTimeout()
	for _, t := range targets {
		select {
		case <-ctx.Done():
			return
		case slots <- struct{}{}:
		}
		wg.Go(func() {
			defer func() { <-slots }()
			t.Check.Timeout = min(t.Check.Timeout, probeTimeout) + extra
			switch err := via.once(ctx, t); {
			case ctx.Err() != nil:
			case probe.IsInconclusive(err):
				q.localError.Store(true)
				q.warn.Do(func() {
					q.log.Error("the endpoints of an unreachable region cannot be checked because of a problem on this machine; they keep their last state", "peer", q.region, "error", err)
				})
			default:
				report(t, err == nil)
			}
		})
	}
}

// extraTimeout returns the additional time that a probe of the region may take. A replica that started while
// the region was unreachable has no measurement, and uses the latency that its region published.
func (q *investigation) extraTimeout() time.Duration {
	known := q.catalog.Conditions()
	published, _ := known.DistancesFrom(known.Region)
	return min(trips*cmp.Or(q.gossip.RTTs()[q.region], published[q.region], unknownTravelTime), maxTravelTime)
}

// reportSets passes the states of the targets' sets to the catalog.
func (q *investigation) reportSets(batch []probe.Target) {
	reported := map[catalog.SetKey]bool{}
	for _, t := range batch {
		if reported[t.Set] {
			continue
		}
		reported[t.Set] = true
		health := map[string]catalog.Health{}
		for endpoint, s := range q.states[t.Set] {
			if s.Health != catalog.Unknown {
				health[endpoint] = s.Health
			}
		}
		q.catalog.SetProbed(t.Set, health)
	}
}
