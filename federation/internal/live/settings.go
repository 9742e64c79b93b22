package live

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/api/livepb"
	"github.com/federator/federator/internal/traffic"
)

const shownRules = 100

// rules describes the rules of a service's routes, followed by the splits that no rule stands for,
// such as those of a rollout.
func rules(c *traffic.Config) (all []*livepb.Rule) {
	if c == nil {
		return nil
	}
	for _, r := range first(c.Rules, shownRules) {
		conditions, _ := r.Match.Evaluate(&traffic.Request{})
		if r.Cluster != "" {
			conditions = append(conditions, "client is in cluster "+r.Cluster)
		}
		all = append(all, &livepb.Rule{
			Source: r.Origin.String(), Port: uint32(r.Port), Conditions: conditions, Backends: backends(r.Backends), Effects: r.Filters.Effects(&r.Match, r.Match.Path),
		})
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

func backends(list []traffic.Backend) (all []*livepb.Backend) {
	for _, b := range list {
		all = append(all, &livepb.Backend{Service: b.Service.String(), Weight: b.Weight, Problem: b.Problem})
	}
	return all
}

// settings lists the resolution policy, the mTLS policy and the sections of traffic policies that
// apply to a service.
func settings(s *catalog.Service, cond *catalog.Conditions) (all []*livepb.Setting) {
	if policy, name := cond.Policy(s.Name); name != "" {
		all = append(all, &livepb.Setting{Name: "resolution", Source: "policy " + name, Json: string(encode(policy))})
	}
	if m := cond.MTLS[s.Name.String()]; m != nil {
		written := catalog.MTLS{Ports: m.Ports, Redirect: m.Redirect, Callers: m.Callers}
		all = append(all, &livepb.Setting{Name: "mTLS required", Source: "mTLS policy", Json: string(encode(written))})
	}
	policy := s.Traffic.ServicePolicy()
	var sections map[string]json.RawMessage
	_ = json.Unmarshal(encode(policy.Settings), &sections) // a struct encodes as an object
	for _, name := range slices.Sorted(maps.Keys(sections)) {
		all = append(all, &livepb.Setting{Name: name, Source: policy.Sources[name].Origin.String(), Json: string(sections[name])})
	}
	if s.Traffic != nil && s.Traffic.Telemetry != nil {
		telemetry := s.Traffic.Telemetry
		all = append(all, &livepb.Setting{Name: "telemetry", Source: telemetry.Origin.String(), Json: string(encode(telemetry.TelemetrySettings))})
	}
	return all
}

// addStatuses adds the access policies of a service, and everything that is not in effect.
func (s *Server) addStatuses(out *livepb.Service, service *catalog.Service) {
	for _, conflict := range service.Conflicts {
		out.Problems = append(out.Problems, conflict.Message)
	}
	for _, status := range s.Catalog.TrafficStatusesOf(service.Name) {
		for _, problem := range status.Problems() {
			out.Problems = append(out.Problems, fmt.Sprintf("%s: %s", status.Origin, problem))
		}
	}
	for _, status := range s.Catalog.AccessStatuses(s.TrustDomain) {
		if !slices.Contains(status.Services, traffic.Name(service.Name)) {
			continue
		}
		state := map[string]any{"status": status.Acceptance.Reason, "dryRun": status.DryRun}
		out.Settings = append(out.Settings, &livepb.Setting{Name: "access", Source: status.Origin.String(), Json: string(encode(state))})
		for _, warning := range status.Warnings {
			out.Problems = append(out.Problems, fmt.Sprintf("%s: %s", status.Origin, warning.Message))
		}
	}
	out.Problems = first(out.Problems, shownReasons)
}
