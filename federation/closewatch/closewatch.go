// Package closewatch watches the regions that this replica sends traffic to, and reacts to their silence before there is a verdict.
//
// An answer names an endpoint of another region only on recent evidence, and the less an action costs, the sooner it is taken. A
// watched region gets twenty heartbeats a second. One missing reply is a doubt: DNS answers that name the region wait, and some of
// the endpoints in use are probed. A wrong doubt only delays a lookup. If those endpoints refuse, or nothing answers for 1.2 s
// or more, a detour sends the traffic to the next locality. A wrong detour costs some calls a longer way, and leaves no trace. Only
// the verdict of package reachability, which needs certainty, starts ramps and failback holds. A detour lasts until the region answers
// or has that verdict. Around a path that flaps it lasts until the path is steady, and package failback reports it.
//
// [verdict.Watch] has the thresholds. This package does the I/O.
package closewatch

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/source/probe"
)

// Heartbeats is the failure detection of package gossip.
type Heartbeats interface {
	// Beat sends a heartbeat to a region. Its reply must be passed to [Watcher.Replied].
	Beat(region string)
	// Refused notes that an endpoint in use has refused a connection that it used to accept.
	Refused(region string)
	// Unheard returns for how long no replica of the local region has heard from each other region.
	Unheard() map[string]time.Duration
}

// Watcher watches regions. Set its fields before Run; the other methods may be called earlier.
type Watcher struct {
	Catalog    *catalog.Catalog
	Heartbeats Heartbeats
	// Probe makes one probe of an endpoint in a region.
	Probe func(ctx context.Context, region string, t probe.Target) error
	// HasSubscribers reports whether clients get endpoints without asking each time, as kube-proxy and Envoy do.
	HasSubscribers func() bool
	// Forewarn, if set, is called with some services in use when a further silence of Lead would detour them. It must not block.
	Forewarn func([]catalog.ServiceName)
	Lead     time.Duration
	Log      *slog.Logger

	started chan struct{} // signals that a region wants to be watched
	watched atomic.Int32  // the number of regions that are
	stages  *prometheus.CounterVec

	mu      sync.Mutex
	regions map[string]*Region
	detours map[string]detour
}

// detour is the detour around one region. The zero value means that there is none.
type detour struct {
	catalog.Detour
	// unheard are the other regions that have not answered since the doubt began.
	unheard []string
}

// New returns a Watcher that registers its metrics with r, unless that is nil.
func New(r prometheus.Registerer) *Watcher {
	w := &Watcher{
		started: make(chan struct{}, 1),
		regions: map[string]*Region{},
		detours: map[string]detour{},
		stages: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "federator_region_reactions_total",
			Help: "Doubts and detours that the silence of a region in use has begun.",
		}, []string{"region", "reaction"}),
	}
	if r != nil {
		r.MustRegister(w.stages)
	}
	return w
}

// Region returns the state of a region's watch, which does not begin until [Region.Use] is called.
func (w *Watcher) Region(name string) *Region {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.regions[name] == nil {
		w.regions[name] = newRegion(w, name)
	}
	return w.regions[name]
}

// Replied notes that a region has answered a heartbeat.
func (w *Watcher) Replied(region string) { wait.Wake(w.Region(region).replied) }

// StreamBroke notes that the replication stream from a region has failed.
func (w *Watcher) StreamBroke(region string) { wait.Wake(w.Region(region).broke) }

// Run watches the regions in use until ctx ends.
func (w *Watcher) Run(ctx context.Context) error {
	var running sync.WaitGroup
	defer running.Wait()
	running.Go(func() { w.followSubscribers(ctx) })
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-w.started:
		}
		w.mu.Lock()
		for _, r := range w.regions {
			if len(r.used) > 0 && r.hasGoroutine.CompareAndSwap(false, true) {
				running.Go(func() { r.run(ctx) })
			}
		}
		w.mu.Unlock()
	}
}

// setDetour begins, updates or ends the detour around a region.
func (w *Watcher) setDetour(region string, d detour) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.detours, region)
	if d.Around {
		w.detours[region] = d
	}
	var all map[string]catalog.Detour
	if len(w.detours) > 0 {
		all = map[string]catalog.Detour{}
	}
	for _, d := range w.detours {
		for _, other := range d.unheard {
			all[other] = catalog.Detour{}
		}
	}
	for name, d := range w.detours {
		all[name] = d.Detour
	}
	w.Catalog.SetDetours(all)
}
