package gatewayapi

import (
	"cmp"
	"encoding/json"
	"slices"

	gateway "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/federator/federator/catalog/policy/traffic"
)

const (
	maxParents      = 32
	maxHostnames    = 16
	maxTLSHostnames = 1024
	// defaultCORSMaxAge is the default of the CRD, in seconds.
	defaultCORSMaxAge = 5
)

// GatewayRoute is a route of any kind as a Gateway reads it. Its rules are judged one by one.
type GatewayRoute struct {
	Hostnames []string
	Rules     []GatewayRule
	// Errors make the whole route invalid. It then has no rules.
	Errors []error
	// Warnings describe settings that have no effect.
	Warnings []error
}

// GatewayRule is one rule of a [GatewayRoute].
type GatewayRule struct {
	// RouteRule has those of its matches that are valid. A rule that was written without matches has the zero Match.
	traffic.RouteRule
	// Errors make the rule invalid. It then has only its name and its matches.
	Errors []error
	// LacksMatches is true if some of its matches are invalid. Their requests go to other rules.
	LacksMatches bool
	// Authorizes is true if it was written with an ExternalAuth filter or an unknown field, also if it is invalid.
	Authorizes bool
	// BytesPerMatch is about what a proxy needs for each match, which repeats the rule's filters and backends.
	BytesPerMatch int
}

// AllErrors returns the errors of the route and of its rules.
func (r *GatewayRoute) AllErrors() []error {
	all := slices.Clone(r.Errors)
	for _, rule := range r.Rules {
		all = append(all, rule.Errors...)
	}
	return all
}

// IsGateway reports whether a parent is a Gateway or a ListenerSet.
func IsGateway(ref gateway.ParentReference) bool {
	kind := traffic.Kind(valueOr(ref.Kind, "Gateway"))
	return valueOr(ref.Group, gateway.GroupName) == gateway.GroupName && (kind == traffic.Gateway || kind == traffic.ListenerSet)
}

// GatewayParent converts a parent for which [IsGateway] holds.
func GatewayParent(namespace string, ref gateway.ParentReference) traffic.GatewayParent {
	return (&converter{namespace: namespace}).gatewayParent("", ref)
}

func (c *converter) gatewayParent(at string, ref gateway.ParentReference) traffic.GatewayParent {
	return traffic.GatewayParent{
		Kind:     traffic.Kind(valueOr(ref.Kind, "Gateway")),
		Name:     traffic.Name{Namespace: string(valueOr(ref.Namespace, gateway.Namespace(c.namespace))), Name: string(ref.Name)},
		Listener: string(valueOr(ref.SectionName, "")),
		Port:     c.port(at+".port", ref.Port),
	}
}

func convertCORS(f *gateway.HTTPCORSFilter) *traffic.CORS {
	return &traffic.CORS{
		AllowOrigins:     texts(f.AllowOrigins),
		AllowMethods:     texts(f.AllowMethods),
		AllowHeaders:     texts(f.AllowHeaders),
		ExposeHeaders:    texts(f.ExposeHeaders),
		AllowCredentials: valueOr(f.AllowCredentials, false),
		MaxAgeSeconds:    cmp.Or(f.MaxAge, defaultCORSMaxAge),
	}
}

// HTTPRouteOfGateway converts and validates the spec of a route in a namespace.
func HTTPRouteOfGateway(namespace string, spec *gateway.HTTPRouteSpec) GatewayRoute {
	rules := spec.Rules
	if rules == nil {
		rules = []gateway.HTTPRouteRule{{}} // the CRD's default
	}
	r := newGatewayRoute(&spec.CommonRouteSpec, spec.Hostnames, maxHostnames, len(rules), traffic.MaxRouteRules)
	for i := 0; i < len(rules) && len(r.Errors) == 0; i++ {
		c := &converter{namespace: namespace, forGateways: true}
		r.add(c, traffic.HTTPRoute, c.httpRule(index("rules", i), &rules[i]), func(c *converter, j int) {
			c.httpMatch("", rules[i].Matches[j])
		})
	}
	return r.finish()
}

