package envoy

import (
	"math"
	"time"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	faultv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/fault/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	lbcommonv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/load_balancing_policies/common/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/access"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/xds/translate"
)

// ApplyRoutePolicy modifies a complete route that forwards requests. The route has no timeout
// and [RetryUnsent], and shares no message with other routes.
func ApplyRoutePolicy(route *routev3.Route, policy traffic.Effective) {
	action := route.GetRoute()
	applyEnvoyRetries(route, policy)
	if t := policy.Timeouts; t != nil {
		action.Timeout = translate.DurationOr(t.Request, 0)
		action.RetryPolicy.PerTryTimeout = translate.OptionalDuration(t.BackendRequest)
	}
	action.HashPolicy = translate.HashPolicy(policy.LoadBalancer, traffic.Envoy)
	if weighted := action.GetWeightedClusters(); weighted != nil && action.HashPolicy != nil { // a session must also keep its backend
		weighted.RandomValueSpecifier = &routev3.WeightedCluster_UseHashPolicy{UseHashPolicy: wrapperspb.Bool(true)}
	}
	if policy.Fault != nil {
		translate.ConfigureFilter(&route.TypedPerFilterConfig, translate.FaultFilter, translate.HTTPFault(policy.Fault))
	}
	if limits := policy.ClientLimits(); len(limits) > 0 {
		translate.ConfigureFilter(&route.TypedPerFilterConfig, rateLimitFilter, localRateLimit(limits, ""))
	}
}

// grpcStreamGrace lets a route's own timeout end a call first, because only that counts against the endpoint.
const grpcStreamGrace = 100 * time.Millisecond

// limitGRPCStreams applies the timeouts of a rule's routes to the calls whose client is still sending, if the
// rule or its port carries only gRPC. Envoy starts a route's own timeout at the end of the request.
func limitGRPCStreams(routes []*routev3.Route, ofGRPCRoute bool, port catalog.Port) []*routev3.Route {
	if !ofGRPCRoute && access.DeclaredProtocol(port.Name, port.AppProtocol) != "grpc" {
		return routes
	}
	for _, route := range routes {
		if timeout := route.GetRoute().GetTimeout().AsDuration(); timeout > 0 {
			route.GetRoute().MaxStreamDuration = &routev3.RouteAction_MaxStreamDuration{MaxStreamDuration: durationpb.New(timeout + grpcStreamGrace)}
		}
	}
	return routes
}

// envoyClientFilters returns the HTTP filters before the router of Envoy's HTTP listener. They do
// not depend on policies, because a changed listener drains its connections. Each is disabled, and
// costs nothing, until a route configures it.
func envoyClientFilters() []*hcmv3.HttpFilter {
	fault := translate.DisabledFilter(translate.FaultFilter, &faultv3.HTTPFault{})
	return []*hcmv3.HttpFilter{disabledRateLimitFilter(), fault, disabledFallbackFilter()}
}

// ejectDeadLanes makes Envoy eject a lane that has nothing behind it.
//
// Such a lane accepts a connection and then closes it. With mTLS the handshake fails, which counts as a
// failed connection and is retried. In plaintext the request has already been sent, so it must not be
// retried. It counts as one success, for the connection, and one failure, so there are never two
// consecutive failures, and the failure percentage is 50.
//
// Envoy has only one threshold for all failure percentages, so that of a traffic policy takes precedence.
func ejectDeadLanes(d *clusterv3.OutlierDetection) {
	const (
		threshold = 40 // two of three requests
		volume    = 4  // two failed requests
	)
	if d.GetFailurePercentageThreshold() != nil {
		return
	}
	d.EnforcingFailurePercentageLocalOrigin, d.FailurePercentageMinimumHosts = wrapperspb.UInt32(100), wrapperspb.UInt32(1)
	d.FailurePercentageThreshold, d.FailurePercentageRequestVolume = wrapperspb.UInt32(threshold), wrapperspb.UInt32(volume)
}

