package envoy

import (
	"strings"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	ratelimitconfigv3 "github.com/envoyproxy/go-control-plane/envoy/config/ratelimit/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	ratelimitv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/ratelimit/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	previoushostsv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/retry/host/previous_hosts/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/translate"
)

// regionalLimitTimeout is how long a request waits for the replicas. It leaves a replica the time to give up on another.
const regionalLimitTimeout = 500 * time.Millisecond

// RegionalLimitFilter returns the name of one of the [RegionalLimitFilters].
func RegionalLimitFilter(failClosed bool) string {
	if failClosed {
		return "regional_limit_closed"
	}
	return "regional_limit"
}

// RegionalLimitFilters returns the disabled filters that call the rate limit service of the replicas. There are two,
// because a route cannot choose what happens when that call fails.
func RegionalLimitFilters() (filters []*hcmv3.HttpFilter) {
	for _, failClosed := range []bool{false, true} {
		filter := translate.DisabledFilter(RegionalLimitFilter(failClosed), &ratelimitv3.RateLimit{
			Domain:                         traffic.ServiceDomain,
			RateLimitService:               rateLimitService(),
			Timeout:                        durationpb.New(regionalLimitTimeout),
			FailureModeDeny:                failClosed,
			StatusOnError:                  &typev3.HttpStatus{Code: typev3.StatusCode_ServiceUnavailable},
			RateLimitedAsResourceExhausted: true,
			EnableRetryAfterHeader:         true,
		})
		filters = append(filters, filter)
	}
	return filters
}

// rateLimitService tries another replica if one is down or not ready.
func rateLimitService() *ratelimitconfigv3.RateLimitServiceConfig {
	retry := &corev3.RetryPolicy{
		RetryOn:    "connect-failure,refused-stream,reset,unavailable",
		NumRetries: wrapperspb.UInt32(2),
		// Envoy also takes the longest pause for the timeout of each attempt. A slow call must not be counted twice.
		RetryBackOff: &corev3.BackoffStrategy{BaseInterval: durationpb.New(time.Millisecond), MaxInterval: durationpb.New(time.Minute)},
		RetryHostPredicate: []*corev3.RetryPolicy_RetryHostPredicate{{
			Name: "envoy.retry_host_predicates.previous_hosts",
			ConfigType: &corev3.RetryPolicy_RetryHostPredicate_TypedConfig{
				TypedConfig: translate.Pack(&previoushostsv3.PreviousHostsPredicate{}),
			},
		}},
		HostSelectionRetryMaxAttempts: 5,
	}
	// The retry policy of EnvoyGrpc would apply only to xDS streams.
	replicas := &corev3.GrpcService_EnvoyGrpc_{EnvoyGrpc: &corev3.GrpcService_EnvoyGrpc{ClusterName: ir.ReplicasCluster}}
	return &ratelimitconfigv3.RateLimitServiceConfig{
		TransportApiVersion: corev3.ApiVersion_V3,
		GrpcService:         &corev3.GrpcService{TargetSpecifier: replicas, RetryPolicy: retry},
	}
}

// NameLimit returns the actions with which the descriptor of a regional limit starts.
func NameLimit(policy, limit string) []*routev3.RateLimit_Action {
	var key rateLimitKey
	key.addConstant(traffic.DescriptorPolicy, policy)
	key.addConstant(traffic.DescriptorLimit, limit)
	return key.actions
}

// limitServerRegionally configures the regional limits of the services on one port.
func limitServerRegionally(host *routev3.VirtualHost, limits []ir.ServerLimit, trustDomain string) {
	config := &ratelimitv3.RateLimitPerRoute{}
	failClosed := false
	for _, l := range limits {
		if !l.IsRegional() {
			continue
		}
		key := rateLimitKey{actions: NameLimit(l.Service.String(), l.ID())}
		key.addSelectors(l.RateLimit, trustDomain)
		if l.Header != nil && l.Header.Value != "" { // the replicas do not compare the entries
			key.addMatch("value", strings.ToLower(l.Header.Name), translate.Exactly(l.Header.Value))
		}
		config.RateLimits = append(config.RateLimits, &routev3.RateLimit{Actions: key.actions})
		failClosed = failClosed || l.FailClosed
	}
	if len(config.RateLimits) > 0 {
		translate.ConfigureFilter(&host.TypedPerFilterConfig, RegionalLimitFilter(failClosed), config)
	}
}
