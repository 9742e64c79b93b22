package leases

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"net/netip"
	"slices"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/federation/limits"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/machine/lease"
	"github.com/federator/federator/machine/rescue"
	"github.com/federator/federator/peering/machinetoken"
	"github.com/federator/federator/source"
	"github.com/federator/federator/source/probe"
	"github.com/federator/federator/source/setmerge"
)

// The pause between two updates batches the changes. Raft stores a changed service whole, so the pause grows with its size.
// It also grows with each new endpoint after the first, because many of them mean that more are about to come.
const (
	minBatchPause    = 20 * time.Millisecond
	maxBatchPause    = 400 * time.Millisecond
	pausePerEndpoint = 40 * time.Microsecond
	pausePerArrival  = 4 * time.Millisecond
)

// batchPause returns the pause after an update. endpoints counts all those of its services, and arrivals the new ones.
func batchPause(endpoints, arrivals int) time.Duration {
	further := max(arrivals-1, 0)
	return min(minBatchPause+time.Duration(endpoints)*pausePerEndpoint+time.Duration(further)*pausePerArrival, maxBatchPause)
}

// Tokens decides about machines. Its errors are those of package enroll. With a context that has ended, it uses only local state.
type Tokens interface {
	Authenticate(ctx context.Context, proof machinetoken.Proof, challenge []byte) (machinetoken.Grant, error)
	CheckToken(ctx context.Context, id string) error
}

// Config holds the dependencies of a keeper.
type Config struct {
	Self    catalog.Replica
	Catalog *catalog.Catalog
	Tokens  Tokens
	// Owner returns the name of the local cluster's health owner.
	Owner     func() string
	HasLeader func() bool
	// CatchUp waits until the catalog has all changes that the region has committed.
	CatchUp func(context.Context) error
	Probe   func(context.Context, probe.Target) error
	// Raft stores which services have lost their last endpoint. It may be nil.
	Raft feature.Raft
	// AllKnowDoubts reports whether every replica can read that an endpoint accepts no connections. It may be nil.
	AllKnowDoubts func() bool
	// Crashed is told of each endpoint that ends without a clean stop. It must not block, and may be nil.
	Crashed func(set catalog.SetKey, id string, address netip.Addr)
	// TTL is that of the replica's DNS answers.
	TTL time.Duration
	Log *slog.Logger
}

// Keeper serves the machines of a region, and is the source of their endpoints on the health owner.
type Keeper struct {
	Config
	started    time.Time
	refusalLog rate.Sometimes
	watchers   watchers

	mu sync.Mutex
	// table is nil unless [Keeper.Run] runs. wake tells that it has changes to pass on.
	table  *table
	wake   chan struct{}
	counts counts
	// stranded is the last result of [rescue.Stranded].
	stranded map[netip.AddrPort]rescue.State
}

// New returns a keeper that redirects all machines until [Keeper.Run] is called.
func New(c Config) *Keeper {
	return &Keeper{
		Config:     c,
		started:    time.Now(),
		refusalLog: rate.Sometimes{First: 10, Interval: 10 * time.Second},
		watchers:   watchers{sessions: map[*session]bool{}, arrived: make(chan struct{}, 1)},
		wake:       make(chan struct{}, 1),
		counts:     counts{ended: map[string]uint64{}},
	}
}

// Run implements [source.Source] for one tenure of this replica as the health owner. It reports nothing, and
// does no work at rest, until the cluster has a machine.
func (k *Keeper) Run(ctx context.Context, out func(source.Update)) error {
	watch := k.Catalog.Watch()
	defer watch.Close()
	t := k.open()
	defer k.close()
	var running sync.WaitGroup
	defer running.Wait()
	prober := k.newProber(t)
	start := sync.OnceFunc(func() {
		running.Go(func() { _ = prober.Run(ctx) })
		running.Go(func() {
			k.complete(ctx, t)
			k.recordLosses(ctx, t)
		})
		running.Go(func() { k.followTokens(ctx, t) })
	})
	clock := wait.ClockOf(ctx)
	defer clock.Watch(wait.IdleStep)()
	var sweep, batch <-chan time.Time
	var paused time.Duration // the clock's total at the last sweep
	inUse := false
	size := 0 // of the table at the last update
	for {
		var updates []source.Update
		var endpoints int
		k.mu.Lock()
		if batch == nil && len(t.changedServices) > 0 {
			updates, endpoints = t.updates(time.Now())
			batch = time.After(batchPause(endpoints, max(t.size-size, 0)))
			size = t.size
		}
		t.report()
		stop, targets, known := t.probes()
		if !inUse {
			paused = clock.Paused()
		}
		inUse = len(t.services)+len(t.clients) > 0
		k.mu.Unlock()
		for _, u := range updates {
			out(u)
		}
		if len(stop) > 0 {
			prober.Update(stop, nil, nil)
			prober.Update(nil, targets, func(key probe.Key) catalog.Health { return known[key] })
		}
		if inUse && sweep == nil {
			start()
			sweep = wait.NextPoll(ctx, sweepEvery)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-k.wake:
		case <-batch:
			batch = nil
		case <-watch.Changed():
			changes := watch.Take()
			k.change(func(now time.Time) { k.follow(t, changes, now) })
		case <-sweep:
			sweep = nil
			hasLeader := k.HasLeader()
			replicas := k.addresses(k.Self.Cluster)
			k.change(func(now time.Time) {
				before := paused
				paused = clock.Paused()
				t.sweep(now, paused-before, hasLeader, replicas)
			})
		}
	}
}

