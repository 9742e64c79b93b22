package consensus

import (
	"context"
	"time"

	"github.com/federator/federator/internal/wait"
)

const (
	// maxPause is how long the process may be paused between two rounds of [Region.KeepConfirming] without having to catch up.
	maxPause = 1500 * time.Millisecond
	// firstConfirmEvery is the interval of the rounds until the first confirmation, for which a starting replica waits.
	firstConfirmEvery = 20 * time.Millisecond
)

// Confirmed returns a time at which this replica had every change that its region had committed. It is zero until the replica has
// caught up once since its start.
func (r *Region) Confirmed() time.Time {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.confirmed
}

// KeepConfirming advances [Region.Confirmed] until ctx ends. catchUp is [Region.CatchUp], or a function that calls it.
//
// Knowing a leader proves nothing: a follower hears heartbeats while it replays the log, and while larger messages are lost.
// CatchUp is a proof, but costs a log entry. So it is used only at the start, and after the replica has lost its leader or was
// paused, when the leader itself may not know the commit index. From then on a leader is current for as long as it leads, and a
// follower each time that it reaches a commit index which the leader has returned to [Region.Announce].
func (r *Region) KeepConfirming(ctx context.Context, catchUp func(context.Context) error) error {
	var (
		caughtUp bool
		awaited  progress // the commit index that the follower has to reach next
		paused   time.Duration
	)
	clock := wait.ClockOf(ctx)
	defer clock.Watch(wait.IdleStep)()
	for every := firstConfirmEvery; wait.Poll(ctx, every); {
		now := time.Now()
		_, led := r.Leader()
		before := paused
		paused = clock.Paused()
		caughtUp = caughtUp && led && paused-before < maxPause
		switch {
		case !led:
		case !caughtUp:
			if caughtUp = catchUp(ctx) == nil; caughtUp {
				r.confirm(now)
			}
			every = AnnounceEvery
		case r.IsLeader():
			r.confirm(now)
		case r.AppliedIndex() >= awaited.index:
			r.confirm(awaited.at)
			r.mu.Lock()
			awaited = r.leaderCommit
			r.mu.Unlock()
		}
	}
	return nil
}

func (r *Region) confirm(at time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if at.After(r.confirmed) {
		r.confirmed = at
	}
}
