package translate

import (
	"cmp"
	"strings"
	"time"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	orcav3 "github.com/envoyproxy/go-control-plane/envoy/extensions/load_balancing_policies/client_side_weighted_round_robin/v3"
	roundrobinv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/load_balancing_policies/round_robin/v3"
	wrrlocalityv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/load_balancing_policies/wrr_locality/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/federator/federator/catalog/policy/traffic"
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
			TypedExtensionConfig: &corev3.TypedExtensionConfig{Name: string(config.ProtoReflect().Descriptor().Name()), TypedConfig: Pack(config)},
		})
	}
	return list
}

// WithinLocality chooses a locality by its weight, and then an endpoint by a policy. A client that
// lacks the policy uses round robin, and does not reject the cluster (gRFC A52).
func WithinLocality(config proto.Message) *clusterv3.LoadBalancingPolicy {
	return lbPolicies(&wrrlocalityv3.WrrLocality{EndpointPickingPolicy: lbPolicies(config, &roundrobinv3.RoundRobin{})})
}

func ORCAWeights() *orcav3.ClientSideWeightedRoundRobin {
	return &orcav3.ClientSideWeightedRoundRobin{BlackoutPeriod: durationpb.New(orcaBlackout)}
}

// UseRingHash builds one ring over the localities of a priority, because choosing a locality first
// would be random. It uses the older fields: Node does not accept a ring size in load_balancing_policy.
func UseRingHash(c *clusterv3.Cluster) {
	c.LbPolicy = clusterv3.Cluster_RING_HASH
	c.LbConfig = &clusterv3.Cluster_RingHashLbConfig_{RingHashLbConfig: &clusterv3.Cluster_RingHashLbConfig{
		MinimumRingSize: wrapperspb.UInt64(minRingSize), MaximumRingSize: wrapperspb.UInt64(maxRingSize),
	}}
}

// HashPolicy returns the key of a request's hash, or nil if the client does not hash.
func HashPolicy(b *traffic.LoadBalancer, client traffic.Client) []*routev3.RouteAction_HashPolicy {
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
			Cookie: &routev3.RouteAction_HashPolicy_Cookie{Name: cookie.Name, Ttl: OptionalDuration(cookie.TTL), Path: cmp.Or(cookie.Path, "/")},
		}
	default:
		return nil
	}
	return []*routev3.RouteAction_HashPolicy{&policy}
}
