package access

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"

	"github.com/federator/federator/catalog/policy/traffic"
)

// Request is what a server knows about a request.
type Request struct {
	TrustDomain string
	// Caller is a SPIFFE ID. It is empty on a plaintext port.
	Caller string
	// Method is GET if it is empty. A gRPC call is a POST, and its path is [GRPCPath].
	Method string
	// Path is the request target as it was sent, with any query. It is "/" if it is empty.
	Path string
}

// Decision says whether a request is allowed, and why.
type Decision struct {
	Allowed bool `json:"allowed"`
	// Origin is the object that decided. It is zero if no policy restricts the request.
	Origin traffic.Origin `json:"origin,omitzero"`
	// Rule is the rule that matched, such as "allow[0]" or "deny[1] (admin)", or empty.
	Rule string `json:"rule,omitempty"`
	// Reason explains the decision in a clause, such as "no allow rule matches, and ...".
	Reason string `json:"reason"`
	// DryRun is the decision if the dry-run policies were enforced. It is nil unless that denies a
	// request that is allowed now.
	DryRun *Decision `json:"dryRun,omitempty"`
}

// Decide returns what the servers of a scope do with a request. It does not consider the callers of
// an admin's MTLSPolicy; serverport.Port.Decide does.
func (s *Set) Decide(scope Scope, r Request) Decision {
	r.Method, r.Path = cmp.Or(r.Method, http.MethodGet), originForm(cmp.Or(r.Path, "/"))
	d := decide(s.layers(scope, false), scope.Port, r)
	if dry := decide(s.layers(scope, true), scope.Port, r); d.Allowed && !dry.Allowed {
		d.DryRun = &dry
	}
	return d
}

func decide(layers []layer, port Port, r Request) Decision {
	for _, o := range slices.Concat(layers...) {
		if o.Invalid != "" {
			return Decision{Origin: o.Origin, Reason: fmt.Sprintf("%s is invalid, and denies every request: %s", o.Origin, o.Invalid)}
		}
		if d, found := o.firstMatch(port, r, true); found {
			return d
		}
	}
	var allowed []Decision
	for _, l := range layers {
		if d, restricted := l.allow(port, r); restricted && !d.Allowed {
			return d
		} else if restricted {
			allowed = append(allowed, d)
		}
	}
	switch {
	case len(allowed) > 0:
		return allowed[0]
	case len(layers) > 0:
		return Decision{Allowed: true, Reason: "no deny rule matches"}
	}
	return Unrestricted()
}

// Unrestricted returns the decision where no policy applies.
func Unrestricted() Decision { return Decision{Allowed: true, Reason: "no AccessPolicy is enforced"} }

// DenyUnlisted returns the denial of a caller that the mTLS policy of a service does not admit, or false.
func DenyUnlisted(service traffic.Name, callers []string, r Request) (Decision, bool) {
	if !Includes(Caller("*").ID(r.TrustDomain), r.Caller) {
		reason := fmt.Sprintf("%s requires mTLS, and the caller is no workload of the trust domain %s", service, r.TrustDomain)
		return Decision{Reason: reason}, true
	}
	if !Lists(callers, r.Caller, r.TrustDomain) {
		origin := traffic.Origin{Kind: MTLSPolicy, Namespace: service.Namespace, Name: service.Name}
		return Decision{Origin: origin, Reason: fmt.Sprintf("%s does not list the caller", origin)}, true
	}
	return Decision{}, false
}

// MaxCallers is how many callers an admin's mTLS policy or a foreign trust domain may list.
const MaxCallers = 256

// Lists reports whether the callers of an mTLS policy include one caller, which may be a wildcard. All are written as a
// [Caller]. An empty list stands for every workload.
func Lists(callers []string, caller, trustDomain string) bool {
	id := Caller(caller).ID(trustDomain)
	return len(callers) == 0 || slices.ContainsFunc(callers, func(c string) bool { return Includes(Caller(c).ID(trustDomain), id) })
}

// allow returns the decision of a layer's allow rules, or false if the layer allows by default.
func (l layer) allow(port Port, r Request) (Decision, bool) {
	for _, o := range l {
		if d, found := o.firstMatch(port, r, false); found {
			return d, true
		}
	}
	i := slices.IndexFunc(l, (*Object).restricts)
	if i < 0 {
		return Decision{}, false
	}
	reason := fmt.Sprintf("no allow rule matches, and %s denies all other requests", l[i].Origin)
	return Decision{Origin: l[i].Origin, Reason: reason + l[i].uncertainty(r, true, true)}, true
}

func (o *Object) firstMatch(port Port, r Request, deny bool) (Decision, bool) {
	field := "allow"
	rules := o.Policy.Allow
	if deny {
		field = "deny"
		rules = o.Policy.Deny
	}
	for i, rule := range rules {
		if !rule.matchesPort(port, deny) || !rule.matchesCaller(r.Caller, r.TrustDomain, deny) ||
			!rule.matchesRequest(r.Method, r.Path, o.Policy.PathParsing, deny) {
			continue
		}
		name := rule.label(field, i)
		reason := fmt.Sprintf("rule %s of %s matches", name, o.Origin) + o.uncertainty(r, rule.namesCallers(), rule.allPaths() != nil)
		return Decision{Allowed: !deny, Origin: o.Origin, Rule: name, Reason: reason}, true
	}
	return Decision{}, false
}

// uncertainty names the facts that mattered and that the server cannot establish.
func (o *Object) uncertainty(r Request, callerMatters, pathMatters bool) (note string) {
	if callerMatters && r.Caller == "" {
		note += "; the caller is unknown, because the port does not require mTLS"
	}
	if pathMatters && o.Policy.PathParsing.Ambiguous(r.Path) {
		note += "; the path is ambiguous"
	}
	return note
}
