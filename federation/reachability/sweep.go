package reachability

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/publiczone"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/source/probe"
)

// A silent region is out unless one of its endpoints answers. That one may be a managed database that has outlived all of the
// region's machines. Sweeps therefore probe every endpoint, and withdraw those that fail, whatever the verdict on the region is.
// Each cluster is swept by itself, so the same code serves for a cluster that is lost in a region that survives.

const (
	// sweepEvery is the least interval between two rounds of probes of an unreachable region.
	sweepEvery = time.Second
	// sweepWidth limits the concurrent probes of one round, and sweepLimit the endpoints in one sweep.
	sweepWidth = 128
	sweepLimit = 500
)

// connect stands in for the health check of a set that has none.
var connect = catalog.Check{Kind: catalog.CheckTCP, Timeout: time.Second, HealthyThreshold: 1, UnhealthyThreshold: 2}

// result is the outcome of one probe.
type result struct {
	probe.Target
	// ok is true if it has passed, and unreached if it got no connection.
	ok, unreached bool
	// zone and wasAvailable describe the endpoint, as its own cluster last reported it.
	zone         string
	wasAvailable bool
}

// sweeper probes the endpoints of one cluster.
type sweeper struct {
	prober
	cluster  string
	findings findings
	// reported has the sets whose health the catalog has got from this sweeper.
	reported map[catalog.SetKey]bool
	queue    queue
}

func (o *Observer) newSweeper(region, cluster string) *sweeper {
	return &sweeper{prober: prober{Observer: o, region: region}, cluster: cluster,
		reported: map[catalog.SetKey]bool{}, queue: newQueue()}
}

// sweepCluster sweeps a cluster until ctx ends, which it does when the cluster is back. replicaCtx ends with the replica.
func (o *Observer) sweepCluster(ctx, replicaCtx context.Context, region, cluster string) {
	q := o.newSweeper(region, cluster)
	for _, b := range q.swept() { // an earlier sweeper may still withdraw some of them, and leaves the sets to this one
		q.reported[b.Set.SetKey] = true
	}
	for ctx.Err() == nil {
		began := time.Now()
		q.sweep(ctx)
		wait.For(ctx, sweepEvery-time.Since(began))
	}
	if q.findings.answering() > 0 {
		q.followFailed(replicaCtx)
	}
	for set := range q.reported {
		if !o.isSwept(cluster) || o.catalog.Set(region, set) == nil {
			o.catalog.SetProbed(set, nil)
		}
	}
}

// sweep probes the next part of the cluster's endpoints, and tells the catalog which it found dead or alive.
func (q *sweeper) sweep(ctx context.Context) {
	size, release := q.admit(ctx)
	defer release()
	via, reach := q.chooseRoute()
	if via == nil {
		q.noteSweep(ctx, q.cluster, reach, &q.findings)
		return
	}
	q.localError.Store(false)
	batch, zoneSizes := q.queue.next(q.swept(), size)
	var checked, unchecked []candidate
	wasReached := map[probe.Key]bool{}
	for _, c := range batch {
		before, known := q.findings.states[c.set.SetKey][c.endpoint().ID]
		c.isNew = !known
		wasReached[c.key()] = c.wasAvailable && !before.unreached
		if c.set.Check != nil {
			checked = append(checked, c)
		} else {
			unchecked = append(unchecked, c)
		}
	}
	// A result must not wait for other probes: a check may have a long timeout, and a firewall often lets only health checks through.
	arriving := q.collect(ctx, via, checked, unchecked)
	var results []result
	valid := true
	for more := true; more; {
		var some []result
		some, more = gather(arriving)
		valid = valid && q.record(ctx, via, some)
		results = append(results, some...)
	}
	if !valid {
		q.noteSweep(ctx, q.cluster, catalog.Silent, &q.findings)
		return
	}

	zonesChanged := q.findings.judge(results, zoneSizes)
	switch {
	case q.findings.answering() > 0 && slices.ContainsFunc(results, func(r result) bool { return r.ok }):
		reach = catalog.ControlPlaneLost
	case q.findings.answering() == 0 && !q.localError.Load():
		reach = catalog.Out
	}
	q.noteSweep(ctx, q.cluster, reach, &q.findings) // first, because a large cluster has thousands of sets to report
	if zonesChanged {
		for _, b := range q.swept() {
			q.report(b.Set)
		}
	}
	for _, c := range batch {
		e := c.endpoint()
		found := q.findings.states[c.set.SetKey][e.ID]
		zoneFails := q.findings.failing[e.Zone]
		switch {
		case !zoneFails && wasReached[c.key()] && found.unreached:
			q.queue.noteFailure(e)
		case zoneFails && found.Health == catalog.Healthy && (zonesChanged || found.unreached):
			// It may have answered just before its zone failed, and would get traffic for a whole round.
			q.queue.probeNext(c.key())
		}
	}
}

// admit waits until the sweep may begin, and returns how many endpoints it probes. The first sweep decides the verdict, so it is one
// wave of probes and never waits: while too many others run, it takes only a sample.
func (q *sweeper) admit(ctx context.Context) (size int, release func()) {
	release = func() { <-q.sweeping }
	if q.queue.sweeps == 0 {
		select {
		case q.sweeping <- struct{}{}:
			return sweepWidth, release
		default:
			return minSample, func() {}
		}
	}
	select {
	case q.sweeping <- struct{}{}:
		return sweepLimit, release
	case <-ctx.Done():
		return 0, func() {}
	}
}

