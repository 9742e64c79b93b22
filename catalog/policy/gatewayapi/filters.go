package gatewayapi

import (
	"cmp"
	"math"
	"regexp"
	"slices"
	"strings"

	gateway "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/internal/lists"
)

const (
	million    = 1_000_000
	maxFilters = 16
)

// What nginx and Envoy would replace in a path or in the value of a header.
var (
	captureGroup  = regexp.MustCompile(`\$[0-9]`)
	proxyVariable = regexp.MustCompile(`\$(uri|args|host|scheme|(request|remote|server|http|proxy|ssl)_\w+)\b|%[A-Z_]{3,}(\(.*\))?%`)
)

// asHTTPFilters converts the filters of a GRPCRoute, which are a subset of those of an HTTPRoute.
func asHTTPFilters(filters []gateway.GRPCRouteFilter) (out []gateway.HTTPRouteFilter) {
	for _, f := range filters {
		out = append(out, gateway.HTTPRouteFilter{
			Type: gateway.HTTPRouteFilterType(f.Type), RequestHeaderModifier: f.RequestHeaderModifier, ResponseHeaderModifier: f.ResponseHeaderModifier,
			RequestMirror: f.RequestMirror, ExtensionRef: f.ExtensionRef,
		})
	}
	return out
}

// hasItsField checks that a filter has the field that its type requires, and no other.
func (c *converter) hasItsField(at string, f *gateway.HTTPRouteFilter) bool {
	before := len(c.Errors)
	var types []string
	for _, known := range [...]struct {
		filterType gateway.HTTPRouteFilterType
		field      string
		isSet      bool
	}{
		{gateway.HTTPRouteFilterRequestHeaderModifier, "requestHeaderModifier", f.RequestHeaderModifier != nil},
		{gateway.HTTPRouteFilterResponseHeaderModifier, "responseHeaderModifier", f.ResponseHeaderModifier != nil},
		{gateway.HTTPRouteFilterRequestMirror, "requestMirror", f.RequestMirror != nil},
		{gateway.HTTPRouteFilterRequestRedirect, "requestRedirect", f.RequestRedirect != nil},
		{gateway.HTTPRouteFilterURLRewrite, "urlRewrite", f.URLRewrite != nil},
		{gateway.HTTPRouteFilterCORS, "cors", f.CORS != nil},
		{gateway.HTTPRouteFilterExternalAuth, "externalAuth", f.ExternalAuth != nil},
		{gateway.HTTPRouteFilterExtensionRef, "extensionRef", f.ExtensionRef != nil},
	} {
		types = append(types, string(known.filterType))
		if isType := known.filterType == f.Type; isType && !known.isSet {
			c.fail(at, "a filter of type %s requires the field %s", f.Type, known.field)
		} else if !isType && known.isSet {
			c.fail(at+"."+known.field, "requires type %s, found %.100q", known.filterType, f.Type)
		}
	}
	if len(c.Errors) == before && !slices.Contains(types, string(f.Type)) {
		const supported = 5
		c.fail(at+".type", "expected one of %s, found %.100q", strings.Join(types[:supported], ", "), f.Type)
	}
	return len(c.Errors) == before
}

// filters returns a rule that has only filters.
func (c *converter) filters(at string, written []gateway.HTTPRouteFilter) (rule traffic.RouteRule) {
	out := &rule.Filters
	if len(written) > maxFilters {
		c.fail(at, "expected at most %d entries, found %d", maxFilters, len(written))
		return rule
	}
	seen := map[gateway.HTTPRouteFilterType]bool{}
	for i := range written {
		f := &written[i]
		at := index(at, i)
		if !c.hasItsField(at, f) {
			continue
		}
		if seen[f.Type] && f.RequestMirror == nil {
			c.fail(at, "a filter of type %s cannot be repeated; combine the two", f.Type)
		}
		switch seen[f.Type] = true; f.Type {
		case gateway.HTTPRouteFilterRequestHeaderModifier:
			out.RequestHeaders = c.headerChanges(at+".requestHeaderModifier", c.withoutConnection(at, *f.RequestHeaderModifier))
		case gateway.HTTPRouteFilterResponseHeaderModifier:
			out.ResponseHeaders = c.headerChanges(at+".responseHeaderModifier", f.ResponseHeaderModifier)
		case gateway.HTTPRouteFilterRequestMirror:
			out.Mirrors = append(out.Mirrors, c.mirror(at+".requestMirror", f.RequestMirror))
		case gateway.HTTPRouteFilterRequestRedirect:
			r := f.RequestRedirect
			out.Redirect = &traffic.Redirect{
				Rewrite: c.rewrite(at+".requestRedirect", r.Hostname, r.Path), Scheme: valueOr(r.Scheme, ""),
				Port: c.port(at+".requestRedirect.port", r.Port), StatusCode: valueOr(r.StatusCode, 302),
			}
		case gateway.HTTPRouteFilterURLRewrite:
			out.Rewrite = new(c.rewrite(at+".urlRewrite", f.URLRewrite.Hostname, f.URLRewrite.Path))
		case gateway.HTTPRouteFilterCORS: // leaving it out allows nothing, and Flagger adds it for Gateways
			if c.forGateways {
				rule.CORS = convertCORS(f.CORS)
			} else {
				c.warn(at, "ignored, because only a Gateway answers CORS requests")
			}
		case gateway.HTTPRouteFilterExternalAuth:
			if c.onlyForGateways() {
				rule.SetExternalAuth(c.externalAuth(at+".externalAuth", f.ExternalAuth))
			} else {
				c.fail(at, "ExternalAuth requires that all parents are Gateways, and without this filter the rule may be public; "+
					"protect the service with an AccessPolicy, and give the Gateways a route of their own")
			}
		default: // it may authorize requests, so it must not be skipped
			c.fail(at, "filters of type %s are not supported, and without this one the rule may be public; first protect the rule "+
				"with an EdgePolicy or an AccessPolicy, or send its requests to a proxy that checks them", f.Type)
		}
	}
	return rule
}

