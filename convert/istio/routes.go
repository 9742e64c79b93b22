package istio

import (
	"cmp"
	"maps"
	"reflect"
	"slices"

	"github.com/federator/federator/catalog/policy/gatewayapi"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/ingress/edgepolicy"
)

// routeRule is a converted rule, with the policies that will target it.
type routeRule struct {
	traffic.RouteRule
	settings traffic.Settings
	// fault gets a policy of its own, because any change of its policy concerns its expiry.
	fault *traffic.Fault
	// These become edge policies.
	guards  []edgepolicy.Policy
	exempt  []edgepolicy.Section
	pattern *edgepolicy.Rewrite
}

// place is where converted rules are used.
type place struct {
	listening
	// parent is the called Service. It is zero at a gateway.
	parent traffic.Name
	// gateway is nil inside the mesh.
	gateway *gatewayPods
	// guards has the edge policies of each match.
	guards map[*candidate][]edgepolicy.Policy
}

// rulesOf returns the rules that a table has for one VirtualService.
func (c *conversion) rulesOf(s *solution, vs *virtualService, at place) (rules []routeRule) {
	const maxMatches = 64
	var previous *candidate
	for _, cand := range slices.SortedStableFunc(slices.Values(s.candidates), func(a, b *candidate) int { return a.entry - b.entry }) {
		written := s.entries[cand.entry].rule
		if written.owner != vs {
			continue
		}
		last := len(rules) - 1
		if previous != nil && s.entries[previous.entry].rule.asWritten() == written.asWritten() &&
			reflect.DeepEqual(previous.newPath, cand.newPath) && s.entries[previous.entry].rule.pattern == written.pattern &&
			reflect.DeepEqual(at.guards[previous], at.guards[cand]) &&
			cand.newPath.Prefix == nil && len(rules[last].Matches) < maxMatches {
			rules[last].Matches = append(rules[last].Matches, cand.Match)
		} else {
			rules = append(rules, c.convertRule(written, cand, at))
		}
		previous = cand
	}
	var names output
	for i := range rules {
		r := &rules[i]
		r.Name = names.unique("", r.Name)
		if len(r.Matches) == 1 && r.Matches[0].All() {
			r.Matches = nil
		}
	}
	return rules
}

// convertRule returns a rule with one match. If it is invalid, it keeps the match and fails the requests.
func (c *conversion) convertRule(written *httpRule, cand *candidate, at place) routeRule {
	failing := routeRule{RouteRule: traffic.RouteRule{Name: asLabel(written.name), Matches: []traffic.Match{cand.Match}}}
	failing.guards = at.guards[cand]
	r := failing
	r.fault = written.fault
	r.Filters.ResponseHeaders = written.headers.response
	if written.cors != nil && at.isMesh() {
		c.warn(written.node, "its corsPolicy is left out for calls inside the mesh, because only a gateway answers CORS requests")
	} else {
		r.CORS = written.cors
	}
	target := cand.newPath
	target.Hostname = written.newHost
	switch {
	case written.fails:
		return failing
	case written.fixed != nil:
		r.settings.FixedResponse = fixedResponse(written)
		r.Filters.ResponseHeaders = nil
	case written.redirect != nil:
		r.Filters.Redirect = redirectAt(written, target, at)
	case written.pattern != nil && at.isMesh():
		c.warn(written.node, "the rule answers 500 inside the mesh, because only a gateway rewrites by an expression; replace a prefix instead")
		return failing
	default:
		r.pattern = written.pattern
		target.Hostname = cmp.Or(target.Hostname, written.headers.host)
		if target != (traffic.Rewrite{}) {
			r.Filters.Rewrite = &target
		}
		c.forward(&r, written, at)
	}
	errs := traffic.ValidateRule(traffic.HTTPRoute, "rule", &r.RouteRule)
	if r.settings.FixedResponse != nil {
		errs = append(errs, validateSettings(r.settings)...)
	}
	if len(errs) > 0 {
		c.warn(written.node, "the rule answers 500 until you correct it: %v", errs[0])
		return failing
	}
	return r
}

func fixedResponse(written *httpRule) *traffic.FixedResponse {
	response := *written.fixed
	if changes := written.headers.response; changes != nil {
		for _, h := range slices.Concat(changes.Set, changes.Add) {
			response.Headers = append(response.Headers, traffic.FixedHeader(h))
		}
	}
	return &response
}

// redirectAt writes out the port. Without one, Istio leaves it to the new host name, and the Gateway API keeps the listener's.
func redirectAt(written *httpRule, target traffic.Rewrite, at place) *traffic.Redirect {
	redirect := *written.redirect
	redirect.Rewrite = target
	switch {
	case written.keepsPort:
		redirect.Port = at.port
	case redirect.Hostname != "" && redirect.Scheme == "" && redirect.Port == 0:
		redirect.Port = map[string]uint16{"http": 80, "https": 443}[at.scheme]
	}
	return &redirect
}

