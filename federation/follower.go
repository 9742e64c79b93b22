package federation

import (
	"context"
	"log/slog"
	"slices"
	"time"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/federation/internal/rollback"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/region/consensus"
	"github.com/federator/federator/internal/region/membership"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/peering/replication"
)

// follower keeps the catalog current with the local region's Raft state, and with the list of regions.
type follower struct {
	region  *consensus.Region
	members *membership.Members
	catalog *catalog.Catalog
	tee     *replication.Tee
	log     *slog.Logger

	// loaded is called when the catalog has the local region, and membersChanged when a replica or region may have changed.
	loaded, membersChanged func()
	// changed tells the importer that the result of imports has changed.
	changed chan struct{}

	// rollback notices that the Raft state is older than what the region has published.
	rollback *rollback.Detector
	// repair asks for the catalog's copy of the local region to be replaced.
	repair chan struct{}
}

// run copies the local region's Raft state into the catalog, and notifies the importer and the
// monitor of gateways when their inputs change.
func (f *follower) run(ctx context.Context) error {
	changed, stop := f.region.Subscribe()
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
			f.membersChanged()
		}
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
			checkMembers = false // if pull changes the members, the catalog's watch fires next
		case <-watch.Changed():
			watch.Take()
			before := conditions
			conditions = f.catalog.Conditions() // a change of a replica or region replaces them
			checkMembers = conditions != before
		case <-f.repair:
			own := f.region.Own()
			own.Repair = true
			if err := f.tee.Reset(own); err != nil {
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
	// regions may have no known replica. A region that takes over after this replica has forgotten it is then imported through a relay.
	regions  []string
	replicas []catalog.Replica
}

// followMembers handles changes of members and their addresses. known is the result of the previous call.
func (f *follower) followMembers(known knownMembers) knownMembers {
	f.forgetRemovedRegions()
	f.region.NoteAddresses()
	now := knownMembers{regions: f.members.Others(), replicas: f.members.All()}
	if !slices.Equal(now.regions, known.regions) || !slices.EqualFunc(now.replicas, known.replicas, membership.SameAddress) {
		wait.Wake(f.changed)
	}
	return now
}

func (f *follower) forgetRemovedRegions() {
	for _, region := range f.members.Registry() {
		held := f.catalog.Version(region.Name)
		if region.Removed && region.Name != f.members.Self.Region && held != (catalog.Version{}) && held.Epoch <= region.Epoch {
			f.log.Info("forgetting a removed region", "peer", region.Name, "epoch", held.Epoch)
			f.tee.Forget(region.Name)
		}
	}
}

// pull applies the local region's changes since the catalog's version.
func (f *follower) pull() error {
	region := f.members.Self.Region
	held := f.catalog.Version(region)
	var stored catalog.Version
	f.region.Read(func(s *state.State) { stored = s.Version() })
	if deltas, ok := f.region.DeltasSince(held); ok {
		for _, d := range deltas {
			if err := f.tee.Apply(d); err != nil {
				return err
			}
		}
	} else if stored.Compare(held) > 0 { // during the replay of the log, the cached catalog is newer
		if err := f.tee.Reset(f.region.Own()); err != nil {
			return err
		}
	}
	if f.catalog.Version(region) != (catalog.Version{}) {
		f.loaded()
	}
	return nil
}

func (f *follower) advanceClock(ctx context.Context) error {
	for wait.Poll(ctx, 200*time.Millisecond) {
		f.catalog.Advance(time.Now())
	}
	return nil
}

// catchUp waits until the catalog has every change that the local region has committed.
func (f *follower) catchUp(ctx context.Context) error {
	if err := f.region.CatchUp(ctx); err != nil {
		return err
	}
	var agreed catalog.Version
	f.region.Read(func(s *state.State) { agreed = s.Version() })
	for f.catalog.Version(f.members.Self.Region).Compare(agreed) < 0 {
		if !wait.For(ctx, 10*time.Millisecond) {
			return ctx.Err()
		}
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
