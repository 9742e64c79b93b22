package port

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"os"
	"syscall"
	"time"

	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/host/rawio"
	"github.com/federator/federator/internal/host/sockets"
)

// Dialer opens connections to the ports of other replicas.
type Dialer struct {
	// TLS authenticates both ends.
	TLS identity.TLS
	// Guard closes connections whose peer is no longer trusted. It is required.
	Guard *identity.Guard
	// Firewall can block peers. Optional.
	Firewall *Firewall
}

// ErrUnreachable is wrapped by errors of connecting, before any handshake.
var ErrUnreachable = errors.New("unreachable")

// DialError says which address could not be connected to, and why.
type DialError struct {
	Address string
	Err     error
}

func (e *DialError) Error() string { return "connect to " + e.Address + ": " + e.Err.Error() }
func (e *DialError) Unwrap() error { return e.Err }

// Dial connects to address (host:port) with the given protocol, and verifies the peer with
// authorise. With TLS 1.3, a peer's rejection of our certificate appears only at the first
// read.
func (d *Dialer) Dial(ctx context.Context, protocol, address string, authorise identity.Authoriser) (*Conn, error) {
	t, err := DialTLS(ctx, address, d.TLS.Client(protocol, authorise), 0)
	if err != nil {
		return nil, err
	}
	c, err := newConn(t, d.Guard, d.Firewall, func() {})
	if err != nil {
		_ = t.Close()
		return nil, &DialError{address, err}
	}
	return c, nil
}

// DialTLS connects with the caller's TLS configuration, for example for a joiner that has no
// certificate. The configuration must verify the server and name one protocol, as those of
// package identity do. Errors have type [*DialError].
// timeout bounds connecting and the handshake together; 0 means 5 s.
func DialTLS(ctx context.Context, address string, config *tls.Config, timeout time.Duration) (*tls.Conn, error) {
	timeout = cmp.Or(timeout, 5*time.Second)
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	t, err := dialTLS(ctx, address, config)
	if err != nil {
		return nil, &DialError{address, err}
	}
	return t, nil
}

func dialTLS(ctx context.Context, address string, config *tls.Config) (*tls.Conn, error) {
	raw, err := sockets.Dial(ctx, "tcp", address)
	if err != nil {
		return nil, fmt.Errorf("%w: %s", ErrUnreachable, explain(err))
	}
	t := tls.Client(rawio.Conn(raw), config)
	if err := t.HandshakeContext(ctx); err != nil {
		_ = raw.Close()
		if errors.Is(err, context.DeadlineExceeded) {
			err = fmt.Errorf("%w, although TCP connects; the replica may be paused or overloaded, or the path may drop large packets (MTU)", err)
		}
		return nil, fmt.Errorf("%v handshake: %w", config.NextProtos, err)
	}
	return t, nil
}

// explain describes the usual cause of a connection error.
func explain(err error) string {
	var dns *net.DNSError
	switch {
	case errors.Is(err, syscall.ECONNREFUSED):
		return "connection refused; check that the replica is running and that this is its peer port"
	case errors.Is(err, os.ErrDeadlineExceeded), errors.Is(err, context.DeadlineExceeded):
		return "no answer in time; check that the firewalls allow TCP to this port"
	case errors.As(err, &dns):
		return "the name does not resolve: " + dns.Error()
	}
	return err.Error()
}
