package reachability

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/wait"
)

// maxSweeps limits the clusters whose endpoints are being probed at one moment.
const maxSweeps = 16

// silentCluster is a cluster whose endpoints this replica probes, because its replicas or all of its region's are unreachable.
type silentCluster struct {
	region string
	since  time.Time
	stop   context.CancelFunc
	// reach is the verdict of the sweeps: ControlPlaneLost while an endpoint answers, Out while none does, and Silent until that is known.
	reach catalog.Reach
	// answering is how many endpoints pass their probes.
	answering int
	// wasSwept is true once a sweep has ended, and hasResults once one has reached a result.
	wasSwept, hasResults bool
}

// followClusters starts and stops the sweeps of clusters, and tells the catalog which clusters are stale.
func (o *Observer) followClusters(replicaCtx context.Context, silentRegions map[string]bool, sweeps *sync.WaitGroup) {
	regionOf := map[string]string{}
	if o.SilentClusters != nil {
		regionOf = o.SilentClusters()
	}
	if !maps.Equal(regionOf, o.staleClusters) {
		o.staleClusters = maps.Clone(regionOf)
		o.catalog.SetSilentClusters(regionOf)
	}
	for region, silent := range silentRegions {
		if silent {
			for _, cluster := range o.catalog.Exporting(region) {
				regionOf[cluster] = region
			}
		}
	}

	o.mu.Lock()
	defer o.mu.Unlock()
	for name, c := range o.clusters {
		if regionOf[name] != c.region {
			c.stop()
			delete(o.clusters, name)
		}
	}
	for name, region := range regionOf {
		if o.clusters[name] != nil {
			continue
		}
		ctx, stop := context.WithCancel(replicaCtx)
		o.clusters[name] = &silentCluster{region: region, since: time.Now(), stop: stop, reach: catalog.Silent}
		sweeps.Go(func() { o.sweepCluster(ctx, replicaCtx, region, name) })
	}
}

func (o *Observer) isSwept(cluster string) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.clusters[cluster] != nil
}

// HasSwept reports whether an unreachable cluster's endpoints have had their first probes.
func (o *Observer) HasSwept(cluster string) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.clusters[cluster] != nil && o.clusters[cluster].hasResults
}

// noteSweep records the result of a sweep, unless the cluster has come back meanwhile. reach is Silent if the sweep proves nothing.
func (o *Observer) noteSweep(ctx context.Context, cluster string, reach catalog.Reach, f *findings) {
	o.mu.Lock()
	defer o.mu.Unlock()
	c := o.clusters[cluster]
	if c == nil || ctx.Err() != nil {
		return
	}
	c.answering = f.answering()
	c.hasResults = f.states != nil
	if !c.wasSwept || reach != catalog.Silent && reach != c.reach {
		c.wasSwept = true
		c.reach = reach
		wait.Wake(o.Changed)
	}
}

// awaitsFirstSweep reports whether a silent region has a cluster that has not been probed yet. The caller holds the lock.
func (o *Observer) awaitsFirstSweep() bool {
	for _, c := range o.clusters {
		// A sweep may have ended since the verdicts were updated.
		if o.verdicts[c.region] == catalog.Silent && (!c.wasSwept || c.reach == catalog.ControlPlaneLost) {
			return true
		}
	}
	return false
}

// sweptReach returns the verdict on a silent region. One endpoint that answers keeps it from being out. Silent means undecided.
func (o *Observer) sweptReach(region string) catalog.Reach {
	var all []catalog.Reach
	o.mu.Lock()
	for _, c := range o.clusters {
		if c.region == region {
			all = append(all, c.reach)
		}
	}
	o.mu.Unlock()
	if len(all) == 0 { // there is nothing to probe
		if via, reach := (&prober{Observer: o, region: region}).chooseRoute(); via == nil {
			return reach
		}
	}
	for _, reach := range []catalog.Reach{catalog.ControlPlaneLost, catalog.Silent} {
		if slices.Contains(all, reach) {
			return reach
		}
	}
	return catalog.Out
}

// Answering returns how many endpoints of an unreachable region have answered this replica's probes.
func (o *Observer) Answering(region string) (n int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, c := range o.clusters {
		if c.region == region {
			n += c.answering
		}
	}
	return n
}
