package simulation

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/authorship"
	"github.com/federator/federator/federation/consensus"
	"github.com/federator/federator/federation/gossip"
	"github.com/federator/federator/federation/objects"
	"github.com/federator/federator/federation/publisher"
	"github.com/federator/federator/federation/reachability"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/peering/membership"
	"github.com/federator/federator/peering/replication"
	"github.com/federator/federator/source/probe"
)

const (
	trustDomain = "acme.example"
	replicaName = "federator-0"
)

func regionName(index int) string { return fmt.Sprintf("region-%03d", index) }

// replica is the only replica of a region. It connects the components as package replica does.
type replica struct {
	signers atomic.Pointer[authorship.Verifier]
	*host
	self     catalog.Replica
	ca       *identity.Intermediate
	catalog  *catalog.Catalog
	members  *membership.Members
	region   *consensus.Region
	tee      *replication.Tee
	importer *replication.Importer
	gossip   *gossip.Gossip
	observer *reachability.Observer
	source   *services
	// directoryChanged tells the importer to read the members again.
	directoryChanged chan struct{}
	// rebuilds counts the imported changes after which the catalog had new conditions. Each of them makes
	// DNS and xDS examine every service.
	rebuilds atomic.Int64
	// revision counts the changes of the catalog other than those of services.
	revision atomic.Uint64

	cancel  context.CancelFunc
	running sync.WaitGroup
}

var discard = slog.New(slog.DiscardHandler)

// open builds the replica, and starts only its Raft node.
func (r *replica) open(dir string, seeds []catalog.Replica) error {
	r.catalog = catalog.New(r.self.Region, regionName(0))
	r.members = &membership.Members{Self: r.self, TrustDomain: trustDomain, Seeds: seeds, Catalog: r.catalog}
	r.tee = &replication.Tee{View: r.catalog, Feed: replication.NewFeed(r.catalog), Now: time.Now}
	r.region = consensus.New(r.members, nil, discard)
	r.directoryChanged = make(chan struct{}, 1)
	return errors.Join(r.region.Open(state.Options{Dir: dir, Bootstrap: true}, listener{newQueue[net.Conn]()}), r.openImporter(), r.openGossip())
}

func (r *replica) openImporter() (err error) {
	r.importer, err = replication.NewImporter(replication.ImporterConfig{
		Region: r.self.Region, Sink: &replication.Tee{View: countingView{r.catalog, r}, Feed: r.tee.Feed, Now: time.Now},
		Dial: r.dialReplication, Protocol: state.Protocol,
		PeerAddress: r.self.PeerAddress, GossipAddress: r.self.GossipAddress,
		Epoch:   func() uint64 { return r.catalog.Version(r.self.Region).Epoch },
		Changed: r.directoryChanged, Removed: r.members.Removed,
		Directory: func() replication.Directory {
			d := replication.Directory{Regions: map[string][]catalog.Replica{}}
			for _, region := range r.members.Others() {
				d.Regions[region] = r.members.Of(region)
			}
			return d
		},
	})
	return err
}

// countingView counts [replica.rebuilds].
type countingView struct {
	*catalog.Catalog
	replica *replica
}

func (s countingView) Apply(d catalog.Delta, now time.Time) error {
	before := s.replica.catalog.Conditions()
	err := s.Catalog.Apply(d, now)
	if s.replica.catalog.Conditions() != before {
		s.replica.rebuilds.Add(1)
	}
	return err
}

func (r *replica) openGossip() error {
	keyring, err := gossip.NewKeyring(make([]byte, 32))
	if err != nil {
		return err
	}
	r.gossip, err = gossip.New(gossip.Config{
		Region: r.self.Region, Name: r.self.Name, TrustDomain: trustDomain, PeerAddress: r.self.PeerAddress,
		Conn: socket{host: r.host}, Keyring: keyring, Dial: r.dialGossip, Listener: listener{r.accepts},
		Peers: r.members.All, Allowed: r.members.Allowed, StreamEvidence: r.importer.Evidence, Synced: r.importer.Synced,
		Starting:    r.members.IsStarting,
		ApplyHealth: func(d catalog.HealthDelta) []catalog.HealthChange { return r.catalog.ApplyHealth(d, time.Now()) },
		Pending:     r.catalog.PendingHealth, Digest: r.catalog.HealthDigests,
		OnReach: func(gossip.Reach) { wait.Wake(r.observer.Changed) },
		OnRTT:   func(string, time.Duration) { wait.Wake(r.observer.Changed) },
	})
	r.observer = reachability.New(r.catalog, r, refuseProbe, discard)
	return err
}

// refuseProbe is the result of probing an endpoint: they fail together with their region.
func refuseProbe(context.Context, probe.Target) error { return errors.New("connection refused") }

// Reach implements reachability.Gossip.
func (r *replica) Reach() (map[string]bool, bool) { return r.gossip.Reach() }

// RTTs implements reachability.Gossip.
func (r *replica) RTTs() map[string]time.Duration {
	rtts := map[string]time.Duration{}
	for _, region := range r.members.Others() {
		if rtt := r.gossip.RTT(region); rtt > 0 {
			rtts[region] = rtt
		}
	}
	return rtts
}

