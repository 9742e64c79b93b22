package replica

import (
	"context"
	"slices"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/consensus"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/federation/rollback"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/peering/replication"
)

// exports is the state that the replication server streams to other replicas. It is the feed of all regions, except that it
// hides the local region while that may not publish.
type exports struct {
	*replication.Feed
	localRegion string
	region      *consensus.Region
	rollback    *rollback.Detector
}

// publishes is false while the local region waits for a new epoch from the authority region, as after a restore. It is also
// false if other replicas have continued the region without this one, whose copy is then obsolete.
func (e exports) publishes() (ok bool) {
	e.region.Read(func(s *state.State) { ok = s.Publishes() })
	return ok && !e.rollback.IsSuperseded()
}

func (e exports) Version(region string) catalog.Version {
	if region == e.localRegion && !e.publishes() {
		return catalog.Version{}
	}
	return e.Feed.Version(region)
}

func (e exports) Snapshot(region string) (catalog.Snapshot, bool) {
	if region == e.localRegion && !e.publishes() {
		return catalog.Snapshot{}, false
	}
	return e.Feed.Snapshot(region)
}

// isLeaderless reports whether this replica's copy of a region gets no changes from a Raft leader.
func (r *network) isLeaderless(region string) bool {
	if region != r.info.Replica.Region {
		return slices.ContainsFunc(r.importer.Status(), func(l replication.LinkStatus) bool { return l.Region == region && l.Leaderless })
	}
	_, getsNoChanges, halted := r.region.Standing()
	return getsNoChanges || halted != nil || !r.region.IsCurrent()
}

// holdHealth keeps gossiped health changes from expiring while a region's replicated records are out of date. Otherwise the older
// records would bring a failed endpoint back.
func (r *network) holdHealth(context.Context) error {
	var outdated []string
	if self := r.info.Replica.Region; r.isLeaderless(self) {
		outdated = append(outdated, self)
	}
	for _, l := range r.importer.Status() {
		if !l.Synced || l.Leaderless {
			outdated = append(outdated, l.Region)
		}
	}
	r.catalog.HoldHealth(outdated, time.Now())
	return nil
}

// contentChecks is the feature that compares digests, to verify that copies of a region at the same version are equal.
func (r *network) contentChecks() feature.Feature {
	detector := r.follower.rollback
	verifyCache := func(ctx context.Context) error {
		return detector.VerifyCache(ctx, r.tee.Feed, func() { wait.Wake(r.follower.repair) })
	}
	return feature.Feature{
		Run:      []func(context.Context) error{r.tee.Feed.KeepDigests, verifyCache},
		Snapshot: func() feature.Snapshot { return detector.Snapshot(r.importer.Status()) },
	}
}
