package port

import (
	"net"
	"time"
)

// incoming is an accepted connection whose handshake has not begun.
type incoming interface {
	RemoteAddr() net.Addr
	Close() error
	// open prepares the connection for reading and writing. It closes the connection if that fails.
	open() (net.Conn, error)
}

// opened is an incoming connection from package net.
type opened struct{ net.Conn }

func (c opened) open() (net.Conn, error) { return c.Conn, nil }

// accept waits for the next connection.
//
// An overloaded port closes most connections without reading them. Adding each to Go's poller and removing it again would be about
// a quarter of that work, so the port then adds a connection only when its handshake starts.
func (p *Port) accept() (incoming, error) {
	if p.Overloaded(time.Second) {
		if c, ok := acceptUnpolled(p.tcp); ok {
			return c, nil
		}
	}
	c, err := p.tcp.Accept()
	return opened{c}, err
}
