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

// admission sends the clients of a removed replica to the other replicas. Such a replica gets no more changes, and its
// clients would otherwise stay with it for as long as it runs. Ending their streams is not enough, because gRPC keeps
// using a server that accepts its connection. The zero value is open.
type admission struct {
	mu     sync.Mutex
	closed bool
	conns  map[*clientConn]bool
}

// set accepts clients again, or refuses them and closes all their connections.
func (a *admission) set(closed bool) {
	a.mu.Lock()
	a.closed = closed
	var conns []*clientConn
	if closed {
		conns = slices.Collect(maps.Keys(a.conns))
	}
	a.mu.Unlock()
	var closing sync.WaitGroup
	for _, c := range conns {
		closing.Go(func() { _ = c.Close() }) // concurrently, because a TLS close blocks if the client does not read
	}
	closing.Wait()
}

func (a *admission) admit(c *clientConn) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.closed {
		return false
	}
	if a.conns == nil {
		a.conns = map[*clientConn]bool{}
	}
	a.conns[c] = true
	return true
}

// clientListener accepts the TLS connections of xDS clients, and drops them while admission is closed. Its second job is to pass
// each connection to certificates, which finds the clients that no longer renew their certificate.
type clientListener struct {
	net.Listener
	admission    *admission
	certificates *certificates
}

// Accept implements net.Listener.
func (l clientListener) Accept() (net.Conn, error) {
	for {
		accepted, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		c := &clientConn{Conn: accepted.(*port.Conn), admission: l.admission}
		c.stopWatching = l.watchCertificate(c.Conn)
		if l.admission.admit(c) {
			return c, nil
		}
		_ = c.Close()
	}
}

// watchCertificate has the connection closed once the client should have renewed its certificate, so that the client reconnects
// and shows its current one. It closes the TCP connection, which cannot block. stop cancels that.
func (l clientListener) watchCertificate(c *port.Conn) (stop func()) {
	secured := c.Conn.(*tls.Conn)
	id, _ := c.Peer()                                       // the port has only clients with certificates
	from, _ := netip.ParseAddrPort(c.RemoteAddr().String()) // the address of a TCP connection always parses
	leaf := secured.ConnectionState().PeerCertificates[0]
	return l.certificates.follow(id.String(), from.Addr().Unmap(), leaf, func() { _ = secured.NetConn().Close() })
}

type clientConn struct {
	*port.Conn
	admission    *admission
	stopWatching func() // from watchCertificate
}

// Close implements net.Conn.
func (c *clientConn) Close() error {
	c.stopWatching()
	c.admission.mu.Lock()
	delete(c.admission.conns, c)
	c.admission.mu.Unlock()
	return c.Conn.Close()
}
