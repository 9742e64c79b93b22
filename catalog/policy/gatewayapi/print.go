package gatewayapi

import (
	"cmp"
	"strconv"
	"strings"
	"time"

	gateway "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/internal/lists"
)

// optional returns nil for the zero value.
func optional[T comparable](value T) *T {
	var zero T
	if value == zero {
		return nil
	}
	return &value
}

func texts[T ~string](list []T) []string {
	return lists.Map(list, func(t T) string { return string(t) })
}

func typed[T ~string](list []string) []T { return lists.Map(list, func(s string) T { return T(s) }) }

// printer converts the stored routes of a namespace back. It leaves out most defaults.
type printer struct{ namespace string }

// HTTPRouteSpec returns a spec that [HTTPRoute] converts to the given route.
func HTTPRouteSpec(namespace string, route *traffic.Route) gateway.HTTPRouteSpec {
	p := printer{namespace}
	return gateway.HTTPRouteSpec{
		CommonRouteSpec: gateway.CommonRouteSpec{ParentRefs: ParentRefs(namespace, route)},
		Hostnames:       typed[gateway.Hostname](route.Hostnames),
		Rules: lists.Map(route.Rules, func(r traffic.RouteRule) gateway.HTTPRouteRule {
			rule := gateway.HTTPRouteRule{
				Name: optional(gateway.SectionName(r.Name)), Matches: lists.Map(r.Matches, printHTTPMatch), Filters: p.filters(r.Filters),
				BackendRefs: lists.Map(r.Backends, func(b traffic.Backend) gateway.HTTPBackendRef {
					return gateway.HTTPBackendRef{BackendRef: p.backend(b), Filters: p.filters(b.Filters)}
				}),
			}
			if t := r.Timeouts; t != nil {
				rule.Timeouts = &gateway.HTTPRouteTimeouts{Request: printDuration(t.Request), BackendRequest: printDuration(t.BackendRequest)}
			}
			if r.CORS != nil {
				rule.Filters = append(rule.Filters, printCORS(r.CORS))
			}
			if r.ExternalAuth != nil {
				rule.Filters = append(rule.Filters, printExternalAuth(r.ExternalAuth))
			}
			if r.Retry != nil {
				rule.Retry = printRetry(r.Retry)
			}
			return rule
		}),
	}
}

// HTTPRouteDocument is [HTTPRouteSpec] for encoding. The Gateway API's own type would leave out an empty retry.codes.
func HTTPRouteDocument(namespace string, route *traffic.Route) any {
	type retry struct {
		Codes []uint32 `json:"codes,omitzero"`
		*gateway.HTTPRouteRetry
	}
	type rule struct {
		gateway.HTTPRouteRule
		Retry *retry `json:"retry,omitempty"`
	}
	document := struct {
		gateway.HTTPRouteSpec
		Rules []rule `json:"rules,omitempty"`
	}{HTTPRouteSpec: HTTPRouteSpec(namespace, route)}
	for i, printed := range document.HTTPRouteSpec.Rules {
		document.Rules = append(document.Rules, rule{HTTPRouteRule: printed})
		if printed.Retry != nil {
			document.Rules[i].Retry = &retry{route.Rules[i].Retry.Codes, printed.Retry}
		}
	}
	return document
}

// GRPCRouteSpec returns a spec that [GRPCRoute] converts to the given route.
func GRPCRouteSpec(namespace string, route *traffic.Route) gateway.GRPCRouteSpec {
	p := printer{namespace}
	return gateway.GRPCRouteSpec{
		CommonRouteSpec: gateway.CommonRouteSpec{ParentRefs: ParentRefs(namespace, route)},
		Hostnames:       typed[gateway.Hostname](route.Hostnames),
		Rules: lists.Map(route.Rules, func(r traffic.RouteRule) gateway.GRPCRouteRule {
			return gateway.GRPCRouteRule{
				Name: optional(gateway.SectionName(r.Name)), Matches: lists.Map(r.Matches, printGRPCMatch), Filters: p.grpcFilters(r.Filters),
				BackendRefs: lists.Map(r.Backends, func(b traffic.Backend) gateway.GRPCBackendRef {
					return gateway.GRPCBackendRef{BackendRef: p.backend(b), Filters: p.grpcFilters(b.Filters)}
				}),
			}
		}),
	}
}

