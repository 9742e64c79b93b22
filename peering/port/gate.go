package port

import (
	"errors"
	"sync"

	"github.com/federator/federator/identity"
)

// ErrShut is wrapped by errors about a peer that the [Gate] does not let through.
var ErrShut = errors.New("an isolation drill blocks this replica's connections to the peer")

// Gate blocks connections to selected peers during an isolation drill. It tracks open
// connections in both directions, so that shutting it also closes them. The zero Gate is open.
type Gate struct {
	mu      sync.Mutex
	refuses func(identity.ID) bool // nil if the gate is open
	open    map[*Conn]func()       // each function closes its connection without blocking
}

// Shut blocks the peers for which refuses returns true, closes their connections, and returns how many it closed. A nil
// function opens the gate.
func (g *Gate) Shut(refuses func(identity.ID) bool) int {
	g.mu.Lock()
	g.refuses = refuses
	var toClose []func()
	for c, closeConn := range g.open {
		if refuses != nil && refuses(c.peer) {
			toClose = append(toClose, closeConn)
		}
	}
	g.mu.Unlock()
	for _, closeConn := range toClose { // the lock is released, because closing a Conn takes it
		closeConn()
	}
	return len(toClose)
}

// enter registers a connection with the gate until leave is called. A nil Gate is open.
func (g *Gate) enter(c *Conn, closeConn func()) (leave func(), err error) {
	if g == nil {
		return func() {}, nil
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.refuses != nil && g.refuses(c.peer) {
		return nil, ErrShut
	}
	if g.open == nil {
		g.open = map[*Conn]func(){}
	}
	g.open[c] = closeConn
	return func() {
		g.mu.Lock()
		defer g.mu.Unlock()
		delete(g.open, c)
	}, nil
}