// withoutConnection drops the header Connection, which ingress2gateway sets for WebSockets and keep-alive.
func (c *converter) withoutConnection(at string, written gateway.HTTPHeaderFilter) *gateway.HTTPHeaderFilter {
	isConnection := func(h gateway.HTTPHeader) bool { return strings.EqualFold(string(h.Name), "connection") }
	if i := slices.IndexFunc(written.Set, isConnection); i >= 0 && c.onlyForGateways() {
		c.warn(index(at+".requestHeaderModifier.set", i), "ignored, because a gateway keeps connections open and upgrades them by itself")
		written.Set = slices.DeleteFunc(slices.Clone(written.Set), isConnection)
	}
	return &written
}

// headerChanges returns nil for a filter that changes nothing.
func (c *converter) headerChanges(at string, written *gateway.HTTPHeaderFilter) *traffic.HeaderChanges {
	h := &traffic.HeaderChanges{Set: c.headers(at+".set", written.Set), Add: c.headers(at+".add", written.Add)}
	h.Remove = lists.Map(written.Remove, strings.ToLower)
	if len(h.Set)+len(h.Add)+len(h.Remove) == 0 {
		return nil
	}
	return h
}

// headers keeps only the first entry of each name, as the Gateway API prescribes.
func (c *converter) headers(at string, written []gateway.HTTPHeader) (out []traffic.Header) {
	seen := map[string]bool{}
	for i, h := range written {
		name := strings.ToLower(string(h.Name))
		if seen[name] {
			c.warn(index(at, i), "ignored, because only the first entry for %.100q counts", name)
			continue
		}
		seen[name] = true
		out = append(out, traffic.Header{Name: name, Value: h.Value})
		if variable := proxyVariable.FindString(h.Value); variable != "" {
			c.warn(index(at, i)+".value", "%s is sent as it is written, because values have no variables", variable)
		}
	}
	return out
}

func (c *converter) mirror(at string, written *gateway.HTTPRequestMirrorFilter) traffic.Mirror {
	m := traffic.Mirror{Backend: c.backendObject(at+".backendRef", written.BackendRef), PerMillion: million}
	switch f := written.Fraction; {
	case written.Percent != nil && f != nil:
		c.fail(at, "expected percent or fraction, found both")
	case written.Percent != nil:
		m.PerMillion = c.number(at+".percent", int(*written.Percent), 0, 100) * (million / 100)
	case f != nil:
		denominator := c.number(at+".fraction.denominator", int(valueOr(f.Denominator, 100)), 1, math.MaxInt32)
		numerator := c.number(at+".fraction.numerator", int(f.Numerator), 0, int(denominator))
		if m.PerMillion = uint32(uint64(numerator) * million / uint64(denominator)); numerator > 0 && m.PerMillion == 0 {
			c.fail(at+".fraction", "expected at least one request in a million")
		}
	}
	return m
}

func (c *converter) rewrite(at string, hostname *gateway.PreciseHostname, path *gateway.HTTPPathModifier) traffic.Rewrite {
	r := traffic.Rewrite{Hostname: string(valueOr(hostname, ""))}
	switch {
	case path == nil:
	case path.Type == gateway.FullPathHTTPPathModifier && path.ReplaceFullPath != nil && path.ReplacePrefixMatch == nil:
		r.FullPath = new(*path.ReplaceFullPath)
	case path.Type == gateway.PrefixMatchHTTPPathModifier && path.ReplacePrefixMatch != nil && path.ReplaceFullPath == nil:
		r.Prefix = new(*path.ReplacePrefixMatch)
	default:
		c.fail(at+".path", "expected type ReplaceFullPath with replaceFullPath, or type ReplacePrefixMatch with replacePrefixMatch")
	}
	written := valueOr(cmp.Or(r.FullPath, r.Prefix), "")
	if variable := cmp.Or(captureGroup.FindString(written), proxyVariable.FindString(written)); variable != "" {
		c.warn(at+".path", "%s is sent as it is written, because paths have no capture groups or variables; "+
			"to keep the rest of a path, match a PathPrefix and use ReplacePrefixMatch", variable)
	}
	return r
}
