package port

import (
	"context"
	"net"
	"net/netip"
	"time"
)

const (
	// backlogPerHandshake is how many connections may wait for each of [Options.MaxHandshakes].
	backlogPerHandshake = 8
	// backlogTimeout leaves time for the handshake within the 8 seconds after which a machine gives up.
	backlogTimeout = 4 * time.Second
)

// backlog holds the connections that wait for a place for their handshake, in the order of their arrival. A machine that is
// dropped has computed its keys in vain, and pauses for seconds. Without the backlog, the port would be idle for much of that time.
type backlog struct {
	places *limiter
	queue  chan waiting
}

type waiting struct {
	conn  net.Conn
	until time.Time
}

func newBacklog(size, perAddress int) *backlog {
	return &backlog{places: newLimiter(size, perAddress), queue: make(chan waiting, size)}
}

// add reports whether there was room for a connection.
func (b *backlog) add(conn net.Conn, from netip.Addr) bool {
	if !b.places.take(from) {
		return false
	}
	b.queue <- waiting{conn, time.Now().Add(backlogTimeout)}
	return true
}

// serveBacklog starts the handshakes of the waiting connections, until ctx ends.
func (p *Port) serveBacklog(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case w := <-p.backlog.queue:
			from := remote(w.conn.RemoteAddr())
			hasPlace := p.handshakes.await(ctx, from, w.until)
			p.backlog.places.give(from)
			if hasPlace {
				p.start(ctx, w.conn, p.handshakes)
			} else {
				p.refuse(w.conn, "handshakes")
			}
		}
	}
}

// close drops the waiting connections. Nothing else may use the backlog any more.
func (b *backlog) close() {
	for len(b.queue) > 0 {
		w := <-b.queue
		_ = w.conn.Close()
	}
}
