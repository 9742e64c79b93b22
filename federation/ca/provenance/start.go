package provenance

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/wait"
)

// confirmationWait is how long after a start the calls of operators wait for another region, instead of being refused.
const confirmationWait = 5 * time.Second

// Start records whether anything has confirmed the data that a replica started with.
//
// A region's only replica cannot tell a restart from a start on a copy of its disk, which lacks the revocations since the copy. So it
// treats every start like a restore, and refuses the earlier certificates of operators until another region has sent its objects.
// One region is enough, because every region stores all revocations. One of several replicas gets its missing writes from Raft, and
// the only region of a federation has nobody to ask. The local socket works meanwhile, and so do the certificates issued through it.
// The same holds for ACME keys. Workloads and machines are not affected.
type Start struct {
	at        time.Time
	confirmed chan struct{}
}

// NewStart returns an unconfirmed start.
func NewStart(at time.Time) *Start { return &Start{at: at, confirmed: make(chan struct{})} }

// ConfirmStart returns when the replica's data is confirmed, or ctx has ended. synced reports whether a region's state is current here.
func (t *Tracker) ConfirmStart(ctx context.Context, synced func(region string) bool) {
	for wait.For(ctx, 50*time.Millisecond) {
		others := t.Members.Others()
		if len(t.Region.Servers()) > 1 || slices.ContainsFunc(others, synced) || len(others) == 0 && t.knowsAllRegions() {
			close(t.Start.confirmed)
			return
		}
	}
}

// knowsAllRegions reports whether the catalog has the registry that this replica has stored.
func (t *Tracker) knowsAllRegions() bool {
	var stored catalog.Version
	current := t.Region.IsCurrent() && t.Region.About().Authority
	t.Region.Read(func(s *state.State) { stored = s.Version() })
	return current && t.Members.Catalog.Version(t.Members.Self.Region).Compare(stored) >= 0
}

// mayLackRevocation reports whether a credential may have been revoked without this replica's knowledge, since its data was copied.
func (t *Tracker) mayLackRevocation(issuer string, issued time.Time) bool {
	if issuer == t.Members.Self.Region && issued.After(t.Start.at) || len(t.Members.Others()) == 0 {
		return false
	}
	select {
	case <-t.Start.confirmed:
	case <-time.After(min(confirmationWait, confirmationWait-t.Now().Sub(t.Start.at))):
	}
	select {
	case <-t.Start.confirmed:
		return false
	default:
		return true
	}
}

// CheckACMEKey says why an [ACMEKey] of this region must be refused for now, although no revocation is known.
func (t *Tracker) CheckACMEKey(key Credential, created time.Time) error {
	self := t.Members.Self.Region
	if t.mayLackRevocation(self, created) || t.IsFromUnconfirmedBackup(catalog.ObjectVersion{HLC: created.UnixNano()}) {
		return fmt.Errorf("region %s was restored or its only replica has restarted, and no other region has told it yet whether the key "+
			"was deleted; wait until one answers, or create another key", self)
	}
	return t.Check(key)
}

// IsFromUnconfirmedBackup reports whether an object may have been deleted since the backup from which the region was restored. That
// ends when any other region has sent its objects.
func (t *Tracker) IsFromUnconfirmedBackup(written catalog.ObjectVersion) bool {
	return t.isRestoredAndAlone() && time.Unix(0, written.HLC).Before(t.Start.at)
}

func (t *Tracker) isRestoredAndAlone() bool {
	hasCopy := func(region string) bool { return t.Members.Catalog.Version(region) != catalog.Version{} }
	others := t.Members.Others()
	return t.Region.About().ObjectsSuspect && len(others) > 0 && !slices.ContainsFunc(others, hasCopy)
}