// change runs a change of the table under the lock.
func (k *Keeper) change(do func(now time.Time)) {
	k.mu.Lock()
	defer k.mu.Unlock()
	do(time.Now())
}

// changeAndWake is like change, for other goroutines than that of Run.
func (k *Keeper) changeAndWake(do func(now time.Time)) {
	k.change(do)
	wait.Wake(k.wake)
}

// open starts a tenure with the endpoints that are published.
func (k *Keeper) open() *table {
	published := func(name catalog.ServiceName) (catalog.Backend, bool) {
		return k.Catalog.Part(k.Self.Region, k.setKey(name))
	}
	t := newTable(k.Self.Cluster, published, k.Log, &k.counts)
	t.crashed = k.Crashed
	t.allKnowDoubts = k.AllKnowDoubts
	t.hasAlternative = func(name catalog.ServiceName) bool { // a split moves the clients of one version to the others
		return slices.ContainsFunc(append(k.Catalog.RoutedTo(name), name), func(called catalog.ServiceName) bool {
			s := k.Catalog.Service(called)
			return s != nil && servesElsewhere(s)
		})
	}
	t.mayGrow = func(isNewService bool) error {
		growth := limits.Size{Endpoints: 1}
		if isNewService {
			growth.Services = 1
		}
		return limits.SizeOf(k.Catalog).Check(growth)
	}
	k.change(func(now time.Time) {
		k.follow(t, catalog.Changes{All: true}, now)
		k.table = t
	})
	return t
}

// close ends a tenure, and sends the machines on.
func (k *Keeper) close() {
	last := k.redirect(k.Self.Cluster)
	k.change(func(time.Time) {
		for c := range k.table.clients {
			c.send(last)
		}
		clear(k.table.clients)
		k.table = nil
	})
}

func (k *Keeper) setKey(name catalog.ServiceName) catalog.SetKey {
	return catalog.SetKey{Cluster: k.Self.Cluster, Service: name}
}

// follow applies changes of the catalog.
func (k *Keeper) follow(t *table, changes catalog.Changes, now time.Time) {
	adopt := func(set *catalog.EndpointSet) {
		if set != nil && setmerge.HasOrigins(set) {
			t.forgetEmpty(t.service(set.Service, now))
		}
	}
	if changes.All {
		for _, s := range t.services {
			t.observe(s, now)
		}
		if !t.complete {
			for _, b := range k.Catalog.Published(k.Self.Region, k.Self.Cluster) {
				adopt(b.Set)
			}
		}
		return
	}
	for _, name := range changes.Services {
		if s := t.services[name]; s != nil {
			t.observe(s, now)
		} else if !t.complete {
			adopt(k.Catalog.Set(k.Self.Region, k.setKey(name)))
		}
	}
}

// catchUpTimeout limits one attempt to catch up with the leader.
const catchUpTimeout = 5 * time.Second

// complete waits until the table has every endpoint that an earlier owner has published. Until then, the publisher removes none.
//
// A new owner's catalog may lag behind Raft. If the table counted as complete at once, the publisher would delete the
// endpoints that were registered last. After catching up, every service is reported again, so that the removals that were
// held back take effect.
func (k *Keeper) complete(ctx context.Context, t *table) {
	for {
		attempt, cancel := context.WithTimeout(ctx, catchUpTimeout)
		err := k.CatchUp(attempt)
		cancel()
		if err == nil {
			break
		}
		if !wait.For(ctx, sweepEvery) {
			return
		}
	}
	k.changeAndWake(func(now time.Time) {
		k.follow(t, catalog.Changes{All: true}, now)
		t.complete = true
		for _, s := range t.services {
			t.changedServices[s] = struct{}{}
		}
	})
}

func (k *Keeper) newProber(t *table) *probe.Prober {
	return probe.New(probe.Options{
		Once:       k.Probe,
		QuietStart: true,
		Log:        k.Log,
		Rand:       rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64())),
		Flip: func(f probe.Flip) {
			endpoint, _ := netip.ParseAddrPort(f.Endpoint) // table.probes wrote it
			key := lease.Key{Service: f.Set.Service, Endpoint: endpoint}
			k.changeAndWake(func(now time.Time) { t.probed(key, f.Err, now) })
		},
	})
}
