package istio

import (
	"cmp"
	"net/netip"
	"reflect"
	"slices"
	"strings"

	gateway "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/ingress/edgepolicy"
	"github.com/federator/federator/internal/lists"
)

// edge converts the policies of one gateway, or of one of its rules. An EdgePolicy has no alternatives.
type edge struct {
	*conversion
	gateway *gatewayPods
	// whole is the conversion for the Gateway, if this one is for a rule.
	whole   *edge
	issuers []*requestAuthentication
	// policies are enforced here, and routed by the rules of the Gateway.
	policies []*authorization
	routed   []routedAlternative
	// from is the first object that restricts the gateway.
	from   *source
	policy edgepolicy.Policy
	jwt    edgepolicy.JWT
	// needsToken is true if Istio refuses a request without a token.
	needsToken bool
	// allowed are lists of networks, all of which a client must be in.
	allowed [][]string
	denied  []string
}

func everyClient() []string { return []string{"0.0.0.0/0", "::/0"} }

// newEdge finds the policies of a gateway.
func (c *conversion) newEdge(g *gatewayPods) *edge {
	e := &edge{conversion: c, gateway: g}
	if g.servers != nil || g.isAPIGateway {
		e.findClients()
		e.requireSourceRanges()
	}
	for _, r := range c.authentications {
		if e.isGovernedBy(r.scope) {
			e.issuers = append(e.issuers, r)
		}
	}
	for _, p := range c.authorizations {
		switch {
		case !e.isGovernedBy(p.scope):
		case p.dryRun:
			c.note(p.source.root, "left out for the Gateway %s, because an EdgePolicy has no dry run", g.name)
		default:
			e.policies = append(e.policies, p)
		}
	}
	// If the gateway's namespace is a guess, the policies of another may be void in Istio, and must not add alternatives.
	if slices.ContainsFunc(e.policies, func(p *authorization) bool { return !p.denies && p.reaches(g.name.Namespace) }) {
		e.policies = slices.DeleteFunc(e.policies, func(p *authorization) bool {
			isForeign := !p.denies && !p.reaches(g.name.Namespace)
			if isForeign {
				c.warn(p.source.root, "left out for the Gateway %s, which is in another namespace; add its Deployment to the input", g.name)
			}
			return isForeign
		})
	}
	e.moveToRules()
	return e
}

// convertGateway writes the policies that target the Gateway itself.
func (e *edge) convertGateway() {
	for _, r := range e.authentications {
		e.refuseIfUnsure(r.scope)
	}
	for _, p := range e.authorizations {
		e.refuseIfUnsure(p.scope)
	}
	e.restrict()
	if e.routed == nil {
		e.withTokens()
	}
	name := e.gateway.name
	target := []edgepolicy.TargetRef{{Kind: string(traffic.Gateway), Name: name.Name}}
	if specs := e.specs(); !e.writeSpecs(e.from, name, specs, target) {
		e.writeSpecs(e.from, name, e.refuseInvalid(), target)
	}
}

// restrict converts the policies.
func (e *edge) restrict() {
	for _, r := range e.issuers {
		e.jwt.Providers = append(e.jwt.Providers, r.jwt.Providers...)
		for _, claim := range r.jwt.ForwardClaims {
			e.jwt.ForwardClaims = lists.AppendNew(e.jwt.ForwardClaims, claim)
		}
	}
	var allowing []*authorization
	for _, p := range e.policies {
		if p.denies {
			e.deny(p)
		} else {
			allowing = append(allowing, p)
		}
	}
	if allowing != nil {
		e.allow(allowing)
	}
}

// withTokens adds the section jwt to what [edge.restrict] has found, and returns e.
func (e *edge) withTokens() *edge {
	switch {
	case e.issuers == nil && !e.needsToken || e.isClosedRule():
		return e
	case e.needsToken:
	case e.whole != nil && !slices.ContainsFunc(e.issuers, func(r *requestAuthentication) bool { return r.isPartial }):
		e.jwt.Optional = new(true)
	default:
		e.warn(e.issuers[0].source.root, "%s refuses requests without a token, which Istio admits; "+
			"if no backend trusts an unverified one, set jwt.optional", e.subject())
	}
	e.requireToken()
	if e.policy.JWT != nil && e.policy.ExternalAuth != nil {
		e.policy.ExternalAuth.BeforeJWT = true // as in Istio, where the server may supply the token
	}
	return e
}

func (e *edge) isClosedRule() bool {
	return e.whole != nil && !slices.ContainsFunc(everyClient(), func(network string) bool { return !slices.Contains(e.denied, network) })
}

// subject names what e restricts.
func (e *edge) subject() string {
	if e.whole != nil {
		return "a rule of the Gateway " + e.gateway.name.String()
	}
	return "the Gateway " + e.gateway.name.String()
}