// GRPCRouteOfGateway converts and validates the spec of a route in a namespace.
func GRPCRouteOfGateway(namespace string, spec *gateway.GRPCRouteSpec) GatewayRoute {
	r := newGatewayRoute(&spec.CommonRouteSpec, spec.Hostnames, maxHostnames, len(spec.Rules), traffic.MaxRouteRules)
	for i := 0; i < len(spec.Rules) && len(r.Errors) == 0; i++ {
		c := &converter{namespace: namespace, forGateways: true}
		r.add(c, traffic.GRPCRoute, c.grpcRule(index("rules", i), &spec.Rules[i]), func(c *converter, j int) {
			c.grpcMatch("", spec.Rules[i].Matches[j])
		})
	}
	return r.finish()
}

// StoredRouteOfGateway validates an operator's HTTPRoute or GRPCRoute, which was converted before it was stored.
func StoredRouteOfGateway(kind traffic.Kind, route *traffic.Route) GatewayRoute {
	parents := gateway.CommonRouteSpec{ParentRefs: ParentRefs("", route)}
	r := newGatewayRoute(&parents, typed[gateway.Hostname](route.Hostnames), maxHostnames, len(route.Rules), traffic.MaxRouteRules)
	for i := 0; i < len(route.Rules) && len(r.Errors) == 0; i++ {
		r.add(&converter{}, kind, route.Rules[i], func(*converter, int) {})
	}
	return r.finish()
}

// TLSRoute converts and validates the spec of a route in a namespace.
func TLSRoute(namespace string, spec *gateway.TLSRouteSpec) GatewayRoute {
	r := newGatewayRoute(&spec.CommonRouteSpec, spec.Hostnames, maxTLSHostnames, len(spec.Rules), 1)
	if len(r.Errors) == 0 {
		r.addStream(namespace, spec.Rules[0].Name, spec.Rules[0].BackendRefs)
	}
	return r.finish()
}

// TCPRoute converts and validates the spec of a route in a namespace.
func TCPRoute(namespace string, spec *gateway.TCPRouteSpec) GatewayRoute {
	r := newGatewayRoute(&spec.CommonRouteSpec, nil, 0, len(spec.Rules), 1)
	if len(r.Errors) == 0 {
		r.addStream(namespace, spec.Rules[0].Name, spec.Rules[0].BackendRefs)
	}
	return r.finish()
}

func newGatewayRoute(spec *gateway.CommonRouteSpec, hostnames []gateway.Hostname, mostHostnames, rules, mostRules int) *GatewayRoute {
	var c converter
	if c.count("parentRefs", len(spec.ParentRefs), 0, maxParents) {
		for i, ref := range spec.ParentRefs {
			c.port(index("parentRefs", i)+".port", ref.Port)
		}
	}
	c.count("rules", rules, 1, mostRules)
	c.defaultGateways(spec)
	r := &GatewayRoute{Hostnames: texts(hostnames), Warnings: c.Warnings}
	r.Errors = append(c.Errors, traffic.ValidateHostnames(r.Hostnames, mostHostnames)...)
	return r
}

// add validates a rule that c has converted. convertMatch converts one of its matches again, to find its own errors.
func (r *GatewayRoute) add(c *converter, kind traffic.Kind, rule traffic.RouteRule, convertMatch func(*converter, int)) {
	if len(c.Errors) == 0 {
		c.Errors = traffic.ValidateRule(kind, index("rules", len(r.Rules)), &rule)
	}
	r.Warnings = append(r.Warnings, c.Warnings...)
	written := rule.Matches
	authorizes := rule.ExternalAuth != nil
	if len(c.Errors) > 0 {
		rule = traffic.RouteRule{Name: rule.Name}
		for j, match := range written {
			alone := converter{forGateways: true}
			convertMatch(&alone, j)
			if len(alone.Errors) == 0 && match.IsValid(kind) {
				rule.Matches = append(rule.Matches, match)
			}
		}
	} else {
		rule.Action = rule.WithHostRewrites()
	}
	if len(written) == 0 {
		rule.Matches = []traffic.Match{{}}
	}
	r.Rules = append(r.Rules, GatewayRule{rule, c.Errors, len(rule.Matches) < len(written), authorizes, bytesPerMatch(rule)})
}

