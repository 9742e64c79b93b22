package traffic

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/federator/federator/internal/lazyregexp"
)

// The limits of a route. The counts are those of the Gateway API's CRDs.
const (
	// MaxRouteBytes limits a route's JSON, so that it fits into a replicated object.
	MaxRouteBytes = 60 << 10
	// MaxWeight limits the weight of a backend.
	MaxWeight = 1_000_000

	maxRouteParents   = 32
	maxRouteList      = 16
	maxMatchesPerRule = 64
	maxRouteMatches   = 128
	maxRoutePath      = 1024
	maxRouteValue     = 4096
)

var (
	routeLabel       = lazyregexp.New(`^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$`)
	routeSubdomain   = lazyregexp.New(`^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$`)
	routePath        = lazyregexp.New(`^/([-A-Za-z0-9/._~!$&'()*+,;=:@]|%[0-9a-fA-F]{2})*$`)
	routeHeaderValue = lazyregexp.New(`^[!-~]([\t -~]*[!-~])?$`)
	routeGRPCService = lazyregexp.New(`^[A-Za-z_]\w*(\.[A-Za-z_]\w*)*$`)
	routeGRPCMethod  = lazyregexp.New(`^[A-Za-z_]\w*$`)
)

// FieldErrorf returns an error about a field of a spec, which is written like "rules[0].name". Its
// method FieldPath lets the reader of a file find the line.
func FieldErrorf(field, format string, args ...any) error {
	return &policyError{field, fmt.Errorf(format, args...)}
}

// IsSubdomain reports whether a name is a DNS name in lower case, as Kubernetes requires of objects.
func IsSubdomain(name string) bool { return len(name) <= 253 && routeSubdomain.MatchString(name) }

// routeChecker collects the errors of a route. Fields have the names of the Gateway API.
type routeChecker struct {
	policyErrors
	kind Kind
	// onlyForGateways is true if no client of a service gets the route.
	onlyForGateways bool
}

// Validate returns everything that is wrong with a route of a kind. Every reader calls it, so
// that no client receives a route that it would reject.
func (r *Route) Validate(kind Kind) []error {
	c := &routeChecker{kind: kind, onlyForGateways: r.onlyForGateways()}
	if data, err := json.Marshal(r); err != nil || len(data) > MaxRouteBytes {
		c.add("rules", "the route has %d bytes as JSON, and the limit is %d; divide its rules among several routes", len(data), MaxRouteBytes)
		return c.policyErrors
	}
	if c.count("parentRefs", len(r.Parents)+len(r.Gateways), 1, maxRouteParents) {
		c.gateways(r)
		for i, p := range r.Parents {
			c.service(indexed("parentRefs", i), p.Service)
			if p.PortName != "" {
				c.text(indexed("parentRefs", i)+".sectionName", p.PortName, routeLabel, "the name of a port")
			}
		}
	}
	if !c.count("rules", len(r.Rules), 1, maxRouteList) {
		return c.policyErrors
	}
	matches := 0
	for i := range r.Rules {
		rule := &r.Rules[i]
		at := indexed("rules", i)
		matches += max(1, len(rule.Matches))
		if rule.Name != "" && slices.ContainsFunc(r.Rules[:i], func(earlier RouteRule) bool { return earlier.Name == rule.Name }) {
			c.add(at+".name", "another rule is already named %.100q", rule.Name)
		}
		c.rule(at, rule)
	}
	if matches > maxRouteMatches {
		c.add("rules", "expected at most %d matches in all rules together, found %d", maxRouteMatches, matches)
	}
	return c.policyErrors
}

// count checks the length of a list, and reports whether it is allowed.
func (c *routeChecker) count(at string, n, least, most int) bool {
	switch {
	case n < least:
		c.add(at, "expected at least one entry, found none")
	case n > most:
		c.add(at, "expected at most %d entries, found %d", most, n)
	default:
		return true
	}
	return false
}

// length checks the size of a value, and reports whether it is allowed.
func (c *routeChecker) length(at, value string, most int) bool {
	if len(value) > most {
		c.add(at, "expected at most %d bytes, found %d", most, len(value))
	}
	return len(value) <= most
}

func (c *routeChecker) service(at string, name Name) {
	c.text(at+".name", name.Name, routeLabel, "the name of a service, without its namespace")
	c.text(at+".namespace", name.Namespace, routeLabel, "the name of a namespace")
}