// refuseIfUnsure closes a gateway whose pods may have the labels that a policy selects, if no other pods have them.
func (e *edge) refuseIfUnsure(sc scope) {
	g := e.gateway
	if !e.spend(1) || sc.governsGateway(g) {
		return
	}
	_, possible := sc.selector.and(g.labels)
	mayHaveOtherLabels := !g.isKnown || g.pods[0].source.kind == operatorKind
	if g.source != nil && !g.isEgress && mayHaveOtherLabels && possible && sc.selector != nil && sc.reaches(g.name.Namespace) &&
		len(e.governed(sc)) == 0 {
		e.refuseAll(sc.source.root, "this policy may select its pods; add the gateway's Deployment to the input")
	}
}

// isGovernedBy also reports a policy whose gateway is not converted.
func (e *edge) isGovernedBy(sc scope) bool {
	switch g := e.gateway; {
	case !e.spend(1) || !sc.governsGateway(g):
		return false
	case g.source == nil || g.isEgress:
		if !sc.isWide() {
			e.warn(sc.source.root, "not converted for the gateway %s, because the input has no Gateway for its ingress; "+
				"add it, and convert them together", g.name)
		}
		return false
	case slices.ContainsFunc(g.pods, func(w *workload) bool { return !sc.selector.selects(w.labels) }):
		e.warn(sc.source.root, "it applies to the whole Gateway %s, although it selects only some of the pods behind its Service", g.name)
	}
	e.from = cmp.Or(e.from, sc.source)
	return true
}

func (e *edge) refuseAll(n *node, reason string) {
	e.from = cmp.Or(e.from, n.source)
	e.warn(n, "%s refuses every request, because %s", e.subject(), reason)
	e.denied = append(e.denied, everyClient()...)
}

// withoutPeers removes the constraints on a mesh identity, which the clients of a gateway lack. It returns false if the
// alternative then matches nothing. With client certificates they have an identity, and the constraints stay.
func (e *edge) withoutPeers(t alternative) (rest []constraint, matches bool) {
	for _, con := range t.constraints {
		isPeer := slices.Contains(callerKeys, con.key)
		switch {
		case con.key == "hosts" && !con.negated && slices.Contains(con.values, anything):
		case con.key == "paths" && !con.negated && (slices.Contains(con.values, anything) || slices.Contains(con.values, anyPath)) &&
			!e.hasStreams():
		case !isPeer || len(e.gateway.clientCAs) > 0 || e.gateway.isAPIGateway:
			rest = append(rest, con)
		case !con.negated:
			return nil, false
		}
	}
	return rest, true
}

const edgeAdvice = "an EdgePolicy checks only addresses and tokens; attach one to the rules that need it, or ask a server with externalAuth"

func (e *edge) deny(p *authorization) {
	for _, t := range p.alternatives {
		constraints, matches := e.withoutPeers(t)
		if !matches {
			continue
		}
		if p.provider != nil {
			e.askServer(p, t, constraints)
			continue
		}
		// Each constraint alone denies at least what all do together.
		i := slices.IndexFunc(constraints, e.denyBy)
		switch {
		case len(constraints) == 0:
			e.denied = append(e.denied, everyClient()...)
		case i < 0:
			e.refuseAll(t.node, edgeAdvice)
		case len(constraints) > 1:
			e.warn(constraints[i].node, "this condition alone decides for %s, and the others beside it are left out: %s",
				e.subject(), edgeAdvice)
		}
	}
}

// denyBy refuses the requests that meet a constraint, or returns false.
func (e *edge) denyBy(con constraint) bool {
	if networks, ok := e.networksOf(con); ok && con.negated {
		e.allowed = append(e.allowed, networks)
		return true
	} else if ok {
		e.denied = append(e.denied, networks...)
		return true
	}
	con.negated = !con.negated
	claims, ok := claimRules(con, e.jwt.Providers)
	if ok {
		e.requireClaims(claims)
	}
	return ok
}

func (e *edge) requireClaims(claims []edgepolicy.ClaimRule) {
	e.needsToken = true
	for _, claim := range claims {
		if claim.Name == "scope" {
			e.jwt.Scopes = append(e.jwt.Scopes, claim.Values...)
		} else {
			e.jwt.Claims = append(e.jwt.Claims, claim)
		}
	}
}

