package policycheck

import (
	"fmt"
	"slices"
	"strings"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/serverport"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/problem"
)

var (
	codeRouteRejected = problem.Policies.Declare("route-rejected", problem.Warning, "Route is rejected",
		problem.See("routes.md#precedence"))
	codeTrafficPolicyRejected = problem.Policies.Declare("traffic-policy-rejected", problem.Error|problem.Warning,
		"Traffic policy is rejected")
	codeRouteShadowed         = problem.Policies.Declare("route-shadowed", problem.Warning, "Part of a route has no effect")
	codeTrafficPolicyShadowed = problem.Policies.Declare("traffic-policy-shadowed", problem.Warning,
		"Part of a traffic policy has no effect")
	codeRouteWithoutBackend = problem.Policies.Declare("route-without-backend", problem.Error|problem.Warning,
		"Route has no usable backend", problem.Has(problem.HurtsAsError))
	codeAccessPolicyRejected = problem.Policies.Declare("access-policy-rejected", problem.Error|problem.Warning,
		"Access policy is rejected", problem.Has(problem.HurtsAsError))
	codeAccessPolicyIneffective = problem.Policies.Declare("access-policy-ineffective", problem.Error|problem.Warning,
		"Part of an access policy has no effect")
)

// checkRoutes reports the routes and policies that do not take effect as they were written.
func (s *Snapshot) checkRoutes(facts *feature.Facts) (out []feature.Problem) {
	failing := failingRules(facts)
	for i := range s.TrafficStatuses {
		status := &s.TrafficStatuses[i]
		problems := trafficProblems(status, failing[routeOfService{status.Origin, status.Service}])
		if status.Acceptance.Reason == traffic.TargetNotFound && limitsRate(facts, status.Origin) {
			problems[0].Severity = feature.Error
		}
		out = append(out, problems...)
	}
	// An object may name one service several times, once for each port.
	out = slices.CompactFunc(out, feature.Problem.SameAs)
	return slices.Concat(out, s.accessProblems(facts.Cluster), callerLimitsWithoutMTLS(facts))
}

// limitsRate reports whether a stored TrafficPolicy has rate limits.
func limitsRate(facts *feature.Facts, policy traffic.Origin) bool {
	kind := traffic.TrafficPolicy.StoredAs()
	if policy.Cluster != "" {
		kind = traffic.TrafficPolicy.StoredFromClusterAs()
	}
	return slices.ContainsFunc(facts.Living(catalog.ObjectKind(kind)), func(stored *catalog.Object) bool {
		o := traffic.Decode(traffic.Stored{Kind: kind, Name: stored.Name, Spec: stored.Spec})
		return o.LimitsRate() && o.Origin == policy
	})
}

type routeOfService struct {
	route   traffic.Origin
	service traffic.Name
}

// failingRules says, for each route, why some of its requests fail.
func failingRules(facts *feature.Facts) map[routeOfService]string {
	failing := map[routeOfService]string{}
	for _, s := range facts.Services {
		if s.Traffic == nil {
			continue
		}
		for i := range s.Traffic.Rules {
			rule := &s.Traffic.Rules[i]
			if key, why := (routeOfService{rule.Origin, traffic.Name(s.Name)}), rule.WhyRequestsFail(); why != "" && failing[key] == "" {
				failing[key] = fmt.Sprintf("requests that match rule %d fail: %s", rule.Index+1, why)
			}
		}
	}
	return failing
}