func (c *conversion) forward(r *routeRule, written *httpRule, at place) {
	r.Filters.RequestHeaders = written.headers.request
	if written.timeout != nil || written.tryTimeout != nil {
		r.Timeouts = &traffic.Timeouts{Request: written.timeout, BackendRequest: written.tryTimeout}
		if written.timeout != nil && written.tryTimeout != nil && *written.timeout > 0 {
			r.Timeouts.BackendRequest = new(min(*written.timeout, *written.tryTimeout))
		}
	}
	var targets []target
	for _, d := range written.destinations {
		t, ok := c.resolve(d, at)
		if !ok {
			return // the other backends must not get its share
		}
		t.Filters = traffic.Filters{RequestHeaders: d.headers.request, ResponseHeaders: d.headers.response}
		if d.headers.host != "" && written.newHost == "" {
			t.Filters.Rewrite = &traffic.Rewrite{Hostname: d.headers.host}
		}
		targets = append(targets, t)
	}
	for _, t := range targets {
		r.Backends = append(r.Backends, t.Backend)
	}
	for _, d := range written.mirrors {
		if t, ok := c.resolve(d, at); ok && d.weight > 0 {
			t.Weight = 0
			r.Filters.Mirrors = append(r.Filters.Mirrors, traffic.Mirror{Backend: t.Backend, PerMillion: d.weight})
		}
	}
	r.settings = c.ruleSettings(written, targets, at)
}

// target is a backend, with the policy that Istio applies to it.
type target struct {
	traffic.Backend
	policy destinationPolicy
}

// resolve returns false, and warns, if the destination cannot be a backend.
func (c *conversion) resolve(d destination, at place) (t target, ok bool) {
	name, isService := c.serviceOf(d.host)
	if !isService {
		c.warn(d.node, "its requests fail, because %.260q is not a Service's short or full name, and only a Service can be a backend; "+
			"for a server outside the cluster, create a Service with its addresses", d.host)
		return t, false
	}
	parent := c.services[name]
	t.Backend = traffic.Backend{Service: name, Port: d.port, Weight: d.weight}
	switch {
	case d.port != 0:
	case parent == nil:
		c.warn(d.node, "kubectl refuses a backend without a port; add the Service %s to the input", name)
	case len(parent.ports) == 1:
		t.Port = uint16(parent.ports[0].Port)
	default:
		t.Port = at.port
	}
	if at.gateway != nil {
		c.publish(publication{at.gateway, name, t.Port})
	}
	rule := c.destinationRuleFor(d.host)
	t.policy = rule.policyOf(d.subset, t.Port)
	switch {
	case d.subset != "":
		t.Service = c.subsetService(rule, d, name)
	case !at.isMesh() && parent != nil && c.isSplit[name]:
		// A gateway would follow the split of the Service's own route. In Istio it reaches all pods.
		if all := c.narrowed(d.node.source, parent, "all", nil); all != nil {
			t.Service = all.name
		}
	}
	if !at.isMesh() {
		c.markCalled(t.Service, d.node.source, rule, d.subset)
	}
	return t, true
}

// writeRoute writes as many HTTPRoutes as the rules need, and their policies. It returns false if a route or an edge policy is missing.
func (c *conversion) writeRoute(from *source, namespace, wanted string, route traffic.Route, rules []routeRule) bool {
	complete := true
	for len(rules) > 0 {
		var count, matches int
		for count < min(len(rules), traffic.MaxRouteRules) && matches+len(rules[count].Matches) < traffic.MaxRouteMatches {
			matches += max(1, len(rules[count].Matches))
			count++
		}
		route.Rules = nil
		for _, r := range rules[:count] {
			route.Rules = append(route.Rules, r.RouteRule)
		}
		name := c.newName("HTTPRoute", namespace, wanted)
		if c.write(from, "HTTPRoute", name, gatewayapi.HTTPRouteSpec(namespace, &route)) {
			c.writeRulePolicies(from, name, rules[:count])
			c.permit(from, traffic.HTTPRoute, namespace, route.BackendsOn(0))
			complete = c.writeEdgePolicies(from, name, rules[:count]) && complete
		} else {
			complete = false
		}
		rules = rules[count:]
	}
	return complete
}

// grant lets the routes of a namespace use a Service of another.
type grant struct {
	from traffic.GrantFrom
	to   traffic.Name
}

func (c *conversion) permit(from *source, kind traffic.Kind, namespace string, backends []traffic.Backend) {
	for _, b := range backends {
		if b.Service.Namespace != namespace {
			g := grant{traffic.GrantFrom{Kind: kind, Namespace: namespace}, b.Service}
			c.grants[g] = cmp.Or(c.grants[g], from)
		}
	}
}

func (c *conversion) writeGrants() {
	byName := func(a, b grant) int {
		return cmp.Or(a.to.Compare(b.to), cmp.Compare(a.from.Namespace, b.from.Namespace), cmp.Compare(a.from.Kind, b.from.Kind))
	}
	for _, g := range slices.SortedFunc(maps.Keys(c.grants), byName) {
		spec := gatewayapi.ReferenceGrantSpec(&traffic.Grant{From: []traffic.GrantFrom{g.from}, To: []traffic.GrantTo{{Name: g.to.Name}}})
		c.write(c.grants[g], "ReferenceGrant", c.newName("ReferenceGrant", g.to.Namespace, g.to.Name+"-from-"+g.from.Namespace), spec)
	}
}
