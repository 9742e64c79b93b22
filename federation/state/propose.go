package state

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/wait"
)

// Propose runs a command on the leader, and returns its result once it is committed and
// applied here. A rejected command returns an error with a code. On a follower, the error is a
// [NotLeaderError]: encode the command with [NewEnvelope] and forward it to the leader's
// [Node.ProposeEncoded].
//
// The leader sets the time, and generates an ID if it is empty. After [ErrUncertain] the
// command may still take effect, even if this replica was shutting down. After ErrUncertain or
// [ErrBusy], retry with the same ID.
func (n *Node) Propose(ctx context.Context, meta Meta, cmd Command) (Result, error) {
	if meta.ID == "" {
		meta.ID = NewID()
	}
	env, err := NewEnvelope(meta, cmd)
	if err != nil {
		return Result{}, err
	}
	return n.propose(ctx, env)
}

// ProposeEncoded is [Node.Propose] for a command that another replica forwarded.
// The caller vouches for its actor and origin.
func (n *Node) ProposeEncoded(ctx context.Context, encoded []byte) (Result, error) {
	env, err := DecodeEnvelope(encoded)
	if err != nil {
		return Result{}, err
	}
	if _, err := env.Command(); err != nil {
		return Result{}, err
	}
	return n.propose(ctx, env)
}

// NewID returns a fresh command id.
func NewID() string { return rand.Text() }

func (n *Node) propose(ctx context.Context, env Envelope) (Result, error) {
	if err := n.checkMayPropose(env); err != nil {
		return Result{}, err
	}
	env.Time = n.opts.Clock()
	data, err := env.Encode()
	if err != nil {
		return Result{}, err
	}
	future := n.raft.Apply(data, n.enqueueTimeout(ctx))
	if err := n.wait(ctx, future); err != nil {
		return Result{}, err
	}
	switch response := future.Response().(type) {
	case Result:
		return response, response.Err()
	case error: // this replica has halted, but the command is in the log and other replicas may apply it
		return Result{}, unconfirmed(response)
	default:
		return Result{}, fmt.Errorf("command %s: unexpected response %T", env.Type, response)
	}
}

// checkMayPropose rejects commands that would fail or would halt an older replica, before they reach the log.
func (n *Node) checkMayPropose(env Envelope) error {
	if err := n.machine.haltedErr(); err != nil {
		return err
	}
	if n.closed() {
		return ErrShutdown
	}
	if !n.IsLeader() {
		return n.notLeader()
	}
	var common int
	n.Read(func(s *State) { common = s.CommonProtocol() })
	common = min(common, n.opts.protocol)
	if env.Version > common {
		return ErrProtocol.withf("command %q needs protocol %d, the oldest replica of this region understands %d: upgrade it first", env.Type, env.Version, common)
	}
	return nil
}

func (n *Node) closed() bool {
	select {
	case <-n.closing:
		return true
	default:
		return false
	}
}

func (n *Node) notLeader() error {
	if hung := n.DiskHung(); hung != nil {
		return ErrNotLeader.withf("%v", hung)
	}
	leader, _ := n.Leader()
	if leader == n.opts.RaftID {
		leader = "" // this replica is stepping down, and must not name itself
	}
	return &NotLeaderError{Leader: leader}
}

// enqueueTimeout returns how long a command may wait to enter the log. Nothing can interrupt that wait, so it
// ends in time for the caller to turn to the next leader if the disk hangs.
func (n *Node) enqueueTimeout(ctx context.Context) time.Duration {
	limit := min(n.opts.Timing.Apply, hungAfter)
	if deadline, ok := ctx.Deadline(); ok {
		return max(min(time.Until(deadline), limit), time.Millisecond)
	}
	return limit
}

// wait waits for Raft's result. If ctx ends first, the outcome is uncertain.
func (n *Node) wait(ctx context.Context, future raft.Future) error {
	done := make(chan error, 1)
	go func() { done <- n.await(future) }()
	select {
	case err := <-done:
		return n.translate(err)
	case <-n.closing:
		return unconfirmed(ErrShutdown)
	case <-n.watch.whenHung():
		return ErrUncertain.withf("the disk of %s hangs; retry with the same command id", n.opts.Dir)
	case <-ctx.Done():
		return ErrUncertain.withf("gave up waiting for Raft (%v); retry with the same command id", context.Cause(ctx))
	}
}

// unconfirmed returns the error for a command that may already be in the log when this replica
// stops for the given reason.
func unconfirmed(why error) error {
	return ErrUncertain.withf("this replica stopped before the command was confirmed (%v); retry with the same command id", why)
}

// translate converts Raft's errors. Those that Raft returns only before a command enters the
// log mean that nothing happened. After any other, the command may still be committed.
func (n *Node) translate(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, raft.ErrNotLeader), errors.Is(err, raft.ErrLeadershipTransferInProgress):
		return n.notLeader()
	case errors.Is(err, raft.ErrLeadershipLost), errors.Is(err, raft.ErrAbortedByRestore):
		return ErrUncertain
	case errors.Is(err, raft.ErrEnqueueTimeout):
		return ErrBusy
	case errors.Is(err, raft.ErrRaftShutdown): // Raft also returns this for commands that are already in the log
		return unconfirmed(cmp.Or(n.machine.haltedErr(), error(ErrShutdown)))
	default:
		return ErrUncertain.withf("the leader could not store the command: %v; retry with the same command id", err)
	}
}

// Barrier waits until everything acknowledged so far is applied on this replica,
// which must be the leader, and returns the log index reached. A read after it is
// linearizable here, and on another replica after [Node.WaitApplied]. It commits an
// entry, which only a leader that still leads can.
func (n *Node) Barrier(ctx context.Context) (uint64, error) {
	if !n.IsLeader() {
		return 0, n.notLeader()
	}
	if err := n.wait(ctx, n.raft.Barrier(n.enqueueTimeout(ctx))); err != nil {
		return 0, err
	}
	_, index := n.machine.position()
	return index, n.machine.haltedErr()
}

// WaitApplied waits until this replica has applied the log up to index.
func (n *Node) WaitApplied(ctx context.Context, index uint64) error {
	for {
		next, at := n.machine.position()
		if at >= index {
			return nil
		}
		if err := n.machine.haltedErr(); err != nil {
			return err
		}
		select {
		case <-next:
		case <-n.closing:
			return ErrShutdown
		case <-ctx.Done():
			return fmt.Errorf("wait for log index %d, this replica is at %d: %w", index, at, context.Cause(ctx))
		}
	}
}

// AwaitCatalog waits until the replica's catalog shows everything that this node has applied.
func (n *Node) AwaitCatalog(ctx context.Context, c *catalog.Catalog) error {
	var region string
	var applied catalog.Version
	n.Read(func(s *State) { region, applied = s.about.Region, s.Version() })
	for c.Version(region).Compare(applied) < 0 {
		if !wait.For(ctx, 2*time.Millisecond) {
			return ctx.Err()
		}
	}
	return nil
}

// AwaitResult waits until the replica's catalog shows what a command did. A caller that answers from the catalog needs
// that, because the leader confirms a command before a follower has it, and the catalog follows Raft in the background.
func (n *Node) AwaitResult(ctx context.Context, c *catalog.Catalog, result Result) error {
	if n.WaitApplied(ctx, result.Index) != nil || n.AwaitCatalog(ctx, c) != nil {
		return FromCode("behind", "the change was made, but this replica is behind its region and cannot show the result yet; "+
			"do not repeat the command, and look at the result on another replica")
	}
	return nil
}
