package demo

import (
	"context"
	"math/rand/v2"
	"net/http"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/orca"

	"github.com/federator/federator/internal/wait"
)

// handlingTime is how long a demo server pretends to work on a call.
const handlingTime = 8 * time.Millisecond

// withLatency adds gRPC server options that delay each call and send its duration to the client (ORCA), for its load reports.
func withLatency() []grpc.ServerOption {
	timed := func(ctx context.Context, request any, _ *grpc.UnaryServerInfo, handle grpc.UnaryHandler) (any, error) {
		start := time.Now()
		wait.For(ctx, handlingTime)
		response, err := handle(ctx, request)
		orca.CallMetricsRecorderFromContext(ctx).SetNamedMetric("latency_seconds", time.Since(start).Seconds())
		return response, err
	}
	return []grpc.ServerOption{orca.CallMetricsServerOption(nil), grpc.ChainUnaryInterceptor(timed)}
}

// orderPath is the path that the demo's own requests through the gateway ask for.
const orderPath = "/order"

// serveOrder only takes time. One request in 25 is slow, so that the latency percentiles that Envoy measures differ.
func serveOrder(_ http.ResponseWriter, r *http.Request) {
	work := handlingTime + rand.N(handlingTime)
	if rand.N(25) == 0 {
		work *= 5
	}
	wait.For(r.Context(), work)
}
