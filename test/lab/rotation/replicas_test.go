//go:build e2e

package rotation

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"

	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/peering/port"
	"github.com/federator/federator/peering/rpc"
	"github.com/federator/federator/peering/svid"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/fleet"
)

// replicas calls each replica with the files of each other one. It calls from the same machine, so
// that a region is probed while it is cut off too.
type replicas struct {
	*story
	probing sync.Mutex
	away    []*fleet.Replica
	long    map[[2]*fleet.Replica]*grpc.ClientConn
}

func newReplicas(s *story) *replicas {
	r := &replicas{story: s, long: map[[2]*fleet.Replica]*grpc.ClientConn{}}
	s.Cleanup(func() { r.without(s.Replicas("")...) })
	return r
}

// without leaves out those that a fault is about to hit, until they are back.
func (r *replicas) without(hit ...*fleet.Replica) (back func()) {
	r.probing.Lock()
	defer r.probing.Unlock()
	r.away = hit
	for pair, conn := range r.long {
		if slices.Contains(hit, pair[0]) || slices.Contains(hit, pair[1]) {
			_ = conn.Close()
			delete(r.long, pair)
		}
	}
	return func() { r.without() }
}

func (r *replicas) probe(ctx context.Context) error {
	r.probing.Lock()
	defer r.probing.Unlock()
	there := slices.DeleteFunc(r.Replicas(""), func(one *fleet.Replica) bool { return slices.Contains(r.away, one) })
	for _, from := range there {
		for _, to := range there {
			if from == to {
				continue
			}
			if err := r.pair(ctx, from, to); err != nil {
				return fmt.Errorf("%s to %s: %w", from, to, err)
			}
		}
	}
	return nil
}

func (r *replicas) pair(ctx context.Context, from, to *fleet.Replica) error {
	var dialled atomic.Bool
	fresh, err := rpc.Client(func(ctx context.Context) (net.Conn, error) {
		if dialled.Swap(true) {
			return nil, errors.New("the connection was closed")
		}
		raw, err := r.host(to).DialContext(ctx, "tcp", to.Peer)
		if err != nil {
			return nil, err
		}
		conn := tls.Client(raw, r.as(from))
		return conn, conn.HandshakeContext(ctx)
	}, patient)
	if err != nil {
		return err
	}
	pair := [2]*fleet.Replica{from, to}
	if r.long[pair] == nil {
		r.long[pair] = fresh
	} else {
		defer fresh.Close()
	}
	for _, conn := range []*grpc.ClientConn{fresh, r.long[pair]} {
		// One that still replays its log does not know the caller. It has accepted the certificate.
		if _, err := pb.NewFederationClient(conn).GetDirectory(ctx, &pb.GetDirectoryRequest{}); err != nil && !strings.Contains(err.Error(), "not registered") {
			return err
		}
	}
	return nil
}

// patient keeps a busy machine from failing a probe.
var patient = grpc.WithConnectParams(grpc.ConnectParams{MinConnectTimeout: time.Minute, Backoff: backoff.DefaultConfig})

// as reads the files of a replica at the moment at which the handshake needs them.
func (r *replicas) as(who *fleet.Replica) *tls.Config {
	dir := filepath.Join(who.Dir, "identity")
	var server []*x509.Certificate
	return &tls.Config{
		NextProtos: []string{port.GRPC}, InsecureSkipVerify: true,
		VerifyConnection: func(cs tls.ConnectionState) error {
			v, err := identity.LoadVerifier(fleet.TrustDomain, filepath.Join(dir, "trust.list"))
			server = cs.PeerCertificates
			if err == nil {
				_, err = v.VerifyPeer(cs, time.Now())
			}
			return err
		},
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			own, chain, err := keyPair(dir)
			if err == nil {
				r.saw("replica", chain, server)
			}
			return own, err
		},
	}
}

// keyPair reads again if the files were replaced between the two.
func keyPair(dir string) (_ *tls.Certificate, chain []*x509.Certificate, err error) {
	var pair tls.Certificate
	err = await.Poll(context.Background(), 10*time.Second, func() (err error) {
		pair, err = tls.LoadX509KeyPair(filepath.Join(dir, svid.CertificateFile), filepath.Join(dir, svid.KeyFile))
		return err
	})
	if err == nil {
		chain, err = identity.ParseCertificates(pair.Certificate)
	}
	return &pair, chain, err
}
