package rollback

import (
	"context"
	"time"

	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/peering/replication"
)

// VerifyCache compares the catalog's copy of the local region with the Raft state, once. A starting replica loads that copy from
// its cache, and then applies only the changes after its version. repair replaces the copy.
func (d *Detector) VerifyCache(ctx context.Context, feed *replication.Feed, repair func()) error {
	self := d.Members.Self.Region
	cached := feed.Version(self)
	if cached.Epoch == 0 {
		return nil
	}
	d.Contradicted(self, cached, false) // the cache is ahead if only the Raft log was put back from a copy
	for !d.Region.IsCurrent() {
		if !wait.Poll(ctx, time.Second) {
			return nil
		}
	}
	needsEpoch := d.Region.About().NeedsEpoch
	own := d.Region.Own()
	for feed.Version(self).Compare(own.Version) < 0 {
		if !wait.Poll(ctx, time.Second) {
			return nil
		}
	}
	// A recovery or restore changes the state without a new version. The snapshot of the next epoch replaces the copy.
	if feed.Differs(own) && !needsEpoch {
		d.Log.Error("the cached copy of this region differs from its Raft state; replacing it", "version", own.Version.String())
		d.mu.Lock()
		d.localRepair = time.Now()
		d.mu.Unlock()
		repair()
	}
	return nil
}
