package gatewayapi

import (
	"cmp"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	gateway "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/federator/federator/catalog/policy/traffic"
)

func index(field string, i int) string { return field + "[" + strconv.Itoa(i) + "]" }

// HTTPRoute converts and validates the spec of a route in a namespace.
// It leaves out the parents that are Gateways.
func HTTPRoute(namespace string, spec *gateway.HTTPRouteSpec) Result {
	return (&converter{namespace: namespace}).httpRoute(spec)
}

// HTTPRouteWithGateways is like [HTTPRoute], and keeps those parents.
func HTTPRouteWithGateways(namespace string, spec *gateway.HTTPRouteSpec) Result {
	return (&converter{namespace: namespace, forGateways: slices.ContainsFunc(spec.ParentRefs, IsGateway)}).httpRoute(spec)
}

func (c *converter) httpRoute(spec *gateway.HTTPRouteSpec) Result {
	c.parents(&spec.CommonRouteSpec, spec.Hostnames)
	if spec.Rules == nil {
		c.Route.Rules = []traffic.RouteRule{{}} // the CRD's default
	}
	for i := range spec.Rules {
		c.addRule(c.httpRule(index("rules", i), &spec.Rules[i]))
	}
	return c.finish(traffic.HTTPRoute)
}

func (c *converter) httpRule(at string, written *gateway.HTTPRouteRule) traffic.RouteRule {
	//lint:ignore SA1019 routes that still have the field get a warning
	rule := c.rule(at, written.Name, written.Filters, written.SessionPersistence)
	for j, match := range written.Matches {
		rule.Matches = append(rule.Matches, c.httpMatch(index(at+".matches", j), match))
	}
	for j, ref := range written.BackendRefs {
		rule.Backends = append(rule.Backends, c.backend(index(at+".backendRefs", j), ref.BackendRef, ref.Filters))
	}
	rule.Timeouts, rule.Retry = c.timeouts(at+".timeouts", written.Timeouts), c.retry(at+".retry", written.Retry)
	return rule
}

// GRPCRoute converts and validates the spec of a route in a namespace.
// It leaves out the parents that are Gateways.
func GRPCRoute(namespace string, spec *gateway.GRPCRouteSpec) Result {
	return (&converter{namespace: namespace}).grpcRoute(spec)
}

// GRPCRouteWithGateways is like [GRPCRoute], and keeps those parents.
func GRPCRouteWithGateways(namespace string, spec *gateway.GRPCRouteSpec) Result {
	return (&converter{namespace: namespace, forGateways: slices.ContainsFunc(spec.ParentRefs, IsGateway)}).grpcRoute(spec)
}

func (c *converter) grpcRoute(spec *gateway.GRPCRouteSpec) Result {
	c.parents(&spec.CommonRouteSpec, spec.Hostnames)
	for i := range spec.Rules {
		c.addRule(c.grpcRule(index("rules", i), &spec.Rules[i]))
	}
	return c.finish(traffic.GRPCRoute)
}

func (c *converter) grpcRule(at string, written *gateway.GRPCRouteRule) traffic.RouteRule {
	//lint:ignore SA1019 routes that still have the field get a warning
	rule := c.rule(at, written.Name, asHTTPFilters(written.Filters), written.SessionPersistence)
	for j, match := range written.Matches {
		rule.Matches = append(rule.Matches, c.grpcMatch(index(at+".matches", j), match))
	}
	for j, ref := range written.BackendRefs {
		rule.Backends = append(rule.Backends, c.backend(index(at+".backendRefs", j), ref.BackendRef, asHTTPFilters(ref.Filters)))
	}
	return rule
}

func (c *converter) rule(at string, name *gateway.SectionName, filters []gateway.HTTPRouteFilter, session *gateway.SessionPersistence) traffic.RouteRule {
	if session != nil {
		c.warn(at+".sessionPersistence", "ignored; for sticky sessions, set loadBalancer.consistentHash in a TrafficPolicy")
	}
	rule := c.filters(at+".filters", filters)
	rule.Name = string(valueOr(name, ""))
	return rule
}

// addRule drops the match that an API server adds by default, so that a route is stored the same
// whether it comes from a file or from a cluster.
func (c *converter) addRule(rule traffic.RouteRule) {
	if len(rule.Matches) == 1 && rule.Matches[0].All() && rule.Matches[0].PathType == traffic.PathPrefix {
		rule.Matches = nil
	}
	c.Route.Rules = append(c.Route.Rules, rule)
}

