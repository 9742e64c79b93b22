package diagnose

import (
	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/policy/access"
	"github.com/federator/federator/internal/policy/traffic"
)

// withStatus adds the status of an object named shop/canary, which is accepted until edit changes that.
func withStatus(kind traffic.Kind, edit func(*View, *traffic.Status)) func(*View) {
	return func(v *View) {
		s := traffic.Status{
			Origin: traffic.Origin{Kind: kind, Namespace: "shop", Name: "canary"}, Service: traffic.Name(v.Services[0].Name),
			Acceptance: traffic.Condition{Reason: traffic.Accepted},
		}
		edit(v, &s)
		v.policies().TrafficStatuses = []traffic.Status{s, s} // as for two ports
	}
}

func withMissingBackend(weight uint32) func(*View) {
	return withStatus(traffic.HTTPRoute, func(v *View, s *traffic.Status) {
		s.Backends = traffic.Condition{Reason: traffic.BackendNotFound, Message: "no v2"}
		action := traffic.Action{Backends: []traffic.Backend{{Weight: 1}, {Weight: weight, Problem: "no v2"}}}
		v.Services[0].Traffic = &traffic.Config{Rules: []traffic.Rule{{Origin: s.Origin, Action: action}}}
	})
}

func withAccessStatus(s access.Status) func(*View) {
	s.Origin = traffic.Origin{Kind: access.AccessPolicy, Namespace: "shop", Name: "deny"}
	s.Services = []traffic.Name{{Namespace: "shop", Name: "checkout"}}
	return func(v *View) { v.policies().AccessStatuses = []access.Status{s} }
}

var _ = provoke(
	problemCase{"a route of a cluster is rejected", withStatus(traffic.HTTPRoute, func(_ *View, s *traffic.Status) {
		s.Origin.Cluster, s.Acceptance = "west-1", traffic.Condition{Reason: traffic.NotAllowed, Message: "no export"}
	}), "warning route-rejected httproute/shop/canary in cluster west-1 for shop/checkout", "kubectl -n shop describe httproute canary"},
	problemCase{"a rule is shadowed", withStatus(traffic.GRPCRoute, func(_ *View, s *traffic.Status) { s.Shadowed = []string{"rule 2 never applies"} }),
		"warning route-shadowed grpcroute/shop/canary for shop/checkout", "rule 2 never applies"},
	problemCase{"a backend with weight is missing", withMissingBackend(1), "error route-without-backend httproute/shop/canary for shop/checkout", "requests that match rule 1 fail: no v2"},
	problemCase{"a backend without weight is missing", withMissingBackend(0), "warning route-without-backend httproute/shop/canary for shop/checkout", "|no v2|"},
	problemCase{"a rule has no backend", withStatus(traffic.HTTPRoute, func(v *View, s *traffic.Status) {
		v.Services[0].Traffic = &traffic.Config{Rules: []traffic.Rule{{Origin: s.Origin}}}
	}), "error route-without-backend httproute/shop/canary for shop/checkout", "no backend with a weight"},
	problemCase{"a traffic policy has no target", withStatus(traffic.TrafficPolicy, func(_ *View, s *traffic.Status) { s.Acceptance.Reason = traffic.TargetNotFound }),
		"warning traffic-policy-rejected trafficpolicy/shop/canary for shop/checkout", "federator get trafficpolicy shop/canary -o yaml"},
	problemCase{"another traffic policy takes precedence", withStatus(traffic.TrafficPolicy, func(_ *View, s *traffic.Status) {
		s.Acceptance = traffic.Condition{Reason: traffic.Conflicted, Message: "another is older"}
	}), "warning traffic-policy-shadowed trafficpolicy/shop/canary for shop/checkout", "another is older"},
	problemCase{"an access policy is invalid", withAccessStatus(access.Status{Acceptance: traffic.Condition{Reason: traffic.UnsupportedValue, Message: "it denies"}}),
		"error access-policy-rejected accesspolicy/shop/deny", "it denies"},
	problemCase{"an access policy names callers on a plaintext port", withAccessStatus(access.Status{
		Acceptance: traffic.Condition{Reason: traffic.Accepted}, Warnings: []traffic.Condition{{Reason: access.MTLSNotRequired, Message: "plaintext"}},
	}), "warning access-policy-ineffective accesspolicy/shop/deny", "plaintext"},
	problemCase{"a replica of another region ignores routes", func(v *View) {
		v.Objects = append(v.Objects, &catalog.Object{ObjectKey: catalog.ObjectKey{Kind: "httproute", Name: "shop/canary"}})
		v.member("eu-central-0").Replica.MaxProtocol = catalog.TrafficProtocol - 1
	}, "error route-old-replica replica eu-central/eu-central-0", "upgrade it"},
)