// allow converts all alternatives if they list only networks, and otherwise the first that it can.
func (e *edge) allow(policies []*authorization) {
	var alternatives []alternative
	for _, p := range policies {
		for _, t := range p.alternatives {
			constraints, matches := e.withoutPeers(t)
			if matches && len(constraints) == 0 {
				return
			}
			if matches {
				alternatives = append(alternatives, alternative{t.node, constraints})
			}
		}
	}
	if alternatives == nil {
		e.note(policies[0].source.root, "%s refuses every request, as in Istio, because no rule allows its clients", e.subject())
		e.denied = append(e.denied, everyClient()...)
		return
	}
	var union []string
	chosen := false
	for _, t := range e.widest(alternatives) {
		networks, isAddress := e.networksOf(t.constraints[0])
		switch {
		case isAddress && len(t.constraints) == 1 && !t.constraints[0].negated && !chosen:
			union = append(union, networks...)
		case union == nil && !chosen && e.require(t):
			chosen = true
		default:
			e.warn(t.node, "left out for %s, which has no alternatives: %s", e.subject(), edgeAdvice)
		}
	}
	if union != nil {
		e.allowed = append(e.allowed, union)
	} else if !chosen {
		e.refuseAll(policies[0].source.root, "none of the rules that allow can be converted")
	}
}

// widest removes the alternatives whose requests another one allows too, and joins those that list values of one claim.
func (e *edge) widest(alternatives []alternative) (kept []alternative) {
	for _, t := range alternatives {
		if i := slices.IndexFunc(kept, t.hasSameClaim); i >= 0 {
			joined := kept[i].constraints[0]
			joined.values = sortedSet(slices.Concat(joined.values, t.constraints[0].values))
			if _, converts := claimRules(joined, e.jwt.Providers); converts && e.spend(10*len(joined.values)) {
				t.constraints = []constraint{joined}
				kept[i] = t
			}
		}
		if e.spend(10*len(kept)) && !slices.ContainsFunc(kept, t.implies) {
			kept = append(slices.DeleteFunc(kept, func(other alternative) bool { return other.implies(t) }), t)
		}
	}
	return kept
}

func (t alternative) hasSameClaim(other alternative) bool {
	a, b := t.constraints[0], other.constraints[0]
	return len(t.constraints) == 1 && len(other.constraints) == 1 && a.key == b.key && !a.negated && !b.negated && claimKey.MatchString(a.key)
}

// implies reports whether an alternative has every constraint of another. A claim implies a token.
func (t alternative) implies(other alternative) bool {
	return !slices.ContainsFunc(other.constraints, func(wanted constraint) bool {
		isAnyToken := wanted.key == "requestPrincipals" && !wanted.negated && slices.Contains(wanted.values, anything)
		return !slices.ContainsFunc(t.constraints, func(con constraint) bool {
			return con.negated == wanted.negated && (con.key == wanted.key && slices.Equal(con.values, wanted.values) ||
				isAnyToken && (con.key == wanted.key || claimKey.MatchString(con.key)))
		})
	})
}

// require refuses the requests that do not meet all constraints of an alternative, or returns false and changes nothing.
func (e *edge) require(t alternative) bool {
	trial := *e
	for _, con := range t.constraints {
		con.negated = !con.negated
		if !trial.denyBy(con) {
			return false
		}
	}
	*e = trial
	return true
}

// networksOf returns false unless a constraint is on the address that clientAddresses checks.
func (e *edge) networksOf(con constraint) (networks []string, ok bool) {
	if con.key == "ipBlocks" && cmp.Or(e.whole, e).policy.LoadBalancer != nil {
		e.warn(con.node, "not converted, because behind a proxy the Gateway %s checks only the address that the proxy names; "+
			"use remoteIpBlocks, or a firewall", e.gateway.name)
		return nil, false
	}
	for _, value := range con.values {
		network, err := parseNetwork(value)
		if err != nil {
			return nil, false
		}
		networks = append(networks, network)
	}
	return networks, con.key == "ipBlocks" || con.key == "remoteIpBlocks"
}

// parseNetwork also accepts a single address.
func parseNetwork(text string) (string, error) {
	network, err := netip.ParsePrefix(text)
	if address, notAddress := netip.ParseAddr(text); notAddress == nil {
		network, err = address.Prefix(address.BitLen())
	}
	return network.Masked().String(), err
}

func (e *edge) hasStreams() bool {
	return e.whole == nil && slices.ContainsFunc(e.gateway.servers, func(s *server) bool {
		return s.protocol == gateway.TCPProtocolType || s.protocol == gateway.TLSProtocolType
	})
}

func (e *edge) requireToken() {
	switch {
	case e.jwt.Providers == nil:
		e.refuseAll(e.from.root, "it requires a token, and has no converted RequestAuthentication; add or correct that")
	case e.needsToken && e.hasStreams():
		e.refuseAll(e.from.root, "its listeners of TCP or TLS cannot check a token; move them to another Gateway")
	default:
		e.policy.JWT = &e.jwt
	}
}