// ReferenceGrantSpec returns a spec that [ReferenceGrant] converts to the given grant.
func ReferenceGrantSpec(grant *traffic.Grant) gateway.ReferenceGrantSpec {
	return gateway.ReferenceGrantSpec{
		From: lists.Map(grant.From, func(f traffic.GrantFrom) gateway.ReferenceGrantFrom {
			return gateway.ReferenceGrantFrom{Group: groupOf(f.Kind), Kind: gateway.Kind(f.Kind), Namespace: gateway.Namespace(f.Namespace)}
		}),
		To: lists.Map(grant.To, func(t traffic.GrantTo) gateway.ReferenceGrantTo {
			group, kind := groupAndKind(t.Import)
			return gateway.ReferenceGrantTo{Group: group, Kind: cmp.Or(gateway.Kind(t.Kind), kind), Name: optional(gateway.ObjectName(t.Name))}
		}),
	}
}

// groupOf returns the API group of a kind that a ReferenceGrant can admit.
func groupOf(kind traffic.Kind) gateway.Group {
	if kind == traffic.EdgePolicy {
		return "federator.dev"
	}
	return gateway.GroupName
}

func groupAndKind(isImport bool) (gateway.Group, gateway.Kind) {
	if isImport {
		return importGroup, importKind
	}
	return "", serviceKind
}

// otherNamespace returns nil for the namespace of the route.
func (p printer) otherNamespace(service traffic.Name) *gateway.Namespace {
	if service.Namespace == p.namespace {
		return nil
	}
	return new(gateway.Namespace(service.Namespace))
}

// ParentRefs returns the parents of a stored route in a namespace.
func ParentRefs(namespace string, route *traffic.Route) []gateway.ParentReference {
	p := printer{namespace}
	return append(lists.Map(route.Parents, p.parent), lists.Map(route.Gateways, p.gatewayParent)...)
}

func (p printer) gatewayParent(parent traffic.GatewayParent) gateway.ParentReference {
	ref := gateway.ParentReference{
		Namespace:   p.otherNamespace(parent.Name),
		Name:        gateway.ObjectName(parent.Name.Name),
		SectionName: optional(gateway.SectionName(parent.Listener)),
		Port:        optional(gateway.PortNumber(parent.Port)),
	}
	if parent.Kind != traffic.Gateway {
		ref.Kind = new(gateway.Kind(parent.Kind))
	}
	return ref
}

func printCORS(cors *traffic.CORS) gateway.HTTPRouteFilter {
	return gateway.HTTPRouteFilter{Type: gateway.HTTPRouteFilterCORS, CORS: &gateway.HTTPCORSFilter{
		AllowOrigins:     typed[gateway.CORSOrigin](cors.AllowOrigins),
		AllowMethods:     typed[gateway.HTTPMethodWithWildcard](cors.AllowMethods),
		AllowHeaders:     typed[gateway.HTTPHeaderName](cors.AllowHeaders),
		ExposeHeaders:    typed[gateway.HTTPHeaderName](cors.ExposeHeaders),
		AllowCredentials: optional(cors.AllowCredentials),
		MaxAge:           cors.MaxAgeSeconds,
	}}
}

func (p printer) parent(parent traffic.Parent) gateway.ParentReference {
	group, kind := groupAndKind(parent.Import)
	return gateway.ParentReference{
		Group: &group, Kind: &kind, Namespace: p.otherNamespace(parent.Service), Name: gateway.ObjectName(parent.Service.Name),
		SectionName: optional(gateway.SectionName(parent.PortName)), Port: optional(gateway.PortNumber(parent.Port)),
	}
}