// record adds results to the findings, and reports their sets. It returns false if the results prove nothing.
func (q *sweeper) record(ctx context.Context, via *route, results []result) bool {
	if ctx.Err() != nil || len(results) > 0 && !via.stillWorks(ctx) {
		return false
	}
	q.findings.add(results)
	done := map[catalog.SetKey]bool{}
	for _, r := range results {
		if set := q.catalog.Set(q.region, r.Set); set != nil && !done[r.Set] {
			done[r.Set] = true
			q.report(set)
		}
	}
	return true
}

// gatherFor is how long a result waits for others, so that a large set is not reported again for each of its endpoints.
const gatherFor = 50 * time.Millisecond

// gather returns the next results, and whether more may follow.
func gather(arriving <-chan result) (results []result, more bool) {
	var enough <-chan time.Time
	for {
		select {
		case <-enough:
			return results, true
		case r, open := <-arriving:
			if !open {
				return results, false
			}
			if results == nil {
				enough = time.After(gatherFor)
			}
			results = append(results, r)
		}
	}
}

// collect probes the batches side by side. The caller must read the results until the channel is closed.
func (q *sweeper) collect(ctx context.Context, via *route, batches ...[]candidate) <-chan result {
	results := make(chan result, sweepLimit)
	var probing sync.WaitGroup
	for _, batch := range batches {
		probing.Go(func() { q.probeBatch(ctx, via, batch, results) })
	}
	go func() {
		probing.Wait()
		close(results)
	}()
	return results
}

func (q *sweeper) probeBatch(ctx context.Context, via *route, batch []candidate, results chan<- result) {
	var targets []probe.Target
	byKey := map[probe.Key]candidate{}
	for _, c := range batch {
		targets = append(targets, targetOf(c.set, c.index)...)
		byKey[c.key()] = c
	}
	once := func(ctx context.Context, t probe.Target) error {
		if byKey[t.Key].isNew && t.Check.UnhealthyThreshold > 1 {
			return askTwice(ctx, via, t)
		}
		return via.once(ctx, t)
	}
	q.probeAll(ctx, &route{once: once}, targets, func(t probe.Target, err error) {
		c := byKey[t.Key]
		results <- result{Target: t, ok: err == nil, unreached: !probe.HasConnected(err), zone: c.endpoint().Zone, wasAvailable: c.wasAvailable}
	})
}

// secondAttemptAfter is when [askTwice] repeats a probe that has no result yet.
const secondAttemptAfter = 250 * time.Millisecond

// askTwice makes a probe fail only if a second attempt fails too. A sweep acts on an endpoint's first result, and one lost packet must
// not withdraw an endpoint that its owner would keep.
func askTwice(ctx context.Context, via *route, t probe.Target) error {
	ctx, cancel := context.WithCancel(ctx)
	var attempts sync.WaitGroup
	defer attempts.Wait()
	defer cancel()
	results := make(chan error, 2)
	attempt := func() { results <- via.once(ctx, t) }
	attempts.Go(attempt)
	select {
	case err := <-results:
		return err
	case <-time.After(secondAttemptAfter):
	}
	attempts.Go(attempt)
	if err := <-results; err == nil {
		return nil
	}
	return <-results
}

// report passes the health of a set's endpoints to the catalog, and remembers to take it back.
func (q *sweeper) report(set *catalog.EndpointSet) {
	q.reported[set.SetKey] = true
	q.catalog.SetProbed(set.SetKey, q.findings.healthOf(set))
}

// targetOf returns the target for endpoint i of a set, or none if the set has no TCP port.
func targetOf(set *catalog.EndpointSet, i int) []probe.Target {
	one := *set
	one.Endpoints = set.Endpoints[i : i+1]
	one.Check = cmp.Or(set.Check, &connect)
	return probe.Targets(&one)
}

// swept returns the cluster's sets. It leaves out the gateways of public host names, which package publicdns probes.
func (q *sweeper) swept() []catalog.Backend {
	return slices.DeleteFunc(q.backends(q.cluster), func(b catalog.Backend) bool { return b.Set.Source == publiczone.Source })
}

// followFailed keeps the endpoints withdrawn that have failed their health check, until they pass a probe or catalog.HealthLapse has passed.
//
// The replicas of a cluster that has just come back may not have checked their endpoints yet, so its records can be older than
// these probes. That does not apply if no endpoint answered, because the probes then probably failed because of the network.
func (q *sweeper) followFailed(ctx context.Context) {
	var failed []candidate
	for _, b := range q.swept() {
		if b.Set.Check == nil { // its source knows better than a connection, which a firewall may block
			continue
		}
		for i := range b.Set.Endpoints {
			if q.findings.states[b.Set.SetKey][b.Set.Endpoints[i].ID].Health == catalog.Unhealthy && len(failed) < sweepLimit {
				failed = append(failed, candidate{set: b.Set, index: i})
			}
		}
	}
	for end := time.Now().Add(catalog.HealthLapse); time.Now().Before(end) && !q.isSwept(q.cluster); {
		withdrawn := map[catalog.SetKey]map[string]catalog.Health{}
		for _, c := range failed {
			t := c.key()
			if withdrawn[t.Set] == nil {
				withdrawn[t.Set] = map[string]catalog.Health{}
			}
			withdrawn[t.Set][t.Endpoint] = catalog.Unhealthy
		}
		for set := range q.reported {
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

func (q *sweeper) stillFailing(ctx context.Context, via *route, batch []candidate) []candidate {
	fails := map[probe.Key]bool{}
	for r := range q.collect(ctx, via, batch) {
		fails[r.Key] = !r.ok
	}
	return slices.DeleteFunc(batch, func(c candidate) bool { return !fails[c.key()] })
}