func validateEdge(p edgepolicy.Policy) []error {
	p.TargetRefs = []edgepolicy.TargetRef{{Kind: "Gateway", Name: "any"}}
	return p.Validate()
}

// specs returns the edge policies, without their targets.
func (e *edge) specs() (all []edgepolicy.Policy) {
	switch {
	case e.isClosedRule():
		return closed()
	case len(e.allowed) >= edgepolicy.MaxPolicies-1:
		return e.refuseInvalid()
	}
	for _, networks := range e.allowed {
		all = append(all, edgepolicy.Policy{ClientAddresses: &edgepolicy.ClientAddresses{Allow: sortedSet(networks)}})
	}
	if e.denied != nil {
		e.policy.ClientAddresses = &edgepolicy.ClientAddresses{Deny: sortedSet(e.denied)}
	}
	if len(e.policy.Sections()) > 0 {
		all = append(all, e.policy)
	}
	return all
}

func closed() []edgepolicy.Policy {
	return []edgepolicy.Policy{{ClientAddresses: &edgepolicy.ClientAddresses{Deny: everyClient()}}}
}

func (e *edge) refuseInvalid() []edgepolicy.Policy {
	e.refuseAll(e.from.root, "its policies are too many or invalid; write them yourself")
	return closed()
}

// writeSpecs returns false at the first policy that is invalid.
func (c *conversion) writeSpecs(from *source, name traffic.Name, specs []edgepolicy.Policy, targets []edgepolicy.TargetRef) bool {
	for _, p := range specs {
		p.TargetRefs = targets
		if !c.write(from, "EdgePolicy", c.newName("EdgePolicy", name.Namespace, name.Name), p) {
			return false
		}
		if p.ExternalAuth != nil {
			c.permit(from, edgepolicy.Kind, name.Namespace, []traffic.Backend{p.ExternalAuth.BackendRef.Backend(name.Namespace)})
		}
	}
	return true
}

func sortedSet(list []string) []string { return slices.Compact(slices.Sorted(slices.Values(list))) }

// askServer converts the action CUSTOM. The server gets every request, and not only those of the alternative.
func (e *edge) askServer(p *authorization, t alternative, constraints []constraint) {
	auth := e.readServerOf(p.provider.text())
	switch {
	case auth == nil:
		e.refuseAll(p.provider, "this is no provider whose server is a Service; add Istio's ConfigMap istio to the input")
	case e.hasStreams() || e.policy.ExternalAuth != nil && !reflect.DeepEqual(e.policy.ExternalAuth, auth):
		e.refuseAll(t.node, "it can ask only one server, and only for HTTP; move the other listeners to another Gateway")
	default:
		e.policy.ExternalAuth = auth
		if len(constraints) > 0 {
			e.warn(t.node, "the server is asked about every request; for public routes, set routesMay.exempt and exempt")
		}
	}
}

// readServerOf returns nil unless the provider of that name is an authorization server in the cluster.
func (c *conversion) readServerOf(provider string) *traffic.ExternalAuth {
	auth := &traffic.ExternalAuth{Protocol: "GRPC"}
	n := c.mesh.provider(provider, "envoyExtAuthzGrpc")
	if http := c.mesh.provider(provider, "envoyExtAuthzHttp"); http != nil {
		n = http
		auth.Protocol = "HTTP"
		auth.HTTP = &traffic.HTTPAuth{
			Path:                   n.get("pathPrefix").text(),
			AllowedHeaders:         slices.Concat(n.get("includeRequestHeadersInCheck").texts(), n.get("includeHeadersInCheck").texts()),
			AllowedResponseHeaders: []string{},
		}
		// Istio leaves the client's header if the server omits it. That is kept for credentials, and would be a forgery otherwise.
		for _, name := range n.get("headersToUpstreamOnAllow").texts() {
			if lower := strings.ToLower(name); lower == "authorization" || lower == "cookie" || slices.Contains(auth.RequestHeaders(), lower) {
				auth.HTTP.OverrideHeaders = append(auth.HTTP.OverrideHeaders, name)
			} else {
				auth.HTTP.AllowedResponseHeaders = append(auth.HTTP.AllowedResponseHeaders, name)
			}
		}
		for _, header := range n.get("headersToDownstreamOnAllow").items() {
			if !strings.EqualFold(header.text(), "set-cookie") {
				c.report(header, "not converted: of the headers of a server that allows a request, the client gets only Set-Cookie")
			}
		}
	}
	server, isService := c.serviceOf(providerHost(n))
	if !isService {
		return nil
	}
	auth.BackendRef = traffic.AuthServer{Namespace: server.Namespace, Name: server.Name, Port: uint32(n.get("port").port())}
	auth.Timeout = n.get("timeout").duration()
	return auth
}
