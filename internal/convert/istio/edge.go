package istio

import (
	"cmp"
	"net/netip"
	"reflect"
	"slices"
	"strings"

	gateway "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/federator/federator/internal/ingress/edgepolicy"
	"github.com/federator/federator/internal/policy/traffic"
)

// edge converts the policies of one gateway. An EdgePolicy has no alternatives, and applies to a whole Gateway.
type edge struct {
	*conversion
	gateway *gatewayPods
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

func (c *conversion) convertEdge(g *gatewayPods, policies []*authorization, issuers []*requestAuthentication) {
	e := edge{conversion: c, gateway: g}
	if g.servers != nil || g.isAPIGateway {
		e.findClients()
		e.restrictSources()
	}
	var authentication *source
	for _, r := range issuers {
		if e.isGovernedBy(r.scope) {
			authentication = cmp.Or(authentication, r.source)
			e.jwt.Providers = append(e.jwt.Providers, r.jwt.Providers...)
			for _, claim := range r.jwt.ForwardClaims {
				e.jwt.ForwardClaims = appendNew(e.jwt.ForwardClaims, claim)
			}
		}
	}
	var allowing []*authorization
	for _, p := range policies {
		switch {
		case !e.isGovernedBy(p.scope):
		case p.dryRun:
			c.note(p.source.root, "left out for the Gateway %s, because an EdgePolicy has no dry run", g.name)
		case p.denies:
			e.deny(p)
		default:
			allowing = append(allowing, p)
		}
	}
	// If the gateway's namespace is a guess, the policies of another may be void in Istio, and must not add alternatives.
	isOwn := func(p *authorization) bool { return p.reaches(g.name.Namespace) }
	if slices.ContainsFunc(allowing, isOwn) {
		allowing = slices.DeleteFunc(allowing, func(p *authorization) bool {
			if !isOwn(p) {
				c.warn(p.source.root, "left out for the Gateway %s, which is in another namespace; add its Deployment to the input", g.name)
			}
			return !isOwn(p)
		})
	}
	if allowing != nil {
		e.allow(allowing)
	}
	if authentication != nil && !e.needsToken {
		c.warn(authentication.root, "the Gateway %s refuses requests without a token, which Istio admits; "+
			"for public routes, set routesMay.exempt and exempt", g.name)
	}
	if authentication != nil || e.needsToken {
		e.requireToken()
	}
	if e.policy.JWT != nil && e.policy.ExternalAuth != nil {
		e.policy.ExternalAuth.BeforeJWT = true // as in Istio, where the server may supply the token
	}
	e.writePolicies()
}

// isGovernedBy also reports a policy whose gateway is not converted.
func (e *edge) isGovernedBy(sc scope) bool {
	switch g := e.gateway; {
	case !e.spend(1):
		return false
	case !sc.governsGateway(g):
		_, possible := sc.selector.and(g.labels)
		mayHaveOtherLabels := !g.isKnown || g.pods[0].source.kind == operatorKind
		if g.source != nil && !g.isEgress && mayHaveOtherLabels && possible && sc.selector != nil && sc.reaches(g.name.Namespace) &&
			len(e.governed(sc)) == 0 {
			e.refuseAll(sc.source.root, "this policy may select its pods; add the gateway's Deployment to the input")
		}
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
	e.warn(n, "the Gateway %s refuses every request, because %s", e.gateway.name, reason)
	e.denied = append(e.denied, everyClient()...)
}

// withoutPeers removes the constraints on a mesh identity, which the clients of a gateway lack. It returns false if the
// term then matches nothing. With client certificates they have an identity, and the constraints stay.
func (e *edge) withoutPeers(t term) (rest []constraint, matches bool) {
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

const edgeAdvice = "an EdgePolicy checks only addresses and tokens; to cover some hosts or paths, attach one to their routes or rules"

func (e *edge) deny(p *authorization) {
	for _, t := range p.terms {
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
			e.warn(constraints[i].node, "this condition holds for the whole Gateway %s, and the rule's others are left out: %s",
				e.gateway.name, edgeAdvice)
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

// allow converts all terms if they list only networks, and otherwise the first that it can.
func (e *edge) allow(policies []*authorization) {
	var terms []term
	for _, p := range policies {
		for _, t := range p.terms {
			constraints, matches := e.withoutPeers(t)
			if matches && len(constraints) == 0 {
				return
			}
			if matches {
				terms = append(terms, term{t.node, constraints})
			}
		}
	}
	if terms == nil {
		e.note(policies[0].source.root, "the Gateway %s refuses every request, as in Istio, because no rule allows its clients",
			e.gateway.name)
		e.denied = append(e.denied, everyClient()...)
		return
	}
	var union []string
	chosen := false
	for _, t := range terms {
		networks, isAddress := e.networksOf(t.constraints[0])
		switch {
		case isAddress && len(t.constraints) == 1 && !t.constraints[0].negated && !chosen:
			union = append(union, networks...)
		case union == nil && !chosen && e.require(t):
			chosen = true
		default:
			e.warn(t.node, "left out for the Gateway %s, which has no alternatives: %s", e.gateway.name, edgeAdvice)
		}
	}
	if union != nil {
		e.allowed = append(e.allowed, union)
	} else if !chosen {
		e.refuseAll(policies[0].source.root, "none of the rules that allow can be converted")
	}
}

// require refuses the requests that do not meet all constraints of a term, or returns false and changes nothing.
func (e *edge) require(t term) bool {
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
	if con.key == "ipBlocks" && e.policy.LoadBalancer != nil {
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
	return slices.ContainsFunc(e.gateway.servers, func(s *server) bool {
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

func (e *edge) writePolicies() {
	write := func(p edgepolicy.Policy) bool {
		p.TargetRefs = []edgepolicy.TargetRef{{Kind: string(traffic.Gateway), Name: e.gateway.name.Name}}
		return e.write(e.from, "EdgePolicy", e.newName("EdgePolicy", e.gateway.name.Namespace, e.gateway.name.Name), p)
	}
	isValid := len(e.allowed) < edgepolicy.MaxPolicies-1
	for _, networks := range e.allowed {
		isValid = isValid && write(edgepolicy.Policy{ClientAddresses: &edgepolicy.ClientAddresses{Allow: sortedSet(networks)}})
	}
	if e.denied != nil {
		e.policy.ClientAddresses = &edgepolicy.ClientAddresses{Deny: sortedSet(e.denied)}
	}
	if len(e.policy.Sections()) > 0 {
		isValid = isValid && write(e.policy)
	}
	if !isValid {
		e.refuseAll(e.from.root, "its policies are too many or invalid; write them yourself")
		write(edgepolicy.Policy{ClientAddresses: &edgepolicy.ClientAddresses{Deny: everyClient()}})
	}
}

func sortedSet(list []string) []string { return slices.Compact(slices.Sorted(slices.Values(list))) }

// askServer converts the action CUSTOM. The server gets every request, and not only those of the term.
func (e *edge) askServer(p *authorization, t term, constraints []constraint) {
	auth := e.readServerOf(p.provider.text())
	switch {
	case auth == nil:
		e.refuseAll(p.provider, "this is no provider whose server is a Service; add Istio's ConfigMap istio to the input")
	case e.hasStreams() || e.policy.ExternalAuth != nil && !reflect.DeepEqual(e.policy.ExternalAuth, auth):
		e.refuseAll(t.node, "it can ask only one server, and only for HTTP; move the other listeners to another Gateway")
	default:
		e.policy.ExternalAuth = auth
		server := traffic.Name{Namespace: auth.BackendRef.Namespace, Name: auth.BackendRef.Name}
		e.permit(p.source, edgepolicy.Kind, e.gateway.name.Namespace, []traffic.Backend{{Service: server}})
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
