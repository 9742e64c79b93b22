package federation

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/federation/internal/ca/rotator"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/region/consensus"
	"github.com/federator/federator/internal/region/membership"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/peering/pb"
	"github.com/federator/federator/peering/port"
	"github.com/federator/federator/peering/rpc"
)

// run runs all components until ctx ends or an essential component fails.
func (r *Replica) run(ctx context.Context) error {
	r.log.Info("replica starts", "cluster", r.info.Replica.Cluster, "peer", r.port.Addr(), "build", r.info.Replica.Build)
	g, ctx := errgroup.WithContext(wait.WithSchedule(ctx))
	follow := r.rotator.Follow() // before the record of this replica is brought up to date
	g.Go(func() error {
		r.every(ctx, rotator.Tick, "follow the rotations", follow)
		return nil
	})
	for _, loop := range []func(context.Context) error{
		r.port.Run, r.serve, r.followState, r.certs.FollowTrust, r.followRemoval, r.revokeTainted, r.drills.Follow, r.rotator.FollowSecrets, r.refusals.Run, r.found,
		r.cache.Run, r.importer.Run, r.runGossip, r.observer.Run, r.publisher.Run, r.runKubernetes, r.certs.Renewer.Run, r.certs.ApplyLeafLifetime, r.logClock,
		r.lead, r.announce, r.addrs.TryAddresses, r.addrs.FollowAddress, r.addrs.Rebind, r.tick, r.region.KeepRecord, r.rejoin, r.certs.Recertify, r.answer, r.leave, r.applyReloads, r.reportReadiness, r.watchPanics, r.live.Run, limitHeapGrowth,
		r.reconcileRegistry,
	} {
		g.Go(func() error { return loop(ctx) })
	}
	for _, f := range r.features {
		for _, loop := range f.Run {
			g.Go(func() error { return loop(ctx) })
		}
	}
	r.metrics.MustRegister(r.ready.Collectors(r.info.Replica)...)
	if r.cfg.Listen.HTTP != "off" {
		g.Go(func() error { return r.ready.Run(ctx, r.http, r.cfg.Listen.HTTP, r.metrics) })
	}
	if r.endpoint != nil {
		g.Go(func() error { return r.endpoint.Run(ctx) })
	}
	if r.cfg.Signer != "" {
		g.Go(func() error {
			r.every(ctx, signerEvery, "have the next root certified", func(ctx context.Context) error { return r.rotator.AskSigner(ctx, r.cfg.Signer) })
			return nil
		})
	}
	<-ctx.Done()
	r.stepDown()
	err := g.Wait()
	r.log.Info("replica stops", "error", err)
	return err
}

// stepDown transfers the leadership to another voter, so that a planned stop needs no election.
func (r *Replica) stepDown() {
	if r.region.IsLeader() && len(r.region.Servers()) > 1 {
		if err := r.region.TransferLeadership(); err != nil {
			r.log.Debug("could not transfer Raft leadership", "error", err)
		}
	}
}

// leaveTimeout limits how long a stopping replica announces that over gossip.
const leaveTimeout = 500 * time.Millisecond

// runGossip runs gossip until ctx ends, and then announces that this replica leaves. The replica may return
// at another address, as a pod does. memberlist accepts a new address only after a leave, or after it has
// declared the member dead, which takes half a minute.
func (r *Replica) runGossip(ctx context.Context) error {
	going, end := context.WithCancel(context.WithoutCancel(ctx))
	defer end()
	ended := make(chan error, 1)
	go func() { ended <- r.gossip.Run(going) }()
	select {
	case err := <-ended:
		return err
	case <-ctx.Done():
	}
	short, cancel := context.WithTimeout(going, leaveTimeout)
	defer cancel()
	if err := r.gossip.Leave(short); err != nil {
		r.log.Debug("could not tell all replicas that this replica stops", "error", err)
	}
	end()
	return <-ended
}

// serve answers gRPC on the port and on the socket.
func (r *Replica) serve(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return rpc.Serve(ctx, r.servers.Main, time.Second, r.port.Listener(port.GRPC)) })
	g.Go(func() error {
		r.keepSocket(ctx, func(l net.Listener) {
			g.Go(func() error {
				_ = r.servers.Main.Serve(l) // it ends with the server, or when l is replaced
				return nil
			})
		})
		return nil
	})
	g.Go(func() error { return rpc.Serve(ctx, r.servers.Enroll, time.Second, r.port.Listener(port.Enroll)) })
	return g.Wait()
}

// followState copies the local region's Raft state into the catalog, and notifies the importer and the
// monitor of gateways when their inputs change.
func (r *Replica) followState(ctx context.Context) error {
	changed, stop := r.region.Subscribe()
	defer stop()
	watch := r.catalog.Watch()
	defer watch.Close()
	var known []catalog.Replica
	var conditions *catalog.Conditions
	tick := wait.NextPoll(ctx, time.Second)
	members := true // may have changed; flips and sets are most of what comes, and change none
	for {
		if err := r.pull(); err != nil {
			r.log.Error("could not apply the region's state to the catalog", "error", err)
		}
		if members {
			known = r.followMembers(known)
			r.gateways.Notify()
		}
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
			members = false // if it did, the catalog says so
		case <-watch.Changed():
			watch.Take()
			before := conditions
			conditions = r.catalog.Conditions() // a change of a replica or region replaces them
			members = conditions != before
		case <-tick:
			tick, members = wait.NextPoll(ctx, time.Second), true
		}
	}
}

