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
	// InOwnRegion probes an endpoint of this replica's region. The default is the function that New got.
	InOwnRegion func(context.Context, probe.Target) error

	catalog  *catalog.Catalog
	gossip   Gossip
	once     func(context.Context, probe.Target) error
	log      *slog.Logger
	clock    func() time.Time // used to detect pauses of this process
	warn     rate.Sometimes   // limits the log lines about local errors
	sweeping chan struct{}    // has a value for each sweep in progress
	// staleClusters is what the catalog last got. Only Run uses it.
	staleClusters map[string]string

	mu             sync.Mutex
	verdicts       map[string]catalog.Reach // the state of each unreachable region
	since          map[string]time.Time
	clusters       map[string]*silentCluster     // by name
	investigations map[string]context.CancelFunc // stops the probing of such a region's endpoints
	published      catalog.Reachability
}

// New returns an observer that reports to the catalog. The function once probes an endpoint one time.
func New(c *catalog.Catalog, p Gossip, once func(context.Context, probe.Target) error, log *slog.Logger) *Observer {
	return &Observer{catalog: c, gossip: p, once: once, log: log, clock: time.Now, warn: rate.Sometimes{Interval: 10 * time.Second},
		verdicts: map[string]catalog.Reach{}, since: map[string]time.Time{}, clusters: map[string]*silentCluster{},
		investigations: map[string]context.CancelFunc{}, sweeping: make(chan struct{}, maxSweeps), InOwnRegion: once}
}

// Run watches the gossip until ctx ends, and waits for the investigations it opened.
func (o *Observer) Run(ctx context.Context) error {
	var investigations sync.WaitGroup
	defer investigations.Wait()
	for wait.Poll(ctx, 100*time.Millisecond) {
		o.catalog.Tick(time.Now()) // this loop also advances the running drills
		silent, isolated := o.gossip.Reach()
		for region, isSilent := range silent {
			if isSilent {
				o.open(ctx, region, &investigations)
			}
		}
		o.closeAnswered(silent)
		o.followClusters(ctx, silent, &investigations)
		o.publish(isolated, time.Now())
	}
	return nil
}

// open starts an investigation of an unreachable region, unless one is running.
func (o *Observer) open(replicaCtx context.Context, region string, investigations *sync.WaitGroup) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.investigations[region] != nil {
		return
	}
	ctx, cancel := context.WithCancel(replicaCtx)
	o.investigations[region] = cancel
	o.verdicts[region] = catalog.Silent
	o.since[region] = time.Now()
	o.log.Warn("the replicas of a region are unreachable; probing its endpoints", "peer", region)
	investigations.Go(func() { o.investigate(ctx, region) })
}

// Silent reports whether nothing arrives from a region.
func (o *Observer) Silent(region string) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.investigations[region] != nil
}

// Knows reports whether every region has a measured latency or has been found unreachable.
func (o *Observer) Knows(regions []string) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return !slices.ContainsFunc(regions, func(region string) bool {
		return o.published.RTT[region] == 0 && o.published.Regions[region] < catalog.ControlPlaneLost // reachable, or still being probed
	})
}

// closeAnswered ends the investigations into regions that are back.
func (o *Observer) closeAnswered(silent map[string]bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for region, cancel := range o.investigations {
		if silent[region] {
			continue
		}
		cancel()
		delete(o.investigations, region)
		delete(o.verdicts, region)
		o.since[region] = time.Now()
		o.log.Info("a region is reachable again", "peer", region)
	}
}

// publish passes the regions' states to the catalog when they or the latencies have changed.
func (o *Observer) publish(isolated bool, now time.Time) {
	o.mu.Lock()
	// Gossip reports isolation when no other region's replicas answer. This region is not isolated if their workloads still do.
	workloadsAnswer := slices.Contains(slices.Collect(maps.Values(o.verdicts)), catalog.ControlPlaneLost)
	// Nor is it isolated while a region in another network cannot be probed, because only the local gateways may be down.
	isolated = isolated && !workloadsAnswer && !mayBeAlive(o.catalog.Conditions(), o.verdicts)
	r := catalog.Reachability{Regions: maps.Clone(o.verdicts), RTT: stabilize(o.published.RTT, o.gossip.RTTs()), Isolated: isolated}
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

func (o *Observer) decide(ctx context.Context, region string, r catalog.Reach) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if ctx.Err() != nil || o.verdicts[region] == r {
		return
	}
	o.verdicts[region] = r
	o.since[region] = time.Now()
	o.log.Warn("finished probing an unreachable region", "peer", region, "reach", r)
}
