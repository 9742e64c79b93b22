package replica

import (
	"context"
	"log/slog"
	"slices"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/consensus"
	"github.com/federator/federator/federation/rollback"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/peering/membership"
	"github.com/federator/federator/peering/replication"
)

// follower copies the local region's Raft state into the catalog, and tells the importer, which replicates the other regions,
// where their replicas are. Every replica has one, whatever its role in Raft.
type follower struct {
	region  *consensus.Region
	members *membership.Members
	catalog *catalog.Catalog
	tee     *replication.Tee // writes to the catalog, to the feed for other replicas, and to the cache on disk
	now     func() time.Time // the wall clock, as checked against those of the other replicas
	log     *slog.Logger

	// keepsCache is true if the replica has lost its Raft log but not its cached catalog, which lists it under its old disk ID.
	keepsCache bool
	// importsChanged tells the importer to call [follower.imports] again.
	importsChanged chan struct{}

	// rollback notices that the Raft state is older than what the region has published.
	rollback *rollback.Detector
	// repair asks for the catalog's copy of the local region to be rebuilt from the Raft state.
	repair chan struct{}
}

// run follows the Raft state until ctx ends. It calls membersChanged when a replica or region may have changed.
func (f *follower) run(ctx context.Context, membersChanged func()) error {
	raftChanged, stop := f.region.Subscribe()
	defer stop()
	watch := f.catalog.Watch()
	defer watch.Close()
	var known knownMembers
	var conditions *catalog.Conditions
	tick := wait.NextPoll(ctx, time.Second)
	checkMembers := true // most updates concern only health and endpoints, and skip this work
	for {
		if err := f.pull(); err != nil {
			f.log.Error("could not apply the region's state to the catalog", "error", err)
		}
		if checkMembers {
			known = f.followMembers(known)
			membersChanged()
		}
		select {
		case <-ctx.Done():
			return nil
		case <-raftChanged:
			checkMembers = false // if pull changes the members, the catalog's watch fires next
		case <-watch.Changed():
			watch.Take()
			before := conditions
			conditions = f.catalog.Conditions() // the pointer changes whenever a replica or region does
			checkMembers = conditions != before
		case <-f.repair:
			snapshot := f.region.Own()
			snapshot.Repair = true
			if err := f.tee.Reset(snapshot); err != nil {
				f.log.Error("could not apply the region's state to the catalog", "error", err)
			}
			checkMembers = true
		case <-tick:
			tick = wait.NextPoll(ctx, time.Second)
			checkMembers = true
		}
	}
}

// knownMembers is what the importer was last told about.
type knownMembers struct {
	// regions is compared too, because a region can appear without a known replica. It is then imported through a relay.
	regions  []string
	replicas []catalog.Replica
}

// followMembers handles changes of members and their addresses. known is the result of the previous call.
func (f *follower) followMembers(known knownMembers) knownMembers {
	f.forgetRemovedRegions()
	f.region.NoteAddresses() // Raft caches its members' addresses
	current := knownMembers{regions: f.members.Others(), replicas: f.members.All()}
	if !slices.Equal(current.regions, known.regions) || !slices.EqualFunc(current.replicas, known.replicas, membership.SameAddress) {
		wait.Wake(f.importsChanged)
	}
	return current
}

// forgetRemovedRegions drops the data of other regions that were removed. Data of a later epoch than the removed one stays,
// because the region has then joined again.
func (f *follower) forgetRemovedRegions() {
	for _, region := range f.members.Registry() {
		inCatalog := f.catalog.Version(region.Name)
		if region.Removed && region.Name != f.members.Self.Region && inCatalog != (catalog.Version{}) && inCatalog.Epoch <= region.Epoch {
			f.log.Info("forgetting a removed region", "peer", region.Name, "epoch", inCatalog.Epoch)
			f.tee.Forget(region.Name)
		}
	}
}

// pull applies the local region's changes since the catalog's version.
func (f *follower) pull() error {
	region := f.members.Self.Region
	inCatalog := f.catalog.Version(region)
	var inRaft catalog.Version
	f.region.Read(func(s *state.State) { inRaft = s.Version() })
	if deltas, ok := f.region.DeltasSince(inCatalog); ok {
		for _, d := range deltas {
			if err := f.tee.Apply(d); err != nil {
				return err
			}
		}
	} else if inRaft.Compare(inCatalog) > 0 {
		// The deltas are not available, so copy the whole state. That waits until Raft is ahead: while it replays its log
		// after a restart, the catalog from the disk cache is newer.
		if err := f.tee.Reset(f.region.Own()); err != nil {
			return err
		}
	}
	return nil
}

// isPastAdmission reports whether the catalog has a state of the local region in which this replica is a member.
//
// A new replica replays the region's history, and caches it as it goes. No client may see that history, even after a restart. The
// replica's own admission is the point in the log from which its data is as good as that of a member that was stopped.
func (f *follower) isPastAdmission() bool {
	self := f.members.Self
	listed := false
	f.catalog.Records(self.Region, catalog.RecordReplica, func(rec *catalog.Record) bool {
		listed = rec.Replica.RaftID() == self.RaftID()
		return !listed
	})
	// The replicas of a restored region enter the catalog only with its new epoch, which another region issues.
	isRestored := f.region.About().NeedsEpoch && f.region.Self() != nil && !f.region.Confirmed().IsZero()
	return listed || f.keepsCache || isRestored
}

// advanceClock gives the catalog the time, with which it advances drills, and expires evacuations, maintenance and unconfirmed
// health changes.
func (f *follower) advanceClock(ctx context.Context) error {
	for round := 0; wait.Poll(ctx, 100*time.Millisecond); round++ {
		if round%2 == 0 {
			f.catalog.Tick(time.Now()) // cheaper, and enough for drills
			continue
		}
		f.catalog.SetWallClock(f.now(), time.Now())
		f.catalog.Advance(time.Now())
	}
	return nil
}

// imports returns the regions to replicate, and the replicas to stream them from.
func (f *follower) imports() replication.Directory {
	d := replication.Directory{Regions: map[string][]catalog.Replica{}, Siblings: f.members.Siblings()}
	for _, region := range f.members.Others() {
		d.Regions[region] = f.members.Of(region)
	}
	return d
}
