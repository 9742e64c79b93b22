package envoy

import (
	"slices"
	"time"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/translate"
)

func envoyCluster(o *ir.Config, name string, spec ir.ClusterSpec, secrets string) *clusterv3.Cluster {
	c := translate.EDSCluster(name)
	c.ConnectTimeout = durationpb.New(connectTimeout(o, name, spec))
	c.CommonLbConfig = WeightedLocalities()
	// Unlike gRPC, Envoy keeps choosing an endpoint that refuses connections. Outlier detection
	// makes it fail over without the help of a replica. Application errors do not eject an
	// endpoint.
	never := wrapperspb.UInt32(0)
	c.OutlierDetection = &clusterv3.OutlierDetection{
		SplitExternalLocalOriginErrors: true, ConsecutiveLocalOriginFailure: wrapperspb.UInt32(2),
		EnforcingConsecutive_5Xx: never, EnforcingSuccessRate: never, EnforcingLocalOriginSuccessRate: never,
		MaxEjectionPercent: wrapperspb.UInt32(100),
		Interval:           durationpb.New(2 * time.Second), BaseEjectionTime: durationpb.New(4 * time.Second), MaxEjectionTime: durationpb.New(30 * time.Second),
	}
	c.TypedExtensionProtocolOptions = HTTPProtocolOptions(upstreamHTTPOf(name))
	detectDeadPeers(c, spec.Port)
	if o.MTLS.Covers(spec.Port) {
		c.TransportSocket = ClientTLS(secrets, o.Servers)
	}
	ApplyClusterPolicy(c, traffic.Effective{Settings: spec.Settings})
	if o.SeparateNetworks {
		ejectDeadLanes(c.GetOutlierDetection())
	}
	if o.Telemetry != nil {
		limitConnectionAge(c)
	}
	return c
}

// The connect timeouts of a service's clusters. With mTLS a connection takes one more round trip.
const (
	plaintextConnectTimeout = 900 * time.Millisecond
	mtlsConnectTimeout      = 2 * plaintextConnectTimeout
	// tunnelConnectTimeout is for a sidecar whose handshake may pass gateways. They first open a connection and a tunnel in
	// it, so the handshake ends after four round trips and not after two.
	tunnelConnectTimeout = 2 * mtlsConnectTimeout
)

// connectTimeout returns how long Envoy waits for a connection to an endpoint.
//
// Envoy holds a failed connection against its endpoint only if a request is still waiting for it. An endpoint that
// drops packets is therefore never ejected for callers that give up first. The timeout is below the usual deadlines
// of one and two seconds, and below the timeouts that policies and routes set.
func connectTimeout(o *ir.Config, cluster string, spec ir.ClusterSpec) time.Duration {
	timeout := plaintextConnectTimeout
	if o.MTLS.Covers(spec.Port) {
		timeout = mtlsConnectTimeout
	}
	return shortened(timeout, o, cluster)
}

// shortened returns a connect timeout that is below the timeouts which policies and routes set for a cluster.
func shortened(timeout time.Duration, o *ir.Config, cluster string) time.Duration {
	// A rule with a short timeout must not fail the slow connections of one with a long timeout.
	var longest time.Duration
	for _, policy := range policiesOf(o, o.Whole(cluster)) {
		limit := timeout
		if t := policy.Timeouts; t != nil && t.Request != nil && *t.Request > 0 {
			limit = min(limit, time.Duration(*t.Request)*3/4)
		}
		if t := policy.Timeouts; t != nil && t.BackendRequest != nil && *t.BackendRequest > 0 {
			limit = min(limit, time.Duration(*t.BackendRequest)*3/4)
		}
		longest = max(longest, limit)
	}
	// A connection outlives the request that has opened it, and must still be able to reach a distant region.
	return max(timeout/3, longest)
}

// policiesOf returns the policies of Envoy's rules that use a cluster, or else that of the service.
func policiesOf(o *ir.Config, cluster string) (policies []traffic.Effective) {
	for _, r := range o.Rules[traffic.Envoy] {
		if slices.ContainsFunc(r.Branches, func(b ir.Branch) bool { return b.Cluster == cluster }) {
			policies = append(policies, r.Policy)
		}
	}
	if len(policies) == 0 {
		policies = append(policies, o.Policy)
	}
	return policies
}

// WeightedLocalities balances by the weights of the localities.
func WeightedLocalities() *clusterv3.Cluster_CommonLbConfig {
	return &clusterv3.Cluster_CommonLbConfig{
		LocalityConfigSpecifier: &clusterv3.Cluster_CommonLbConfig_LocalityWeightedLbConfig_{
			LocalityWeightedLbConfig: &clusterv3.Cluster_CommonLbConfig_LocalityWeightedLbConfig{},
		},
		HealthyPanicThreshold: &typev3.Percent{Value: 1}, // ejected and failing endpoints are tried when no other is left
		UpdateMergeWindow:     durationpb.New(0),
	}
}
