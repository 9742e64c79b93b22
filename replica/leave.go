package replica

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/federator/federator/federation/consensus"
	"github.com/federator/federator/federation/datadir"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/peering/membership"
)

// ErrLeft ends the run of a replica that has left its region.
var ErrLeft = errors.New("this replica has left its region")

// removalTimeout limits how long a leaving replica keeps serving Raft. The other replicas may need its vote
// until they have committed its removal.
const removalTimeout = 30 * time.Second

// departure stops this replica after an operator has told it to leave its region, and reports whether it was removed.
type departure struct {
	dir     datadir.Dir
	region  *consensus.Region
	members *membership.Members
	log     *slog.Logger

	hasLeft  chan struct{} // closed when the replica has left
	leftOnce sync.Once
}

// markLeft marks the data directory, so that the replica does not start again as a member.
func (d *departure) markLeft() {
	if err := d.dir.MarkLeft(); err != nil { // stopAfterLeaving tries again
		d.log.Error("could not record in the data directory that this replica has left; do not start it again", "error", err)
	}
}

// finishLeaving marks the data directory, and signals stopAfterLeaving to end the run.
func (d *departure) finishLeaving() {
	d.leftOnce.Do(func() {
		d.markLeft()
		close(d.hasLeft)
	})
}

// stopAfterLeaving stops a replica that has left, once its region no longer needs it.
func (d *departure) stopAfterLeaving(ctx context.Context) error {
	select {
	case <-ctx.Done():
		return nil
	case <-d.hasLeft:
	}
	for end := time.Now().Add(removalTimeout); time.Now().Before(end) && !d.removalCommitted(); {
		if !wait.For(ctx, consensus.AnnounceEvery) {
			break
		}
	}
	return errors.Join(ErrLeft, d.dir.MarkLeft())
}

// isRemoved reports whether this replica knows that it is no longer a member, and so gets no more changes.
func (d *departure) isRemoved() bool {
	notMember, _, _ := d.region.Standing()
	return notMember || d.members.IsRemoved()
}

// removalCommitted reports whether the region no longer needs this replica's vote, or has no other replicas.
func (d *departure) removalCommitted() bool {
	notMember, _, _ := d.region.Standing()
	return notMember || len(d.members.Siblings()) == 0
}

// How often an isolated replica checks whether it is still trusted, and how long its links must have been down first.
const (
	askTrustEvery = 5 * time.Second
	askTrustAfter = 5 * time.Second
)

// followRemoval detects that the local region was removed, or that key rotations skipped this replica. In
// both cases other replicas reject its certificate, so it fetches the signed trust list, which requires no
// authentication. A removed region forgets the other regions, and serves only its own clients until it joins
// again.
func (r *Replica) followRemoval(ctx context.Context) error {
	forgotOthers := false
	for wait.Poll(ctx, askTrustEvery) {
		if _, hasLeader := r.region.Leader(); !hasLeader { // perhaps the siblings reject this replica's certificate
			r.certs.AskTrust(ctx, r.info.Replica.Region)
		}
		for _, link := range r.importer.Status() { // the replication stream of each other region
			if !link.Synced && time.Since(link.LastEvent) > askTrustAfter && !r.certs.IsRevoked() {
				r.certs.AskTrust(ctx, link.Region)
				r.members.Locate(ctx, r.peers, link.Region, r.importer.Synced) // the region may have been restored at other addresses
			}
		}
		if r.certs.IsRevoked() && !forgotOthers {
			forgotOthers = true
			r.log.Error("this region was removed from the federation and serves only its own clients; to rejoin, empty the data directories and join with a new token")
			for _, region := range r.members.Others() {
				r.tee.Forget(region) // drops it from the catalog, the feed for other replicas, and the cache on disk
			}
		}
	}
	return nil
}
