package rpc

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc"
	"google.golang.org/grpc/keepalive"
)

// Servers are the gRPC servers of a replica. One serves authenticated callers (h2 and the
// local socket). The other serves unauthenticated callers (fed-enroll), with tighter limits.
type Servers struct {
	// Services are registered on Main for authenticated callers, and on Enroll for the others.
	Main, Enroll *grpc.Server
}

// NewServers creates both servers, and passes more options to each. r may be nil.
func NewServers(a *Access, r prometheus.Registerer, more ...grpc.ServerOption) (*Servers, error) {
	m, err := newMetrics(r)
	if err != nil {
		return nil, fmt.Errorf("register gRPC metrics: %w", err)
	}
	intercept := newInterceptors(a, m)
	return &Servers{
		Main:   newServer(intercept, mainLimits, more...),
		Enroll: newServer(intercept, enrollLimits, more...),
	}, nil
}

// limits restrict the resources that one connection may use.
type limits struct {
	message   int
	streams   uint32
	window    int32 // the flow-control window of each stream and of the connection
	keepalive keepalive.ServerParameters
}

// A server closes a connection on which it has read nothing for pingAfter + pingTimeout.
//
// The timeout must be longer than pingAfter. gRPC waits for the acknowledgement in steps of at most pingAfter, and
// after the last step it closes the connection without reading the socket first. A pause of this process uses up
// only one step, however long it is, so the next step leaves time to read an acknowledgement that has arrived.
//
// gRPC allows a client no interval below ten seconds. These pings come sooner, so a client whose server is alive
// never sends one of its own.
const (
	pingAfter   = 5 * time.Second
	pingTimeout = 2 * pingAfter
)

var (
	// An open connection is never verified again, so it ends after an hour; long
	// streams resume.
	mainLimits = limits{message: MaxMessage, streams: 1024, window: 1 << 20, keepalive: keepalive.ServerParameters{
		MaxConnectionAge: time.Hour, MaxConnectionAgeGrace: 5 * time.Minute,
		Time: pingAfter, Timeout: pingTimeout,
	}}
	enrollLimits = limits{message: MaxEnrollMessage, streams: 4, window: 64 << 10, keepalive: keepalive.ServerParameters{
		MaxConnectionIdle: 30 * time.Second, MaxConnectionAge: 2 * time.Minute, MaxConnectionAgeGrace: 10 * time.Second,
		Time: pingAfter, Timeout: pingTimeout,
	}}
)

func newServer(intercept *interceptors, l limits, more ...grpc.ServerOption) *grpc.Server {
	return grpc.NewServer(append([]grpc.ServerOption{
		grpc.Creds(transport{}),
		grpc.UnaryInterceptor(intercept.unary),
		grpc.StreamInterceptor(intercept.stream),
		grpc.StatsHandler(refusals{intercept.access}),
		grpc.MaxRecvMsgSize(l.message),
		grpc.MaxSendMsgSize(MaxMessage),
		grpc.MaxConcurrentStreams(l.streams),
		// To size its windows dynamically, gRPC would answer every request with a ping.
		grpc.StaticStreamWindowSize(l.window),
		grpc.StaticConnWindowSize(l.window),
		grpc.ReadBufferSize(0), // TLS below has one
		grpc.MaxHeaderListSize(16 << 10),
		grpc.ConnectionTimeout(5 * time.Second),
		grpc.KeepaliveParams(l.keepalive),
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: 5 * time.Second, PermitWithoutStream: true}),
	}, more...)...)
}

// Serve serves s on the listeners until ctx ends, then lets calls finish for up
// to grace and closes all. It returns the first failure of a listener, or nil.
func Serve(ctx context.Context, s *grpc.Server, grace time.Duration, listeners ...net.Listener) error {
	failed := make(chan error, len(listeners))
	for _, l := range listeners {
		go func() { failed <- s.Serve(l) }()
	}
	running := len(listeners)
	var firstErr error
	select {
	case <-ctx.Done():
	case firstErr = <-failed:
		running--
	}
	timer := time.AfterFunc(grace, s.Stop)
	s.GracefulStop()
	timer.Stop()
	for range running {
		err := <-failed
		if firstErr == nil {
			firstErr = err
		}
	}
	if ctx.Err() != nil || errors.Is(firstErr, grpc.ErrServerStopped) || errors.Is(firstErr, net.ErrClosed) {
		return nil
	}
	return firstErr
}
