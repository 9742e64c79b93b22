package diagnose

import (
	"encoding/json"

	"github.com/federator/federator/catalog/policy/access"
	"github.com/federator/federator/catalog/policy/traffic"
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

// withMissingBackend adds a route with two backends. The second has the given weight, and does not exist.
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

var _ = registerCases(
	problemCase{
		name: "a route of a cluster is rejected",
		setup: withStatus(traffic.HTTPRoute, func(_ *View, s *traffic.Status) {
			s.Origin.Cluster = "west-1"
			s.Acceptance = traffic.Condition{Reason: traffic.NotAllowed, Message: "no export"}
		}),
		want: []finding{{
			Severity: "warning",
			Code:     "route-rejected",
			Subject:  "httproute/shop/canary in cluster west-1 for shop/checkout",
		}},
		wantText: "kubectl -n shop describe httproute canary",
	},
	problemCase{
		name:     "a rule is shadowed",
		setup:    withStatus(traffic.GRPCRoute, func(_ *View, s *traffic.Status) { s.Shadowed = []string{"rule 2 never applies"} }),
		want:     []finding{{Severity: "warning", Code: "route-shadowed", Subject: "grpcroute/shop/canary for shop/checkout"}},
		wantText: "rule 2 never applies",
	},
	problemCase{
		name:     "a backend with weight is missing",
		setup:    withMissingBackend(1),
		want:     []finding{{Severity: "error", Code: "route-without-backend", Subject: "httproute/shop/canary for shop/checkout"}},
		wantText: "requests that match rule 1 fail: no v2",
	},
	problemCase{
		name:     "a backend without weight is missing",
		setup:    withMissingBackend(0),
		want:     []finding{{Severity: "warning", Code: "route-without-backend", Subject: "httproute/shop/canary for shop/checkout"}},
		wantText: "\nno v2\n",
	},
	problemCase{
		name: "a rule has no backend",
		setup: withStatus(traffic.HTTPRoute, func(v *View, s *traffic.Status) {
			v.Services[0].Traffic = &traffic.Config{Rules: []traffic.Rule{{Origin: s.Origin}}}
		}),
		want:     []finding{{Severity: "error", Code: "route-without-backend", Subject: "httproute/shop/canary for shop/checkout"}},
		wantText: "no backend with a weight",
	},
	problemCase{
		name:     "a traffic policy has no target",
		setup:    withStatus(traffic.TrafficPolicy, func(_ *View, s *traffic.Status) { s.Acceptance.Reason = traffic.TargetNotFound }),
		want:     []finding{{Severity: "warning", Code: "traffic-policy-rejected", Subject: "trafficpolicy/shop/canary for shop/checkout"}},
		wantText: "federator get trafficpolicy shop/canary -o yaml",
	},
	problemCase{
		name: "another traffic policy takes precedence",
		setup: withStatus(traffic.TrafficPolicy, func(_ *View, s *traffic.Status) {
			s.Acceptance = traffic.Condition{Reason: traffic.Conflicted, Message: "another is older"}
		}),
		want:     []finding{{Severity: "warning", Code: "traffic-policy-shadowed", Subject: "trafficpolicy/shop/canary for shop/checkout"}},
		wantText: "another is older",
	},
	problemCase{
		name:     "an access policy has no target",
		setup:    withAccessStatus(access.Status{Acceptance: traffic.Condition{Reason: traffic.TargetNotFound, Message: "shop/card"}}),
		want:     []finding{{Severity: "error", Code: "access-policy-rejected", Subject: "accesspolicy/shop/deny"}},
		wantText: "shop/card",
	},
	problemCase{
		name: "an access policy misspells one of its targets",
		setup: withAccessStatus(access.Status{
			Acceptance: traffic.Condition{Reason: traffic.Accepted},
			Warnings:   []traffic.Condition{{Reason: traffic.TargetNotFound, Message: "shop/card"}},
		}),
		want:     []finding{{Severity: "error", Code: "access-policy-ineffective", Subject: "accesspolicy/shop/deny"}},
		wantText: "shop/card",
	},
	problemCase{
		name: "a rate limit has no target",
		setup: withStatus(traffic.TrafficPolicy, func(v *View, s *traffic.Status) {
			s.Acceptance = traffic.Condition{Reason: traffic.TargetNotFound, Message: "shop/card"}
			const spec = `{"targetRefs": [{"kind": "Service", "name": "card"}], "rateLimits": [{"requests": 1, "unit": "Second"}]}`
			v.Objects = append(v.Objects, object("trafficpolicy", "shop/canary", json.RawMessage(spec)))
		}),
		want:     []finding{{Severity: "error", Code: "traffic-policy-rejected", Subject: "trafficpolicy/shop/canary for shop/checkout"}},
		wantText: "shop/card",
	},
	problemCase{
		name:     "an access policy is invalid",
		setup:    withAccessStatus(access.Status{Acceptance: traffic.Condition{Reason: traffic.UnsupportedValue, Message: "it denies"}}),
		want:     []finding{{Severity: "error", Code: "access-policy-rejected", Subject: "accesspolicy/shop/deny"}},
		wantText: "it denies",
	},
	problemCase{
		name: "an access policy names callers on a plaintext port",
		setup: withAccessStatus(access.Status{
			Acceptance: traffic.Condition{Reason: traffic.Accepted},
			Warnings:   []traffic.Condition{{Reason: access.MTLSNotRequired, Message: "plaintext"}},
		}),
		want:     []finding{{Severity: "warning", Code: "access-policy-ineffective", Subject: "accesspolicy/shop/deny"}},
		wantText: "plaintext",
	},
)
