package consensus

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/federator/federator/federation/limits"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/peering/membership"
)

// proposeRetry is the pause before a command is tried again after the leader was
// lost on the way.
const proposeRetry = 50 * time.Millisecond

// Propose applies a command, and forwards it to the leader if necessary. It retries until ctx ends. All
// attempts have the same ID, so the command takes effect only once. It refuses a new route or policy beyond
// the supported limit.
//
// An error must never claim that a command failed if it may still commit. A leader can append the command and then lose its
// leadership or its connection, so such an attempt is remembered, and [outcome] reports the uncertainty even if later attempts
// find no leader. The first forwarded call has a short timeout, so that a dead leader does not use up the deadline. The
// timeout then doubles, or a leader with a slow disk could never answer in time.
func (r *Region) Propose(ctx context.Context, meta state.Meta, cmd state.Command) (state.Result, error) {
	if err := limits.CheckObjects(r.members.Catalog, r.members.Regions, cmd); err != nil {
		return state.Result{}, err
	}
	if meta.ID == "" {
		meta.ID = state.NewID()
	}
	meta.Time = time.Now()
	env, err := state.NewEnvelope(meta, cmd)
	if err != nil {
		return state.Result{}, err
	}
	encoded, err := env.Encode()
	if err != nil {
		return state.Result{}, err
	}
	ctx, cancel := earlierDeadline(ctx)
	defer cancel()
	var open error // of the last try that may have put the command into the log
	timeout := forwardTimeout
	for {
		began := time.Now()
		result, err := r.ProposeEncoded(ctx, encoded)
		if elsewhere, ok := errors.AsType[*state.NotLeaderError](err); ok && elsewhere.Leader != "" {
			result, err = r.forward(ctx, elsewhere.Leader, encoded, timeout)
		} else if errors.Is(err, state.ErrNotLeader) && r.isLeftBehindByDisk() {
			result, err = r.forwardToAny(ctx, encoded)
		}
		if time.Since(began) >= timeout {
			timeout *= 2 // the leader may have a slow disk
		}
		if errors.Is(err, state.ErrUncertain) {
			open = err
		}
		if err == nil || !IsTransient(err) {
			return result, outcome(open, err)
		}
		if !wait.For(ctx, proposeRetry) {
			err = fmt.Errorf("the region did not take the command in time: %w; a majority of its voters has to run, see federator status", err)
			return state.Result{}, outcome(open, err)
		}
	}
}

// outcome returns the error of a command after its last attempt. open is the error of an earlier attempt that
// may have reached the log. In that case only a rejection by the state machine is definite. A replica that is
// stopping or has no leader knows nothing about the earlier attempt.
func outcome(open, last error) error {
	if open == nil || last == nil || !IsTransient(last) && !stopping(state.CodeOf(last)) {
		return last
	}
	why, _, _ := strings.Cut(open.Error(), "; ") // what to do with the id is for programs
	return state.FromCode(state.ErrUncertain.Code, fmt.Sprintf("the region did not confirm the command in time, and may have taken it or take it yet: %s; "+
		"a majority of its voters has to run, see federator status; then check whether it took effect before you repeat it", why))
}

// stopping reports whether a code means that the replica no longer accepts commands.
func stopping(code string) bool {
	return code == state.ErrShutdown.Code || code == state.ErrHalted.Code
}

// fromLeader converts the leader's error. A stopping leader will be replaced, and an older release returns
// that error even for a command that is in its log.
func fromLeader(code, message string) error {
	if stopping(code) {
		code = state.ErrUncertain.Code
	}
	return state.FromCode(code, message)
}

// proposeLimit limits the total time for all attempts of a command.
const proposeLimit = 15 * time.Second

// earlierDeadline returns a context that ends shortly before the caller's, so that the caller receives the
// reason.
func earlierDeadline(ctx context.Context) (context.Context, context.CancelFunc) {
	limit := proposeLimit
	if deadline, ok := ctx.Deadline(); ok {
		limit = min(limit, time.Until(deadline)*9/10)
	}
	return context.WithTimeout(ctx, limit)
}

