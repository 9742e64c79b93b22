package compile

import (
	"fmt"
	"slices"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/ingress"
	"github.com/federator/federator/ingress/edgepolicy"
)

// resolveServer fills in the authorization server of a new policy, which the object with the key has.
func (r reader) resolveServer(key Key, policy *edgepolicy.Resolved) problem {
	if policy.Invalid != "" || policy.Spec.ExternalAuth == nil {
		return problem{}
	}
	policy.Server = policy.Spec.ExternalAuth.BackendRef.Backend(key.Namespace)
	failed := r.resolveBackend(key, &policy.Server)
	if !failed.ok() {
		policy.Server.Problem = failed.message
		policy.Warnings = append(policy.Warnings, fmt.Sprint("its authorization server cannot be used: ", failed.message))
	}
	return failed
}

// resolveProcessor fills in the processor of a new policy.
func (r reader) resolveProcessor(key Key, policy *edgepolicy.Resolved) {
	if policy.Invalid != "" || policy.Spec.ExternalProcessor == nil {
		return
	}
	policy.Processor = policy.Spec.ExternalProcessor.BackendRef.Backend(key.Namespace)
	if failed := r.resolveBackend(key, &policy.Processor); !failed.ok() {
		policy.Processor.Problem = failed.message
		policy.Warnings = append(policy.Warnings, "its processor cannot be used: "+failed.message)
	}
}

// filterPolicy returns the ExternalAuth filter of a rule as a policy, or nil.
func (r reader) filterPolicy(p *plan, rule *traffic.RouteRule) *edgepolicy.Resolved {
	if rule.ExternalAuth == nil {
		return nil
	}
	policy := &edgepolicy.Resolved{Origin: r.origin(p.key), Spec: &edgepolicy.Policy{ExternalAuth: rule.ExternalAuth}}
	p.unresolved.or(r.resolveServer(p.key, policy))
	return policy
}

// use records that the route's Gateways send requests to a backend, unless that has a problem.
func (p *plan) use(b traffic.Backend) {
	port := ingress.BackendPort{Service: b.Service, Import: b.Import, Port: b.Port}
	if b.Problem == "" && !slices.Contains(p.backends, port) {
		p.backends = append(p.backends, port)
	}
}

// isServerOf reports whether a rule leads only to the authorization server of a policy, as that of its login pages does.
func isServerOf(policy *edgepolicy.Resolved, rule *ingress.Rule) bool {
	return !slices.ContainsFunc(rule.Backends, func(b traffic.Backend) bool {
		return b.Service != policy.Server.Service || b.Port != policy.Server.Port
	})
}
