package consensus

import (
	"context"
	"sync/atomic"
	"time"
)

const (
	// maxUsualLag is how many log entries a replica may be behind its leader before it has to
	// confirm again that it is up to date.
	maxUsualLag = 100
	// confirmTimeout limits how long a read waits for that confirmation.
	confirmTimeout = time.Second
)

// freshness remembers whether this replica has caught up with its leader since it last had
// reason to doubt that. The zero value is in doubt, as a replica is after its start.
type freshness struct{ doubts, confirmed atomic.Uint64 }

func (f *freshness) doubt() { f.doubts.Add(1) }

// confirm reports whether the replica is up to date. It calls catchUp, which costs a log entry,
// only while that is in doubt.
func (f *freshness) confirm(catchUp func() error) bool {
	generation := f.doubts.Load() + 1
	if f.confirmed.Load() == generation {
		return true
	}
	if catchUp() != nil {
		return false
	}
	f.confirmed.Store(generation)
	return true
}

// StaleReason says why this replica's copy of the region's state may be incomplete or out of
// date, as the rest of a sentence that begins with the replica's name. It returns "" if the
// replica is up to date.
func (r *Region) StaleReason(ctx context.Context) string {
	unknown, lost, halted := r.Standing()
	_, hasLeader := r.Leader()
	switch {
	case halted != nil:
		return "has halted and applies no further changes"
	case unknown:
		return "was removed from its region"
	case !hasLeader:
		return "has no Raft leader (it has just started, is cut off, or its region has lost its quorum)"
	case lost:
		return "receives no changes from its Raft leader"
	}
	timeout := confirmTimeout
	if deadline, ok := ctx.Deadline(); ok {
		timeout = min(timeout, time.Until(deadline)/2) // leave time for the read
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if !r.freshness.confirm(func() error { return r.CatchUp(ctx) }) || len(r.Replicas()) == 0 {
		return "has not caught up with its region's Raft log yet"
	}
	return ""
}
