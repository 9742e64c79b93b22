// Package publisher publishes the services of the local cluster and their health. One replica of each
// cluster, the owner, does this. It writes the services from its sources to the region's Raft log. It sends
// each health change by gossip immediately, and writes it to Raft shortly afterwards.
package publisher

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/defaultcheckpb"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/source"
	"github.com/federator/federator/source/probe"
	"github.com/federator/federator/source/setmerge"
)

const (
	// maxSetEndpoints limits the endpoints of one service in one cluster.
	maxSetEndpoints = setmerge.MaxEndpoints
	// takeoverAfter is how long a region must have no leader, and the owner must be unreachable, before
	// another replica takes over.
	takeoverAfter  = 2 * time.Second
	ownershipEvery = 200 * time.Millisecond
	// verifyEvery is how often the services whose health changed are compared with the sources and
	// the prober again. That repairs a change that the catalog rejected, or that expired.
	verifyEvery = 30 * time.Second
)

// Ledger is the publisher's durable storage, which is the region's Raft log.
type Ledger interface {
	// PutSets replaces sets of the cluster that came from a source, as its owner in the given tenure.
	PutSets(ctx context.Context, cluster, origin string, tenure uint64, c source.Changes) error
	// ReplaceSets is like PutSets, but its upserts also replace the sets of the other sources that can share a service.
	ReplaceSets(ctx context.Context, cluster, origin string, tenure uint64, c source.Changes) error
	// FoldHealth makes health changes up to a version durable.
	FoldHealth(ctx context.Context, cluster string, upTo catalog.HealthVersion, changes []catalog.HealthChange) error
	// DescribeCluster records the client networks and the state of the source.
	DescribeCluster(ctx context.Context, cluster string, tenure uint64, prefixes []catalog.ClientPrefix,
		sourceError string, staleSince time.Time) error
	// Audit adds an entry about the cluster to the audit trail.
	Audit(ctx context.Context, action, cluster, detail string) error
}

// Broadcaster spreads health by gossip.
type Broadcaster interface {
	BroadcastHealth(catalog.HealthDelta)
	BroadcastResync(cluster string, upTo catalog.HealthVersion)
}

// Publisher publishes the local cluster while this replica owns it. It writes the sources' services to Raft,
// probes the endpoints, and gossips every health change.
type Publisher struct {
	Config
	prober        *probe.Prober
	defaultProber *probe.Prober // see defaultcheck.go
	defaultChecks *defaultChecker
	wake          chan struct{}
	resyncHeld    chan struct{} // signals that the rate limit has delayed a resync

	// Only [Publisher.Run] uses this group of fields.
	candidate      ownership // the last result of [currentOwner], which may not be in effect yet
	candidateSince time.Time
	lastFoldError  string    // kept so that a repeated error is logged once
	endMachines    func()    // stops the source of the machines; nil unless it runs
	relearnUntil   time.Time // the deadline of [Publisher.isRelearningHealth]
	// mayBeStale is true while the catalog may still be the copy from before a restart. Nothing is written meanwhile,
	// because a write that is computed from that copy could bring back removed endpoints.
	mayBeStale bool

	filling     atomic.Bool // see [Publisher.IsFilling]
	tellsDoubts atomic.Bool // the last result of [Config.AllKnowDoubts]

	mu         sync.Mutex
	owned      ownership // the current owner, which may be another replica
	isOwner    bool
	epoch      uint64
	seq        uint64                                  // of the last health change; its version also has epoch and owned.tenure
	probing    map[catalog.SetKey]*catalog.EndpointSet // the sets that the prober was last given
	backlog    scope                                   // the services whose published state may differ from the sources
	unverified scope                                   // the services whose health has changed since the last verify
	gossiped   gossipState
	shrunk     formerSizes
	machines   *Feed // nil unless this replica is the owner
}

// Config holds the dependencies of a publisher.
type Config struct {
	Self    catalog.Replica
	Catalog *catalog.Catalog
	Ledger  Ledger
	Gossip  Broadcaster
	Feeds   []*Feed // the sources of the cluster, each with a distinct origin
	// Machines is the source of registered endpoints, or nil. It runs once for each tenure in which this replica is the owner.
	Machines source.Source
	// DefaultCheckNetworks are those in which a listed endpoint without a health check gets the default one.
	DefaultCheckNetworks []netip.Prefix
	// AskOthers has the cluster's other replicas repeat a default check; see [AskCluster]. The opinion of one that does not answer is nil.
	AskOthers func(context.Context, *defaultcheckpb.RepeatRequest) []*defaultcheckpb.Opinion
	// AllKnowDoubts reports whether all replicas of the federation can read what [Publisher.encode] publishes. nil stands for true.
	AllKnowDoubts func() bool
	// MergeKubernetes lets a Kubernetes export add its endpoints to the file's service of the same name.
	MergeKubernetes bool
	// Alive reports whether another replica in the region is alive, HaveLeader whether Raft can move the lease.
	Alive      func(name string) bool
	HaveLeader func() bool
	// HearsNoReplica reports whether no other replica of any region answers.
	HearsNoReplica func() bool
	// CatchUp waits until the catalog has all changes that the region has committed. It is nil if the
	// catalog starts empty.
	CatchUp func(context.Context) error
	Log     *slog.Logger
}

