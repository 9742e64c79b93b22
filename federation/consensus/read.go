package consensus

import (
	"context"
	"errors"
	"fmt"

	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/wait"
)

// CatchUp waits until this replica has applied every change that its region acknowledged before the call, so
// that a following read is linearizable. It fails if the region has no leader before ctx ends.
//
// The leader commits a barrier for this. hashicorp/raft's VerifyLeader would need no log entry, but it is not
// safe: it counts non-voters, and it counts responses to earlier heartbeats, which a paused leader finds in
// its sockets when it resumes. A test in package state shows this.
func (r *Region) CatchUp(ctx context.Context) error {
	ctx, cancel := earlierDeadline(ctx)
	defer cancel()
	for {
		err := r.catchUp(ctx)
		if err == nil {
			return nil
		}
		if ctx.Err() == nil && !IsTransient(err) {
			return err
		}
		if !wait.For(ctx, proposeRetry) {
			return fmt.Errorf("%w: the region did not confirm its latest change in time: %w; a majority of its voters has to run, see federator status. Without a consistent read, a replica answers from its local state", errUnconfirmed, err)
		}
	}
}

// CatchUpCatalog is [Region.CatchUp] for a caller that reads the catalog.
func (r *Region) CatchUpCatalog(ctx context.Context) error {
	if err := r.CatchUp(ctx); err != nil {
		return err
	}
	return r.AwaitCatalog(ctx, r.members.Catalog)
}

// errUnconfirmed means that a read could not be made consistent.
var errUnconfirmed = &state.Error{Code: "no-quorum", Message: "not consistent"}

func (r *Region) catchUp(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return err // without the cost of a barrier
	}
	index, err := r.Barrier(ctx)
	if elsewhere, ok := errors.AsType[*state.NotLeaderError](err); ok && elsewhere.Leader != "" {
		index, err = r.readIndex(ctx, elsewhere.Leader)
	}
	if err != nil {
		return err
	}
	return r.WaitApplied(ctx, index)
}

// readIndex asks the leader, named by its Raft id.
func (r *Region) readIndex(ctx context.Context, leader string) (uint64, error) {
	c, err := r.connect(leader)
	if err != nil {
		return 0, err
	}
	ctx, cancel := context.WithTimeout(ctx, forwardTimeout)
	defer cancel()
	answer, err := pb.NewSiblingsClient(c).ReadIndex(ctx, &pb.ReadIndexRequest{})
	switch {
	case err != nil:
		return 0, fmt.Errorf("%w: %w", errForward, err)
	case answer.GetNotLeader():
		return 0, &state.NotLeaderError{}
	case answer.GetCode() != "":
		return 0, fromLeader(answer.GetCode(), answer.GetMessage())
	}
	return answer.GetIndex(), nil
}

// ReadIndex returns a log index that covers all acknowledged writes, if this replica is the leader.
func (r *Region) ReadIndex(ctx context.Context) (*pb.ReadIndexResponse, error) {
	index, err := r.Barrier(ctx)
	if errors.Is(err, state.ErrNotLeader) {
		return &pb.ReadIndexResponse{NotLeader: true}, nil
	}
	if err != nil {
		return &pb.ReadIndexResponse{Code: state.CodeOf(err), Message: err.Error()}, nil
	}
	return &pb.ReadIndexResponse{Index: index}, nil
}
