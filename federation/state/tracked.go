package state

import (
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// trackedStream wraps Raft's network layer and remembers its open connections. The [Node] closes them at shutdown, because
// hashicorp/raft leaves incoming ones open. It also closes them while its disk hangs, so that other replicas treat it as crashed.
type trackedStream struct {
	raft.StreamLayer
	mu        sync.Mutex
	open      map[*trackedConn]struct{}
	closed    bool
	suspended bool

	// diskAllowance is a time.Duration that extends the deadline of each request while disks are slow.
	diskAllowance atomic.Int64
}

func newTrackedStream(s raft.StreamLayer) *trackedStream {
	return &trackedStream{StreamLayer: s, open: map[*trackedConn]struct{}{}}
}

// Accept waits for the next connection.
func (t *trackedStream) Accept() (net.Conn, error) {
	for {
		conn, err := t.StreamLayer.Accept()
		if err != nil {
			return nil, err
		}
		conn, err = t.track(conn)
		if !errors.Is(err, errSuspended) {
			return conn, err
		}
	}
}

// Dial connects to another replica.
func (t *trackedStream) Dial(address raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	t.mu.Lock()
	refusal := t.refusal()
	t.mu.Unlock()
	if refusal != nil {
		return nil, refusal
	}
	conn, err := t.StreamLayer.Dial(address, timeout)
	if err != nil {
		return nil, err
	}
	return t.track(conn)
}

func (t *trackedStream) track(conn net.Conn) (net.Conn, error) {
	c := &trackedConn{Conn: conn, stream: t}
	t.mu.Lock()
	refusal := t.refusal()
	if refusal == nil {
		t.open[c] = struct{}{}
	}
	t.mu.Unlock()
	if refusal != nil {
		_ = conn.Close()
		return nil, refusal
	}
	return c, nil
}

var errSuspended = errors.New("the disk of this replica hangs")

// refusal returns why no connection may be opened, or nil. The caller holds the lock.
func (t *trackedStream) refusal() error {
	switch {
	case t.closed:
		return net.ErrClosed
	case t.suspended:
		return errSuspended
	}
	return nil
}

// suspend ends all connections and refuses new ones, or allows them again. It does not block.
func (t *trackedStream) suspend(suspended bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.suspended = suspended
	if suspended {
		for c := range t.open {
			go c.Close() // closing a TLS connection writes to it
		}
	}
}

func (t *trackedStream) closeAll() {
	t.mu.Lock()
	t.closed = true
	conns := t.open
	t.open = map[*trackedConn]struct{}{}
	t.mu.Unlock()
	for c := range conns {
		_ = c.Conn.Close()
	}
}

// trackedConn removes itself from its trackedStream when it is closed.
type trackedConn struct {
	net.Conn
	stream *trackedStream
	// deadline and written describe the current request on a connection that this replica has dialled.
	deadline time.Time
	written  atomic.Int64
}

// Close closes the connection.
func (c *trackedConn) Close() error {
	c.stream.mu.Lock()
	delete(c.stream.open, c)
	c.stream.mu.Unlock()
	return c.Conn.Close()
}