// New returns a publisher that calls probeOnce for each health check of an endpoint.
func New(c Config, probeOnce func(context.Context, probe.Target) error, metrics prometheus.Registerer) *Publisher {
	p := &Publisher{Config: c, wake: make(chan struct{}, 1), probing: map[catalog.SetKey]*catalog.EndpointSet{}, shrunk: formerSizes{}}
	p.resyncHeld = make(chan struct{}, 1)
	p.mayBeStale = c.CatchUp != nil
	p.tellsDoubts.Store(c.AllKnowDoubts == nil)
	flip := func(f probe.Flip) {
		if h, ok := p.encode(p.set(f.Set.Service), f.Health); ok {
			p.emit([]catalog.HealthChange{{Service: f.Set.Service, Endpoint: f.Endpoint, Health: h}})
		}
	}
	probeOnce = p.unlessCutOff(probeOnce)
	random := func() *rand.Rand { return rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64())) }
	p.prober = probe.New(probe.Options{Once: probeOnce, Flip: flip, Rand: random(), Log: p.Log, Metrics: metrics})
	p.defaultChecks = &defaultChecker{Publisher: p, once: probeOnce, states: map[probe.Target]*defaultState{}}
	p.defaultProber = probe.New(probe.Options{
		Once: p.defaultChecks.check, PerSecond: defaultChecksPerSecond, QuietStart: true, Flip: flip, Rand: random(), Log: p.Log,
	})
	return p
}

// Run works until ctx ends.
func (p *Publisher) Run(ctx context.Context) error {
	var wg sync.WaitGroup
	defer wg.Wait()
	defer p.stopMachines()
	for _, f := range p.Feeds {
		wg.Go(func() {
			if err := f.Source.Run(ctx, func(u source.Update) { p.handleUpdate(f, u) }); err != nil {
				p.Log.Error("a source failed permanently", "cluster", p.Self.Cluster, "source", f.Origin, "error", err)
			}
		})
	}
	wg.Go(func() { _ = p.prober.Run(ctx) })
	wg.Go(func() { _ = p.defaultProber.Run(ctx) })
	wg.Go(func() { p.defaultChecks.prove(ctx) })
	wg.Go(func() { p.sendPendingResync(ctx) })
	watch := p.Catalog.Watch()
	defer watch.Close()
	ownerDue := wait.NextPoll(ctx, ownershipEvery)
	foldDue := wait.NextPoll(ctx, foldEvery)
	verifyDue := wait.NextPoll(ctx, verifyEvery)
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-watch.Changed():
			if in := p.affectedServices(watch.Take()); !in.empty() {
				p.compare(ctx, in)
			}
		case <-p.wake:
			p.reconcile(ctx)
		case <-ownerDue:
			ownerDue = wait.NextPoll(ctx, ownershipEvery)
			if p.updateOwner() {
				p.followReleases()
				p.followMachines(ctx)
				p.compare(ctx, everything())
			}
		case <-foldDue:
			foldDue = wait.NextPoll(ctx, foldEvery)
			p.followReleases()
			p.fold(ctx)      // writes the gossiped health changes to Raft
			p.reconcile(ctx) // retry the writes that have failed
		case <-verifyDue:
			verifyDue = wait.NextPoll(ctx, verifyEvery)
			p.verify(ctx)
		}
	}
}

// verify compares the services whose health has changed since its last call.
func (p *Publisher) verify(ctx context.Context) {
	p.mu.Lock()
	in := p.unverified
	p.unverified = scope{}
	p.shrunk.forgetExpired(time.Now())
	p.mu.Unlock()
	if !in.empty() {
		p.compare(ctx, in)
	}
}

// compare brings the services in scope up to date: it updates the probes, gossips the health that the catalog lacks, and writes
// the sets that differ. An endpoint's health may have changed while its set was being written.
func (p *Publisher) compare(ctx context.Context, in scope) {
	p.retarget(in)
	p.emitKnownHealth(in)
	p.enqueue(in)
	p.reconcile(ctx)
}

// affectedServices returns the local services whose sets a catalog change affects, so that health changes and other
// clusters cost nothing here. A set that a source has and the catalog lacks may have been written and deleted
// since the last call. Services whose health alone changed are left to [Publisher.verify].
func (p *Publisher) affectedServices(ch catalog.Changes) scope {
	p.mu.Lock()
	owner, probing := p.isOwner, p.probing
	var updates []*source.Update
	for _, f := range p.allFeeds() {
		if f.latest != nil {
			updates = append(updates, f.latest)
		}
	}
	p.mu.Unlock()
	switch {
	case !owner:
		return scope{}
	case ch.All:
		return everything()
	}
	var in, healthOnly scope
	for _, name := range ch.Services {
		set := p.set(name)
		missing := set == nil && slices.ContainsFunc(updates, func(u *source.Update) bool {
			_, ok := source.Find(u.Sets, name)
			return ok
		})
		if missing || set != probing[p.key(name)] {
			in.include(name)
		} else if set != nil {
			healthOnly.include(name)
		}
	}
	p.mu.Lock()
	p.unverified.add(healthOnly)
	p.mu.Unlock()
	return in
}

