package rollback

import (
	"context"
	"time"

	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/peering/replication"
)

// VerifyCache compares the catalog's copy of the local region with the Raft state once, and calls repair if they differ. A
// starting replica loads that copy from its disk cache and applies only later changes, so a wrong cache would stay wrong.
func (d *Detector) VerifyCache(ctx context.Context, feed *replication.Feed, repair func()) error {
	self := d.Members.Self.Region
	cached := feed.Version(self)
	if cached.Epoch == 0 { // nothing was cached
		return nil
	}
	// Have Examine check the cached version too. It is ahead of Raft if only the Raft log was put back from a copy.
	d.Contradicted(self, cached, false) // false: the content at that version is not known to differ
	for !d.Region.IsCurrent() {
		if !wait.Poll(ctx, time.Second) {
			return nil
		}
	}
	needsEpoch := d.Region.About().NeedsEpoch
	inRaft := d.Region.Own()
	for feed.Version(self).Compare(inRaft.Version) < 0 { // wait until the copy has reached the version of that Raft snapshot
		if !wait.Poll(ctx, time.Second) {
			return nil
		}
	}
	// A recovery or restore changes the state without a new version. The snapshot of the next epoch replaces the copy.
	if feed.Differs(inRaft) && !needsEpoch {
		d.Log.Error("the cached copy of this region differs from its Raft state; replacing it", "version", inRaft.Version.String())
		d.mu.Lock()
		d.localRepair = time.Now()
		d.mu.Unlock()
		repair()
	}
	return nil
}