// followMembers handles changes of members and their addresses. known is the result of the previous call.
func (r *Replica) followMembers(known []catalog.Replica) []catalog.Replica {
	r.forgetRemoved()
	r.region.NoteAddresses()
	all := r.members.All()
	if !slices.EqualFunc(all, known, membership.SameAddress) {
		select {
		case r.changed <- struct{}{}:
		default:
		}
	}
	return all
}

// forgetRemoved drops the state of removed regions.
func (r *Replica) forgetRemoved() {
	for _, region := range r.members.Registry() {
		held := r.catalog.Version(region.Name)
		if region.Removed && region.Name != r.info.Replica.Region && held != (catalog.Version{}) && held.Epoch <= region.Epoch {
			r.log.Info("forgetting a removed region", "peer", region.Name, "epoch", held.Epoch)
			r.tee.Forget(region.Name)
		}
	}
}

// pull applies the local region's changes since the catalog's version.
func (r *Replica) pull() error {
	region := r.info.Replica.Region
	held := r.catalog.Version(region)
	var stored catalog.Version
	r.region.Read(func(s *state.State) { stored = s.Version() })
	if deltas, ok := r.region.DeltasSince(held); ok {
		for _, d := range deltas {
			if err := r.tee.Apply(d); err != nil {
				return err
			}
		}
	} else if stored.Compare(held) > 0 { // during the replay of the log, the cached catalog is newer
		if err := r.tee.Reset(r.region.Own()); err != nil {
			return err
		}
	}
	if r.catalog.Version(region) != (catalog.Version{}) {
		r.ready.SetLoaded()
	}
	return nil
}

// found writes a region's initial commands, at the first start of its first replica.
func (r *Replica) found(ctx context.Context) error {
	if r.founding == nil {
		close(r.founded)
		return nil
	}
	commands := []state.Command{&r.founding.Found, r.founding.Secrets}
	switch {
	case r.founding.Secrets == nil: // restored beside its keys; any command shows that the log is in use
		commands = []state.Command{&state.Audit{Action: "start", Target: r.info.Replica.Region, Detail: "from a backup"}}
	case r.founding.Restored:
		r.expectPresent(r.founding.Secrets)
		commands = commands[1:]
	}
	if r.founding.Trust != nil {
		commands = append(commands, r.founding.Trust)
	}
	for _, cmd := range commands {
		_, err := r.region.Propose(ctx, r.region.Meta(), cmd)
		for consensus.IsTransient(err) && ctx.Err() == nil {
			r.log.Warn("the region is not founded yet; trying again", "error", err)
			_, err = r.region.Propose(ctx, r.region.Meta(), cmd)
		}
		if err != nil && !errors.Is(err, state.ErrConflict) { // a conflict: done by an earlier try
			if ctx.Err() != nil {
				return nil
			}
			return fmt.Errorf("create the region: %w", err)
		}
	}
	// Unseal the secrets now, so that they are available for the first join.
	if err := r.keystore.Refresh(r.region.Secrets()); err != nil {
		return fmt.Errorf("create the region: %w", err)
	}
	r.log.Info("the region is founded", "restored", r.founding.Restored)
	close(r.founded)
	return r.dir.RemoveFounding()
}

// expectPresent makes the writes replace the secrets that the state holds now.
func (r *Replica) expectPresent(p *state.PutSecrets) {
	r.region.Read(func(s *state.State) {
		for i := range p.Secrets {
			old, _ := s.Secret(p.Secrets[i].Name)
			p.Secrets[i].Expect = old.Generation
		}
	})
}

// announce reports this replica's log index and addresses to the region.
func (r *Replica) announce(ctx context.Context) error {
	return r.region.Announce(ctx, consensus.AnnounceHooks{
		At:     func() catalog.Replica { at, _ := r.addrs.Now(); return at },
		Tried:  func(sibling string, found *pb.AddressTrial) { r.addrs.Note(sibling, found, time.Now()) },
		Behind: func(lost bool) { r.catalog.SetBehind(lost || r.addrs.Away(0, time.Now())) },
	})
}

// runKubernetes syncs with the local Kubernetes cluster, if there is one.
func (r *Replica) runKubernetes(ctx context.Context) error {
	if r.kube == nil {
		return nil
	}
	return r.kube.Run(ctx)
}

// tick advances the catalog's clock.
func (r *Replica) tick(ctx context.Context) error {
	for wait.Poll(ctx, 200*time.Millisecond) {
		r.catalog.Advance(time.Now())
	}
	return nil
}

// answers reports whether a region's replicas are known to be reachable. It uses heartbeats, or the
// replication stream until the first heartbeat result.
func (r *Replica) answers(region string) bool {
	silent, _ := r.gossip.Reach()
	is, known := silent[region]
	return known && !is || !known && r.importer.Synced(region)
}

// silent reports whether failure detection has found a region unreachable. Unlike the negation of answers, it
// is false until there is a result.
func (r *Replica) silent(region string) bool {
	silent, _ := r.gossip.Reach()
	return silent[region]
}
