package serverport

import (
	"cmp"
	"slices"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/access"
	"github.com/federator/federator/catalog/policy/traffic"
)

// Port is one listening port of a server, with the policies that govern it. A call must pass all of them.
type Port struct {
	TrustDomain string
	// Sidecar is true if the server also accepts mTLS while no policy requires it.
	Sidecar bool
	// GRPC is true if every request is a gRPC call, whatever the services declare.
	GRPC bool
	// Scopes are the ports of the services whose access policies apply.
	Scopes []access.Scope

	access       *access.Set
	requirements []requirement
}

// requirement is the mTLS policy of a service.
type requirement struct {
	service catalog.ServiceName
	policy  *catalog.MTLS
}

func (r requirement) origin() traffic.Origin { return OriginOf(r.service, r.policy) }

// OriginOf returns the object that the mTLS policy of a service comes from.
func OriginOf(service catalog.ServiceName, policy *catalog.MTLS) traffic.Origin {
	return cmp.Or(policy.Default, traffic.Origin{Kind: access.MTLSPolicy, Namespace: service.Namespace, Name: service.Name})
}

// add lets the policies of a service's port govern p.
func (p *Port) add(use Use, port access.Port, cond *catalog.Conditions, clusters ...string) {
	scope := access.Scope{Service: traffic.Name(use.Service), Port: port, Region: regionOf(cond, clusters...), Clusters: clusters}
	p.Scopes = append(p.Scopes, scope)
	if policy := cond.MTLS[use.Service.String()]; policy.Covers(use.Port) {
		p.requirements = append(p.requirements, requirement{use.Service, policy})
	} else if use.Port.Protocol == catalog.TCP {
		p.requireByDefault(cond, use.Service, use.Port.Number, clusters...)
	}
}

// OfSidecar returns a port of a sidecar in a cluster. The policies of its whole namespace also govern a port without uses.
// number is the port on which the program listens, or zero for the ports that it does not declare.
func OfSidecar(namespace string, number uint16, uses []Use, cond *catalog.Conditions, trustDomain, cluster string) Port {
	p := Port{TrustDomain: trustDomain, Sidecar: true, access: cond.Access}
	for _, use := range uses {
		p.add(use, access.Port{Number: use.Port.Number, Protocol: access.ProtocolOf(use.Port.Name, use.Port.AppProtocol)}, cond, cluster)
	}
	if len(uses) == 0 {
		p.Scopes = []access.Scope{{Service: traffic.Name{Namespace: namespace}, Region: regionOf(cond, cluster), Clusters: []string{cluster}}}
		p.requireByDefault(cond, catalog.ServiceName{Namespace: namespace}, number, cluster)
	}
	return p
}

// OfService returns a port that only the policies of one service govern. Without clusters, only those of admins do.
func OfService(s *catalog.Service, port catalog.Port, cond *catalog.Conditions, trustDomain string, clusters ...string) Port {
	p := Port{TrustDomain: trustDomain, access: cond.Access}
	p.add(Use{s.Name, port}, s.AccessPort(port), cond, clusters...)
	return p
}

// Strict reports whether the port refuses plaintext.
func (p Port) Strict() bool { return len(p.requirements) > 0 }

// RequiredBy returns the policy that makes the port strict, or zero.
func (p Port) RequiredBy() traffic.Origin {
	if !p.Strict() {
		return traffic.Origin{}
	}
	return p.requirements[0].origin()
}

// ServicePorts returns the ports of the scopes.
func (p Port) ServicePorts() (ports []access.Port) {
	for _, scope := range p.Scopes {
		ports = append(ports, scope.Port)
	}
	return ports
}

// callers returns the SPIFFE IDs that all mTLS policies admit, in order; a final * stands for any rest. It returns nil
// for a port that uses only plaintext.
func (p Port) callers() []string {
	if !p.Strict() && !p.Sidecar {
		return nil
	}
	ids := func(written []string) (ids []string) {
		for _, caller := range written {
			ids = append(ids, access.Caller(caller).ID(p.TrustDomain))
		}
		return ids
	}
	candidates := EveryWorkload(p.TrustDomain)
	lists := [][]string{EveryWorkload(p.TrustDomain)}
	for _, r := range p.requirements {
		listed := ids(r.policy.Callers)
		if listed != nil {
			lists = append(lists, listed)
		}
		// The subsumed callers allow nobody else. They keep their filter chains, and so their connections.
		candidates = slices.Concat(candidates, listed, ids(r.policy.Subsumed))
	}
	for _, list := range lists {
		candidates = slices.DeleteFunc(candidates, func(id string) bool {
			return !slices.ContainsFunc(list, func(pattern string) bool { return access.Includes(pattern, id) })
		})
	}
	return SortedOrDenyAll(candidates, p.TrustDomain)
}

// EveryWorkload returns the list of callers that admits the whole trust domain.
func EveryWorkload(trustDomain string) []string { return []string{access.Caller("*").ID(trustDomain)} }