func (c *routeChecker) rule(at string, rule *RouteRule) {
	if rule.Name != "" && !IsSubdomain(rule.Name) {
		c.add(at+".name", "expected a name of lower-case letters, digits, '-' and '.', found %.100q", rule.Name)
	}
	if c.count(at+".matches", len(rule.Matches), 0, maxMatchesPerRule) {
		for i := range rule.Matches {
			c.match(indexed(at+".matches", i), &rule.Matches[i])
		}
	}
	c.filters(at+".filters", &rule.Filters, rule.Matches)
	c.cors(at+".filters.cors", rule.CORS)
	c.externalAuth(at+".filters.externalAuth", rule)
	if rule.Filters.Redirect != nil && len(rule.Backends) > 0 {
		c.add(at+".backendRefs", "a rule that redirects forwards nothing; remove its backendRefs or its RequestRedirect filter")
	}
	if c.count(at+".backendRefs", len(rule.Backends), 0, maxRouteList) {
		for i := range rule.Backends {
			c.backend(indexed(at+".backendRefs", i), &rule.Backends[i], rule.Matches)
		}
	}
	if c.kind == GRPCRoute && (rule.Timeouts != nil || rule.Retry != nil) {
		c.add(at, "a GRPCRoute has no timeouts or retries; set them in a TrafficPolicy")
	}
	var shared policyErrors
	shared.timeouts(rule.Timeouts)
	shared.retry(rule.Retry)
	for _, err := range shared {
		field, reason, _ := strings.Cut(err.Error(), ": ")
		c.add(at+"."+field, "%s", reason)
	}
	if r := rule.Retry; r != nil && (len(r.GRPCCodes) > 0 || r.MaxBackoff != nil || r.Budget != nil) {
		c.add(at+".retry", "a route has only attempts, codes and backoff; set the other fields in a TrafficPolicy")
	}
}

func (c *routeChecker) backend(at string, b *Backend, matches []Match) {
	c.backendName(at, b)
	c.number(at+".weight", &b.Weight, 0, MaxWeight)
	c.filters(at+".filters", &b.Filters, matches)
}

func (c *routeChecker) backendName(at string, b *Backend) {
	if b.OtherKind == "" {
		c.service(at, b.Service)
		return
	}
	c.length(at+".kind", b.OtherKind, maxRoutePath)
	c.text(at+".namespace", b.Service.Namespace, routeLabel, "the name of a namespace")
	if !IsSubdomain(b.Service.Name) {
		c.add(at+".name", "expected the name of an object, found %.100q", b.Service.Name)
	}
}

func (c *routeChecker) match(at string, m *Match) {
	switch {
	case c.kind == GRPCRoute && (m.Path != "" || m.PathType != PathPrefix || m.Method != "" || len(m.Query) > 0):
		c.add(at, "a GRPCRoute matches only gRPC methods and headers")
	case c.kind == GRPCRoute:
		c.grpcName(at+".method.service", m.GRPCService, m.GRPCRegex, routeGRPCService, "a gRPC service such as shop.v1.Checkout")
		c.grpcName(at+".method.method", m.GRPCMethod, m.GRPCRegex, routeGRPCMethod, "a gRPC method such as Pay")
	case m.GRPCService != "" || m.GRPCMethod != "" || m.GRPCRegex:
		c.add(at, "an HTTPRoute cannot match gRPC methods; match the path /SERVICE/METHOD")
	default:
		c.pathMatch(at+".path", m)
	}
	if methods := HTTPMethods(); m.Method != "" && !slices.Contains(methods, m.Method) {
		c.add(at+".method", "expected one of %s, found %.100q", strings.Join(methods, ", "), m.Method)
	}
	if c.count(at+".headers", len(m.Headers), 0, maxRouteList) {
		for i, h := range m.Headers {
			c.headerMatch(indexed(at+".headers", i), h)
		}
	}
	if c.count(at+".queryParams", len(m.Query), 0, maxRouteList) {
		for i, q := range m.Query {
			c.text(indexed(at+".queryParams", i)+".name", q.Name, policyToken, "the name of a query parameter")
			c.queryValue(indexed(at+".queryParams", i)+".value", q)
		}
	}
}

