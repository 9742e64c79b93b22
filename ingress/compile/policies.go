package compile

import (
	"fmt"
	"maps"
	"slices"

	"github.com/federator/federator/catalog/policy/gatewayapi"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/ingress/edgepolicy"
)

// resolveEdgePolicy validates an EdgePolicy, and finds its API keys and its servers.
func (r reader) resolveEdgePolicy(key Key) {
	old := r.edgePolicies[key]
	var next *edgepolicy.Resolved
	if policy := valueOf[traffic.Object](r.objects[key]); policy != nil {
		lookup := func(name string) (map[string][]byte, bool) {
			found := read[secret](r, keyOf(traffic.Secret, key.Namespace, name))
			return valueOr(found, secret{}).data, found != nil
		}
		next = edgepolicy.Resolve(policy, lookup)
		r.resolveServer(key, next)
		r.resolveProcessor(key, next)
		next = reuse(old, next)
		for _, name := range next.Spec.Secrets() { // Resolve stops at the first one that is missing
			lookup(name)
		}
	}
	if next == old {
		return
	}
	r.edgePolicies[key] = next
	if next == nil {
		delete(r.edgePolicies, key)
	}
	r.touch(result, key)
	r.mark(writeStatus, key)
}

func (r reader) edgePoliciesOf(target Key) (all []*edgepolicy.Resolved) {
	for _, o := range r.attachedTo(target, EdgePolicy) {
		r.dependOn(result, o.key)
		all = append(all, r.edgePolicies[o.key])
	}
	return all
}

// mergeEdgePolicies returns what protects each rule of a route on a Gateway.
func (r reader) mergeEdgePolicies(p *plan, gateway traffic.Name) (all []*edgepolicy.Effective) {
	ofGateway, ofRoute := r.edgePoliciesOf(Key{Gateway, gateway}), r.edgePoliciesOf(p.key)
	rule := edgepolicy.Rule{Route: r.origin(p.key)}
	for _, written := range p.converted.Rules {
		rule.Names = append(rule.Names, written.Name)
		if written.LacksMatches {
			rule.Incomplete = append(rule.Incomplete, written.Name)
			rule.Unprotected = rule.Unprotected || written.Authorizes
		}
	}
	rule.ClientCertificates = slices.ContainsFunc(p.placements, func(at placement) bool { return at.gateway == gateway && at.asksClients })
	for _, written := range p.converted.Rules {
		rule.Name = written.Name
		rule.Filter = r.filterPolicy(p, &written.RouteRule)
		merged := edgepolicy.Merge(ofGateway, ofRoute, rule)
		all = append(all, merged)
		if merged == nil {
			continue
		}
		for _, check := range merged.Checks {
			p.use(check.Server)
		}
		if merged.Processor != nil {
			p.use(merged.Processor.Processor)
		}
		p.edgeNotes = append(p.edgeNotes, merged.Notes...)
		if merged.Failure != "" && p.failures[gateway].ok() {
			if p.failures == nil {
				p.failures = map[traffic.Name]problem{}
			}
			p.failures[gateway] = policyFailure(merged)
		}
	}
	return all
}

// weighEdgePolicies counts the policies of a route towards the limit of its namespace. Those of a Gateway are not
// counted, because the namespace does not choose them.
func (r reader) weighEdgePolicies(p *plan) {
	p.policyBytes = make([]int, len(p.converted.Rules))
	if p.isStream() || len(p.placements) == 0 {
		return
	}
	for i, written := range p.converted.Rules {
		if written.ExternalAuth != nil {
			p.policyBytes[i] = edgepolicy.BytesPerCheck
		}
	}
	for _, policy := range r.edgePoliciesOf(p.key) {
		for i, written := range p.converted.Rules {
			if policy.Covers(edgepolicy.Rule{Route: r.origin(p.key), Name: written.Name}) {
				p.policyBytes[i] += policy.BytesPerMatch
			}
		}
		if lists := policy.Spec.ClientAddresses; lists.IsLong() && policy.Invalid == "" {
			p.cost += (len(lists.Allow) + len(lists.Deny)) / networksPerWeight
		}
		for i, keys := range policy.KeySets {
			p.cost += 1 + (len(keys)+len(policy.Spec.JWT.Providers[i].JWKS.CACertificates))/bytesPerWeight
		}
	}
}

// policyFailure returns the problem of the condition [PolicyFailed]. merged may be nil.
func policyFailure(merged *edgepolicy.Effective) problem {
	if merged == nil || merged.Failure == "" {
		return problem{}
	}
	return problemf(invalidPolicy, "requests are answered with status 500: %s", merged.Failure)
}

// edgeTargets judges the references of an EdgePolicy. An invalid policy without any has one status.
func (r reader) edgeTargets(key Key) (all []traffic.Status) {
	policy := r.edgePolicies[key]
	notes := slices.Concat(policy.Warnings, slices.Sorted(maps.Keys(r.edgeNotes[key])))
	invalid := traffic.Condition{Reason: traffic.UnsupportedValue, Message: policy.Invalid}
	if len(policy.Spec.TargetRefs) == 0 {
		return []traffic.Status{{Origin: policy.Origin, Acceptance: invalid}}
	}
	for i, ref := range policy.Spec.TargetRefs {
		status := traffic.Status{Origin: policy.Origin, Ref: i, Acceptance: invalid}
		if policy.Invalid == "" {
			status.Acceptance = r.judgeEdgeTarget(keyOf(traffic.Kind(ref.Kind), key.Namespace, ref.Name), ref.SectionName)
		}
		if status.Acceptance.Reason == traffic.Accepted {
			status.Shadowed = notes
		}
		all = append(all, status)
	}
	return all
}

func (r reader) judgeEdgeTarget(target Key, rule string) traffic.Condition {
	r.dependOn(result, target)
	missing := func(format string, args ...any) traffic.Condition {
		return traffic.Condition{Reason: traffic.TargetNotFound, Message: fmt.Sprintf(format, args...)}
	}
	switch p := valueOr(r.routes[target], route{}).plan; {
	case target.Kind == Gateway && r.parents[target] == nil:
		return missing("%s does not exist, or is not of a class of federator", target)
	case target.Kind == Gateway:
	case p == nil || len(p.placements) == 0:
		return missing("%s does not exist, or is not attached to a Gateway of federator", target)
	case rule != "" && !p.hasRule(rule):
		return missing("%s has no rule named %s", target, rule)
	}
	return traffic.Condition{Reason: traffic.Accepted}
}

func (p *plan) hasRule(name string) bool {
	return slices.ContainsFunc(p.converted.Rules, func(rule gatewayapi.GatewayRule) bool { return rule.Name == name })
}

// trafficTargets returns the verdicts on the references of a TrafficPolicy to the routes of Gateways.
func (r reader) trafficTargets(policy *object) (all []traffic.Status) {
	origin := valueOf[traffic.Object](policy).Origin
	var seen set[Key]
	for _, target := range policy.targets {
		r.dependOn(result, target)
		p := valueOr(r.routes[target], route{}).plan
		if p == nil || len(p.placements) == 0 || seen.has(target) {
			continue
		}
		seen.add(target)
		for _, status := range p.policies {
			if status.Origin == origin {
				all = append(all, status)
			}
		}
	}
	slices.SortFunc(all, traffic.Status.Compare)
	return all
}
