package traffic

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"net/netip"
	"reflect"
	"slices"
	"strings"

	"github.com/federator/federator/internal/lazyregexp"
)

// This file has the parts of routes and grants that only ingress gateways read.

const (
	// MaxRouteRules and MaxRouteMatches limit one route.
	MaxRouteRules   = maxRouteList
	MaxRouteMatches = maxRouteMatches

	maxCORSList = 64
)

// EdgePolicy is the kind of package edgepolicy. A ReferenceGrant lets such a policy use an authorization server.
const EdgePolicy Kind = "EdgePolicy"

var corsOrigin = lazyregexp.New(`^(\*|https?://((\*\.)?([a-zA-Z0-9-]+\.)*[a-zA-Z0-9-]+|\*)(:[0-9]{1,5})?)$`)

var hostAndPort = lazyregexp.New(`^\w[-\w.]{0,252}(:[0-9]{1,5})?$`)

// String returns a name such as "gateway/edge/public:https".
func (p GatewayParent) String() string {
	name := p.Kind.StoredAs() + "/" + p.Name.String()
	switch {
	case p.Listener != "":
		return name + ":" + p.Listener
	case p.Port != 0:
		return fmt.Sprint(name, ":", p.Port)
	}
	return name
}

func (r *Route) onlyForGateways() bool { return len(r.Parents) == 0 && len(r.Gateways) > 0 }

// IsHostname reports whether a name is a DNS name in lower case, which may start with "*.", and not an IP address.
func IsHostname(name string) bool {
	_, err := netip.ParseAddr(name)
	return err != nil && len(name) <= 253 && IsSubdomain(strings.TrimPrefix(name, "*."))
}

// IsLabel reports whether a name can be that of a namespace or a service.
func IsLabel(name string) bool { return routeLabel.MatchString(name) }

// CanBeGranted reports whether a ReferenceGrant can admit the objects of a kind.
func (k Kind) CanBeGranted() bool {
	return slices.Contains([]Kind{HTTPRoute, GRPCRoute, TLSRoute, TCPRoute, Gateway, ListenerSet, EdgePolicy}, k)
}

// ConcernsGateways reports whether a replicated object is an operator's route or grant with a field that came with
// [raftprotocol.Ingress].
func ConcernsGateways(storedAs string, spec []byte) bool {
	switch storedAs {
	case "httproute", "grpcroute":
		var route struct{ Gateways []struct{} }
		// The search spares the routes of services the decoding, because the leader asks for every object.
		return bytes.Contains(spec, []byte(`"gateways"`)) && json.Unmarshal(spec, &route) == nil && len(route.Gateways) > 0
	case "referencegrant":
		var g Grant
		return json.Unmarshal(spec, &g) == nil && g.concernsGateways()
	}
	return false
}

// UsesEdgeExtensions reports whether a replicated route or grant has ExternalAuth, (?i), a change of the header Host, or a
// grant for edge policies.
func UsesEdgeExtensions(spec []byte) bool {
	// The search spares most objects the decoding, because the leader asks for every object.
	mentions := func(text string) bool { return bytes.Contains(spec, []byte(text)) }
	if !slices.ContainsFunc([]string{`"externalAuth"`, `"written"`, `"host"`, `"EdgePolicy"`}, mentions) {
		return false
	}
	var stored struct {
		Rules []RouteRule
		From  []GrantFrom
	}
	setsHost := func(b Backend) bool { return b.Filters.hostHeader() != "" }
	isExtended := func(r RouteRule) bool {
		return r.ExternalAuth != nil || r.Filters.hostHeader() != "" || slices.ContainsFunc(r.Backends, setsHost) ||
			slices.ContainsFunc(r.Matches, func(m Match) bool { return m.Written != "" })
	}
	return json.Unmarshal(spec, &stored) == nil && (slices.ContainsFunc(stored.Rules, isExtended) ||
		slices.ContainsFunc(stored.From, func(from GrantFrom) bool { return from.Kind == EdgePolicy }))
}

