package checker

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/peering/port"
)

// followRotations makes a client fetch the server's trust list when it cannot verify the server, as the command line does.
// A taint replaces the root without waiting for operators.
func followRotations(ctx context.Context, config *tls.Config, verifier *identity.Verifier, pair pair) {
	verify := config.VerifyConnection
	config.VerifyConnection = func(cs tls.ConnectionState) error {
		rejected := verify(cs)
		if rejected == nil {
			return nil
		}
		hello, err := fetchTrust(ctx, pair)
		if err != nil {
			return fmt.Errorf("%w; fetch the trust list: %w", rejected, err)
		}
		// The verifier ignores a list that no known root has signed, or that is older than one which another pair has fetched.
		_, _ = verifier.Learn(hello.GetTrustList(), hello.GetLineage())
		return verify(cs)
	}
}

// fetchTrust asks a replica for its signed trust list and lineage, without verifying the replica.
func fetchTrust(ctx context.Context, pair pair) (*pb.HelloResponse, error) {
	dial := func(ctx context.Context, address string) (net.Conn, error) {
		raw, err := pair.from.dial(ctx, "tcp", address)
		if err != nil {
			return nil, err
		}
		return tls.Client(raw, &tls.Config{InsecureSkipVerify: true, NextProtos: []string{port.Enroll}}), nil
	}
	conn, err := grpc.NewClient("passthrough:///"+pair.to.Peer, grpc.WithContextDialer(dial), grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	return pb.NewEnrollmentClient(conn).Hello(ctx, &pb.HelloRequest{Follows: true})
}