// SortedOrDenyAll sorts the IDs. For an empty list it returns an ID that is never issued, because clients
// treat an empty list as "allow all".
func SortedOrDenyAll(ids []string, trustDomain string) []string {
	if len(ids) == 0 {
		return []string{"spiffe://" + trustDomain + "/nobody"}
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// Policy is what a server is told to enforce on a port.
type Policy struct {
	// Callers are those that mTLS admits. They are nil for plaintext.
	Callers []string
	// Table also has the effect of the access policies. It is never empty.
	Table access.Table
	// Governed is true if an access policy applies, even as a dry run.
	Governed bool
	// DeclaredHTTP is true if all governing services declare that the port carries HTTP.
	DeclaredHTTP bool
}

// Policy returns what the server enforces. For a sidecar, that concerns the callers with mTLS.
func (p Port) Policy() Policy { return p.PolicyFor(p.callers()) }

// PolicyFor returns what the access policies alone allow some callers. Nil stands for the callers in plaintext.
func (p Port) PolicyFor(callers []string) Policy {
	server := access.Server{TrustDomain: p.TrustDomain, Callers: callers, GRPC: p.GRPC, Scopes: p.Scopes}
	out := Policy{
		Callers:      callers,
		Table:        p.access.Compile(server),
		Governed:     p.access.Governs(server),
		DeclaredHTTP: !slices.ContainsFunc(p.Scopes, func(s access.Scope) bool { return s.Port.Protocol != access.HTTP }),
	}
	switch {
	case len(out.Table) > 0:
	case callers == nil:
		out.Table = access.Table{{Grant: access.Grant{Denied: true}}}
	default:
		out.Table = access.Table{{Caller: SortedOrDenyAll(nil, p.TrustDomain)[0]}}
	}
	return out
}

// AllowsNoWorkload reports whether the access policies deny every request, whatever the identity of the caller.
func (p Port) AllowsNoWorkload() bool {
	return len(p.access.Compile(access.Server{TrustDomain: p.TrustDomain, Callers: EveryWorkload(p.TrustDomain), Scopes: p.Scopes})) == 0
}

// Verdict is what a server does with a call.
type Verdict struct {
	access.Decision
	// DeniedBy is the service whose policy denies the call, if one does.
	DeniedBy catalog.ServiceName
	// NeedsMTLS is true if the call is denied because it is in plaintext.
	NeedsMTLS bool
}

// Decide returns what the server does with a request. r.Caller is empty for a call in plaintext. If several policies
// deny the call, the verdict prefers those of the given services.
func (p Port) Decide(r access.Request, preferred ...catalog.ServiceName) Verdict {
	r.TrustDomain = p.TrustDomain
	requirements := preferring(p.requirements, preferred, func(m requirement) catalog.ServiceName { return m.service })
	switch {
	case r.Caller == "" && p.Strict():
		denial := access.Decision{Reason: "the port is strict, and the call is in plaintext"}
		if by := requirements[0].policy.Default; by != (traffic.Origin{}) {
			denial.Origin = by
			denial.Reason += "; " + by.String() + " requires mTLS"
		}
		return Verdict{Decision: denial, DeniedBy: requirements[0].service, NeedsMTLS: true}
	case r.Caller != "" && !p.Strict() && !p.Sidecar:
		return Verdict{Decision: access.Decision{Reason: "the call uses mTLS, and no policy tells the server to accept it"}}
	}
	for _, m := range requirements {
		if d, denied := access.DenyUnlisted(traffic.Name(m.service), m.policy.Callers, r); denied {
			return Verdict{Decision: d, DeniedBy: m.service}
		}
	}
	var allowed access.Decision
	var dryRun *access.Decision
	scopes := preferring(p.Scopes, preferred, func(s access.Scope) catalog.ServiceName { return catalog.ServiceName(s.Service) })
	for _, scope := range scopes {
		if p.GRPC {
			scope.Port.Protocol = access.HTTP
		}
		d := p.access.Decide(scope, r)
		if !d.Allowed {
			return Verdict{Decision: d, DeniedBy: catalog.ServiceName(scope.Service)}
		}
		if !allowed.Allowed || allowed.Rule == "" && d.Rule != "" {
			allowed = d
		}
		dryRun = cmp.Or(dryRun, d.DryRun)
	}
	allowed = cmp.Or(allowed, access.Unrestricted())
	allowed.DryRun = dryRun
	return Verdict{Decision: allowed}
}

// DenyingRules is [access.Set.DenyingRules] for all policies of the port. The caller is empty for calls in plaintext.
func (p Port) DenyingRules(caller string) (rules []string, always bool) {
	for _, m := range p.requirements {
		request := access.Request{TrustDomain: p.TrustDomain, Caller: caller}
		if d, denied := access.DenyUnlisted(traffic.Name(m.service), m.policy.Callers, request); denied {
			return []string{d.Reason}, true
		}
	}
	for _, scope := range p.Scopes {
		found, all := p.access.DenyingRules(scope, caller, p.TrustDomain)
		if all {
			return found, true
		}
		rules = append(rules, found...)
	}
	return rules, false
}

// preferring returns a list with the entries of the preferred services first, in the order of those.
func preferring[T any](list []T, preferred []catalog.ServiceName, service func(T) catalog.ServiceName) []T {
	rank := func(entry T) int {
		if i := slices.Index(preferred, service(entry)); i >= 0 {
			return i
		}
		return len(preferred)
	}
	return slices.SortedStableFunc(slices.Values(list), func(a, b T) int { return cmp.Compare(rank(a), rank(b)) })
}
