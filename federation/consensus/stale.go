package consensus

import (
	"context"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/peering/rpc"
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
	case r.DiskHung() != nil:
		return "has a disk that hangs, and receives no changes"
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

// MarkStaleReads adds [rpc.StaleHeader] to the answer of an operator's read if this replica
// is not up to date. As an interceptor it covers every listing, including future ones.
func (r *Region) MarkStaleReads(ctx context.Context, request any, info *grpc.UnaryServerInfo, handle grpc.UnaryHandler) (any, error) {
	// A replica that its disk has left behind also decides about changes from old state, such as whether an object exists.
	if mayBeStale(info.FullMethod, request) || r.isLeftBehindByDisk() && info.FullMethod != pb.Operator_Check_FullMethodName {
		if reason := r.StaleReason(ctx); reason != "" {
			// This fails only if the caller has gone.
			_ = grpc.SetHeader(ctx, metadata.Pairs(rpc.StaleHeader, "replica "+r.members.Self.Name+" "+reason))
		}
	}
	return handle(ctx, request)
}

// mayBeStale reports whether a call is answered from this replica's copy of the region's state.
// Check is left out because it reports the causes itself.
func mayBeStale(method string, request any) bool {
	if read, ok := request.(interface{ GetConsistent() bool }); ok && read.GetConsistent() {
		return false
	}
	return rpc.IsOperatorRead(method) && method != pb.Operator_Check_FullMethodName && method != pb.Operator_Version_FullMethodName
}
