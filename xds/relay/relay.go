// Package relay connects xDS clients that cannot present a certificate, such as gRPC for Java and
// Node, to the replicas. It accepts their connections on loopback, and forwards the bytes over mTLS
// with the workload's SVID. The workload's own calls do not pass through it.
package relay

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/netip"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spiffe/go-spiffe/v2/bundle/x509bundle"
	"github.com/spiffe/go-spiffe/v2/svid/x509svid"
	"golang.org/x/net/netutil"
	"golang.org/x/time/rate"

	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/peering/svid"
)

const (
	maxConnections = 1024
	// dialTimeout limits the attempt at one replica, and headStart is the delay before the next one is tried as well.
	dialTimeout = 3 * time.Second
	headStart   = 300 * time.Millisecond
)

// Relay forwards the xDS connections of one workload.
type Relay struct {
	Servers []string // HOST:PORT
	SVID    string   // its directory, which is read for each connection
	Log     *slog.Logger
	// Dial replaces the connection to one of Servers, for a client that has a certificate of its own. It may be nil.
	Dial func(context.Context) (net.Conn, error)

	// learned are the region's replicas, as one of them last listed them.
	learned atomic.Pointer[[]string]
}

// Listen opens the relay's port.
func Listen(at netip.AddrPort) (net.Listener, error) {
	if !at.Addr().IsLoopback() {
		return nil, fmt.Errorf("expected a loopback address such as 127.0.0.1:%d, found %s: any client that reaches the relay can read all endpoints without a certificate", at.Port(), at)
	}
	l, err := net.Listen("tcp", at.String())
	if err != nil {
		return nil, fmt.Errorf("%w; each identity on a machine needs a relay on a port of its own", err)
	}
	return netutil.LimitListener(l, maxConnections), nil
}

// Serve relays until ctx ends, and closes the listener.
func (r *Relay) Serve(ctx context.Context, l net.Listener) {
	var open sync.WaitGroup
	defer open.Wait()
	context.AfterFunc(ctx, func() { _ = l.Close() })
	if r.Dial == nil {
		open.Go(func() { r.followReplicas(ctx) })
	}
	warn := rate.Sometimes{Interval: 10 * time.Second}
	for {
		local, err := l.Accept()
		if err != nil {
			if !wait.For(ctx, 100*time.Millisecond) { // out of descriptors, or ended
				return
			}
			continue
		}
		open.Go(func() {
			if err := r.pass(ctx, local); err != nil && ctx.Err() == nil {
				warn.Do(func() {
					r.Log.Warn("a client lost its connection to the replicas; it keeps its configuration and will retry", "error", err)
				})
			}
		})
	}
}

// pass copies both ways until either end stops.
func (r *Relay) pass(ctx context.Context, local net.Conn) error {
	defer local.Close()
	remote, err := r.Connect(ctx)
	if err != nil {
		return err
	}
	var up sync.WaitGroup
	defer up.Wait()
	ctx, end := context.WithCancel(ctx)
	defer end()
	context.AfterFunc(ctx, func() { _, _ = local.Close(), remote.Close() })
	up.Go(func() {
		if _, err := io.Copy(remote, local); err != nil {
			wait.For(ctx, time.Second) // a replica that hung up may have said why
		}
		end()
	})
	_, err = io.Copy(local, remote)
	if ctx.Err() == nil {
		return err
	}
	return nil
}

// Connect returns a connection to one of the replicas, which it tries in any order.
func (r *Relay) Connect(ctx context.Context) (net.Conn, error) {
	if r.Dial != nil {
		return r.Dial(ctx)
	}
	config, err := ClientTLS(r.SVID, time.Now())
	if err != nil {
		return nil, fmt.Errorf("the certificate in %s: %w; \"federator svid issue --renew\" keeps one there", r.SVID, err)
	}
	dialer := tls.Dialer{Config: config, NetDialer: &net.Dialer{
		Timeout: dialTimeout, KeepAliveConfig: net.KeepAliveConfig{Enable: true, Idle: 10 * time.Second, Interval: 2 * time.Second, Count: 3},
	}}
	conn, err := DialAny(ctx, r.addresses(), func(ctx context.Context, server string) (net.Conn, error) {
		conn, err := dialer.DialContext(ctx, "tcp", server)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", server, err)
		}
		return conn, nil
	})
	if err != nil {
		return nil, errors.Join(errors.New("no replica answers"), err)
	}
	return conn, nil
}

// DialAny returns the first connection to one of the addresses. It tries them in any order, each one when the one
// before has failed or has had its head start.
func DialAny(ctx context.Context, addresses []string, dial func(context.Context, string) (net.Conn, error)) (net.Conn, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	conns := make([]net.Conn, len(addresses))
	errs := make([]error, len(addresses))
	var attempts sync.WaitGroup
	for _, i := range rand.Perm(len(addresses)) {
		turn, endTurn := context.WithTimeout(ctx, headStart)
		attempts.Go(func() {
			defer endTurn()
			if conns[i], errs[i] = dial(ctx, addresses[i]); errs[i] == nil {
				cancel()
			}
		})
		<-turn.Done()
		if ctx.Err() != nil {
			break
		}
	}
	attempts.Wait()
	var first net.Conn
	for _, conn := range conns {
		if first == nil {
			first = conn
		} else if conn != nil {
			_ = conn.Close()
		}
	}
	if first == nil {
		return nil, cmp.Or(errors.Join(errs...), errors.New("the address of no replica is known"))
	}
	return first, nil
}

// ClientTLS presents the SVID in a directory. It accepts any replica of its trust domain, under whatever name it is dialled.
func ClientTLS(dir string, now time.Time) (*tls.Config, error) {
	own, err := tls.LoadX509KeyPair(filepath.Join(dir, svid.CertificateFile), filepath.Join(dir, svid.KeyFile))
	if err != nil {
		return nil, err
	}
	if now.After(own.Leaf.NotAfter) {
		return nil, fmt.Errorf("it expired at %s", own.Leaf.NotAfter.Format(time.RFC3339))
	}
	self, err := x509svid.IDFromCert(own.Leaf)
	if err != nil {
		return nil, err
	}
	roots, err := x509bundle.Load(self.TrustDomain(), filepath.Join(dir, svid.BundleFile))
	if err != nil {
		return nil, err
	}
	return &tls.Config{
		MinVersion: tls.VersionTLS13, NextProtos: []string{"h2"}, Certificates: []tls.Certificate{own},
		InsecureSkipVerify: true, // of the host name; the SPIFFE ID counts
		VerifyConnection: func(cs tls.ConnectionState) error {
			proven, _, err := x509svid.Verify(cs.PeerCertificates, roots)
			if err != nil {
				return err
			}
			id, err := identity.ParseID(proven.URL())
			if err != nil {
				return err
			}
			return identity.AllowReplica(self.TrustDomain().Name())(id)
		},
	}, nil
}
