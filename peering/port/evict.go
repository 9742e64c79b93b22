package port

import (
	"maps"
	"net"
	"net/netip"
	"sync"
	"time"
)

const (
	// maxBan is how long an evicted client's address is refused at most.
	maxBan = time.Minute
	// maxBanned limits the addresses that are refused at one time.
	maxBanned = 4096
)

// evictions has the connections that can be evicted, and the addresses of those that were.
type evictions struct {
	mu sync.Mutex
	// open has the TCP connections, by their remote address and port. Closing one never blocks.
	open map[string]net.Conn
	bans map[netip.Addr]ban
}

type ban struct {
	expires time.Time
	while   func() bool
}

func newEvictions() *evictions {
	return &evictions{open: map[string]net.Conn{}, bans: map[netip.Addr]ban{}}
}

// Evict closes the connection from a remote address and port, if there is one. The port then drops new connections from that
// address for as long as while returns true, and at most for a minute. It still accepts them if a replica or an operator has
// authenticated from there. Evict never calls while, which must not call the port.
func (p *Port) Evict(remote net.Addr, while func() bool) {
	conn := p.evictions.ban(remote, while, time.Now())
	if conn == nil {
		return
	}
	_ = conn.Close() // its owner gets an error, and releases its slots
	if p.warnings.Allow() {
		p.opt.Log.Warn("evicted a client that ignores refusals; its address is refused for up to a minute", "peer", remote)
	}
}

// track makes a connection known until the returned function is called.
func (e *evictions) track(conn net.Conn) (untrack func()) {
	remote := conn.RemoteAddr().String()
	e.mu.Lock()
	defer e.mu.Unlock()
	e.open[remote] = conn
	return func() {
		e.mu.Lock()
		defer e.mu.Unlock()
		if e.open[remote] == conn { // the client may have used its port again
			delete(e.open, remote)
		}
	}
}

// ban returns the connection to close. It returns nil if no more addresses can be banned, because the client would then come
// back at once, and cost a handshake.
func (e *evictions) ban(remote net.Addr, while func() bool, now time.Time) net.Conn {
	e.mu.Lock()
	defer e.mu.Unlock()
	if len(e.bans) >= maxBanned {
		maps.DeleteFunc(e.bans, func(_ netip.Addr, b ban) bool { return !now.Before(b.expires) })
	}
	conn := e.open[remote.String()]
	if conn == nil || len(e.bans) >= maxBanned {
		return nil
	}
	e.bans[limitKey(remote)] = ban{expires: now.Add(maxBan), while: while}
	return conn
}

func (e *evictions) isBanned(from netip.Addr, now time.Time) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	b, found := e.bans[from]
	if found && now.Before(b.expires) && b.while() {
		return true
	}
	delete(e.bans, from)
	return false
}
