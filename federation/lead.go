package federation

import (
	"context"
	"sync"
	"time"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/federation/internal/ca/federatedbundles"
	"github.com/federator/federator/federation/internal/ca/rotator"
	"github.com/federator/federator/federation/internal/objects"
	"github.com/federator/federator/federation/internal/publisher"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/feature"
)

// How often the leader runs its tasks.
const (
	leaseEvery   = 200 * time.Millisecond
	taskEvery    = time.Second
	keyringEvery = 5 * time.Second
	signerEvery  = 5 * time.Second
)

// lead runs the leader's work, and that of the features, for one term.
func (r *Replica) lead(ctx context.Context) {
	select { // the first replica of a region must write its initial commands first
	case <-ctx.Done():
		return
	case <-r.founded:
	}
	watch := r.catalog.Watch()
	defer watch.Close()
	revision := &objectRevision{watch: watch}
	inputs := func() objectInputs { return objectInputs{revision.current(), r.region.About()} }

	var duties sync.WaitGroup
	defer duties.Wait()
	voters := state.VoterHooks{
		Alive:        func(c catalog.Replica) bool { return r.gossip.Alive(c.Name) },
		Applied:      r.region.AppliedBy,
		Prove:        r.rotator.ProveUnsealed,
		Leaving:      r.provenance.IsDeparting,
		CleanUpAfter: time.Duration(r.cfg.Raft.DeadServerAfter),
	}
	duties.Go(func() { _ = r.region.MaintainVoters(ctx, voters) })
	tasks := r.leaderTasks(revision, inputs)
	for _, f := range r.features {
		tasks = append(tasks, f.Tasks...)
		if f.Lead != nil {
			duties.Go(func() { f.Lead(ctx) })
		}
	}
	for _, task := range tasks {
		if task.OnlyAfterChange {
			task.Do = onChange(inputs, withoutDeadline(task.Do))
		}
		duties.Go(func() { task.Repeat(ctx, r.log) })
	}
}

// leaderTasks returns the tasks of the core for one term. Those that visit all objects do so only after a change.
func (r *Replica) leaderTasks(revision *objectRevision, inputs func() objectInputs) []feature.Task {
	shared := &objects.Reconciler{
		Members:   r.members,
		Region:    r.region,
		Synced:    r.importer.Synced,
		Distances: r.reach.RTTs,
		Signer:    r.certs.UntaintedSigner,
		Log:       r.log,
	}
	foreign := &federatedbundles.Fetcher{Members: r.members, Region: r.region, Certs: r.certs, Log: r.log}
	grantLeases := func(ctx context.Context) error {
		canOwn := func(name string) bool { return r.gossip.Alive(name) && !r.region.HasHungDisk(name) }
		return publisher.GrantLeases(ctx, r.region, r.members.Of(r.info.Replica.Region), canOwn)
	}
	return []feature.Task{
		{Name: "copy the objects of other regions", Every: taskEvery, Do: onChange(inputs, shared.Adopt)},
		{Name: "sign the region's objects", Every: objects.SignEvery, Do: shared.Sign(revision.current)},
		{Name: "drop objects that are no longer trusted", Every: taskEvery, OnlyAfterChange: true, Do: shared.DropUntrusted},
		{Name: "publish the latencies to other regions", Every: objects.DistancesEvery, Do: shared.PublishDistances()},
		{Name: "delete the latencies of removed regions", Every: taskEvery, OnlyAfterChange: true, Do: shared.ForgetDistances},
		{Name: "refresh the bundles of other trust domains", Every: taskEvery, Do: onChange(inputs, foreign.Refresh)},
		{Name: "delete the policies of removed clusters", Every: feature.RetireEvery, OnlyAfterChange: true, Do: shared.RetirePolicies},
		{Name: "grant leases", Every: leaseEvery, Do: grantLeases},
		{Name: "seal the region's secrets", Every: taskEvery, Do: r.rotator.Reseal},
		{Name: "publish the trust list", Every: taskEvery, Do: r.authority.PublishTrust},
		{Name: "begin a new epoch", Every: taskEvery, Do: r.authority.RenewEpoch(time.Now())},
		{Name: "reconcile the gossip keys", Every: keyringEvery, Do: r.rotator.KeepKeyring},
		{Name: "rotate the certificate authorities", Every: rotator.Tick, Do: r.rotator.Lead()},
		{Name: "find the authority region", Every: askTrustEvery, Do: r.rotator.FindAuthority},
	}
}
