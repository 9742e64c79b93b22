package xdsserver

import (
	"encoding/json"
	"testing"
	"time"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/translate"
	"github.com/federator/federator/xds/translate/envoy"
	"github.com/federator/federator/xds/translate/grpc"
)

// FuzzValidPolicyTranslatesToValidXDS checks the translation against the constraints of Envoy's API.
func FuzzValidPolicyTranslatesToValidXDS(f *testing.F) {
	for _, seed := range []string{
		`{"loadBalancer": {"type": "LeastRequest", "slowStart": {"window": "1s"}}, "retry": {"attempts": 0, "codes": [504], "budget": {"percent": 0}}}`,
		`{"loadBalancer": {"type": "BackendUtilization"}, "timeouts": {"request": "0s", "backendRequest": "1ms"}}`,
		`{"loadBalancer": {"consistentHash": {"header": "X-User"}}, "outlierDetection": {"failurePercentage": 100, "consecutive5xxErrors": 1}}`,
		`{"loadBalancer": {"consistentHash": {"cookie": {"name": "a", "ttl": "0s"}}}, "circuitBreaker": {"maxRequests": 1}}`,
		`{"retry": {"grpcCodes": ["INTERNAL"], "backoff": "1h"}, "rateLimits": [{"requests": 1, "unit": "Hour", "header": {"name": "a"}}]}`,
		`{"fault": {"duration": "1s", "delay": {"fixedDelay": "1ms", "percentage": 0.0001}, "abort": {"httpStatus": 599, "percentage": 100}}}`,
	} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, settings []byte) {
		p := traffic.Policy{TargetRefs: []traffic.TargetRef{{Kind: "Service", Name: "a"}}}
		if json.Unmarshal(settings, &p.Settings) != nil || len(p.Validate()) > 0 {
			t.Skip()
		}
		check := func(m interface{ ValidateAll() error }) {
			if err := m.ValidateAll(); err != nil {
				t.Errorf("%s: %v", settings, err)
			}
		}
		policy := traffic.Effective{Settings: p.Settings}
		for _, apply := range []func(*clusterv3.Cluster, traffic.Effective){grpc.ApplyClusterPolicy, envoy.ApplyClusterPolicy} {
			c := translate.EDSCluster("a")
			c.CommonLbConfig, c.OutlierDetection = &clusterv3.Cluster_CommonLbConfig{}, &clusterv3.OutlierDetection{}
			apply(c, policy)
			check(c)
		}
		for _, apply := range []func(*routev3.Route, traffic.Effective){grpc.ApplyRoutePolicy, envoy.ApplyRoutePolicy} {
			route := routeWithPolicy(apply, policy)
			check(route)
			for _, packed := range route.GetTypedPerFilterConfig() {
				check(unpackFilterConfig(t, packed))
			}
		}
	})
}

func unpackFilterConfig(t *testing.T, packed *anypb.Any) interface{ ValidateAll() error } {
	config, err := packed.UnmarshalNew()
	if err != nil {
		t.Fatal(err)
	}
	return config.(interface{ ValidateAll() error })
}

func routeWithPolicy(apply func(*routev3.Route, traffic.Effective), policy traffic.Effective) *routev3.Route {
	action := translate.ToCluster("a")
	action.RetryPolicy = envoy.RetryUnsent()
	route := &routev3.Route{Match: translate.AnyPath(), Action: &routev3.Route_Route{Route: action}}
	apply(route, policy)
	return route
}

func TestRuleBackoffAboveThePolicysMaximumIsAccepted(t *testing.T) {
	backoff := translate.RetryBackoff(&traffic.Retry{Backoff: new(traffic.Duration(time.Second)), MaxBackoff: new(traffic.Duration(time.Millisecond))})
	if got := backoff.GetMaxInterval().AsDuration(); got != time.Second {
		t.Errorf("expected a maximum of 1s, found %s, for which Envoy rejects the routes of all services", got)
	}
}

// Clients before gRFC A113 multiply the weights of locality and endpoint without normalizing them.
func TestRingKeepsLocalityWeightsInOlderGRPCClients(t *testing.T) {
	var localities []*endpointv3.LocalityLbEndpoints
	for _, size := range []int{1, 3, 7, 100} {
		l := &endpointv3.LocalityLbEndpoints{}
		for range size {
			l.LbEndpoints = append(l.LbEndpoints, &endpointv3.LbEndpoint{})
		}
		localities = append(localities, l)
	}
	ir.WeighEndpointsForRing(localities)
	first := float64(localities[0].GetLbEndpoints()[0].GetLoadBalancingWeight().GetValue())
	for _, l := range localities {
		var sum float64
		for _, e := range l.GetLbEndpoints() {
			sum += float64(e.GetLoadBalancingWeight().GetValue())
		}
		if ratio := sum / first; !(ratio > 0.99 && ratio < 1.01) {
			t.Errorf("a locality with %d endpoints gets %.2f times its share", len(l.GetLbEndpoints()), ratio)
		}
	}
}
