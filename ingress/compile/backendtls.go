package compile

import (
	"cmp"
	"maps"
	"slices"

	gateway "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/federator/federator/catalog/policy/gatewayapi"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/ingress"
	"github.com/federator/federator/internal/brief"
)

// use is a port of a backend to which a Gateway sends requests.
type use struct {
	gateway traffic.Name
	port    uint16
}

// resolvedTLS is a BackendTLSPolicy with its CA certificates.
type resolvedTLS struct {
	effect              *ingress.BackendTLS
	refusal, unresolved problem
}

func (r reader) resolveBackendTLS(policy *object) (resolved resolvedTLS) {
	v := &valueOf[gateway.BackendTLSPolicySpec](policy).Validation
	if len(policy.unknown) > 0 {
		resolved.refusal = unsupported(policy.unknown)
	} else if errs := gatewayapi.ValidateBackendTLS(v); len(errs) > 0 {
		resolved.refusal = problemf(gateway.PolicyReasonInvalid, "%s", brief.OneLine(errs...))
	} else {
		var refs []gateway.ObjectReference
		for _, ref := range v.CACertificateRefs {
			refs = append(refs, gateway.ObjectReference{Group: ref.Group, Kind: ref.Kind, Name: ref.Name})
		}
		found := r.authorities(policy.key, refs, traffic.InvalidKind)
		resolved.unresolved, resolved.effect = found.problem, newBackendTLS(v, found)
		if len(refs) > 0 && !found.found() {
			resolved.refusal = problemf(gateway.BackendTLSPolicyReasonNoValidCACertificate, "%s", found.problem.message)
		}
	}
	if failed := cmp.Or(resolved.refusal, resolved.unresolved); !failed.ok() {
		resolved.effect = &ingress.BackendTLS{Problem: policy.key.String() + " is invalid: " + failed.message}
	}
	return resolved
}

func newBackendTLS(v *gateway.BackendTLSPolicyValidation, found authorities) *ingress.BackendTLS {
	effect := &ingress.BackendTLS{Hostname: string(v.Hostname), Authorities: found.pem, AuthoritiesIn: found.file}
	for _, name := range v.SubjectAltNames {
		if name.Type == gateway.URISubjectAltNameType {
			effect.URIs = append(effect.URIs, string(name.URI))
		} else {
			effect.DNSNames = append(effect.DNSNames, string(name.Hostname))
		}
	}
	return effect
}

// sections returns the names of the ports of a backend that a policy targets. The whole backend is "".
func (s *Source) sections(policy *object, backend Key) (names []string) {
	for _, ref := range valueOf[gateway.BackendTLSPolicySpec](policy).TargetRefs {
		if target, ok := s.targetService(policy.key.Namespace, ref); ok && target == backend {
			names = append(names, string(valueOr(ref.SectionName, "")))
		}
	}
	return names
}

// winners returns the oldest policy of each section of a backend.
func (r reader) winners(backend Key) map[string]*object {
	winners := map[string]*object{}
	for _, policy := range r.attachedTo(backend, BackendTLSPolicy) {
		for _, section := range r.sections(policy, backend) {
			winners[section] = cmp.Or(winners[section], policy)
		}
	}
	return winners
}

// secureBackend applies the BackendTLSPolicies of a backend to the Gateways that use it.
func (r reader) secureBackend(key Key) {
	old := r.secured[key]
	next := map[use]*ingress.BackendTLS{}
	if len(r.attachments[key]) > 0 {
		r.dependOn(result, key)
		winners := r.winners(key)
		for _, p := range valueOr(r.service(key), Service{}).Ports {
			policy := cmp.Or(winners[p.Name], winners[""])
			for u := range r.users[key] {
				if policy != nil && u.port == p.Number {
					next[u] = reuse(old[u], r.resolveBackendTLS(policy).effect)
				}
			}
		}
	}
	for _, uses := range []map[use]*ingress.BackendTLS{old, next} {
		for u := range uses {
			r.setBackendTLS(u.gateway, ingress.BackendPort{Service: key.Name, Import: key.Kind == serviceImport, Port: u.port}, next[u])
		}
	}
	r.secured[key] = next
	if len(next) == 0 {
		delete(r.secured, key)
	}
}

// setBackendTLS changes a copy of a Gateway's map, because readers have it. nil removes the port.
func (s *Source) setBackendTLS(name traffic.Name, port ingress.BackendPort, effect *ingress.BackendTLS) {
	if s.backendTLS[name][port] == effect {
		return
	}
	next := map[ingress.BackendPort]*ingress.BackendTLS{}
	maps.Copy(next, s.backendTLS[name])
	next[port] = effect
	if effect == nil {
		delete(next, port)
	}
	s.backendTLS[name] = next
	if len(next) == 0 {
		delete(s.backendTLS, name)
	}
	s.mark(assembleGateway, Key{Gateway, name})
}

// ancestors returns the status of a BackendTLSPolicy for each Gateway that uses one of its targets.
func (r reader) ancestors(policy *object) (all []gateway.PolicyAncestorStatus) {
	refusals := map[traffic.Name]problem{}
	for _, target := range policy.targets {
		r.dependOn(result, target)
		refusal := r.judgeTLSTarget(policy, target)
		for u := range r.users[target] {
			refusals[u.gateway] = cmp.Or(refusals[u.gateway], refusal)
		}
	}
	if len(refusals) == 0 {
		return nil
	}
	resolved := r.resolveBackendTLS(policy)
	names := slices.SortedFunc(maps.Keys(refusals), traffic.Name.Compare)
	for _, name := range names[:min(len(names), maxAncestors)] {
		c := conditions{generation: policy.generation}
		c.healthy(accepted, cmp.Or(refusals[name], resolved.refusal))
		c.healthy(resolvedRefs, resolved.unresolved)
		c.ignored(gatewayapi.Ignored(policy.value))
		ref := gateway.ParentReference{
			Group:     new(gateway.Group(gateway.GroupName)),
			Kind:      new(gateway.Kind(Gateway)),
			Namespace: new(gateway.Namespace(name.Namespace)),
			Name:      gateway.ObjectName(name.Name),
		}
		all = append(all, gateway.PolicyAncestorStatus{AncestorRef: ref, ControllerName: ingress.ControllerName, Conditions: c.list})
	}
	return all
}

func (r reader) judgeTLSTarget(policy *object, target Key) (refusal problem) {
	winners, ports := r.winners(target), valueOr(r.service(target), Service{}).Ports
	for _, section := range r.sections(policy, target) {
		switch {
		case section != "" && !slices.ContainsFunc(ports, func(p traffic.Port) bool { return p.Name == section }):
			refusal.or(problemf(traffic.TargetNotFound, "service %s has no TCP port named %s", target.Name, section))
		case winners[section] != policy:
			refusal.or(problemf(traffic.Conflicted, "%s has the same target, and takes precedence", winners[section].key))
		}
	}
	return refusal
}
