package demo

import (
	"context"
	"strings"
	"sync/atomic"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// badVersion lets the demo show a rollback. It passes its health checks, and fails every third gRPC call with badVersionCode.
const (
	badVersion     = "shop/checkout-bad"
	badVersionCode = codes.Internal
)

const rolloutGuide = `Roll out a version that fails every third call, and watch all regions roll it back:
  federator rollout start shop/checkout --to ` + badVersion + ` --steps 25,50,100 --interval 10s --min-requests 50 --wait
  federator rollout report        # with --to shop/checkout-v2 the rollout finishes
`

// faultsOf returns the gRPC server options that make an endpoint of badVersion fail, or nil. name is SERVICE@REGION/ZONE.
func faultsOf(name string) []grpc.ServerOption {
	if !strings.HasPrefix(name, badVersion+"@") {
		return nil
	}
	var calls atomic.Int64
	failEveryThird := func(ctx context.Context, request any, _ *grpc.UnaryServerInfo, handle grpc.UnaryHandler) (any, error) {
		if calls.Add(1)%3 == 0 {
			return nil, status.Error(badVersionCode, "this version has a bug")
		}
		return handle(ctx, request)
	}
	return []grpc.ServerOption{grpc.ChainUnaryInterceptor(failEveryThird)}
}