// HTTPMethods returns the methods that a route can match.
func HTTPMethods() []string {
	return []string{"GET", "HEAD", "POST", "PUT", "DELETE", "CONNECT", "OPTIONS", "TRACE", "PATCH"}
}

func (c *routeChecker) pathMatch(at string, m *Match) {
	if m.Written != "" && len(m.Path) > maxRegexBytes {
		c.add(at+".value", "the regular expression %.100q is too long, because with (?i) each letter counts as four bytes", m.Written)
		return
	}
	if expanded, _ := ExpandAnyCase(m.Written); m.Written != "" && (expanded != m.Path || m.PathType != PathRegex) {
		c.add(at+".value", "the stored form of the regular expression is inconsistent; apply the route again")
	}
	switch m.PathType {
	case PathRegex:
		c.regex(at+".value", m.Path)
	case PathPrefix, PathExact:
		if m.PathType == PathPrefix && m.Path == "" {
			return
		}
		c.path(at+".value", m.Path)
		for _, part := range [...]string{"//", "/./", "/../", "%2f"} {
			if segments := strings.ToLower(m.Path); strings.Contains(segments, part) || part[1] == '.' && strings.Contains(segments+"/", part) {
				c.add(at+".value", "expected a normalized path without //, /./, /../ or %%2F, found %.100q", m.Path)
				return
			}
		}
		if m.PathType == PathPrefix && strings.HasSuffix(m.Path, "/") {
			c.add(at+".value", "expected a prefix without a trailing slash, found %.100q", m.Path)
		}
	default:
		c.add(at+".type", "expected Exact, PathPrefix or RegularExpression, found %.100q", m.PathType)
	}
}

func (c *routeChecker) path(at, path string) {
	if c.length(at, path, maxRoutePath) {
		c.text(at, path, routePath, "a path that starts with '/', without a query and with special characters percent-encoded")
	}
}

func (c *routeChecker) grpcName(at, name string, isRegex bool, pattern lazyregexp.Regexp, expected string) {
	switch {
	case name == "" || !c.length(at, name, maxRoutePath):
	case !isRegex:
		c.text(at, name, pattern, expected)
	case c.regex(at, name) && hasAnchor(name):
		c.add(at, "remove ^ and $ from %.100q; the expression always has to match the whole name", name)
	}
}

func (c *routeChecker) headerMatch(at string, h ValueMatch) {
	c.headerName(at+".name", h.Name)
	if c.kind == GRPCRoute && strings.HasSuffix(h.Name, "-bin") {
		c.add(at+".name", "gRPC clients cannot match the binary header %.100q; use a text header", h.Name)
	}
	c.matchValue(at+".value", h, maxRouteValue)
}

func (c *routeChecker) headerName(at, name string) {
	if !policyToken.MatchString(name) || name != strings.ToLower(name) {
		c.add(at, "expected the name of an HTTP header, found %.100q", name)
	}
}

func (c *routeChecker) matchValue(at string, m ValueMatch, most int) {
	if m.Regex {
		c.regex(at, m.Value)
	} else {
		c.value(at, m.Value, most)
	}
}

func (c *routeChecker) value(at, value string, most int) {
	if c.length(at, value, most) {
		c.text(at, value, routeHeaderValue, "printable ASCII text that does not start or end with a space")
	}
}

// regex checks a regular expression, and reports whether it is allowed.
func (c *routeChecker) regex(at, expression string) bool {
	err := ValidateRegex(expression)
	if err != nil {
		c.add(at, "%v", err)
	}
	return err == nil
}

// Validate returns everything that is wrong with a grant.
func (g *Grant) Validate() []error {
	var c routeChecker
	if c.count("from", len(g.From), 1, maxRouteList) {
		for i, from := range g.From {
			if !from.Kind.CanBeGranted() {
				c.add(indexed("from", i)+".kind", "expected a kind of route, Gateway, ListenerSet or EdgePolicy, found %.100q", from.Kind)
			}
			c.text(indexed("from", i)+".namespace", from.Namespace, routeLabel, "the name of a namespace")
		}
	}
	if c.count("to", len(g.To), 1, maxRouteList) {
		for i, to := range g.To {
			switch {
			case to.Kind != "":
				c.grantedObject(indexed("to", i), to)
			case to.Name != "":
				c.text(indexed("to", i)+".name", to.Name, routeLabel, "the name of a service, without its namespace")
			}
		}
	}
	return c.policyErrors
}
