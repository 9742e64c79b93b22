package translate

import (
	"net/http"
	"regexp"
	"strings"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/federator/federator/catalog/policy/traffic"
)

// EnvoyMatch translates a match for Envoy.
func EnvoyMatch(m *traffic.Match) *routev3.RouteMatch {
	out := pathMatch(m)
	if isSegmentPrefix(m) {
		out.PathSpecifier = &routev3.RouteMatch_PathSeparatedPrefix{PathSeparatedPrefix: m.Path}
	}
	if m.Method != "" {
		out.Headers = append(out.Headers, headerMatch(traffic.ValueMatch{Name: ":method", Value: m.Method}))
	}
	for _, h := range m.Headers {
		if h.Name == "host" {
			h.Name = ":authority"
		}
		out.Headers = append(out.Headers, headerMatch(h))
	}
	for _, q := range m.Query {
		q.Value, q.Regex = traffic.QueryPattern(q), true
		out.QueryParameters = append(out.QueryParameters, &routev3.QueryParameterMatcher{
			Name: q.Name, QueryParameterMatchSpecifier: &routev3.QueryParameterMatcher_StringMatch{StringMatch: valueMatch(q)},
		})
	}
	return out
}

// GRPCMatches translates a match into alternatives for gRPC. There are none if no call can match:
// a call is a POST without a query. Such a match must be left out, because Node would ignore a
// condition on the query, and not all languages know the method as a header.
func GRPCMatches(m *traffic.Match) []*routev3.RouteMatch {
	if len(m.Query) > 0 && !traffic.Supports(traffic.GRPC, traffic.FeatureQueryMatch) || m.Method != "" && m.Method != http.MethodPost {
		return nil
	}
	out := []*routev3.RouteMatch{pathMatch(m)}
	if isSegmentPrefix(m) { // gRPC rejects path_separated_prefix
		out = []*routev3.RouteMatch{ExactPath(m.Path), pathPrefix(m.Path + "/")}
	}
	for _, one := range out {
		if !m.All() {
			one.CaseSensitive = wrapperspb.Bool(true) // Java's default is false
		}
		for _, h := range m.Headers {
			one.Headers = append(one.Headers, headerMatch(h))
		}
	}
	return out
}

func isSegmentPrefix(m *traffic.Match) bool { return m.PathType == traffic.PathPrefix && m.Path != "" }

// pathMatch translates the path or the gRPC method of a match, except for a segment prefix.
func pathMatch(m *traffic.Match) *routev3.RouteMatch {
	switch {
	case m.PathType == traffic.PathExact:
		return ExactPath(m.Path)
	case m.PathType == traffic.PathRegex:
		return pathRegex(m.Path)
	case m.GRPCService == "" && m.GRPCMethod == "":
		return AnyPath()
	case m.GRPCRegex || m.GRPCService == "":
		return pathRegex("/" + segmentRegex(m.GRPCService, m.GRPCRegex) + "/" + segmentRegex(m.GRPCMethod, m.GRPCRegex))
	case m.GRPCMethod == "":
		return pathPrefix("/" + m.GRPCService + "/")
	}
	return ExactPath("/" + m.GRPCService + "/" + m.GRPCMethod)
}

func AnyPath() *routev3.RouteMatch { return pathPrefix("/") }

func pathPrefix(prefix string) *routev3.RouteMatch {
	return &routev3.RouteMatch{PathSpecifier: &routev3.RouteMatch_Prefix{Prefix: prefix}}
}

func ExactPath(path string) *routev3.RouteMatch {
	return &routev3.RouteMatch{PathSpecifier: &routev3.RouteMatch_Path{Path: path}}
}

func pathRegex(pattern string) *routev3.RouteMatch {
	return &routev3.RouteMatch{PathSpecifier: &routev3.RouteMatch_SafeRegex{SafeRegex: RouteRegex(grouped(pattern))}}
}

// segmentRegex returns the part of a regular expression that matches a gRPC service or method.
func segmentRegex(value string, isRegex bool) string {
	switch {
	case value == "":
		return "[^/]+"
	case isRegex:
		return grouped(value)
	}
	return regexp.QuoteMeta(value)
}

// grouped makes a regular expression one term. Node anchors "a|b" as "^a|b$".
func grouped(pattern string) string { return "(?:" + pattern + ")" }

// RouteRegex raises Envoy's limit on the size of a compiled expression. Its default of 100 is
// exceeded by a UUID, and makes Envoy reject the routes of all services.
func RouteRegex(pattern string) *matcherv3.RegexMatcher {
	//lint:ignore SA1019 The alternative is a runtime flag, which existing bootstraps lack.
	engine := &matcherv3.RegexMatcher_GoogleRe2{GoogleRe2: &matcherv3.RegexMatcher_GoogleRE2{MaxProgramSize: wrapperspb.UInt32(traffic.MaxRegexProgramSize)}}
	return &matcherv3.RegexMatcher{Regex: pattern, EngineType: engine}
}

func headerMatch(h traffic.ValueMatch) *routev3.HeaderMatcher {
	return HasHeader(h.Name, valueMatch(h))
}

func valueMatch(v traffic.ValueMatch) *matcherv3.StringMatcher {
	if v.Regex {
		return MatchingRegex(grouped(v.Value))
	}
	return Exactly(v.Value)
}

func HasHeader(name string, value *matcherv3.StringMatcher) *routev3.HeaderMatcher {
	return &routev3.HeaderMatcher{Name: name, HeaderMatchSpecifier: &routev3.HeaderMatcher_StringMatch{StringMatch: value}}
}

func Matcher(id string) *matcherv3.StringMatcher {
	if prefix, open := strings.CutSuffix(id, "*"); open {
		return &matcherv3.StringMatcher{MatchPattern: &matcherv3.StringMatcher_Prefix{Prefix: prefix}}
	}
	return Exactly(id)
}
