package xds

import (
	"cmp"
	"strings"
	"time"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	orcav3 "github.com/envoyproxy/go-control-plane/envoy/extensions/load_balancing_policies/client_side_weighted_round_robin/v3"
	lbcommonv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/load_balancing_policies/common/v3"
	leastrequestv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/load_balancing_policies/least_request/v3"
	roundrobinv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/load_balancing_policies/round_robin/v3"
	wrrlocalityv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/load_balancing_policies/wrr_locality/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/federator/federator/internal/traffic"
)

const (
	// minRingSize is the largest ring that gRPC builds. A large ring follows the weights closely.
	minRingSize = 4096
	// maxRingSize keeps Envoy from building millions of entries for a locality with a tiny weight.
	maxRingSize = 65536
	// orcaBlackout is how long an endpoint must report its load before clients use the reports.
	orcaBlackout = time.Second
)

// lbPolicies returns a list of policies. A client uses the first one that it supports.
func lbPolicies(configs ...proto.Message) *clusterv3.LoadBalancingPolicy {
	list := &clusterv3.LoadBalancingPolicy{}
	for _, config := range configs {
		list.Policies = append(list.Policies, &clusterv3.LoadBalancingPolicy_Policy{
			TypedExtensionConfig: &corev3.TypedExtensionConfig{Name: string(config.ProtoReflect().Descriptor().Name()), TypedConfig: pack(config)},
		})
	}
	return list
}

// withinLocality chooses a locality by its weight, and then an endpoint by a policy. A client that
// lacks the policy uses round robin, and does not reject the cluster (gRFC A52).
func withinLocality(config proto.Message) *clusterv3.LoadBalancingPolicy {
	return lbPolicies(&wrrlocalityv3.WrrLocality{EndpointPickingPolicy: lbPolicies(config, &roundrobinv3.RoundRobin{})})
}

func orcaWeights() *orcav3.ClientSideWeightedRoundRobin {
	return &orcav3.ClientSideWeightedRoundRobin{BlackoutPeriod: durationpb.New(orcaBlackout)}
}

// applyGRPCLoadBalancing replaces gRPC's default, which is round robin within weighted localities.
func applyGRPCLoadBalancing(c *clusterv3.Cluster, b *traffic.LoadBalancer) {
	switch {
	case b.Algorithm() == traffic.LeastRequest:
		c.LoadBalancingPolicy = withinLocality(&leastrequestv3.LeastRequest{})
	case b.Algorithm() == traffic.BackendUtilization:
		c.LoadBalancingPolicy = withinLocality(orcaWeights())
	case hashPolicy(b, traffic.GRPC) != nil:
		useRingHash(c)
	}
}

// useRingHash builds one ring over the localities of a priority, because choosing a locality first
// would be random. It uses the older fields: Node does not accept a ring size in load_balancing_policy.
func useRingHash(c *clusterv3.Cluster) {
	c.LbPolicy = clusterv3.Cluster_RING_HASH
	c.LbConfig = &clusterv3.Cluster_RingHashLbConfig_{RingHashLbConfig: &clusterv3.Cluster_RingHashLbConfig{
		MinimumRingSize: wrapperspb.UInt64(minRingSize), MaximumRingSize: wrapperspb.UInt64(maxRingSize),
	}}
}

// applyEnvoyLoadBalancing changes the algorithm of a cluster that weights its localities.
func applyEnvoyLoadBalancing(c *clusterv3.Cluster, b *traffic.LoadBalancer) {
	if b == nil {
		return
	}
	var slowStart *clusterv3.Cluster_SlowStartConfig
	if b.SlowStart != nil {
		slowStart = &clusterv3.Cluster_SlowStartConfig{SlowStartWindow: optionalDuration(&b.SlowStart.Window)}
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
		useRingHash(c)
	case traffic.BackendUtilization:
		weights := orcaWeights()
		if slowStart != nil {
			weights.SlowStartConfig = &lbcommonv3.SlowStartConfig{SlowStartWindow: slowStart.GetSlowStartWindow()}
		}
		// Envoy rejects a cluster that asks for locality weights in both places.
		c.LoadBalancingPolicy, c.CommonLbConfig.LocalityConfigSpecifier = withinLocality(weights), nil
	}
}

// hashPolicy returns the key of a request's hash, or nil if the client does not hash.
func hashPolicy(b *traffic.LoadBalancer, client traffic.Client) []*routev3.RouteAction_HashPolicy {
	var policy routev3.RouteAction_HashPolicy
	switch {
	case b == nil || b.ConsistentHash == nil:
		return nil
	case b.ConsistentHash.Cookie == nil:
		policy.PolicySpecifier = &routev3.RouteAction_HashPolicy_Header_{
			Header: &routev3.RouteAction_HashPolicy_Header{HeaderName: strings.ToLower(b.ConsistentHash.Header)},
		}
	case traffic.Supports(client, traffic.FeatureHashByCookie):
		cookie := b.ConsistentHash.Cookie
		policy.PolicySpecifier = &routev3.RouteAction_HashPolicy_Cookie_{
			Cookie: &routev3.RouteAction_HashPolicy_Cookie{Name: cookie.Name, Ttl: optionalDuration(cookie.TTL), Path: cmp.Or(cookie.Path, "/")},
		}
	default:
		return nil
	}
	return []*routev3.RouteAction_HashPolicy{&policy}
}

// weighEndpointsForRing makes a hash ring keep the weights of localities in every client.
//
// Envoy, and gRPC since gRFC A113, divide a locality's weight among its endpoints. Earlier gRPC
// clients multiply it by the weight of each endpoint, so a locality with more endpoints gets more
// than its share. Both agree if the endpoints' weights add up to the same total in every locality.
func weighEndpointsForRing(localities []*endpointv3.LocalityLbEndpoints) {
	const total = 2000 // times the million that localities share, this fits in 32 bits
	for _, l := range localities {
		n := uint32(len(l.GetLbEndpoints()))
		for _, e := range l.GetLbEndpoints() {
			e.LoadBalancingWeight = wrapperspb.UInt32(max(1, (total+n/2)/n))
		}
	}
}
