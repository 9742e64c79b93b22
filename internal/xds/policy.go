package xds

import (
	"time"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"

	"github.com/federator/federator/internal/traffic"
)

// activePolicy returns the policy of a service or a rule as it applies now, and the time at which
// that changes, or zero. The view rebuilds the service at that time. The other functions of this
// file receive its result, without the times in Sources. It must not modify its argument.
func activePolicy(policy traffic.Effective, _ time.Time) (active traffic.Effective, until time.Time) {
	return policy, time.Time{}
}

// clusterSettings returns the part of a policy that is configured in a cluster. A rule gets a
// cluster of its own if this part differs from that of its service.
func clusterSettings(policy traffic.Effective) traffic.Settings {
	return traffic.Settings{LoadBalancer: policy.LoadBalancer, OutlierDetection: policy.OutlierDetection, CircuitBreaker: policy.CircuitBreaker}
}

// applyGRPCClusterPolicy modifies a complete cluster for gRPC. It may use only [clusterSettings].
func applyGRPCClusterPolicy(*clusterv3.Cluster, traffic.Effective) {}

// applyEnvoyClusterPolicy modifies a complete cluster for Envoy. It may use only [clusterSettings].
func applyEnvoyClusterPolicy(*clusterv3.Cluster, traffic.Effective) {}

// applyGRPCRoutePolicy modifies a complete route that forwards calls. The route shares no message
// with other routes.
func applyGRPCRoutePolicy(*routev3.Route, traffic.Effective) {}

// applyEnvoyRoutePolicy modifies a complete route that forwards requests. The route has no timeout
// and [retryUnsent], and shares no message with other routes.
func applyEnvoyRoutePolicy(*routev3.Route, traffic.Effective) {}

// grpcClientFilters returns the HTTP filters before the router of a gRPC client, given the policies
// of all its routes.
func grpcClientFilters([]traffic.Effective) []*hcmv3.HttpFilter { return nil }

// envoyClientFilters returns the HTTP filters before the router of Envoy's HTTP listener. They do
// not depend on policies, because a changed listener drains its connections.
func envoyClientFilters() []*hcmv3.HttpFilter { return nil }
