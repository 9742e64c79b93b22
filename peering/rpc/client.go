package rpc

import (
	"context"
	"fmt"
	"net"
	"strconv"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/keepalive"

	"github.com/federator/federator/catalog/raftprotocol"
)

// Bounds of messages, in bytes, in either direction.
const (
	MaxMessage = 8 << 20
	// MaxEnrollMessage applies to clients without a certificate.
	MaxEnrollMessage = 256 << 10
)

// Connect opens an authenticated connection.
type Connect func(context.Context) (net.Conn, error)

// Client makes a gRPC client whose connections come from connect. It connects
// when it is first used, and again when a connection is lost.
func Client(connect Connect, extra ...grpc.DialOption) (*grpc.ClientConn, error) {
	options := append([]grpc.DialOption{
		grpc.WithTransportCredentials(transport{}),
		grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return connect(ctx) }),
		grpc.WithNoProxy(),
		grpc.WithUserAgent(userAgentPrefix + strconv.Itoa(raftprotocol.Newest)),
		grpc.WithReadBufferSize(0), // TLS below has one
		grpc.WithDisableServiceConfig(),
		grpc.WithIdleTimeout(time.Minute), // an unused connection still costs its pings
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(MaxMessage), grpc.MaxCallSendMsgSize(MaxMessage)),
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: 10 * time.Second, Timeout: 5 * time.Second}),
		grpc.WithConnectParams(grpc.ConnectParams{
			Backoff:           backoff.Config{BaseDelay: 100 * time.Millisecond, Multiplier: 1.6, Jitter: 0.3, MaxDelay: 5 * time.Second},
			MinConnectTimeout: 5 * time.Second,
		}),
	}, extra...)
	c, err := grpc.NewClient("passthrough:///federator", options...)
	if err != nil {
		return nil, fmt.Errorf("make a gRPC client: %w", err)
	}
	return c, nil
}