func trafficProblems(s *traffic.Status, failure string) (out []feature.Problem) {
	base := feature.Problem{Severity: feature.Warning, Subject: s.Origin.String()}
	if s.Service != (traffic.Name{}) {
		base.Subject += " for " + s.Service.String()
		base.Affects = feature.OfService(catalog.ServiceName(s.Service))
	}
	rejected, shadowed := codeRouteRejected, codeRouteShadowed
	if s.Origin.Kind.Is(traffic.CategoryPolicy) {
		rejected, shadowed = codeTrafficPolicyRejected, codeTrafficPolicyShadowed
	}
	add := func(code *problem.Kind, expected, found, action string) {
		p := base
		p.Code = code
		p.Expected = expected
		p.Found = found
		p.Action = action + "; " + feature.HowToSee(s.Origin)
		out = append(out, p)
	}
	switch s.Acceptance.Reason {
	case traffic.Accepted:
	case traffic.Conflicted:
		add(shadowed, "it takes effect", s.Acceptance.Message, "delete one of the two objects, or combine them")
		return out
	default:
		add(rejected, "it is accepted", fmt.Sprintf("%s: %s", s.Acceptance.Reason, s.Acceptance.Message),
			"fix the cause, or delete the object")
		return out
	}
	if len(s.Shadowed) > 0 {
		action := "remove the part that has no effect, or make it more specific"
		if d := s.Origin.Kind.Decoder(); d != nil && d.ShadowedAdvice != "" {
			action = d.ShadowedAdvice
		}
		add(shadowed, "all of it takes effect", strings.Join(brief.Most(s.Shadowed, 3), "; "), action)
	}
	found := s.Backends.Message
	if failure != "" {
		base.Severity = feature.Error
		found = failure
	}
	if found != "" {
		add(codeRouteWithoutBackend, "every backend can be used", found,
			"export the backend, or correct the route's backendRefs")
	}
	return out
}

var codeRateLimitWithoutMTLS = problem.Policies.Declare("rate-limit-without-mtls", problem.Warning, "Rate limit is not enforced",
	problem.See("../mesh/traffic-policies.md#rate-limits"))

// callerLimitsWithoutMTLS reports the rate limits by caller, and the regional ones, that no server can enforce.
func callerLimitsWithoutMTLS(facts *feature.Facts) (out []feature.Problem) {
	for _, s := range facts.Services {
		policy := s.Traffic.ServicePolicy()
		if len(policy.CallerLimits()) > 0 && serverport.MTLSOf(facts.Conditions, s) == nil {
			out = append(out, feature.Problem{Code: codeRateLimitWithoutMTLS,
				Subject:  policy.Sources["rateLimits"].String() + " for " + s.Name.String(),
				Expected: "the service requires mTLS, which identifies its callers",
				Found:    "it does not, so the regional limits and those by caller have no effect",
				Action:   "remove those limits, or run: federator mtls require " + s.Name.String(),
				Affects:  feature.OfService(s.Name)})
		}
	}
	return out
}

func (s *Snapshot) accessProblems(cluster string) (out []feature.Problem) {
	for _, status := range s.AccessStatuses {
		var governed feature.Scope
		for _, name := range status.Services {
			governed.Services = append(governed.Services, catalog.ServiceName(name))
		}
		// Only its own cluster knows all Services that a Kubernetes object can name.
		severity := feature.Warning
		if status.MissingTarget() != "" && (status.Origin.Cluster == "" || status.Origin.Cluster == cluster) {
			severity = feature.Error
		}
		if status.Acceptance.Reason != traffic.Accepted {
			p := feature.Problem{Severity: severity, Code: codeAccessPolicyRejected, Subject: status.Origin.String(),
				Expected: "it is accepted",
				Found:    fmt.Sprintf("%s: %s", status.Acceptance.Reason, status.Acceptance.Message),
				Action:   "fix the cause, or delete the object; " + feature.HowToSee(status.Origin),
				Affects:  governed}
			if status.Acceptance.Reason == traffic.UnsupportedValue && !status.DryRun {
				p.Severity = feature.Error
			}
			out = append(out, p)
		}
		var warnings []string
		for _, w := range status.Warnings {
			warnings = append(warnings, w.Message)
		}
		if len(warnings) > 0 {
			out = append(out, feature.Problem{Severity: severity, Code: codeAccessPolicyIneffective, Subject: status.Origin.String(),
				Expected: "all of its rules apply as written",
				Found:    strings.Join(brief.Most(warnings, 3), "; "),
				Action:   "correct the policy or the service; " + feature.HowToSee(status.Origin),
				Affects:  governed})
		}
	}
	return out
}