func (r *replica) founder() string { return identity.SPKIKeyID(r.self.PublicKey).String() }

// found writes the first commands of the region.
func (r *replica) found(ctx context.Context) error {
	return errors.Join(
		r.region.Write(ctx, &state.Found{
			TrustDomain: trustDomain,
			Region:      r.self.Region,
			Epoch:       1,
			Authority:   r.index == 0,
			Founder:     r.founder(),
			Replica:     r.self,
		}),
		r.region.Write(ctx, &state.GrantLease{Cluster: r.self.Cluster, Owner: r.self.Name}),
		r.tee.Reset(r.region.Own()),
	)
}

// start runs the components. fail receives their errors.
func (r *replica) start(ctx context.Context, fail func(error)) {
	server, err := replication.NewServer(replication.ServerConfig{
		Region: r.self.Region, Replica: r.self.Name, Exports: r.tee.Feed, Caller: callerOf, Removed: r.members.Removed,
		Evidence: r.importer.Evidence, Unheard: r.observer.Silent,
		Heard: func(c replication.Caller, peer, gossip string) {
			r.members.Heard(catalog.Replica{Name: c.Replica, Region: c.Region, PeerAddress: peer, GossipAddress: gossip})
		},
	})
	fail(err)
	r.server.Store(server)
	exports := publisher.New(publisher.Config{
		Self: r.self, Catalog: r.catalog, Ledger: publisher.NewRaftLedger(r.self.Name, r.region.Write), Gossip: r.gossip,
		Feeds: []*publisher.Feed{{Origin: sourceName, Source: r.source}},
		Alive: r.gossip.Alive, HaveLeader: r.region.IsLeader, HearsNoReplica: r.gossip.HearsNoReplica, Log: discard,
	}, refuseProbe, nil)
	leader := &objects.Reconciler{
		Members: r.members, Region: r.region, Synced: r.importer.Synced, Distances: r.RTTs, Now: time.Now, Log: discard,
		Signer: func() (*identity.Intermediate, bool) { return r.ca, true }, Signers: r.signers.Load,
	}
	ctx, r.cancel = context.WithCancel(new(wait.Clock).In(ctx))
	for _, loop := range []func(context.Context) error{
		r.followState, r.importer.Run, r.gossip.Run, r.observer.Run, exports.Run,
		r.every(250*time.Millisecond, func(context.Context) error { r.catalog.Advance(time.Now()); return nil }),
		r.every(time.Second, r.afterChange(leader.Adopt)),
		r.every(objects.SignEvery, leader.Sign()), r.every(objects.DistancesEvery, leader.PublishDistances()),
	} {
		r.running.Go(func() {
			err := loop(ctx)
			if ctx.Err() == nil {
				fail(fmt.Errorf("a component of %s ended: %w", r.self.Region, err))
			}
		})
	}
}

// every returns a loop that repeats a task. Each region has its own phase, as if it had started separately.
func (r *replica) every(interval time.Duration, task func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		for pause := time.Duration(r.index) * 370 * time.Millisecond % interval; wait.For(ctx, pause); pause = interval {
			if err := task(ctx); err != nil {
				return err
			}
		}
		return nil
	}
}

// afterChange runs a task only after [replica.revision] has changed, or when the task has asked for it.
func (r *replica) afterChange(task func(context.Context) (again time.Time, err error)) func(context.Context) error {
	var seen uint64
	var again time.Time
	return func(ctx context.Context) (err error) {
		if revision := r.revision.Load(); revision != seen || !again.IsZero() && !time.Now().Before(again) {
			seen = revision
			again, err = task(ctx)
		}
		return err
	}
}

// followState copies the region's Raft state into the catalog, and tells the importer of new members.
func (r *replica) followState(ctx context.Context) error {
	changed, unsubscribe := r.region.Subscribe()
	defer unsubscribe()
	watch := r.catalog.Watch()
	defer watch.Close()
	var known []catalog.Replica
	var conditions *catalog.Conditions
	for membersChanged := true; ; {
		deltas, ok := r.region.DeltasSince(r.catalog.Version(r.self.Region))
		if !ok {
			return errors.New("the catalog has fallen behind the Raft state")
		}
		for _, d := range deltas {
			if err := r.tee.Apply(d); err != nil {
				return err
			}
		}
		if membersChanged {
			known = r.followMembers(known)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
			membersChanged = false
		case <-watch.Changed():
			if changes := watch.Take(); changes.All || changes.Conditions {
				r.revision.Add(1)
			}
			before := conditions
			conditions = r.catalog.Conditions()
			membersChanged = conditions != before
		}
	}
}

func (r *replica) followMembers(known []catalog.Replica) []catalog.Replica {
	all := r.members.All()
	if !slices.EqualFunc(all, known, membership.SameAddress) {
		select {
		case r.directoryChanged <- struct{}{}:
		default:
		}
	}
	return all
}

// stop ends the replica as a power failure would: the others are told nothing.
func (r *replica) stop() {
	r.stopped.Store(true)
	if r.cancel != nil {
		r.cancel()
	}
}
