package xdsserver

import (
	"crypto/tls"
	"maps"
	"net"
	"net/netip"
	"slices"
	"sync"

	"github.com/federator/federator/peering/port"
)

// gate sends the clients of a removed replica to the other replicas. Such a replica gets no more changes, and its
// clients would otherwise stay with it for as long as it runs. Ending their streams is not enough, because gRPC keeps
// using a server that accepts its connection. The zero value is open.
type gate struct {
	mu     sync.Mutex
	closed bool
	conns  map[*gatedConn]bool
}

// set opens the gate, or closes it with all its connections.
func (g *gate) set(closed bool) {
	g.mu.Lock()
	g.closed = closed
	var conns []*gatedConn
	if closed {
		conns = slices.Collect(maps.Keys(g.conns))
	}
	g.mu.Unlock()
	var closing sync.WaitGroup
	for _, c := range conns {
		closing.Go(func() { _ = c.Close() }) // concurrently, because a TLS close blocks if the client does not read
	}
	closing.Wait()
}

func (g *gate) admit(c *gatedConn) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.closed {
		return false
	}
	if g.conns == nil {
		g.conns = map[*gatedConn]bool{}
	}
	g.conns[c] = true
	return true
}

// gatedListener accepts the TLS connections of xDS clients, and drops them while the gate is closed. Its second job is to pass
// each connection to certificates, which finds the clients that no longer renew their certificate.
type gatedListener struct {
	net.Listener
	gate         *gate
	certificates *certificates
}

// Accept implements net.Listener.
func (l gatedListener) Accept() (net.Conn, error) {
	for {
		accepted, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		c := &gatedConn{Conn: accepted.(*port.Conn), gate: l.gate}
		c.stopWatching = l.watchCertificate(c.Conn)
		if l.gate.admit(c) {
			return c, nil
		}
		_ = c.Close()
	}
}

// watchCertificate has the connection closed once the client should have renewed its certificate, so that the client reconnects
// and shows its current one. It closes the TCP connection, which cannot block. stop cancels that.
func (l gatedListener) watchCertificate(c *port.Conn) (stop func()) {
	secured := c.Conn.(*tls.Conn)
	id, _ := c.Peer()                                       // the port has only clients with certificates
	from, _ := netip.ParseAddrPort(c.RemoteAddr().String()) // the address of a TCP connection always parses
	leaf := secured.ConnectionState().PeerCertificates[0]
	return l.certificates.follow(id.String(), from.Addr().Unmap(), leaf, func() { _ = secured.NetConn().Close() })
}

type gatedConn struct {
	*port.Conn
	gate         *gate
	stopWatching func() // from watchCertificate
}

// Close implements net.Conn.
func (c *gatedConn) Close() error {
	c.stopWatching()
	c.gate.mu.Lock()
	delete(c.gate.conns, c)
	c.gate.mu.Unlock()
	return c.Conn.Close()
}