func (c *converter) httpMatch(at string, written gateway.HTTPRouteMatch) (m traffic.Match) {
	if path := written.Path; path != nil {
		m.Path = valueOr(path.Value, "/")
		switch kind := valueOr(path.Type, gateway.PathMatchPathPrefix); {
		case m.Path == "":
			c.fail(at+".path.value", "expected a path, found an empty value")
		case kind == gateway.PathMatchPathPrefix:
			m.Path = strings.TrimSuffix(m.Path, "/")
		case kind == gateway.PathMatchExact || kind == gateway.PathMatchRegularExpression:
			m.PathType = traffic.PathType(kind)
			if expanded, anyCase := traffic.ExpandAnyCase(m.Path); anyCase && m.PathType == traffic.PathRegex && c.onlyForGateways() {
				m.Written = m.Path
				m.Path = expanded
			}
		default:
			c.fail(at+".path.type", "expected Exact, PathPrefix or RegularExpression, found %.100q", kind)
		}
	}
	if m.Method = string(valueOr(written.Method, "")); written.Method != nil && m.Method == "" {
		c.fail(at+".method", "expected an HTTP method, found an empty value")
	}
	for i, h := range written.Headers {
		m.Headers = c.addValueMatch(index(at+".headers", i), m.Headers, strings.ToLower(string(h.Name)), h.Value, (*string)(h.Type))
	}
	for i, q := range written.QueryParams {
		m.Query = c.addValueMatch(index(at+".queryParams", i), m.Query, string(q.Name), q.Value, (*string)(q.Type))
	}
	return m
}

func (c *converter) grpcMatch(at string, written gateway.GRPCRouteMatch) (m traffic.Match) {
	if method := written.Method; method != nil {
		m.GRPCService, m.GRPCMethod = valueOr(method.Service, ""), valueOr(method.Method, "")
		if m.GRPCRegex = c.isRegex(at+".method.type", (*string)(method.Type)); m.GRPCRegex {
			m.GRPCService, m.GRPCMethod = withoutAnchors(m.GRPCService), withoutAnchors(m.GRPCMethod)
		} else if len(m.GRPCService) > 1 {
			m.GRPCService = strings.TrimPrefix(m.GRPCService, ".") // as in a fully qualified protobuf name
		}
		if m.GRPCService == "" && m.GRPCMethod == "" {
			c.fail(at+".method", "expected service, method or both")
		}
	}
	for i, h := range written.Headers {
		m.Headers = c.addValueMatch(index(at+".headers", i), m.Headers, strings.ToLower(string(h.Name)), h.Value, (*string)(h.Type))
	}
	return m
}

// withoutAnchors removes a leading ^ and a trailing $. The expression becomes part of one for the
// whole path, in which they would never match.
func withoutAnchors(expression string) string {
	inner := strings.TrimPrefix(expression, "^")
	if !strings.HasSuffix(inner, `\$`) {
		inner = strings.TrimSuffix(inner, "$")
	}
	return cmp.Or(inner, expression)
}

func (c *converter) isRegex(at string, matchType *string) bool {
	kind := valueOr(matchType, "Exact")
	if kind != "Exact" && kind != "RegularExpression" {
		c.fail(at, "expected Exact or RegularExpression, found %.100q", kind)
	}
	return kind == "RegularExpression"
}

// addValueMatch keeps only the first condition on each name, as the Gateway API prescribes.
func (c *converter) addValueMatch(at string, matches []traffic.ValueMatch, name, value string, matchType *string) []traffic.ValueMatch {
	const most = 64 // far more than is valid, and bounds the search
	if slices.ContainsFunc(matches[:min(len(matches), most)], func(m traffic.ValueMatch) bool { return m.Name == name }) {
		c.warn(at, "ignored, because only the first condition on %.100q counts", name)
		return matches
	}
	return append(matches, traffic.ValueMatch{Name: name, Value: value, Regex: c.isRegex(at+".type", matchType)})
}

func (c *converter) timeouts(at string, written *gateway.HTTPRouteTimeouts) *traffic.Timeouts {
	if written == nil {
		return nil
	}
	t := traffic.Timeouts{Request: c.duration(at+".request", written.Request), BackendRequest: c.duration(at+".backendRequest", written.BackendRequest)}
	if t.Request == nil && t.BackendRequest == nil {
		return nil
	}
	return &t
}

func (c *converter) retry(at string, written *gateway.HTTPRouteRetry) *traffic.Retry {
	if written == nil {
		return nil
	}
	r := &traffic.Retry{Backoff: c.duration(at+".backoff", written.Backoff)}
	if r.Backoff != nil && *r.Backoff == 0 {
		*r.Backoff = traffic.Duration(time.Millisecond) // the shortest that clients accept
	}
	if written.Attempts != nil {
		r.Attempts = new(c.number(at+".attempts", *written.Attempts, 0, math.MaxInt32))
	}
	if written.Codes != nil {
		r.Codes = []uint32{} // an empty list replaces the codes of a policy
	}
	for i, code := range written.Codes {
		r.Codes = append(r.Codes, c.number(index(at+".codes", i), int(code), 400, 599))
	}
	return r
}

var durationSyntax = regexp.MustCompile(`^([0-9]{1,5}(h|m|s|ms)){1,4}$`)

// duration treats an empty value as absent. Flagger writes one if its canary has no timeout.
func (c *converter) duration(at string, written *gateway.Duration) *traffic.Duration {
	text := string(valueOr(written, ""))
	if text == "" {
		return nil
	}
	d, err := time.ParseDuration(text)
	if err != nil || !durationSyntax.MatchString(text) {
		c.fail(at, "expected a duration in whole h, m, s and ms, such as 500ms or 1m30s, found %.100q", text)
		return nil
	}
	return new(traffic.Duration(d))
}
