package grpc

import (
	"math"
	"slices"
	"strings"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	faultv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/fault/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	leastrequestv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/load_balancing_policies/least_request/v3"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/translate"
)

// ApplyRoutePolicy modifies a complete route that forwards calls. The route shares no message
// with other routes.
func ApplyRoutePolicy(route *routev3.Route, policy traffic.Effective) {
	action := route.GetRoute()
	if t := policy.Timeouts; t != nil && t.Request != nil {
		action.MaxStreamDuration = &routev3.RouteAction_MaxStreamDuration{MaxStreamDuration: translate.OptionalDuration(t.Request)}
	}
	action.RetryPolicy = grpcRetryPolicy(policy)
	action.HashPolicy = translate.HashPolicy(policy.LoadBalancer, traffic.GRPC)
	if policy.Fault != nil {
		translate.ConfigureFilter(&route.TypedPerFilterConfig, translate.FaultFilter, translate.HTTPFault(policy.Fault))
	}
}

// grpcClientFilters returns the HTTP filters before the router of a gRPC client, given the policies
// of all its routes. A changed listener does not affect a gRPC client's connections.
func grpcClientFilters(policies []traffic.Effective) []*hcmv3.HttpFilter {
	if !slices.ContainsFunc(policies, func(p traffic.Effective) bool { return p.Fault != nil }) {
		return nil
	}
	return []*hcmv3.HttpFilter{translate.HTTPFilter(translate.FaultFilter, &faultv3.HTTPFault{})}
}

// keepLastEndpoint applies the limit of [ir.Service.limitEjection] to a cluster for gRPC.
//
// Java applies the limit to each priority, where half leaves an endpoint if there are two. Its settings must not
// follow the endpoints, because its calls can hang if both change at once.
func keepLastEndpoint(c *clusterv3.Cluster, spec ir.ClusterSpec, java bool) {
	switch d := c.GetOutlierDetection(); {
	case d == nil:
	case java:
		d.FailurePercentageMinimumHosts = wrapperspb.UInt32(2)
	case spec.EjectablePercent == 0:
		c.OutlierDetection = nil // which also ends the current ejections
	default:
		d.MaxEjectionPercent.Value = min(d.GetMaxEjectionPercent().GetValue(), spec.EjectablePercent)
	}
}

// applyGRPCLoadBalancing replaces gRPC's default, which is round robin within weighted localities.
func applyGRPCLoadBalancing(c *clusterv3.Cluster, b *traffic.LoadBalancer) {
	switch {
	case b.Algorithm() == traffic.LeastRequest:
		c.LoadBalancingPolicy = translate.WithinLocality(&leastrequestv3.LeastRequest{})
	case b.Algorithm() == traffic.BackendUtilization:
		c.LoadBalancingPolicy = translate.WithinLocality(translate.ORCAWeights())
	case translate.HashPolicy(b, traffic.GRPC) != nil:
		translate.UseRingHash(c)
	}
}

// ApplyClusterPolicy modifies a complete cluster for gRPC. It may use only [ir.clusterSettings].
func ApplyClusterPolicy(c *clusterv3.Cluster, policy traffic.Effective) {
	applyGRPCLoadBalancing(c, policy.LoadBalancer)
	if b := policy.CircuitBreaker; b != nil {
		c.CircuitBreakers.Thresholds[0].MaxRequests = translate.NumberOr(b.MaxRequests, math.MaxInt32)
	}
	if o := policy.OutlierDetection; o != nil && o.FailurePercentage != nil {
		d := &clusterv3.OutlierDetection{EnforcingSuccessRate: wrapperspb.UInt32(0)} // which is on by default
		translate.ApplyOutlierDetection(d, o)
		d.MaxEjectionPercent.Value = min(d.GetMaxEjectionPercent().GetValue(), traffic.MaxGRPCEjectionPercent)
		// gRPC ejects above the threshold, and Envoy at it. No endpoint is above 100%.
		d.FailurePercentageThreshold.Value = min(*o.FailurePercentage, 99)
		c.OutlierDetection = d
	}
}

// grpcRetryPolicy returns nil unless a policy lists gRPC codes. gRPC needs no policy to retry a
// call that no server has received, and rejects one with zero retries.
func grpcRetryPolicy(policy traffic.Effective) *routev3.RetryPolicy {
	r := policy.Retry
	if r == nil || len(r.GRPCCodes) == 0 || r.Attempts != nil && *r.Attempts == 0 {
		return nil
	}
	retries := translate.NumberOr(r.Attempts, translate.DefaultRetries)
	retries.Value = min(retries.GetValue(), traffic.MaxGRPCRetries)
	backoff := translate.RetryBackoff(r)
	if ir.HasMinimumBackoff(policy) { // gRPC waits 0.8 to 1.2 times as long as it is told
		backoff.BaseInterval = durationpb.New(backoff.GetBaseInterval().AsDuration() * 5 / 4)
		backoff.MaxInterval = durationpb.New(backoff.GetMaxInterval().AsDuration() * 5 / 4)
	}
	return &routev3.RetryPolicy{RetryOn: strings.Join(translate.GRPCConditions(r), ","), NumRetries: retries, RetryBackOff: backoff}
}