func (g *Grant) concernsGateways() bool {
	return slices.ContainsFunc(g.From, func(from GrantFrom) bool { return from.Kind != HTTPRoute && from.Kind != GRPCRoute }) ||
		slices.ContainsFunc(g.To, func(to GrantTo) bool { return to.Kind != "" })
}

// ValidateRule returns everything that is wrong with one rule of a Gateway's route, whose field is at.
func ValidateRule(kind Kind, at string, rule *RouteRule) []error {
	c := &routeChecker{kind: kind, onlyForGateways: true}
	c.rule(at, rule)
	return c.policyErrors
}

// IsValid reports whether a match can be used in a route of a kind.
func (m *Match) IsValid(kind Kind) bool {
	c := &routeChecker{kind: kind}
	c.match("", m)
	return len(c.policyErrors) == 0
}

// Compare orders matches by their precedence.
func (m *Match) Compare(other *Match) int { return bySpecificity(m, other) }

func (c *routeChecker) gateways(r *Route) {
	for i, p := range r.Gateways {
		at := indexed("parentRefs", len(r.Parents)+i)
		if p.Kind != Gateway && p.Kind != ListenerSet {
			c.add(at+".kind", "expected Gateway or ListenerSet, found %.100q", p.Kind)
		}
		c.text(at+".namespace", p.Name.Namespace, routeLabel, "the name of a namespace")
		if !IsSubdomain(p.Name.Name) {
			c.add(at+".name", "expected the name of an object, without its namespace, found %.100q", p.Name.Name)
		}
		if p.Listener != "" && !IsSubdomain(p.Listener) {
			c.add(at+".sectionName", "expected the name of a listener, found %.100q", p.Listener)
		}
	}
	hasCORS := slices.ContainsFunc(r.Rules, func(rule RouteRule) bool { return rule.CORS != nil })
	if len(r.Gateways) == 0 && (hasCORS || len(r.Hostnames) > 0) {
		c.add("parentRefs", "host names and CORS require a Gateway among the parents")
	}
	c.policyErrors = append(c.policyErrors, ValidateHostnames(r.Hostnames, maxRouteList)...)
}

// ValidateHostnames returns everything that is wrong with the host names of a route.
func ValidateHostnames(names []string, most int) []error {
	var c routeChecker
	if c.count("hostnames", len(names), 0, most) {
		for i, name := range names {
			if !IsHostname(name) {
				c.add(indexed("hostnames", i), `expected a host name in lower case, which may start with "*.", found %.100q`, name)
			}
		}
	}
	return c.policyErrors
}

func (c *routeChecker) cors(at string, cors *CORS) {
	if cors == nil {
		return
	}
	if c.kind != HTTPRoute {
		c.add(at, "only an HTTPRoute can answer CORS requests")
	}
	isOrigin := func(origin string) bool { return len(origin) <= 253 && corsOrigin.MatchString(origin) }
	isMethod := func(method string) bool { return method == "*" || slices.Contains(HTTPMethods(), method) }
	c.corsList(at+".allowOrigins", cors.AllowOrigins, isOrigin, "an origin such as https://*.example.com, without a path")
	c.corsList(at+".allowMethods", cors.AllowMethods, isMethod, "an HTTP method in upper case")
	c.corsList(at+".allowHeaders", cors.AllowHeaders, policyToken.MatchString, "the name of an HTTP header")
	c.corsList(at+".exposeHeaders", cors.ExposeHeaders, policyToken.MatchString, "the name of an HTTP header")
	if cors.MaxAgeSeconds < 1 {
		c.add(at+".maxAge", "expected at least 1 second, found %d", cors.MaxAgeSeconds)
	}
}

func (c *routeChecker) corsList(at string, values []string, isValid func(string) bool, expected string) {
	if !c.count(at, len(values), 0, maxCORSList) {
		return
	}
	for i, value := range values {
		if !isValid(value) {
			c.add(indexed(at, i), "expected %s, found %.100q", expected, value)
		}
	}
}

func (c *routeChecker) grantedObject(at string, to GrantTo) {
	if to.Import || to.Kind != Secret && to.Kind != ConfigMap {
		c.add(at+".kind", "expected Service, ServiceImport, Secret or ConfigMap, found %.100q", to.Kind)
	}
	if to.Name != "" && !IsSubdomain(to.Name) {
		c.add(at+".name", "expected the name of an object, found %.100q", to.Name)
	}
}

