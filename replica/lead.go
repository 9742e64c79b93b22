package replica

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/ca/federatedbundles"
	"github.com/federator/federator/federation/ca/rotator"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/federation/objects"
	"github.com/federator/federator/federation/publisher"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/machine/takeback"
	"github.com/federator/federator/replica/builtin"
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
	wasCutOff := r.follower.rollback.Unserved.Begin(ctx, r.members.Others())
	r.applied.Lead(wasCutOff)
	watch := r.catalog.Watch()
	defer watch.Close()
	revision := &objectRevision{watch: watch}
	inputs := func() objectInputs { return objectInputs{revision.current(), r.region.About()} }

	var wg sync.WaitGroup
	defer wg.Wait()
	voters := state.VoterHooks{
		Alive:        func(c catalog.Replica) bool { return r.gossip.Alive(c.Name) },
		Applied:      r.region.AppliedBy,      // how much of the Raft log a replica has applied
		Prove:        r.rotator.ProveUnsealed, // a new voter must show that it can decrypt the region's secrets
		Leaving:      r.provenance.IsDeparting,
		CleanUpAfter: time.Duration(r.cfg.Raft.DeadServerAfter),
	}
	wg.Go(func() { _ = r.region.MaintainVoters(ctx, voters) })
	tasks := r.leaderTasks(inputs)
	for _, f := range r.features {
		tasks = append(tasks, f.Tasks...)
		if f.Lead != nil {
			wg.Go(func() { f.Lead(ctx) })
		}
	}
	for _, task := range tasks {
		if task.OnlyAfterChange {
			task.Do = onChange(inputs, withoutDeadline(task.Do))
		}
		wg.Go(func() { task.Repeat(ctx, r.log) })
	}
}

// leaderTasks returns the leader's tasks that belong to no feature. An object is what "federator apply" stores, such as a route.
// Visiting all objects is expensive, so onChange and OnlyAfterChange skip a task while its inputs stay the same.
func (r *Replica) leaderTasks(inputs func() objectInputs) []feature.Task {
	reconciler := r.objectReconciler()
	foreignBundles := &federatedbundles.Fetcher{Members: r.members, Region: r.region, Certs: r.certs, Log: r.log}
	machines := &takeback.Restorer{Region: r.region, Members: r.members, Peers: r.peers, Applied: r.applied, Probe: r.leases.Probe, Log: r.log}
	grantLeases := func(ctx context.Context) error { // a lease names the replica that publishes a cluster's services
		if machines.IsWriting() {
			return nil
		}
		canOwn := func(name string) bool { return r.gossip.Alive(name) && !r.region.HasHungDisk(name) }
		return publisher.GrantLeases(ctx, r.region, r.members.Of(r.info.Replica.Region), canOwn, r.catalog.NewestHealth)
	}
	retirePolicies := func(ctx context.Context) error {
		if awaited := r.applied.Awaited(); len(awaited) > 0 { // a cluster that joined after the backup would count as removed
			return fmt.Errorf("the regions %v have not yet said which clusters this region had before it was restored", awaited)
		}
		return reconciler.RetirePolicies(ctx)
	}
	return []feature.Task{
		{Name: "copy the objects of other regions", Every: taskEvery, Do: onChange(inputs, reconciler.Adopt)},
		{Name: "make every object writable", Every: taskEvery, Do: r.clock.Guard(reconciler.AllowAnyTime)},
		{Name: "sign the region's objects", Every: objects.SignEvery, Do: reconciler.Sign()},
		{Name: "drop objects that are no longer trusted", Every: taskEvery, OnlyAfterChange: true, Do: reconciler.DropUntrusted},
		{Name: "drop expired tombstones", Every: objects.ExpireEvery, Do: r.clock.Guard(reconciler.Expire)},
		{Name: "publish the latencies to other regions", Every: objects.DistancesEvery, Do: reconciler.PublishDistances()},
		{Name: "delete the latencies of removed regions", Every: taskEvery, OnlyAfterChange: true, Do: reconciler.ForgetDistances},
		{Name: "refresh the bundles of other trust domains", Every: taskEvery, Do: onChange(inputs, foreignBundles.Refresh)},
		{Name: "delete the policies of removed clusters", Every: taskEvery, OnlyAfterChange: true, Do: retirePolicies},
		{Name: "grant leases", Every: leaseEvery, Do: grantLeases},
		{Name: "seal the region's secrets", Every: taskEvery, Do: r.rotator.Reseal},
		{Name: "publish the trust list", Every: taskEvery, Do: r.authority.PublishTrust},
		{Name: "begin a new epoch", Every: taskEvery, Do: r.authority.RenewEpoch(time.Now(), r.follower.rollback.HighestEpoch, machines.Restore)},
		{Name: "reconcile the gossip keys", Every: keyringEvery, Do: r.rotator.KeepKeyring},
		{Name: "rotate the certificate authorities", Every: rotator.Tick, Do: r.rotator.Lead()},
		{Name: "find the authority region", Every: askTrustEvery, Do: r.rotator.FindAuthority},
	}
}

func (r *Replica) objectReconciler() *objects.Reconciler {
	return &objects.Reconciler{
		Members:   r.members,
		Region:    r.region,
		Synced:    r.importer.Synced,
		Distances: r.reach.RTTs,
		Signer:    r.certs.UntaintedSigner,
		Signers:   r.certs.Signers,
		Now:       r.clock.Now,
		Log:       r.log,
		Copied:    builtin.Copied(),
	}
}
