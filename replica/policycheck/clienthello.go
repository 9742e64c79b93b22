package policycheck

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"net/netip"
	"time"
)

// handshakeTimeout bounds connecting to one endpoint and its handshake.
const handshakeTimeout = 2 * time.Second

// Answer is how an endpoint answered a TLS ClientHello.
type Answer int

// The answers.
const (
	// Inconclusive: the endpoint was not reached, or it speaks TLS but the handshake ended early.
	Inconclusive Answer = iota
	AsksForCertificate
	NoClientCertificate
	Plaintext
	// NoAnswer: the endpoint accepted the connection, and closed it or stayed silent.
	NoAnswer
)

// Dialer connects to an endpoint.
type Dialer = func(ctx context.Context, network, address string) (net.Conn, error)

// tryHandshake starts a TLS handshake without a certificate. It sends no application data. It also returns the
// certificates of a server that asks for the client's.
func tryHandshake(ctx context.Context, dial Dialer, address netip.AddrPort) (Answer, []*x509.Certificate) {
	attempt, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	raw, err := dial(attempt, "tcp", address.String())
	if err != nil {
		return Inconclusive, nil // health checks report that
	}
	defer raw.Close()
	conn := &recordingConn{Conn: raw}
	asked := false
	var chain []*x509.Certificate
	err = tls.Client(conn, &tls.Config{
		InsecureSkipVerify: true, // the caller judges the certificates, and nothing is sent to the server
		NextProtos:         []string{"h2", "http/1.1"},
		VerifyConnection: func(state tls.ConnectionState) error {
			chain = state.PeerCertificates
			return nil
		},
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			asked = true
			return nil, errors.New("no certificate")
		},
	}).HandshakeContext(attempt)
	switch {
	case asked:
		return AsksForCertificate, chain
	case err == nil:
		return NoClientCertificate, nil
	case len(conn.head) > 0 && !fromTLSServer(conn.head):
		return Plaintext, nil
	case len(conn.head) == 0 && ctx.Err() == nil:
		return NoAnswer, nil
	}
	return Inconclusive, nil
}

// The start of a TLS record (RFC 8446, section 5.1): a content type, the major version, and after
// the header the type of a handshake message.
const (
	alertRecord, handshakeRecord = 21, 22
	majorVersion                 = 3
	recordHeaderSize             = 5
	serverHello                  = 2
)

// fromTLSServer reports whether the first bytes of an answer can be an alert or a ServerHello.
func fromTLSServer(head []byte) bool {
	if len(head) > 1 && head[1] != majorVersion {
		return false
	}
	return head[0] == alertRecord || head[0] == handshakeRecord && (len(head) <= recordHeaderSize || head[recordHeaderSize] == serverHello)
}

// recordingConn keeps the first bytes that it reads.
type recordingConn struct {
	net.Conn
	head []byte
}

func (c *recordingConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.head = append(c.head, p[:min(n, recordHeaderSize+1-len(c.head))]...)
	return n, err
}