// MapBackends returns a copy of an action whose backends and mirrors have been passed to change.
func (a Action) MapBackends(change func(*Backend)) Action {
	a.Backends, a.Filters.Mirrors = slices.Clone(a.Backends), slices.Clone(a.Filters.Mirrors)
	for i := range a.Backends {
		a.Backends[i].Filters.Mirrors = slices.Clone(a.Backends[i].Filters.Mirrors)
	}
	for b := range a.everyBackend {
		change(b)
	}
	return a
}

// WithHostRewrites returns a copy of a valid action in which rewrites replace the filters that set the header Host.
// Envoy can change it in no other way.
func (a Action) WithHostRewrites() Action {
	a.Filters = a.Filters.withHostRewrite()
	a.Backends = slices.Clone(a.Backends)
	for i := range a.Backends {
		a.Backends[i].Filters = a.Backends[i].Filters.withHostRewrite()
	}
	return a
}

func isHost(h Header) bool { return h.Name == "host" }

// hostHeader returns the value to which the filters set the header Host of a request, or "".
func (f Filters) hostHeader() string {
	if h := f.RequestHeaders; h != nil {
		if i := slices.IndexFunc(h.Set, isHost); i >= 0 {
			return h.Set[i].Value
		}
	}
	return ""
}

func (f Filters) withHostRewrite() Filters {
	host := f.hostHeader()
	if host == "" {
		return f
	}
	changes := *f.RequestHeaders
	changes.Set = slices.DeleteFunc(slices.Clone(changes.Set), isHost)
	f.RequestHeaders = &changes
	if f.Redirect == nil {
		rewrite := *cmp.Or(f.Rewrite, &Rewrite{})
		rewrite.Hostname = host
		f.Rewrite = &rewrite
	}
	return f
}

// hostHeaderValue checks the header Host that the filters of a Gateway's route set.
func (c *routeChecker) hostHeaderValue(at string, f *Filters) {
	if !hostAndPort.MatchString(f.hostHeader()) {
		c.add(at, "expected a host name with an optional port for the header Host, found %.100q", f.hostHeader())
	}
	if f.Rewrite != nil && f.Rewrite.Hostname != "" {
		c.add(at, "expected the header Host or the hostname of a URLRewrite filter, found both")
	}
}

// RulePolicies applies traffic policies to the rules of a Gateway's route, with the precedence of [Merge]. It returns
// the policy of each rule, and the status of each reference to the route.
func RulePolicies(route Origin, rules []RouteRule, policies []*Object) ([]Effective, []Status) {
	m := merger{attachments: []*attachment{{Object: &Object{Origin: route}}}}
	m.Name = Name{Namespace: route.Namespace}
	m.Objects = slices.SortedFunc(slices.Values(policies), byPrecedence)
	m.Service = &Service{Clusters: []string{route.Cluster}}
	m.Owns = func(_, _ string) bool { return true }
	m.Refuses = func(_, _ string, _ Name) []string { return nil }
	for i, r := range rules {
		m.config.Rules = append(m.config.Rules, Rule{Origin: route, Index: i, Name: r.Name, Action: r.Action})
	}
	m.applyPolicies()
	effective := make([]Effective, len(rules))
	for i := range effective {
		effective[i] = m.config.Rules[i].Policy
	}
	for i := range m.statuses {
		m.statuses[i].Service = Name{}
	}
	return effective, m.statuses
}

// Over returns the policy of a Gateway's rule, with that of a backend for the sections which it leaves open.
func (e Effective) Over(backend Effective) Effective {
	merged := Effective{Settings: backend.Settings, Sources: maps.Clone(backend.Sources)}
	for field, section := range reflect.ValueOf(e.Settings).Fields() {
		name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
		if !section.IsZero() && !backend.Sources[name].Final {
			reflect.ValueOf(&merged.Settings).Elem().FieldByIndex(field.Index).Set(section)
			merged.setSource(name, e.Sources[name])
		}
	}
	return merged
}
