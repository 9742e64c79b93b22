// Package reachability probes the endpoints of the regions and clusters whose replicas are unreachable. It decides whether such a
// region is out, and withdraws the endpoints that fail. It also tracks the latencies to other regions.
package reachability

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/source/probe"
)

// Gossip provides the results of failure detection: which regions are unreachable, whether all are, and their round-trip times.
type Gossip interface {
	Reach() (silent map[string]bool, isolated bool)
	RTTs() map[string]time.Duration
}

// Observer decides the state of regions whose replicas are unreachable. Their workloads may still be running, so it probes them.
type Observer struct {
	// Tunnels leads to the regions of other networks. Set it before Run.
	Tunnels Tunnels
	// SilentClusters returns the region of each cluster that has no reachable replica. It may be nil. Set it before Run.
	SilentClusters func() map[string]string
	// Changed signals that the results of Gossip or SilentClusters have changed. It has a buffer of one, and may be replaced before Run.
	Changed chan struct{}
	// InOwnRegion probes an endpoint of this replica's region. The default is the function that New got.
	InOwnRegion func(context.Context, probe.Target) error

	catalog  *catalog.Catalog
	gossip   Gossip
	once     func(context.Context, probe.Target) error
	log      *slog.Logger
	warn     rate.Sometimes // limits the log lines about local errors
	sweeping chan struct{}  // has a value for each sweep in progress
	// staleClusters is what the catalog last got. Only Run uses it.
	staleClusters map[string]string

	mu        sync.Mutex
	verdicts  map[string]catalog.Reach // the state of each unreachable region
	since     map[string]time.Time
	clusters  map[string]*silentCluster // by name
	published catalog.Reachability
}

// New returns an observer that reports to the catalog. The function once probes an endpoint one time.
func New(c *catalog.Catalog, p Gossip, once func(context.Context, probe.Target) error, log *slog.Logger) *Observer {
	return &Observer{
		Changed:     make(chan struct{}, 1),
		InOwnRegion: once,
		catalog:     c,
		gossip:      p,
		once:        once,
		log:         log,
		warn:        rate.Sometimes{Interval: 10 * time.Second},
		sweeping:    make(chan struct{}, maxSweeps),
		verdicts:    map[string]catalog.Reach{},
		since:       map[string]time.Time{},
		clusters:    map[string]*silentCluster{},
	}
}

// Run follows the gossip and the sweeps until ctx ends. It also looks once a second, because clusters come and go.
func (o *Observer) Run(ctx context.Context) error {
	var sweeps sync.WaitGroup
	defer sweeps.Wait()
	for {
		silent, isolated := o.gossip.Reach()
		o.followClusters(ctx, silent, &sweeps)
		o.judge(silent)
		o.publish(isolated, time.Now())
		select {
		case <-ctx.Done():
			return nil
		case <-o.Changed:
		case <-wait.NextPoll(ctx, time.Second):
		}
	}
}

// judge updates the verdicts on the silent regions, and drops those on the regions that are back.
func (o *Observer) judge(silent map[string]bool) {
	found := map[string]catalog.Reach{}
	for region, isSilent := range silent {
		if isSilent {
			found[region] = o.sweptReach(region)
		}
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	for region := range o.verdicts {
		if !silent[region] {
			delete(o.verdicts, region)
			o.since[region] = time.Now()
			o.log.Info("a region is reachable again", "peer", region)
		}
	}
	for region, reach := range found {
		switch before, known := o.verdicts[region]; {
		case !known:
			o.log.Warn("the replicas of a region are unreachable; probing its endpoints", "peer", region)
		case reach == before || reach == catalog.Silent:
			continue
		}
		if reach != catalog.Silent {
			o.log.Warn("finished probing an unreachable region", "peer", region, "reach", reach)
		}
		o.verdicts[region] = reach
		o.since[region] = time.Now()
	}
}

// Silent reports whether nothing arrives from a region.
func (o *Observer) Silent(region string) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	_, isSilent := o.verdicts[region]
	return isSilent
}

// Knows reports whether every region has a measured latency or has been found unreachable.
func (o *Observer) Knows(regions []string) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return !slices.ContainsFunc(regions, func(region string) bool {
		return o.published.RTT[region] == 0 && o.published.Regions[region] < catalog.ControlPlaneLost // reachable, or still being probed
	})
}

// publish passes the regions' states to the catalog when they or the latencies have changed.
func (o *Observer) publish(isolated bool, now time.Time) {
	o.mu.Lock()
	regions := maps.Clone(o.verdicts)
	// Gossip reports isolation when no other region's replicas answer. This region is not isolated if their workloads still do, which
	// is unknown until their first probes have ended. Meanwhile no region is out either, because the fault may be here.
	if isolated && !o.published.Isolated && o.awaitsFirstSweep() {
		isolated = false
		for region, reach := range regions {
			if reach == catalog.Out && o.published.Regions[region] != catalog.Out {
				regions[region] = catalog.Silent
			}
		}
	}
	workloadsAnswer := slices.Contains(slices.Collect(maps.Values(regions)), catalog.ControlPlaneLost)
	// Nor is it isolated while a region in another network cannot be probed, because only the local gateways may be down.
	isolated = isolated && !workloadsAnswer && !mayBeAlive(o.catalog.Conditions(), regions)
	r := catalog.Reachability{Regions: regions, RTT: stabilize(o.published.RTT, o.gossip.RTTs()), Isolated: isolated}
	same := r.Isolated == o.published.Isolated && maps.Equal(r.Regions, o.published.Regions) && maps.Equal(r.RTT, o.published.RTT)
	o.published = r
	o.mu.Unlock()
	if !same {
		o.catalog.SetReachability(r, now)
	}
}

// Since returns when a region entered its current state.
func (o *Observer) Since(region string) time.Time {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.since[region]
}