func bytesPerMatch(rule traffic.RouteRule) int {
	// Rules have only values that can be encoded.
	matches, _ := json.Marshal(rule.Matches)
	count := max(1, len(rule.Matches))
	rule.Matches = nil
	rest, _ := json.Marshal(rule)
	return len(matches)/count + len(rest)
}

func (r *GatewayRoute) addStream(namespace string, name *gateway.SectionName, backends []gateway.BackendRef) {
	c := &converter{namespace: namespace}
	rule := c.rule("rules[0]", name, nil, nil)
	for j, ref := range backends {
		rule.Backends = append(rule.Backends, c.backend(index("rules[0].backendRefs", j), ref, nil))
	}
	r.add(c, traffic.TCPRoute, rule, nil)
}

func (r *GatewayRoute) finish() GatewayRoute {
	matches := 0
	for _, rule := range r.Rules {
		matches += len(rule.Matches)
	}
	if matches > traffic.MaxRouteMatches {
		r.Errors = append(r.Errors,
			traffic.FieldErrorf("rules", "expected at most %d matches in all rules together, found %d", traffic.MaxRouteMatches, matches))
	}
	if len(r.Errors) > 0 {
		r.Rules = nil
	}
	return *r
}

// count checks the length of a list, and reports whether it is allowed.
func (p *Problems) count(at string, n, least, most int) bool {
	switch {
	case n < least:
		p.fail(at, "expected at least one entry, found none")
	case n > most:
		p.fail(at, "expected at most %d entries, found %d", most, n)
	default:
		return true
	}
	return false
}

// GrantWithGateways is like [ReferenceGrant], and keeps the entries that only Gateways and their routes use.
func GrantWithGateways(spec *gateway.ReferenceGrantSpec) (r GrantResult) {
	for i, from := range spec.From {
		kind := traffic.Kind(from.Kind)
		if from.Group != groupOf(kind) || !kind.CanBeGranted() {
			r.warn(index("from", i), "ignored, because it is not a route, a Gateway or a ListenerSet of group %s, "+
				"or an EdgePolicy of group %s", gateway.GroupName, groupOf(traffic.EdgePolicy))
			continue
		}
		r.Grant.From = append(r.Grant.From, traffic.GrantFrom{Kind: kind, Namespace: string(from.Namespace)})
	}
	for i, to := range spec.To {
		isImport, isService := serviceType(to.Group, to.Kind)
		kind := traffic.Kind(to.Kind)
		name := string(valueOr(to.Name, ""))
		switch {
		case to.Name != nil && name == "":
			r.fail(index("to", i)+".name", "the name is empty; name a service, or remove the field to open all services of the namespace")
		case isService:
			r.Grant.To = append(r.Grant.To, traffic.GrantTo{Import: isImport, Name: name})
		case to.Group == "" && (kind == traffic.Secret || kind == traffic.ConfigMap):
			r.Grant.To = append(r.Grant.To, traffic.GrantTo{Kind: kind, Name: name})
		default:
			r.warn(index("to", i), `ignored, because it is not a Service, Secret or ConfigMap of group "", or a ServiceImport of group %s`, importGroup)
		}
	}
	r.Relevant = len(r.Grant.From) > 0 && len(r.Grant.To) > 0
	if r.Relevant {
		r.Errors = append(r.Errors, r.Grant.Validate()...)
	}
	return r
}
