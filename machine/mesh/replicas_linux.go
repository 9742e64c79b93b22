package mesh

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"time"

	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/peering/enroll"
	"github.com/federator/federator/xds/relay"
)

// dialTimeout limits the attempt at one replica.
const dialTimeout = 10 * time.Second

// replicas connects to the xDS port of any replica of the machine's region. The machine knows only their peer ports.
type replicas struct {
	known func() enroll.Replicas
	svid  string
}

// dial returns a plain connection to the first replica that accepts one. They are tried in any order.
func (r *replicas) dial(ctx context.Context) (net.Conn, error) {
	known := r.known()
	conn, err := relay.DialAny(ctx, known.Addresses, func(ctx context.Context, peer string) (net.Conn, error) {
		return dialReplica(ctx, known, peer)
	})
	if err != nil {
		return nil, fmt.Errorf("no replica accepts the sidecar's connection: %w", err)
	}
	return conn, nil
}

func dialReplica(ctx context.Context, known enroll.Replicas, peer string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	known.Addresses = []string{peer}
	var hello *pb.HelloResponse
	err := (&enroll.Joiner{Now: time.Now}).Ask(ctx, known, func(ctx context.Context, client pb.EnrollmentClient) (err error) {
		hello, err = client.Hello(ctx, &pb.HelloRequest{})
		return err
	})
	if err != nil {
		return nil, err
	}
	host, port, err := net.SplitHostPort(hello.GetXdsAddress())
	if err != nil {
		return nil, fmt.Errorf("%s serves no sidecars of machines; enable its xDS port with --xds-port", peer)
	}
	peerHost, _, _ := net.SplitHostPort(peer) // it has just been dialed
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", net.JoinHostPort(cmp.Or(host, peerHost), port))
	if err != nil {
		return nil, fmt.Errorf("%w; the machine must reach this xDS port", err)
	}
	return conn, nil
}

// dialTLS is [replicas.dial] with the sidecar's certificate.
func (r *replicas) dialTLS(ctx context.Context) (net.Conn, error) {
	config, err := relay.ClientTLS(r.svid, time.Now())
	if err != nil {
		return nil, fmt.Errorf("the sidecar's certificate: %w", err)
	}
	plain, err := r.dial(ctx)
	if err != nil {
		return nil, err
	}
	conn := tls.Client(plain, config)
	if err := conn.HandshakeContext(ctx); err != nil {
		_ = plain.Close()
		return nil, err
	}
	return conn, nil
}
