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

// One endpoint that answers shows only that a region is not out. It may be a managed database that has outlived all of the
// region's machines. Sweeps therefore probe every endpoint, and withdraw those that fail, whatever the verdict on the region is.
// Each cluster is swept by itself, so the same code serves for a cluster that is lost in a region that survives.

const (
	// sweepEvery is the least interval between two rounds of probes of an unreachable region.
	sweepEvery = time.Second
	// sweepWidth limits the concurrent probes of one round, and sweepLimit the endpoints in one sweep.
	sweepWidth = 128
	sweepLimit = 500
	// maxResponders is how many endpoints that answered are asked first the next time.
	maxResponders = 32
)

// connect stands in for the health check of a set that has none.
var connect = catalog.Check{Kind: catalog.CheckTCP, Timeout: time.Second, HealthyThreshold: 1, UnhealthyThreshold: 2}

// result is the outcome of one probe.
type result struct {
	probe.Target
	ok bool
}

// sweeper probes the endpoints of one cluster.
type sweeper struct {
	investigation
	cluster  string
	findings findings
	// reported has the sets whose health the catalog has got from this sweeper.
	reported map[catalog.SetKey]bool
	sweeps   int // the number of sweeps so far
}

func (o *Observer) newSweeper(region, cluster string) *sweeper {
	return &sweeper{investigation: investigation{Observer: o, region: region}, cluster: cluster, reported: map[catalog.SetKey]bool{}}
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
	select {
	case <-ctx.Done():
		return
	case q.sweeping <- struct{}{}:
		defer func() { <-q.sweeping }()
	}
	via, _ := q.chooseRoute()
	if via == nil {
		return
	}
	var checked, unchecked []probe.Target
	for _, t := range q.batch() {
		if set := q.catalog.Set(q.region, t.Set); set != nil && set.Check != nil {
			checked = append(checked, t)
		} else {
			unchecked = append(unchecked, t)
		}
	}
	// A firewall often lets only health checks through. Their results must not wait until the other probes have timed out.
	connected := make(chan []result, 1)
	go func() { connected <- q.collect(ctx, via, unchecked) }()
	first := q.collect(ctx, via, checked)
	valid := q.record(ctx, via, first)
	second := <-connected
	if !valid || !q.record(ctx, via, second) {
		return
	}

	results := append(first, second...)
	wasFailing := q.findings.failing
	q.findings.judge(results)
	if q.findings.failing != wasFailing {
		for _, b := range q.swept() {
			q.report(b.Set)
		}
	}
	var responders []probe.Target
	for _, r := range results {
		if r.ok && len(responders) < maxResponders {
			responders = append(responders, r.Target)
		}
	}
	q.noteAnswers(ctx, q.cluster, q.findings.answering(), responders)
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

// collect probes the targets, and returns the results in any order.
func (q *sweeper) collect(ctx context.Context, via *route, targets []probe.Target) (results []result) {
	var mu sync.Mutex
	q.probeAll(ctx, via, targets, func(t probe.Target, ok bool) {
		mu.Lock()
		defer mu.Unlock()
		results = append(results, result{t, ok})
	})
	return results
}

// report passes the health of a set's endpoints to the catalog, and remembers to take it back.
func (q *sweeper) report(set *catalog.EndpointSet) {
	q.reported[set.SetKey] = true
	q.catalog.SetProbed(set.SetKey, q.findings.healthOf(set))
}

// batch returns the endpoints for the next sweep. Of a cluster with n times sweepLimit endpoints it takes every nth, so that each
// batch is a fair sample of the cluster, and n batches cover it. It leaves out the endpoints that their source has closed.
func (q *sweeper) batch() (targets []probe.Target) {
	backends := q.swept()
	total := 0
	for _, b := range backends {
		total += len(b.Set.Endpoints)
	}
	stride := max(1, (total+sweepLimit-1)/sweepLimit)
	next := q.sweeps % stride
	q.sweeps++
	for _, b := range backends {
		for ; next < len(b.Set.Endpoints); next += stride {
			if !b.Closed(next) {
				targets = append(targets, targetOf(b.Set, next)...)
			}
		}
		next -= len(b.Set.Endpoints)
	}
	return targets
}

// targetOf returns the target for endpoint i of a set, or none if the set has no TCP port.
func targetOf(set *catalog.EndpointSet, i int) []probe.Target {
	one := *set
	one.Endpoints = set.Endpoints[i : i+1]
	one.Check = cmp.Or(set.Check, &connect)
	return probe.Targets(&one)
}

// swept returns the cluster's sets in a fixed order. It leaves out the gateways of public host names, which package publicdns probes.
func (q *sweeper) swept() []catalog.Backend {
	all := slices.DeleteFunc(q.backends(q.cluster), func(b catalog.Backend) bool { return b.Set.Source == publiczone.Source })
	slices.SortFunc(all, func(a, b catalog.Backend) int { return a.Set.Service.Compare(b.Set.Service) })
	return all
}

// followFailed keeps the endpoints withdrawn that have failed their health check, until they pass a probe or catalog.HealthLapse has passed.
//
// The replicas of a cluster that has just come back may not have checked their endpoints yet, so its records can be older than
// these probes. That does not apply if no endpoint answered, because the probes then probably failed because of the network.
func (q *sweeper) followFailed(ctx context.Context) {
	var failed []probe.Target
	for _, b := range q.swept() {
		if b.Set.Check == nil { // its source knows better than a connection, which a firewall may block
			continue
		}
		for i := range b.Set.Endpoints {
			if q.findings.states[b.Set.SetKey][b.Set.Endpoints[i].ID].Health == catalog.Unhealthy && len(failed) < sweepLimit {
				failed = append(failed, targetOf(b.Set, i)...)
			}
		}
	}
	for end := time.Now().Add(catalog.HealthLapse); time.Now().Before(end) && !q.isSwept(q.cluster); {
		withdrawn := map[catalog.SetKey]map[string]catalog.Health{}
		for _, t := range failed {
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

func (q *sweeper) stillFailing(ctx context.Context, via *route, targets []probe.Target) (failed []probe.Target) {
	for _, r := range q.collect(ctx, via, targets) {
		if !r.ok {
			failed = append(failed, r.Target)
		}
	}
	return failed
}