func (p printer) backendObject(b traffic.Backend) gateway.BackendObjectReference {
	ref := gateway.BackendObjectReference{Name: gateway.ObjectName(b.Service.Name), Namespace: p.otherNamespace(b.Service), Port: optional(gateway.PortNumber(b.Port))}
	group, kind := groupAndKind(b.Import)
	if b.Import {
		ref.Group, ref.Kind = &group, &kind
	}
	if group, kind, other := strings.Cut(b.OtherKind, "/"); other {
		ref.Group, ref.Kind = new(gateway.Group(group)), new(gateway.Kind(kind))
	}
	return ref
}

func (p printer) backend(b traffic.Backend) gateway.BackendRef {
	return gateway.BackendRef{BackendObjectReference: p.backendObject(b), Weight: new(int32(b.Weight))}
}

// regexType returns the type of a match, or nil for the default.
func regexType[T ~string](isRegex bool) *T {
	if isRegex {
		return new(T("RegularExpression"))
	}
	return nil
}

func printHTTPMatch(m traffic.Match) gateway.HTTPRouteMatch {
	out := gateway.HTTPRouteMatch{
		Method: optional(gateway.HTTPMethod(m.Method)),
		Headers: lists.Map(m.Headers, func(h traffic.ValueMatch) gateway.HTTPHeaderMatch {
			return gateway.HTTPHeaderMatch{Type: regexType[gateway.HeaderMatchType](h.Regex), Name: gateway.HTTPHeaderName(h.Name), Value: h.Value}
		}),
		QueryParams: lists.Map(m.Query, func(q traffic.ValueMatch) gateway.HTTPQueryParamMatch {
			return gateway.HTTPQueryParamMatch{Type: regexType[gateway.QueryParamMatchType](q.Regex), Name: gateway.HTTPHeaderName(q.Name), Value: q.Value}
		}),
	}
	if m.Path != "" || m.All() {
		out.Path = &gateway.HTTPPathMatch{
			Type:  new(cmp.Or(gateway.PathMatchType(m.PathType), gateway.PathMatchPathPrefix)),
			Value: new(cmp.Or(m.WrittenPath(), "/")),
		}
	}
	return out
}

func printGRPCMatch(m traffic.Match) gateway.GRPCRouteMatch {
	out := gateway.GRPCRouteMatch{Headers: lists.Map(m.Headers, func(h traffic.ValueMatch) gateway.GRPCHeaderMatch {
		return gateway.GRPCHeaderMatch{Type: regexType[gateway.GRPCHeaderMatchType](h.Regex), Name: gateway.GRPCHeaderName(h.Name), Value: h.Value}
	})}
	if m.GRPCService != "" || m.GRPCMethod != "" {
		out.Method = &gateway.GRPCMethodMatch{Type: regexType[gateway.GRPCMethodMatchType](m.GRPCRegex), Service: optional(m.GRPCService), Method: optional(m.GRPCMethod)}
	}
	return out
}