// IsTransient reports whether a retry may succeed.
func IsTransient(err error) bool {
	return errors.Is(err, state.ErrNotLeader) || errors.Is(err, state.ErrUncertain) || errors.Is(err, state.ErrBusy) || errors.Is(err, errForward)
}

var errForward = errors.New("the leader could not be reached")

// ProposeWithoutLeader is Propose for a replica that knows no leader. The region may have a leader that
// cannot reach this replica, so it asks the other replicas.
func (r *Region) ProposeWithoutLeader(ctx context.Context, meta state.Meta, cmd state.Command) (state.Result, error) {
	meta.ID, meta.Time = state.NewID(), time.Now()
	env, err := state.NewEnvelope(meta, cmd)
	if err != nil {
		return state.Result{}, err
	}
	encoded, err := env.Encode()
	if err != nil {
		return state.Result{}, err
	}
	return r.forwardToAny(ctx, encoded)
}

// forwardToAny hands a command to the leader that one of the other replicas knows.
func (r *Region) forwardToAny(ctx context.Context, encoded []byte) (state.Result, error) {
	var errs []error
	for _, s := range r.members.Siblings() {
		result, err := r.forward(ctx, s.RaftID(), encoded, forwardTimeout)
		if elsewhere, ok := errors.AsType[*state.NotLeaderError](err); ok && elsewhere.Leader != "" {
			result, err = r.forward(ctx, elsewhere.Leader, encoded, forwardTimeout)
		}
		if err == nil || !IsTransient(err) {
			return result, err
		}
		errs = append(errs, err)
	}
	return state.Result{}, errors.Join(append(errs, membership.ErrNobody)...)
}

// forwardTimeout limits the first call to the leader.
const forwardTimeout = 3 * time.Second

// connect returns a connection to another replica in the region, named by its Raft id.
func (r *Region) connect(leader string) (*grpc.ClientConn, error) {
	for _, s := range r.members.Siblings() {
		if s.RaftID() != leader {
			continue
		}
		c, err := r.peers.Client(s)
		if err != nil {
			return nil, fmt.Errorf("%w: %w", errForward, err)
		}
		return c, nil
	}
	return nil, fmt.Errorf("%w: replica %s is not known", errForward, leader)
}

// forward hands a command to the leader, named by its Raft id.
func (r *Region) forward(ctx context.Context, leader string, encoded []byte, timeout time.Duration) (state.Result, error) {
	c, err := r.connect(leader)
	if err != nil {
		return state.Result{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	answer, err := pb.NewSiblingsClient(c).Propose(ctx, &pb.ProposeRequest{Command: encoded})
	switch {
	case status.Code(err) == codes.PermissionDenied: // it does not know this replica
		return state.Result{}, fmt.Errorf("%w: %w", errForward, err)
	case err != nil: // it may have the command, and only its answer was lost
		return state.Result{}, state.FromCode(state.ErrUncertain.Code, fmt.Sprintf("%v: %v", errForward, err))
	case answer.GetNotLeader():
		return state.Result{}, &state.NotLeaderError{Leader: answer.GetLeaderId()}
	case answer.GetCode() != "":
		return state.Result{}, fromLeader(answer.GetCode(), answer.GetMessage())
	}
	result := state.Result{Index: answer.GetIndex(), Value: answer.GetResult()}
	// Wait until the write has been replicated here, so that the caller can read it. The write has succeeded
	// even if this wait times out.
	if r.DiskHung() == nil {
		_ = r.WaitApplied(ctx, result.Index)
	}
	return result, nil
}

// Take applies a forwarded command, if this replica is the leader.
func (r *Region) Take(ctx context.Context, req *pb.ProposeRequest) (*pb.ProposeResponse, error) {
	result, err := r.ProposeEncoded(ctx, req.GetCommand())
	if errors.Is(err, state.ErrNotLeader) {
		leader, _ := r.Leader()
		return &pb.ProposeResponse{NotLeader: true, LeaderId: leader}, nil
	}
	if err != nil {
		return &pb.ProposeResponse{Code: state.CodeOf(err), Message: err.Error()}, nil
	}
	return &pb.ProposeResponse{Result: result.Value, Index: result.Index}, nil
}
