package federation

import (
	"context"

	"google.golang.org/grpc"

	"github.com/federator/federator/internal/feature"
	"github.com/federator/federator/internal/ingress/ratelimit"
	"github.com/federator/federator/internal/xds"
)

// regionalRateLimits serves Envoy's rate limit service on the xDS port.
func (r *Replica) regionalRateLimits() feature.Feature {
	service := ratelimit.New(ratelimit.Config{
		Self:         r.info.Replica.Name,
		Region:       ratelimit.Region{Siblings: r.members.Siblings, Dial: r.peers.Dial},
		Gateways:     r.ingress,
		ServerLimits: r.xds.RateLimitsOf,
		Caller:       xds.CallerOf,
		Metrics:      r.metrics,
	})
	r.serveEnvoys(service.RegisterForEnvoys)
	return feature.Feature{Run: []func(context.Context) error{service.Run}, Register: service.RegisterForReplicas}
}

// serveEnvoys adds a gRPC service to the xDS port.
func (r *Replica) serveEnvoys(register func(grpc.ServiceRegistrar)) {
	earlier := r.xds.Register
	r.xds.Register = func(server grpc.ServiceRegistrar) {
		if earlier != nil {
			earlier(server)
		}
		register(server)
	}
}
