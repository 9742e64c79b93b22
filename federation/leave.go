package federation

import (
	"context"
	"errors"
	"time"

	"github.com/federator/federator/internal/region/consensus"
	"github.com/federator/federator/internal/wait"
)

// ErrLeft ends the run of a replica that has left its region.
var ErrLeft = errors.New("this replica has left its region")

// leaveWithin limits how long a leaving replica keeps serving Raft. The other replicas may need its vote
// until they have committed its removal.
const leaveWithin = 30 * time.Second

// markLeft records in the data directory that the replica is no longer a member.
func (r *Replica) markLeft() {
	if err := r.dir.MarkLeft(); err != nil { // leave tries again
		r.log.Error("could not record in the data directory that this replica has left; do not start it again", "error", err)
	}
}

// left marks the data directory, and signals leave to end the run.
func (r *Replica) left() {
	r.leftOnce.Do(func() {
		r.markLeft()
		close(r.leaving)
	})
}

// leave stops a replica that has left, once its region no longer needs it.
func (r *Replica) leave(ctx context.Context) error {
	select {
	case <-ctx.Done():
		return nil
	case <-r.leaving:
	}
	for end := time.Now().Add(leaveWithin); time.Now().Before(end) && !r.removalCommitted(); {
		if !wait.For(ctx, consensus.AnnounceEvery) {
			break
		}
	}
	return errors.Join(ErrLeft, r.dir.MarkLeft())
}

// isRemoved reports whether this replica knows that it is no longer a member, and so gets no more changes.
func (r *Replica) isRemoved() bool {
	unknown, _, _ := r.region.Standing()
	return unknown || r.members.IsRemoved()
}

// removalCommitted reports whether the region no longer needs this replica's vote, or has no other replicas.
func (r *Replica) removalCommitted() bool {
	unknown, _, _ := r.region.Standing()
	return unknown || len(r.members.Siblings()) == 0
}
