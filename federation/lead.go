package federation

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/federation/internal/ca/federatedbundles"
	"github.com/federator/federator/federation/internal/ca/rotator"
	"github.com/federator/federator/federation/internal/objects"
	"github.com/federator/federator/federation/internal/publisher"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/drillrun"
	"github.com/federator/federator/internal/wait"
)

// How often the leader runs its tasks, and how long it waits for a replica to prove that it holds the CA.
const (
	leaseEvery   = 200 * time.Millisecond
	dutyEvery    = time.Second
	keyringEvery = 5 * time.Second
	signerEvery  = 5 * time.Second
	dutyTimeout  = 10 * time.Second
)

// lead runs the leader's tasks whenever this replica is the leader.
func (r *Replica) lead(ctx context.Context) error {
	changed, stop := r.region.LeaderCh()
	defer stop()
	for {
		if r.region.IsLeader() {
			r.runLeaderTasks(ctx, changed)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		case <-wait.NextPoll(ctx, time.Second):
		}
	}
}

// runLeaderTasks runs the leader's tasks until the replica loses the leadership.
func (r *Replica) runLeaderTasks(ctx context.Context, changed <-chan struct{}) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	r.log.Info("this replica leads its region")
	var duties sync.WaitGroup
	defer duties.Wait()
	defer cancel()
	if _, err := r.region.Barrier(ctx); err != nil {
		return
	}
	select { // a founder's first commands come before everything else
	case <-ctx.Done():
		return
	case <-r.founded:
	}
	watch := r.catalog.Watch()
	defer watch.Close()
	r.startObjectTasks(ctx, &duties, &objectRevision{watch: watch})
	duties.Go(func() { _ = r.region.MaintainVoters(ctx, r.voterHooks()) })
	duties.Go(func() { r.every(ctx, leaseEvery, "grant leases", r.grantLeases) })
	duties.Go(func() { r.every(ctx, dutyEvery, "seal the region's secrets", r.rotator.Reseal) })
	duties.Go(func() { r.every(ctx, dutyEvery, "publish the trust list", r.authority.PublishTrust) })
	duties.Go(func() { r.every(ctx, dutyEvery, "begin a new epoch", r.authority.RenewEpoch(time.Now())) })
	duties.Go(func() { r.every(ctx, dutyEvery, "assign slots to the region's endpoints", r.enableSlots) })
	duties.Go(func() { r.every(ctx, keyringEvery, "reconcile the gossip keys", r.rotator.KeepKeyring) })
	duties.Go(func() { r.every(ctx, rotator.Tick, "rotate the certificate authorities", r.rotator.Lead()) })
	duties.Go(func() { r.every(ctx, askTrustEvery, "find the authority region", r.rotator.FindAuthority) })
	duties.Go(func() { r.drills.Lead(ctx) })
	duties.Go(func() {
		r.every(ctx, drillrun.ScheduleEvery, "start scheduled drills", r.clock.Guard(r.drills.KeepSchedules))
	})
	duties.Go(func() {
		r.every(ctx, drillrun.ScheduleEvery, "collect the samples of drills", r.clock.Guard(r.drills.CollectSamples))
	})
	duties.Go(func() { r.every(ctx, drillrun.RetireEvery, "delete old drills", r.clock.Guard(r.drills.RetireDrills)) })
	for r.region.IsLeader() && ctx.Err() == nil {
		select {
		case <-ctx.Done():
		case <-changed:
		case <-wait.NextPoll(ctx, time.Second):
		}
	}
	r.log.Info("this replica no longer leads its region")
}

// startObjectTasks starts the leader's tasks on replicated objects, and those of the features. Tasks that
// visit all objects do so only after a change.
func (r *Replica) startObjectTasks(ctx context.Context, duties *sync.WaitGroup, revision *objectRevision) {
	shared := &objects.Reconciler{Members: r.members, Region: r.region, Synced: r.importer.Synced, Distances: gossipView{r}.RTTs, Signer: r.untaintedCA, Log: r.log}
	foreign := &federatedbundles.Fetcher{Members: r.members, Region: r.region, Certs: r.certs, Log: r.log}
	inputs := func() objectInputs { return objectInputs{revision.current(), r.region.About()} }
	start := func(interval time.Duration, name string, task func(context.Context) error) {
		duties.Go(func() { r.every(ctx, interval, name, task) })
	}
	start(dutyEvery, "copy the objects of other regions", onChange(inputs, shared.Adopt))
	start(objects.SignEvery, "sign the region's objects", shared.Sign(revision.current))
	start(dutyEvery, "drop objects that are no longer trusted", onChange(inputs, withoutDeadline(shared.DropUntrusted)))
	start(objects.DistancesEvery, "publish the latencies to other regions", shared.PublishDistances())
	start(dutyEvery, "delete the latencies of removed regions", onChange(inputs, withoutDeadline(shared.ForgetDistances)))
	start(dutyEvery, "refresh the bundles of other trust domains", onChange(inputs, foreign.Refresh))
	start(drillrun.RetireEvery, "delete the policies of removed clusters", onChange(inputs, withoutDeadline(shared.RetirePolicies)))
	r.leadFeatures(ctx, duties, inputs)
}

// every runs a task at an interval. It retries failures, and logs an error when it changes.
func (r *Replica) every(ctx context.Context, interval time.Duration, name string, duty func(context.Context) error) {
	last := ""
	for {
		one, cancel := context.WithTimeout(ctx, dutyTimeout)
		err := duty(one)
		cancel()
		switch {
		case ctx.Err() != nil:
			return
		case err == nil:
			last = ""
		case err.Error() != last:
			last = err.Error()
			r.log.Warn("could not "+name+"; trying again", "error", err)
		}
		if !wait.Poll(ctx, interval) {
			return
		}
	}
}

func (r *Replica) voterHooks() state.VoterHooks {
	return state.VoterHooks{
		Alive:        func(c catalog.Replica) bool { return r.gossip.Alive(c.Name) },
		Applied:      r.region.AppliedBy,
		Prove:        r.rotator.ProveUnsealed,
		Leaving:      r.provenance.IsDeparting,
		CleanUpAfter: time.Duration(r.cfg.Raft.DeadServerAfter),
	}
}

// grantLeases assigns a new health owner to each cluster whose owner is gone.
func (r *Replica) grantLeases(ctx context.Context) error {
	var clusters []*catalog.Cluster
	r.region.Read(func(s *state.State) { clusters = s.Clusters() })
	replicas := r.members.Of(r.info.Replica.Region)
	var errs []error
	for _, c := range clusters {
		next := publisher.Successor(*c, replicas, r.gossip.Alive)
		if next == "" || next == c.HealthOwner {
			continue
		}
		_, err := r.region.Propose(ctx, r.region.Meta(), &state.GrantLease{Cluster: c.Name, Owner: next, Expect: &c.HealthTerm})
		if err != nil && !errors.Is(err, state.ErrConflict) {
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}
