package state

import (
	"context"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// memRegion is a region of real nodes in virtual time, whose disks and links can be slow.
type memRegion struct {
	*testing.T
	members []*memMember
	tweak   func(*Options)
}

// memMember is one replica of a memRegion.
type memMember struct {
	*Node
	id, dir  string
	listener atomic.Pointer[pipes]
	// turn is held during a write, because the disk does one at a time. A test that holds it makes the disk hang.
	turn chan struct{}
	// latency is the duration of a write. bandwidth limits the bytes a second that the replica receives, if it is not 0.
	latency, bandwidth atomic.Int64
}

// withMemRegion runs a test with a region of voters, of which the first leads.
func withMemRegion(t *testing.T, voters int, tweak func(*Options), test func(*memRegion)) {
	synctest.Test(t, func(t *testing.T) {
		r := &memRegion{T: t, tweak: tweak}
		for i := range voters {
			r.members = append(r.members, &memMember{id: fmt.Sprintf("%c.d%[1]c", 'a'+i), dir: t.TempDir(), turn: make(chan struct{}, 1)})
		}
		for _, m := range r.members {
			r.start(m)
		}
		defer func() {
			for _, m := range r.members {
				m.latency.Store(0)
				_ = m.Shutdown()
			}
			time.Sleep(time.Minute) // for the connections that still sleep
		}()
		time.Sleep(time.Second)
		for _, m := range r.members[1:] {
			if err := r.members[0].raft.AddVoter(raft.ServerID(m.id), raft.ServerAddress(m.id), 0, 0).Error(); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(time.Second)
		test(r)
	})
}

func (r *memRegion) start(m *memMember) {
	m.listener.Store(newPipes())
	opts := Options{
		Dir: m.dir, RaftID: m.id, Bootstrap: m == r.members[0],
		Stream:    memStream{m.listener.Load(), r},
		AddressOf: func(id string) (string, bool) { return id, true },
		BeforeWrite: func() {
			m.turn <- struct{}{}
			time.Sleep(time.Duration(m.latency.Load()))
			<-m.turn
		},
	}
	if r.tweak != nil {
		r.tweak(&opts)
	}
	var err error
	if m.Node, err = Open(opts); err != nil {
		r.Fatal(err)
	}
}

// hang makes the member's disk hang until the returned function is called.
func (m *memMember) hang() (resume func()) {
	m.turn <- struct{}{}
	return sync.OnceFunc(func() { <-m.turn })
}

// awaitCommit waits until one of the members has committed an entry, and returns that member.
func (r *memRegion) awaitCommit(limit time.Duration, among ...*memMember) *memMember {
	r.Helper()
	ctx, cancel := context.WithTimeout(r.Context(), limit)
	defer cancel()
	for ; ctx.Err() == nil; time.Sleep(50 * time.Millisecond) {
		for _, m := range among {
			if _, err := m.Barrier(ctx); err == nil {
				return m
			}
		}
	}
	r.Fatalf("nothing was committed within %s", limit)
	return nil
}

func (m *memMember) reports(code string) bool {
	for _, err := range m.Health() {
		if CodeOf(err) == code {
			return true
		}
	}
	return false
}

// memStream connects a member to the others by their IDs.
type memStream struct {
	*pipes
	region *memRegion
}

func (s memStream) Dial(address raft.ServerAddress, _ time.Duration) (net.Conn, error) {
	for _, m := range s.region.members {
		if listener := m.listener.Load(); m.id == string(address) && listener != nil {
			near, far := net.Pipe()
			select {
			case listener.accepted <- throttledConn{far, m}:
				return near, nil
			case <-listener.closed:
			}
		}
	}
	return nil, net.ErrClosed
}

// throttledConn reads no faster than its member's bandwidth.
type throttledConn struct {
	net.Conn
	to *memMember
}

func (c throttledConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b[:min(len(b), 16<<10)])
	if bandwidth := c.to.bandwidth.Load(); bandwidth > 0 {
		time.Sleep(time.Duration(int64(n) * int64(time.Second) / bandwidth))
	}
	return n, err
}
