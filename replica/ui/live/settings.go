package live

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/access"
	"github.com/federator/federator/catalog/policy/serverport"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/federation/feature/hide"
	"github.com/federator/federator/internal/api/livepb"
)

const shownRules = 100

// rules describes the rules of a service's routes, followed by the splits that no rule stands for,
// such as those of a rollout.
func rules(c *traffic.Config) (all []*livepb.Rule) {
	if c == nil {
		return nil
	}
	for _, r := range first(c.Rules, shownRules) {
		rule := describeRule(r.Origin, r.Port, r.Match, r.Action)
		rule.Name = r.Origin.Rule(r.Index)
		if r.Cluster != "" {
			rule.Conditions = append(rule.Conditions, "client is in cluster "+r.Cluster)
		}
		all = append(all, rule)
	}
	for _, split := range c.Splits {
		if slices.ContainsFunc(c.Rules, func(r traffic.Rule) bool { return r.Default && r.Origin == split.Origin && r.Port == split.Port }) {
			continue
		}
		rule := &livepb.Rule{Source: split.Origin.String(), Port: uint32(split.Port), Backends: backends(split.Backends)}
		if split.ClientRegion != "" {
			rule.Conditions = append(rule.Conditions, "client is in "+split.ClientRegion)
		}
		if split.Cluster != "" {
			rule.Conditions = append(rule.Conditions, "traffic that cluster "+split.Cluster+" receives")
		}
		all = append(all, rule)
	}
	return first(all, shownRules)
}

func describeRule(origin traffic.Origin, port uint16, match traffic.Match, action traffic.Action) *livepb.Rule {
	match = hideInMatch(match)
	out := &livepb.Rule{Source: origin.String(), Port: uint32(port), Backends: backends(action.Backends)}
	out.Conditions, _ = match.Evaluate(&traffic.Request{})
	out.Effects = hideInFilters(action.Filters).Effects(&match, match.Path)
	for _, b := range action.Backends {
		for _, effect := range hideInFilters(b.Filters).Effects(&match, match.Path) {
			out.Effects = append(out.Effects, "for "+b.Service.String()+": "+effect)
		}
	}
	return out
}

func backends(list []traffic.Backend) (all []*livepb.Backend) {
	for _, b := range list {
		all = append(all, &livepb.Backend{Service: b.Service.String(), Weight: b.Weight, Problem: hide.InMessage(b.Problem)})
	}
	return all
}

// settings lists the resolution policy, the mTLS policy and the sections of traffic policies that
// apply to a service.
func settings(s *catalog.Service, cond *catalog.Conditions) (all []*livepb.Setting) {
	if policy, name := cond.Policy(s.Name); name != "" {
		all = append(all, setting("resolution", "policy "+name, encode(policy)))
	}
	if m := serverport.MTLSOf(cond, s); m != nil {
		written := catalog.MTLS{Ports: m.Ports, Redirect: m.Redirect, Callers: m.Callers}
		source := "mTLS policy"
		if m.Default != (traffic.Origin{}) {
			source = m.Default.String()
		}
		all = append(all, setting("mTLS required", source, encode(written)))
	}
	policy := s.Traffic.ServicePolicy()
	var sections map[string]json.RawMessage
	_ = json.Unmarshal(encode(hideInSettings(policy.Settings)), &sections) // a struct encodes as an object
	for _, name := range slices.Sorted(maps.Keys(sections)) {
		all = append(all, setting(name, policy.Sources[name].Origin.String(), sections[name]))
	}
	if s.Traffic != nil && s.Traffic.Telemetry != nil {
		telemetry := s.Traffic.Telemetry
		all = append(all, setting("telemetry", telemetry.Origin.String(), encode(telemetry.TelemetrySettings)))
	}
	return all
}

// addStatuses adds the access policies of a service, and everything that is not in effect.
func (s *Server) addStatuses(out *livepb.Service, latest *snapshot, service *catalog.Service) {
	for _, conflict := range service.Conflicts {
		out.Problems = append(out.Problems, conflict.Message)
	}
	for _, status := range s.Catalog.TrafficStatusesOf(service.Name) {
		for _, problem := range status.Problems() {
			out.Problems = append(out.Problems, fmt.Sprintf("%s: %s", status.Origin, problem))
		}
	}
	cond := s.Catalog.Conditions()
	if m := cond.MTLS[service.Name.String()]; m != nil && len(m.Callers) > 0 {
		rule := &livepb.AccessRule{Action: "allow", Callers: m.Callers}
		for _, port := range m.Ports {
			rule.Ports = append(rule.Ports, uint32(port))
		}
		out.Access = append(out.Access, &livepb.AccessPolicy{
			Source: "mTLS policy", Status: string(traffic.Accepted), DefaultDeny: true, Rules: []*livepb.AccessRule{rule},
		})
	}
	var neighbours []*catalog.Service // a policy's status depends on all services that it may govern
	for _, other := range latest.services {
		if other.Name.Namespace == service.Name.Namespace {
			neighbours = append(neighbours, other)
		}
	}
	for _, o := range first(cond.Access.For(traffic.Name(service.Name)), shownRules) {
		status := cond.AccessStatus(o, neighbours, s.TrustDomain)
		out.Access = append(out.Access, accessPolicy(o, status))
		if status.Acceptance.Reason != traffic.Accepted {
			out.Problems = append(out.Problems, fmt.Sprintf("%s: %s", status.Origin, status.Acceptance.Message))
		}
		for _, warning := range status.Warnings {
			out.Problems = append(out.Problems, fmt.Sprintf("%s: %s", status.Origin, warning.Message))
		}
	}
	out.Problems = first(out.Problems, shownReasons)
	for i, problem := range out.Problems {
		out.Problems[i] = hide.InMessage(problem)
	}
}

func accessPolicy(o *access.Object, status access.Status) *livepb.AccessPolicy {
	out := &livepb.AccessPolicy{
		Source: o.Origin.String(), Status: string(status.Acceptance.Reason), DryRun: o.Policy.DryRun,
		DefaultDeny: o.Policy.DefaultDeny || o.Policy.Allow != nil,
	}
	add := func(action string, rules []access.Rule) {
		for _, r := range rules {
			out.Rules = append(out.Rules, &livepb.AccessRule{
				Action: action, Name: r.Name, Callers: callers(r.Callers), ExceptCallers: callers(r.ExceptCallers),
				Ports: r.Ports, Methods: r.Methods, Paths: r.Paths, GrpcMethods: r.GRPCMethods,
			})
		}
	}
	add("deny", o.Policy.Deny)
	add("allow", o.Policy.Allow)
	return out
}

func callers(list []access.Caller) (names []string) {
	for _, c := range list {
		names = append(names, string(c))
	}
	return names
}
