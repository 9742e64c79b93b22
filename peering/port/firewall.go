package port

import (
	"errors"
	"sync"

	"github.com/federator/federator/identity"
)

// ErrBlocked is wrapped by errors about a peer that the [Firewall] does not let through.
var ErrBlocked = errors.New("an isolation drill blocks this replica's connections to the peer")

// Firewall blocks connections to selected peers during an isolation drill. It tracks open
// connections in both directions, so that blocking a peer also closes them. The zero Firewall blocks no peer.
type Firewall struct {
	mu      sync.Mutex
	refuses func(identity.ID) bool // nil if no peer is blocked
	open    map[*Conn]func()       // each function closes its connection without blocking
}

// Block blocks the peers for which refuses returns true, closes their connections, and returns how many it closed. A nil
// function lets all peers through.
func (f *Firewall) Block(refuses func(identity.ID) bool) int {
	f.mu.Lock()
	f.refuses = refuses
	var toClose []func()
	for c, closeConn := range f.open {
		if refuses != nil && refuses(c.peer) {
			toClose = append(toClose, closeConn)
		}
	}
	f.mu.Unlock()
	for _, closeConn := range toClose { // the lock is released, because closing a Conn takes it
		closeConn()
	}
	return len(toClose)
}

// enter registers a connection with the firewall until leave is called. A nil Firewall blocks no peer.
func (f *Firewall) enter(c *Conn, closeConn func()) (leave func(), err error) {
	if f == nil {
		return func() {}, nil
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.refuses != nil && f.refuses(c.peer) {
		return nil, ErrBlocked
	}
	if f.open == nil {
		f.open = map[*Conn]func(){}
	}
	f.open[c] = closeConn
	return func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		delete(f.open, c)
	}, nil
}
