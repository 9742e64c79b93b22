package state

import (
	"errors"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/federator/federator/test/support/await"
)

// Callers must know whether a failed command can still take effect. Only Raft's errors from before the command enters the log
// may become a definite refusal.
func TestTranslateRaftErrors(t *testing.T) {
	r := newTestRegion(t, keepDefaultOptions)
	n := r.start("a", withBootstrap)
	r.do(createUSWest())
	for _, c := range []struct {
		from error
		want *Error // ErrUncertain if the command may be in the log
	}{
		{raft.ErrNotLeader, ErrNotLeader},
		{raft.ErrLeadershipTransferInProgress, ErrNotLeader},
		{raft.ErrEnqueueTimeout, ErrBusy},
		{raft.ErrLeadershipLost, ErrUncertain},
		{raft.ErrAbortedByRestore, ErrUncertain},
		{raft.ErrRaftShutdown, ErrUncertain},
		{errors.New("no space left on device"), ErrUncertain},
	} {
		if got := n.translate(c.from); CodeOf(got) != c.want.Code {
			t.Errorf("%v: expected %q, found %q: %v", c.from, c.want.Code, CodeOf(got), got)
		}
	}
	r.stop("a")
	if _, err := n.Propose(t.Context(), Meta{}, &AddCluster{Cluster: "x"}); !errors.Is(err, ErrShutdown) {
		t.Errorf("expected ErrShutdown from a stopped replica, found %v", err)
	}
}

// hasCommandAfter ignores the entries that a new leader appends by itself, such as its no-op.
func hasCommandAfter(n *Node, index uint64) bool {
	for i := index + 1; i <= n.raft.LastIndex(); i++ {
		var entry raft.Log
		if n.disk.log.GetLog(i, &entry) == nil && entry.Type == raft.LogCommand {
			return true
		}
	}
	return false
}

// A leader shuts down with an uncommitted command in its log. It must report the outcome as uncertain, because the command is
// committed later.
func TestProposeIsUncertainAfterShutdown(t *testing.T) {
	slow := true
	r := newTestRegion(t, func(o *Options) {
		if o.RaftID == "c.dc" && slow { // keeps c leading after the other replicas have stopped
			o.Timing.Heartbeat, o.Timing.Lease = pausedLeaderLease, pausedLeaderLease
		}
	})
	r.startThreeVoters()
	c := r.nodes["c"]
	await.True(r.t, waitTimeout, "c to lead", func() bool {
		if _, l := r.awaitLeader(); l != c { // a failed transfer is retried
			_ = l.raft.LeadershipTransferToServer(raft.ServerID(c.opts.RaftID), raft.ServerAddress(c.opts.RaftID)).Error()
		}
		return c.IsLeader()
	})
	r.stop("a")
	r.stop("b")
	end := c.raft.LastIndex()
	answer := make(chan error, 1)
	go func() {
		_, err := c.Propose(t.Context(), Meta{}, putSet("west-1", "file", "s0", "e1"))
		answer <- err
	}()
	await.True(r.t, waitTimeout, "the command is in the log", func() bool { return hasCommandAfter(c, end) })
	r.stop("c")
	if err := <-answer; !errors.Is(err, ErrUncertain) {
		t.Errorf("expected ErrUncertain, found %q: %v", CodeOf(err), err)
	}
	slow = false
	r.start("c", noBootstrap) // only c has the complete log, so it wins the election
	r.start("b", noBootstrap)
	r.awaitServices(r.nodes["b"], 1)
}