func (p printer) filters(f traffic.Filters) (out []gateway.HTTPRouteFilter) {
	if h := f.RequestHeaders; h != nil {
		out = append(out, gateway.HTTPRouteFilter{Type: gateway.HTTPRouteFilterRequestHeaderModifier, RequestHeaderModifier: printHeaderChanges(h)})
	}
	if h := f.ResponseHeaders; h != nil {
		out = append(out, gateway.HTTPRouteFilter{Type: gateway.HTTPRouteFilterResponseHeaderModifier, ResponseHeaderModifier: printHeaderChanges(h)})
	}
	if r := f.Rewrite; r != nil {
		out = append(out, gateway.HTTPRouteFilter{Type: gateway.HTTPRouteFilterURLRewrite, URLRewrite: &gateway.HTTPURLRewriteFilter{
			Hostname: optional(gateway.PreciseHostname(r.Hostname)), Path: printPath(r),
		}})
	}
	if r := f.Redirect; r != nil {
		out = append(out, gateway.HTTPRouteFilter{Type: gateway.HTTPRouteFilterRequestRedirect, RequestRedirect: &gateway.HTTPRequestRedirectFilter{
			Scheme: optional(r.Scheme), Hostname: optional(gateway.PreciseHostname(r.Hostname)), Path: printPath(&r.Rewrite),
			Port: optional(gateway.PortNumber(r.Port)), StatusCode: new(r.StatusCode),
		}})
	}
	for _, m := range f.Mirrors {
		mirror := &gateway.HTTPRequestMirrorFilter{BackendRef: p.backendObject(m.Backend)}
		if m.PerMillion%(million/100) == 0 {
			mirror.Percent = new(int32(m.PerMillion / (million / 100)))
		} else {
			mirror.Fraction = &gateway.Fraction{Numerator: int32(m.PerMillion), Denominator: new(int32(million))}
		}
		out = append(out, gateway.HTTPRouteFilter{Type: gateway.HTTPRouteFilterRequestMirror, RequestMirror: mirror})
	}
	return out
}

func (p printer) grpcFilters(filters traffic.Filters) []gateway.GRPCRouteFilter {
	return lists.Map(p.filters(filters), func(f gateway.HTTPRouteFilter) gateway.GRPCRouteFilter {
		return gateway.GRPCRouteFilter{
			Type: gateway.GRPCRouteFilterType(f.Type), RequestHeaderModifier: f.RequestHeaderModifier,
			ResponseHeaderModifier: f.ResponseHeaderModifier, RequestMirror: f.RequestMirror,
		}
	})
}

func printHeaderChanges(h *traffic.HeaderChanges) *gateway.HTTPHeaderFilter {
	header := func(h traffic.Header) gateway.HTTPHeader {
		return gateway.HTTPHeader{Name: gateway.HTTPHeaderName(h.Name), Value: h.Value}
	}
	return &gateway.HTTPHeaderFilter{Set: lists.Map(h.Set, header), Add: lists.Map(h.Add, header), Remove: h.Remove}
}

func printPath(r *traffic.Rewrite) *gateway.HTTPPathModifier {
	switch {
	case r.FullPath != nil:
		return &gateway.HTTPPathModifier{Type: gateway.FullPathHTTPPathModifier, ReplaceFullPath: r.FullPath}
	case r.Prefix != nil:
		return &gateway.HTTPPathModifier{Type: gateway.PrefixMatchHTTPPathModifier, ReplacePrefixMatch: r.Prefix}
	}
	return nil
}

func printRetry(r *traffic.Retry) *gateway.HTTPRouteRetry {
	out := &gateway.HTTPRouteRetry{
		Codes:   lists.Map(r.Codes, func(code uint32) gateway.HTTPRouteRetryStatusCode { return gateway.HTTPRouteRetryStatusCode(code) }),
		Backoff: printDuration(r.Backoff),
	}
	if r.Codes != nil && out.Codes == nil {
		out.Codes = []gateway.HTTPRouteRetryStatusCode{}
	}
	if r.Attempts != nil {
		out.Attempts = new(int(*r.Attempts))
	}
	return out
}

// printDuration uses the Gateway API's syntax, which has no fractions.
func printDuration(d *traffic.Duration) *gateway.Duration {
	if d == nil {
		return nil
	}
	text := ""
	rest := time.Duration(*d)
	for _, unit := range [...]struct {
		size time.Duration
		name string
	}{{time.Hour, "h"}, {time.Minute, "m"}, {time.Second, "s"}, {time.Millisecond, "ms"}} {
		if rest >= unit.size {
			text = text + strconv.FormatInt(int64(rest/unit.size), 10) + unit.name
			rest = rest % unit.size
		}
	}
	return new(gateway.Duration(cmp.Or(text, "0s")))
}
