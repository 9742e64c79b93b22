package state

import (
	"context"
	"fmt"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/federator/federator/test/support/await"
)

// valve delays a replica's incoming and outgoing traffic and releases it later, like the sockets of a paused process.
type valve struct {
	mu           sync.Mutex
	reads, sends chan struct{} // closed while traffic passes
	held         int           // the number of blocked reads
}

func newValve() *valve {
	open := make(chan struct{})
	close(open)
	return &valve{reads: open, sends: open}
}

// holdReads blocks incoming traffic.
func (g *valve) holdReads() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.reads = make(chan struct{})
}

// holdSends blocks outgoing traffic.
func (g *valve) holdSends() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.sends = make(chan struct{})
}

func (g *valve) reopen() {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, passing := range []chan struct{}{g.reads, g.sends} {
		select {
		case <-passing:
		default:
			close(passing)
		}
	}
}

func (g *valve) passRead() {
	g.mu.Lock()
	open := g.reads
	g.held++
	g.mu.Unlock()
	<-open
	g.mu.Lock()
	g.held--
	g.mu.Unlock()
}

func (g *valve) passSend() {
	g.mu.Lock()
	open := g.sends
	g.mu.Unlock()
	<-open
}

// waiting is how many reads are held.
func (g *valve) waiting() int {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.held
}

// heldStream passes Raft's connections through a valve.
type heldStream struct {
	raft.StreamLayer
	valve *valve
}

func (s heldStream) Accept() (net.Conn, error) {
	c, err := s.StreamLayer.Accept()
	return heldConn{c, s.valve}, err
}

func (s heldStream) Dial(address raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	s.valve.passSend()
	c, err := s.StreamLayer.Dial(address, timeout)
	return heldConn{c, s.valve}, err
}

type heldConn struct {
	net.Conn
	valve *valve
}

func (c heldConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.valve.passRead()
	return n, err
}

func (c heldConn) Write(b []byte) (int, error) {
	c.valve.passSend()
	return c.Conn.Write(b)
}

// A leader that was paused still believes that it leads, and finds old responses of its followers in its sockets. If Barrier used
// Raft's VerifyLeader, it would sometimes mistake them for confirmations.
func TestBarrierFailsOnPausedFormerLeader(t *testing.T) {
	t.Parallel()
	const tries = 5
	for range tries {
		setupFailure := barrierOnPausedLeader(t)
		if setupFailure == "" || t.Failed() {
			return
		}
		t.Log("the setup failed; retrying with a new region: " + setupFailure)
	}
	t.Fatalf("could not set up a paused former leader in %d attempts", tries)
}

// pausedLeaderLease is how long the paused leader keeps leading without responses, as if its clock had stopped. Its followers still
// hear from it often, because it sends its commit index after every CommitTimeout.
const pausedLeaderLease = time.Minute

// barrierOnPausedLeader pauses the leader c until another replica leads, and then calls Barrier on c. If a slow machine prevented that
// situation, it returns the reason.
func barrierOnPausedLeader(t *testing.T) (setupFailure string) {
	g := newValve()
	r := newRegion(t, func(o *Options) {
		o.Timing.Heartbeat = time.Second
		if o.RaftID == "c.dc" {
			o.Timing.Heartbeat, o.Timing.Lease = pausedLeaderLease, pausedLeaderLease
			o.Stream = heldStream{o.Stream, g}
		}
	})
	defer r.stopAll()
	defer g.reopen()
	r.startThreeVoters()
	old := r.nodes["c"]
	await.True(r.t, waitTimeout, "c to lead", func() bool {
		if _, l := r.awaitLeader(); l != old { // a failed transfer is retried
			_ = l.raft.LeadershipTransferToServer(raft.ServerID(old.opts.RaftID), raft.ServerAddress(old.opts.RaftID)).Error()
		}
		return old.IsLeader()
	})
	r.writeService(0)
	if index, err := old.Barrier(t.Context()); err != nil || index == 0 {
		return fmt.Sprintf("c does not lead any more: %d, %v", index, err)
	}
	g.holdReads()
	await.True(r.t, waitTimeout, "answers of both followers that wait to be read", func() bool { return g.waiting() >= 2 })
	g.holdSends()
	written, accepted := r.writeOnNewLeader([]string{"a", "b"}, old)
	if !accepted {
		return "c stepped down before a new leader accepted a write"
	}
	confirmed := make(chan uint64, 1) // the index of the barrier, or 0 if it fails
	last := old.raft.LastIndex()
	go func() {
		ctx, cancel := context.WithTimeout(context.Background(), waitTimeout)
		defer cancel()
		index, err := old.Barrier(ctx)
		if err != nil {
			index = 0
		}
		confirmed <- index
	}()
	// Release the old responses only after the barrier has begun: when its entry is in the log, or after a timeout if it writes
	// none.
	deadline := time.Now().Add(5 * time.Second)
	await.True(r.t, waitTimeout, "the barrier to begin", func() bool { return old.raft.LastIndex() > last || time.Now().After(deadline) })
	wasStillLeader := old.IsLeader()
	g.reopen()
	if index := <-confirmed; index != 0 && index < written.Index {
		t.Errorf("the old leader confirmed a read at index %d, when %d was acknowledged", index, written.Index)
	}
	await.True(r.t, waitTimeout, "the old leader to follow", func() bool { return !old.IsLeader() })
	if err := old.WaitApplied(t.Context(), written.Index); err != nil {
		t.Error(err)
	}
	if !wasStillLeader {
		return "c stepped down before the barrier began"
	}
	return ""
}

// writeOnNewLeader waits until one of the named replicas accepts a write. It gives up if old loses its leadership first.
func (r *testRegion) writeOnNewLeader(names []string, old *Node) (written Result, accepted bool) {
	await.True(r.t, waitTimeout, "another leader that takes writes", func() bool {
		for _, name := range names {
			ctx, cancel := context.WithTimeout(r.t.Context(), waitTimeout)
			result, err := r.nodes[name].Propose(ctx, Meta{}, putSet("west-1", "file", "newer", "e1"))
			cancel()
			if err == nil {
				written, accepted = result, true
				break
			}
		}
		return accepted || !old.IsLeader()
	})
	return written, accepted && old.IsLeader()
}
