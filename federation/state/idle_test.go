package state

import (
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// pipes connects Raft's transports in memory, so that a test can run in virtual time.
type pipes struct {
	accepted chan net.Conn
	closed   chan struct{}
	close    func()
	peer     *pipes
	requests atomic.Int64
	// stalls makes the next request take two seconds, as if its packets were lost.
	stalls atomic.Bool
}

func newPipes() *pipes {
	p := &pipes{accepted: make(chan net.Conn), closed: make(chan struct{})}
	p.close = sync.OnceFunc(func() { close(p.closed) })
	return p
}

func (p *pipes) Addr() net.Addr { return &net.TCPAddr{} }

func (p *pipes) Close() error {
	p.close()
	return nil
}

func (p *pipes) Accept() (net.Conn, error) {
	select {
	case c := <-p.accepted:
		return c, nil
	case <-p.closed:
		return nil, net.ErrClosed
	}
}

func (p *pipes) Dial(raft.ServerAddress, time.Duration) (net.Conn, error) {
	near, far := net.Pipe()
	select {
	case p.peer.accepted <- far:
		return countedConn{near, p}, nil
	case <-p.peer.closed:
		return nil, net.ErrClosed
	}
}

// countedConn counts the requests that a transport sends, each of which is one write.
type countedConn struct {
	net.Conn
	of *pipes
}

func (c countedConn) Write(b []byte) (int, error) {
	c.of.requests.Add(1)
	if c.of.stalls.CompareAndSwap(true, false) {
		time.Sleep(2 * time.Second)
	}
	return c.Conn.Write(b)
}

// idlePair is a leader and a follower that have nothing to do.
type idlePair struct {
	*testing.T
	leader, follower *Node
	sent             *pipes
}

func withIdlePair(t *testing.T, test func(idlePair)) {
	synctest.Test(t, func(t *testing.T) {
		a, b := newPipes(), newPipes()
		a.peer, b.peer = b, a
		open := func(id string, stream *pipes) *Node {
			addressOf := func(id string) (string, bool) { return id, true }
			n, err := Open(Options{Dir: t.TempDir(), RaftID: id, Stream: stream, AddressOf: addressOf, Bootstrap: stream == a})
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = n.Shutdown() })
			return n
		}
		p := idlePair{T: t, leader: open("a.da", a), follower: open("b.db", b), sent: a}
		time.Sleep(time.Second)
		if err := p.leader.raft.AddVoter("b.db", "b.db", 0, 0).Error(); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		test(p)
	})
}

func TestIdleLeaderSendsLittleMoreThanItsHeartbeats(t *testing.T) {
	withIdlePair(t, func(p idlePair) {
		before := p.sent.requests.Load()
		time.Sleep(time.Minute)
		// Raft would send about 22 heartbeats a second, and the commit index 13 times. That is reduced to ten, and once.
		if rate := (p.sent.requests.Load() - before) / 60; rate < 10 || rate > 12 {
			p.Errorf("expected about 11 requests a second, found %d", rate)
		}
	})
}

// An idle leader holds back redundant requests for up to a second. A write must end that wait at once. The growing pauses make
// the writes arrive at different points of the wait.
func TestIdleTransportDoesNotDelayWrites(t *testing.T) {
	withIdlePair(t, func(p idlePair) {
		for i := range 20 {
			time.Sleep(time.Duration(i) * 70 * time.Millisecond)
			began := time.Now()
			if _, err := p.leader.Barrier(p.Context()); err != nil || time.Since(began) > 0 {
				p.Fatalf("a write took %s of virtual time: %v", time.Since(began), err)
			}
			time.Sleep(100 * time.Millisecond)
			if got, want := p.follower.raft.CommitIndex(), p.leader.raft.CommitIndex(); got != want {
				p.Fatalf("expected the follower to know the commit index %d, found %d", want, got)
			}
		}
	})
}

// Besides heartbeats, a Raft leader keeps sending its commit index, over another connection. An idle leader holds such a request
// back, but must send it as soon as a heartbeat is overdue, so that the follower starts no election.
func TestIdleTransportSurvivesStuckHeartbeat(t *testing.T) {
	// Each round blocks one request for two seconds. The growing pauses make that happen at different moments.
	withIdlePair(t, func(p idlePair) {
		term := p.leader.raft.CurrentTerm()
		for i := range 20 {
			time.Sleep(time.Duration(i) * 70 * time.Millisecond)
			p.sent.stalls.Store(true)
			time.Sleep(3 * time.Second)
		}
		if !p.leader.IsLeader() || p.leader.raft.CurrentTerm() != term {
			p.Errorf("expected the term %d to last, found %d", term, p.leader.raft.CurrentTerm())
		}
	})
}

// An idle leader holds back heartbeats and redundant requests. When only Raft is shut down, as in a replica that halts, they must
// neither delay the shutdown nor be sent, at whichever point of their wait that happens.
func TestIdleTransportDoesNotDelayEndOfLeadership(t *testing.T) {
	for pause := time.Duration(0); pause < 200*time.Millisecond; pause += 25 * time.Millisecond {
		withIdlePair(t, func(p idlePair) {
			time.Sleep(pause)
			synctest.Wait() // for a heartbeat that is due at this very moment
			began, before := time.Now(), p.sent.requests.Load()
			if err := p.leader.raft.Shutdown().Error(); err != nil || time.Since(began) > 0 {
				p.Errorf("after %s, Raft took %s of virtual time to end: %v", pause, time.Since(began), err)
			}
			if late := p.sent.requests.Load() - before; late > 0 {
				p.Errorf("after %s, expected a former leader to send nothing, found %d requests", pause, late)
			}
		})
	}
}