// applyEnvoyLoadBalancing changes the algorithm of a cluster that weights its localities.
func applyEnvoyLoadBalancing(c *clusterv3.Cluster, b *traffic.LoadBalancer) {
	if b == nil {
		return
	}
	var slowStart *clusterv3.Cluster_SlowStartConfig
	if b.SlowStart != nil {
		slowStart = &clusterv3.Cluster_SlowStartConfig{SlowStartWindow: translate.OptionalDuration(&b.SlowStart.Window)}
	}
	switch b.Algorithm() {
	case traffic.RoundRobin:
		if slowStart != nil {
			c.LbConfig = &clusterv3.Cluster_RoundRobinLbConfig_{RoundRobinLbConfig: &clusterv3.Cluster_RoundRobinLbConfig{SlowStartConfig: slowStart}}
		}
	case traffic.LeastRequest:
		c.LbPolicy = clusterv3.Cluster_LEAST_REQUEST
		c.LbConfig = &clusterv3.Cluster_LeastRequestLbConfig_{LeastRequestLbConfig: &clusterv3.Cluster_LeastRequestLbConfig{SlowStartConfig: slowStart}}
	case traffic.Random:
		c.LbPolicy = clusterv3.Cluster_RANDOM
	case traffic.RingHash:
		translate.UseRingHash(c)
	case traffic.BackendUtilization:
		weights := translate.ORCAWeights()
		if slowStart != nil {
			weights.SlowStartConfig = &lbcommonv3.SlowStartConfig{SlowStartWindow: slowStart.GetSlowStartWindow()}
		}
		// Envoy rejects a cluster that asks for locality weights in both places.
		c.LoadBalancingPolicy, c.CommonLbConfig.LocalityConfigSpecifier = translate.WithinLocality(weights), nil
	}
}

// limitRequestsPerConnection modifies a cluster that has its options for HTTP.
func limitRequestsPerConnection(c *clusterv3.Cluster, b *traffic.CircuitBreaker) {
	if b != nil && b.MaxRequestsPerConnection != nil {
		changeHTTPOptions(c, func(o *corev3.HttpProtocolOptions) {
			o.MaxRequestsPerConnection = wrapperspb.UInt32(*b.MaxRequestsPerConnection)
		})
	}
}

// ApplyClusterPolicy modifies a complete cluster for Envoy. It may use only [ir.clusterSettings].
func ApplyClusterPolicy(c *clusterv3.Cluster, policy traffic.Effective) {
	applyEnvoyLoadBalancing(c, policy.LoadBalancer)
	limits := c.GetCircuitBreakers().GetThresholds()[0]
	if b := policy.CircuitBreaker; b != nil {
		limits.MaxConnections = translate.NumberOr(b.MaxConnections, math.MaxInt32)
		limits.MaxPendingRequests = translate.NumberOr(b.MaxPendingRequests, math.MaxInt32)
		limits.MaxRequests = translate.NumberOr(b.MaxRequests, math.MaxInt32)
	}
	limitRequestsPerConnection(c, policy.CircuitBreaker)
	if r := policy.Retry; r != nil && r.Budget != nil {
		limits.RetryBudget = &clusterv3.CircuitBreakers_Thresholds_RetryBudget{
			BudgetPercent:       &typev3.Percent{Value: float64(translate.NumberOr(r.Budget.Percent, 0).GetValue())},
			MinRetryConcurrency: translate.NumberOr(r.Budget.MinConcurrency, translate.DefaultMinRetryConcurrency),
		}
	}
	if o := policy.OutlierDetection; o != nil {
		d := c.GetOutlierDetection() // it keeps ejecting endpoints that refuse connections
		translate.ApplyOutlierDetection(d, o)
		d.AlwaysEjectOneHost = wrapperspb.Bool(true) // as gRPC does, however small the percentage is
		if o.Consecutive5xxErrors != nil {
			d.Consecutive_5Xx, d.EnforcingConsecutive_5Xx = wrapperspb.UInt32(*o.Consecutive5xxErrors), wrapperspb.UInt32(100)
		}
	}
}
