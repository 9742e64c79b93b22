package enroll

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/netip"

	"google.golang.org/grpc"

	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/peering/port"
	"github.com/federator/federator/peering/rpc"
	"github.com/federator/federator/peering/token"
)

// joinAt performs a join at one address. It verifies the server and compares clocks before it sends the token's secret.
func (j *Joiner) joinAt(ctx context.Context, address string, t token.Token, req *pb.EnrollRequest, r Request) (*Result, error) {
	j.reportProgress("connecting to " + address)
	verifier := &serverVerifier{pins: identity.Pins{TrustDomain: t.TrustDomain, Roots: t.Pins}, region: t.Region, now: j.Now}
	client, done, err := j.connect(ctx, address, verifier)
	if err != nil {
		return nil, explainLoopback(address, err)
	}
	defer done()
	j.reportProgress("verified the server; comparing clocks")
	hello, err := j.greet(ctx, client, verifier)
	if err != nil {
		return nil, err
	}
	if err := checkRelease("the replica at "+address, int(hello.GetMaxProtocol())); err != nil {
		return nil, err
	}
	j.reportProgress("requesting to join")
	resp, err := client.Enroll(ctx, req)
	if err != nil {
		return nil, FromStatus(err)
	}
	result, err := verifier.verify(resp, r)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrAnswer, err)
	}
	result.Address = address
	return result, nil
}

// explainLoopback adds a hint to a connection error if the token's address is a loopback address, which only works on one
// machine.
func explainLoopback(address string, err error) error {
	host, _, _ := net.SplitHostPort(address)
	if ip, e := netip.ParseAddr(host); e != nil || !ip.Unmap().IsLoopback() {
		return err
	}
	return fmt.Errorf("%w; %s is this machine itself. If that replica runs on another machine, restart its agent with --peer-address HOST:PORT and --gossip-address HOST:PORT set to addresses that other machines can reach, and create a new token", err, host)
}

// connect opens a connection and verifies the server.
func (j *Joiner) connect(ctx context.Context, address string, verifier *serverVerifier) (pb.EnrollmentClient, func(), error) {
	conn, err := port.DialTLS(ctx, address, verifier.config(), 0) // 0 selects the default timeout
	if err != nil {
		return nil, nil, dialError(err)
	}
	cc, err := rpc.Client(connectOnce(conn), grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(rpc.MaxMessage)))
	if err != nil {
		_ = conn.Close()
		return nil, nil, err
	}
	client := pb.NewEnrollmentClient(cc)
	done := func() { _ = cc.Close(); _ = conn.Close() }
	if err := verifier.verifyUnpinnedRoot(ctx, client); err != nil {
		done()
		return nil, nil, err
	}
	return client, done, nil
}

// connectOnce returns a dialer that provides the verified connection once, so that gRPC cannot reconnect to an unverified server.
func connectOnce(conn *tls.Conn) rpc.Connect {
	first := make(chan net.Conn, 1)
	first <- conn
	return func(context.Context) (net.Conn, error) {
		select {
		case c := <-first:
			return c, nil
		default:
			return nil, errors.New("the connection was lost")
		}
	}
}

// dialError classifies a connection error. [Joiner.tryAddresses] adds the address.
func dialError(err error) error {
	if dial, ok := errors.AsType[*port.DialError](err); ok {
		err = dial.Err
	}
	switch {
	case errors.Is(err, ErrWrongPin), errors.Is(err, ErrNotOurs):
		return err
	case errors.Is(err, port.ErrUnreachable):
		return fmt.Errorf("%w (%w)", ErrUnreachable, err)
	}
	return fmt.Errorf("%w (a server answers at this address, but does not enrol replicas now; check that this is a replica's peer port: %w)", ErrUnreachable, err)
}

// greet returns the server's response to Hello. It measures the offset of the server's clock, accurate to half the round trip, and
// fails if the clocks differ too much or the server's certificate is not valid.
func (j *Joiner) greet(ctx context.Context, client pb.EnrollmentClient, verifier *serverVerifier) (*pb.HelloResponse, error) {
	nonce := make([]byte, 16)
	if _, err := rand.Read(nonce); err != nil {
		return nil, fmt.Errorf("make a nonce: %w", err)
	}
	before := j.Now()
	resp, err := client.Hello(ctx, &pb.HelloRequest{Nonce: nonce, Follows: true}) // Follows requests the lineage of roots
	if err != nil {
		return nil, FromStatus(err)
	}
	after := j.Now()
	if !bytes.Equal(resp.GetNonce(), nonce) || resp.GetTime().CheckValid() != nil {
		return nil, fmt.Errorf("%w: hello", ErrAnswer)
	}
	if resp.GetRegion() != verifier.region || resp.GetTrustDomain() != verifier.pins.TrustDomain {
		return nil, fmt.Errorf("%w: expected region %s of %s, found %.64q of %.64q", ErrAnswer,
			verifier.region, verifier.pins.TrustDomain, resp.GetRegion(), resp.GetTrustDomain())
	}
	verifier.lineage = resp.GetLineage()
	midpoint := before.Add(after.Sub(before) / 2)
	skew := resp.GetTime().AsTime().Sub(midpoint)
	return resp, verifier.checkClock(after, skew)
}