func (p *Publisher) key(name catalog.ServiceName) catalog.SetKey {
	return catalog.SetKey{Cluster: p.Self.Cluster, Service: name}
}

// set returns the local cluster's part of a service; nil if it has none.
func (p *Publisher) set(name catalog.ServiceName) *catalog.EndpointSet {
	return p.Catalog.Set(p.Self.Region, p.key(name))
}

// handleUpdate stores the newest update of a source, and gossips its health changes immediately. They must not wait
// for Raft, which may have no leader. reconcile handles the rest.
func (p *Publisher) handleUpdate(f *Feed, u source.Update) {
	p.mu.Lock()
	changed := f.store(&u)
	p.backlog.add(changed.services)
	changes := p.healthChangesIn(f, changed.healthChanged)
	assigned := p.assignVersions(changes)
	p.mu.Unlock()
	if assigned {
		p.broadcast(changes)
	}
	if changed.needsReconcile {
		p.reconcileSoon()
	}
}

func (p *Publisher) reconcileSoon() {
	wait.Wake(p.wake)
}

// healthChangesIn returns a source's health changes in these sets. The caller must hold the lock until they have
// versions, or they could overwrite a newer update.
func (p *Publisher) healthChangesIn(f *Feed, sets []*catalog.EndpointSet) []catalog.HealthChange {
	var changes []catalog.HealthChange
	for _, reported := range sets {
		if b, ok := p.Catalog.Part(p.Self.Region, reported.SetKey); ok {
			if tellsStartingFromFailed(reported) {
				reported = p.shrunk.withLosses(reported, &b, time.Now())
			}
			changes = append(changes, healthChanges(f.Origin, reported, &b)...)
		}
	}
	return changes
}

// IsEmpty reports whether all sources were read and have no services.
func (p *Publisher) IsEmpty() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return !slices.ContainsFunc(p.Feeds, func(f *Feed) bool { return f.latest == nil || len(f.latest.Sets) > 0 })
}

// IsFilling reports whether the cluster's first services are being written. That takes several commands
// if there are many, and the catalog has only some of them meanwhile.
func (p *Publisher) IsFilling() bool { return p.filling.Load() }

// updateOwner finds out who owns the cluster now, and reports whether that changed.
func (p *Publisher) updateOwner() bool {
	cluster, replicas := p.lease()
	current := currentOwner(cluster, replicas, p.Alive, p.HaveLeader())
	if !p.takesEffect(current, cluster) {
		return false
	}
	epoch := p.Catalog.Version(p.Self.Region).Epoch
	p.mu.Lock()
	defer p.mu.Unlock()
	if current == p.owned && epoch == p.epoch {
		return false
	}
	p.owned = current
	p.epoch, p.seq = epoch, firstSeq()
	p.isOwner = current.owner == p.Self.Name
	if p.isOwner {
		p.relearnUntil = time.Now().Add(maxFirstFoldDelay)
		p.Log.Info("this replica now reports the health of its cluster", "cluster", p.Self.Cluster, "tenure", current.tenure)
	}
	return true
}

// takesEffect reports whether to adopt an ownership now. A lease takes effect immediately. A takeover without a leader must stay
// the same for takeoverAfter, because an overloaded machine can briefly lose contact with the other replicas.
func (p *Publisher) takesEffect(current ownership, lease catalog.Cluster) bool {
	isLeased := current.tenure == lease.HealthTenure
	if isLeased || current != p.candidate {
		p.candidate, p.candidateSince = current, time.Now()
	}
	return isLeased || time.Since(p.candidateSince) >= takeoverAfter
}

// lease returns the cluster's record and the region's replicas.
func (p *Publisher) lease() (catalog.Cluster, []catalog.Replica) {
	cluster := catalog.Cluster{Name: p.Self.Cluster}
	p.Catalog.Records(p.Self.Region, catalog.RecordCluster, func(r *catalog.Record) bool {
		if r.Cluster.Name == p.Self.Cluster {
			cluster = *r.Cluster
		}
		return true
	})
	var replicas []catalog.Replica
	p.Catalog.Records(p.Self.Region, catalog.RecordReplica, func(r *catalog.Record) bool {
		replicas = append(replicas, *r.Replica)
		return true
	})
	return cluster, replicas
}

func (p *Publisher) ownership() (ownership, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.owned, p.isOwner
}

// Published returns the cluster's sets and their effective health from the catalog. It includes sets that an
// export rule refuses, because those are still published.
func (p *Publisher) Published() []catalog.Backend {
	return p.Catalog.Published(p.Self.Region, p.Self.Cluster)
}

// backendsIn returns the part of [Publisher.Published] that is in scope.
func (p *Publisher) backendsIn(in scope) []catalog.Backend {
	if in.all {
		return p.Published()
	}
	var own []catalog.Backend
	for name := range in.names {
		if b, ok := p.Catalog.Part(p.Self.Region, p.key(name)); ok {
			own = append(own, b)
		}
	}
	return own
}
