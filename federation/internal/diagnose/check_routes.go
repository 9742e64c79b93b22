package diagnose

import (
	"fmt"
	"slices"
	"strings"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/feature"
	"github.com/federator/federator/internal/policy/traffic"
	"github.com/federator/federator/peering/token"
)

// Problems route-rejected, traffic-policy-rejected (warning): A [route](routes.md#precedence) or a TrafficPolicy or TelemetryPolicy has
// no effect on one of its services. The finding gives the reason.
//
// Problems route-shadowed, traffic-policy-shadowed (warning): A rule or a section has no effect, because another one takes precedence, or
// the collector of a TelemetryPolicy is not exported.
//
// Problem route-without-backend (error, warning): A backend of a route cannot be used, or a rule has none. It is an error if requests
// fail because of it.
//
// Problems access-policy-rejected, access-policy-ineffective (error or warning, warning): An AccessPolicy or a cluster's MTLSPolicy is
// invalid or not in effect, or a part of it does not do what it seems to. An invalid policy denies every request.
//
// Problem route-old-replica (error): A replica runs a release that ignores routes and access policies. Upgrade it.

// checkRoutes reports the routes and policies that do not take effect as they were written.
func (v *View) checkRoutes() []problem {
	var out []problem
	failing := v.failingRules()
	for i := range v.TrafficStatuses {
		s := &v.TrafficStatuses[i]
		out = append(out, trafficProblems(s, failing[routeOfService{s.Origin, s.Service}])...)
	}
	// An object may name one service several times, once for each port.
	out = slices.CompactFunc(out, problem.sameAs)
	return slices.Concat(out, v.accessProblems(), v.callerLimitsWithoutMTLS(), v.replicasWithoutRoutes())
}

type routeOfService struct {
	route   traffic.Origin
	service traffic.Name
}

// failingRules says, for each route, why some of its requests fail.
func (v *View) failingRules() map[routeOfService]string {
	failing := map[routeOfService]string{}
	for _, s := range v.Services {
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

// howToChange says where an object is edited.
func howToChange(o traffic.Origin) string {
	kind := o.Kind.StoredAs()
	if o.Cluster != "" {
		return fmt.Sprintf("see it in cluster %s with: kubectl -n %s describe %s %s", o.Cluster, o.Namespace, kind, o.Name)
	}
	return fmt.Sprintf("see it with: federator get %s %s/%s -o yaml", kind, o.Namespace, o.Name)
}

func trafficProblems(s *traffic.Status, failure string) (out []problem) {
	base := problem{severity: warning, subject: s.Origin.String()}
	if s.Service != (traffic.Name{}) {
		base.subject += " for " + s.Service.String()
		base.affects = feature.OfService(catalog.ServiceName(s.Service))
	}
	rejected, shadowed := problem{code: "route-rejected"}, problem{code: "route-shadowed"}
	if s.Origin.Kind.Is(traffic.CategoryPolicy) {
		rejected, shadowed = problem{code: "traffic-policy-rejected"}, problem{code: "traffic-policy-shadowed"}
	}
	add := func(kind problem, expected, found, action string) {
		p := base
		p.code, p.expected, p.found, p.action = kind.code, expected, found, action+"; "+howToChange(s.Origin)
		out = append(out, p)
	}
	switch s.Acceptance.Reason {
	case traffic.Accepted:
	case traffic.Conflicted:
		add(shadowed, "it takes effect", s.Acceptance.Message, "delete one of the two objects, or combine them")
		return out
	default:
		add(rejected, "it is accepted", fmt.Sprintf("%s: %s", s.Acceptance.Reason, s.Acceptance.Message), "fix the cause, or delete the object")
		return out
	}
	if len(s.Shadowed) > 0 {
		action := "remove the part that has no effect, or make it more specific"
		if d := s.Origin.Kind.Declared(); d != nil && d.ShadowedAdvice != "" {
			action = d.ShadowedAdvice
		}
		add(shadowed, "all of it takes effect", strings.Join(most(s.Shadowed, 3), "; "), action)
	}
	found := s.Backends.Message
	if failure != "" {
		base.severity, found = severe, failure
	}
	if found != "" {
		add(problem{code: "route-without-backend"}, "every backend can be used", found, "export the backend, or correct the route's backendRefs")
	}
	return out
}

func (v *View) accessProblems() (out []problem) {
	for _, s := range v.AccessStatuses {
		var governed feature.Scope
		for _, name := range s.Services {
			governed.Services = append(governed.Services, catalog.ServiceName(name))
		}
		if s.Acceptance.Reason != traffic.Accepted {
			p := problem{severity: warning, code: "access-policy-rejected", subject: s.Origin.String(),
				affects:  governed,
				expected: "it is accepted",
				found:    fmt.Sprintf("%s: %s", s.Acceptance.Reason, s.Acceptance.Message), action: "fix the cause, or delete the object; " + howToChange(s.Origin)}
			if s.Acceptance.Reason == traffic.UnsupportedValue && !s.DryRun {
				p.severity = severe
			}
			out = append(out, p)
		}
		var warnings []string
		for _, w := range s.Warnings {
			warnings = append(warnings, w.Message)
		}
		if len(warnings) > 0 {
			out = append(out, problem{severity: warning, code: "access-policy-ineffective", subject: s.Origin.String(),
				affects:  governed,
				expected: "all of its rules apply as written",
				found:    strings.Join(most(warnings, 3), "; "), action: "correct the policy or the service; " + howToChange(s.Origin)})
		}
	}
	return out
}

// replicasWithoutRoutes finds older replicas that joined, or came back, after the first route was written.
func (v *View) replicasWithoutRoutes() (out []problem) {
	var newest *catalog.Object
	var protocol int
	for _, o := range v.Objects {
		if p := o.Kind.ProtocolFor(o.Spec); !o.Deleted && p > protocol && o.Kind != token.KindMachine { // only its own region reads a token
			newest, protocol = o, p
		}
	}
	for j := range v.Members {
		if r := &v.Members[j].Replica; r.MaxProtocol > 0 && r.MaxProtocol < protocol {
			out = append(out, problem{severity: severe, code: "route-old-replica", subject: "replica " + r.Region + "/" + r.Name,
				affects:  feature.OfRegion(r.Region),
				expected: fmt.Sprintf("it supports protocol %d, which %s requires", protocol, newest.ObjectKey),
				found:    fmt.Sprintf("it supports only protocols up to %d, so it ignores that object, or denies every request to the services of such an access policy", r.MaxProtocol),
				action:   "upgrade it; until then, routes and policies can be deleted but not changed"})
		}
	}
	return out
}
