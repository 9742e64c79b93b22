package envoystats

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"time"

	"golang.org/x/net/netutil"
	"golang.org/x/time/rate"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/internal/xds/ir"
	"github.com/federator/federator/peering/rpc"
)

// Envoy opens one connection to its agent. With all the series that it can have, it sends about a hundred messages at once.
const maxEnvoyConnections, maxEnvoyStreams = 4, 256

// All agents send at the multiples of tick on the wall clock. To wake up for a single message, with cold caches, costs a replica more
// than the work on it. A longer tick would make longer bursts, which delay the replica's other work. A wrong clock only loses the saving.
const tick = 250 * time.Millisecond

func untilTick(now time.Time) time.Duration { return now.Truncate(tick).Add(tick).Sub(now) }

// Agent runs next to one Envoy. It receives Envoy's messages, reduces them, and sends them to a replica.
type Agent struct {
	// Connect reaches the xDS port of a random replica, with Envoy's certificate.
	Connect rpc.Connect
	// Locality is that of Envoy's bootstrap.
	Locality catalog.Locality
	Log      *slog.Logger
}

// Listen opens the Unix socket of an agent, in place of one that an earlier process has left. A caller of the socket reports with
// the workload's identity, so the workload's own program must not have access to its directory.
func Listen(path string) (net.Listener, error) {
	_ = os.Remove(path) // Listen fails if it is still there
	l, err := net.Listen("unix", path)
	if err != nil {
		return nil, fmt.Errorf("listen for Envoy's statistics: %w", err)
	}
	if err := os.Chmod(path, 0o600); err != nil {
		return nil, errors.Join(err, l.Close())
	}
	return l, nil
}

// Serve passes messages on until ctx ends, and closes the listener. It connects to a replica only when it has something to send.
func (a Agent) Serve(ctx context.Context, l net.Listener) {
	ctx = metadata.AppendToOutgoingContext(ctx, ir.SignalsRegionHeader, a.Locality.Region, ir.SignalsZoneHeader, a.Locality.Zone)
	to := newSender(ctx, a.Connect)
	defer to.disconnect()
	envoy := &envoyListener{Listener: netutil.LimitListener(l, maxEnvoyConnections)}
	warn := rate.Sometimes{Interval: time.Minute}
	receive := func(call context.Context, full []byte) error {
		reduced, err := Reduce(full, func(late bool) bool { return envoy.pauses.Affects(late, time.Now()) })
		if err != nil {
			return status.Error(codes.InvalidArgument, err.Error())
		}
		if reduced == nil {
			return nil
		}
		if !wait.For(call, untilTick(time.Now())) {
			return status.FromContextError(call.Err()).Err()
		}
		err = to.send(call, full, reduced)
		if err != nil && ctx.Err() == nil {
			warn.Do(func() {
				a.Log.Warn("could not send Envoy's statistics to a replica; calls are not affected", "error", err)
			})
		}
		return err
	}
	server := grpc.NewServer(
		ServerCodec(), grpc.WaitForHandlers(true), grpc.ConnectionTimeout(5*time.Second),
		grpc.MaxRecvMsgSize(MaxMessageBytes), grpc.MaxConcurrentStreams(maxEnvoyStreams), grpc.MaxHeaderListSize(16<<10),
		grpc.StaticStreamWindowSize(256<<10), grpc.StaticConnWindowSize(1<<20), // dynamic windows cost a ping for each message
		grpc.NumStreamWorkers(1), // a new goroutine would grow its stack for each message
	)
	server.RegisterService(FullService(receive), nil)
	defer server.Stop()
	defer context.AfterFunc(ctx, server.Stop)()
	if err := server.Serve(envoy); ctx.Err() == nil {
		a.Log.Error("stopped receiving Envoy's statistics; restart the sidecar", "error", err)
	}
}

// envoyListener takes each new connection for that of a new Envoy, whose first messages are late without a pause.
type envoyListener struct {
	net.Listener
	pauses Pauses
}

func (l *envoyListener) Accept() (net.Conn, error) {
	defer l.pauses.first.Store(nil)
	return l.Listener.Accept()
}
