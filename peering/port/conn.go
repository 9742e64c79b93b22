package port

import (
	"crypto/tls"
	"net"
	"sync"

	"github.com/federator/federator/identity"
)

// The protocols of the port, as ALPN names them.
const (
	Raft   = "fed-raft"
	Gossip = "fed-gossip"
	GRPC   = "h2"
	Enroll = "fed-enroll"
	Lease  = "fed-lease"
)

// Conn is a connection to or from a replica's peer port after the TLS handshake, with its protocol and the peer's identity.
type Conn struct {
	net.Conn
	protocol string
	peer     identity.ID
	issuer   string
	close    func() error
}

// newConn wraps a connection after a handshake that used a configuration from package
// identity, and registers it with the guard, which closes it if the peer is no longer trusted, and with the firewall, which closes it
// in an isolation drill. onClose runs once, when it is closed.
// On success the Conn owns the connection. On error the caller must close it.
func newConn(c *tls.Conn, guard *identity.Guard, firewall *Firewall, onClose func()) (*Conn, error) {
	state := c.ConnectionState()
	conn := &Conn{Conn: c, protocol: state.NegotiatedProtocol}
	release := func() {}
	if conn.protocol != Enroll && conn.protocol != Lease { // all other protocols require a client certificate
		id, err := identity.PeerID(state)
		if err != nil {
			return nil, err
		}
		conn.peer = id
		conn.issuer, _, _ = identity.RegionOf(state.PeerCertificates[1]) // the region's CA, which the handshake has checked
		leaveFirewall, err := firewall.enter(conn, func() { _ = c.NetConn().Close() })
		if err != nil {
			return nil, err
		}
		// The guard closes the underlying connection, which never blocks. The owner of the Conn then gets an error and
		// closes it.
		untrack := guard.Track(c.NetConn(), state)
		release = func() { untrack(); leaveFirewall() }
	}
	conn.close = sync.OnceValue(func() error {
		release()
		onClose()
		return c.Close()
	})
	return conn, nil
}

// Protocol is the ALPN protocol of the connection.
func (c *Conn) Protocol() string { return c.protocol }

// Peer returns the peer's verified identity. It returns false if the peer sent no certificate, like clients of [Enroll].
func (c *Conn) Peer() (identity.ID, bool) { return c.peer, c.peer != identity.ID{} }

// Issuer returns the region whose CA issued the peer's certificate, or "" if the peer sent none.
func (c *Conn) Issuer() string { return c.issuer }

// Close closes the connection; further calls do nothing.
func (c *Conn) Close() error { return c.close() }

// CloseWrite shuts down the writing side of the connection.
func (c *Conn) CloseWrite() error { return c.Conn.(*tls.Conn).CloseWrite() }
