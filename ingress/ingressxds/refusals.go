package ingressxds

import (
	"net/http"
	"strings"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/ingress"
	"github.com/federator/federator/xds/translate"
	"github.com/federator/federator/xds/translate/envoy"
)

// This file has the routes that refuse what a backend could read differently from the gateway. Envoy compares headers
// first and in order, so a test for one character spares most requests the regular expressions.

const ambiguousSpelling = "the spelling of this URL is ambiguous"

func contains(header, text string) *routev3.HeaderMatcher {
	return translate.HasHeader(header, &matcherv3.StringMatcher{MatchPattern: &matcherv3.StringMatcher_Contains{Contains: text}})
}

func matchesRegex(header, pattern string) *routev3.HeaderMatcher {
	return translate.HasHeader(header, translate.MatchingRegex(pattern))
}

const optionalPort = `(?::[0-9]*)?`

// invalidHosts refuses a host that is not a name or an address, with an optional port. Envoy would give
// admin.example.com:80:80 to a wider host name, and a backend would read it as admin.example.com.
func invalidHosts() *routev3.Route {
	return refuseHostsExcept(`(?:[-\w]+(?:\.[-\w]+)*|\[[0-9A-Fa-f:.]+\])` + optionalPort)
}

// invalidPorts replaces [invalidHosts] for a host name without a wildcard, where Envoy has compared everything before
// the last colon. It passes IPv6 addresses, which only wildcards match.
func invalidPorts() *routev3.Route {
	return refuseHostsExcept(`\[[!-~]*|[!-9;-~]*`+optionalPort, contains(":authority", ":"))
}

func refuseHostsExcept(pattern string, onlyIf ...*routev3.HeaderMatcher) *routev3.Route {
	other := matchesRegex(":authority", pattern)
	other.InvertMatch = true
	match := translate.AnyPath()
	match.Headers = append(onlyIf, other)
	return envoy.DirectResponse(match, http.StatusBadRequest, "the host is invalid")
}

func refuseAsAmbiguous(match *routev3.RouteMatch) *routev3.Route {
	return envoy.DirectResponse(match, http.StatusBadRequest, "the semicolon makes this path ambiguous")
}

// ambiguousPaths refuses [ingress.AmbiguousPath].
func ambiguousPaths() *routev3.Route {
	return refuseAsAmbiguous(&routev3.RouteMatch{
		PathSpecifier: &routev3.RouteMatch_SafeRegex{SafeRegex: translate.RouteRegex(ingress.AmbiguousPath)},
		Headers:       []*routev3.HeaderMatcher{contains(ingress.TargetHeader, ";")},
	})
}

// refusal translates a step without a rule.
func refusal(step ingress.Step) entry {
	if step.HiddenDots {
		return openEntry("", envoy.DirectResponse(&routev3.RouteMatch{
			PathSpecifier: &routev3.RouteMatch_SafeRegex{SafeRegex: translate.RouteRegex(ingress.HiddenDotSegment)},
			Headers:       []*routev3.HeaderMatcher{contains(ingress.TargetHeader, "%")},
		}, http.StatusBadRequest, ambiguousSpelling))
	}
	if step.Misread == nil {
		match := &routev3.RouteMatch{PathSpecifier: &routev3.RouteMatch_Prefix{Prefix: step.Prefix}}
		return openEntry(step.Prefix, refuseAsAmbiguous(match))
	}
	var routes []*routev3.Route
	for _, reading := range step.Misread.OtherReadings() {
		match := translate.EnvoyMatch(&reading.Match)
		if reading.Marker != "" {
			match.Headers = append([]*routev3.HeaderMatcher{contains(ingress.TargetHeader, reading.Marker)}, match.Headers...)
		}
		routes = append(routes, envoy.DirectResponse(match, http.StatusBadRequest, ambiguousSpelling))
	}
	if step.Misread.Match.PathType == traffic.PathRegex || step.Misread.SlashesMatter() {
		return openEntry("", routes...)
	}
	// Parameters on the first segments lead to the refusal of a prefix, and those on later ones may not.
	segments := strings.SplitN(ingress.Stem(step.Misread.Match.Path), "/", ingress.MaxAmbiguousPrefixes+1)
	return openEntry(strings.TrimSuffix(strings.Join(segments[:min(len(segments), ingress.MaxAmbiguousPrefixes)], "/"), "/"), routes...)
}

// openEntry returns the entry of some routes that match only paths with a prefix.
func openEntry(prefix string, routes ...*routev3.Route) entry {
	encoded := translate.Pack(&routev3.VirtualHost{Routes: routes}).GetValue()
	return entry{part: &part{encoded: encoded, routes: len(routes)}, key: prefix, open: true}
}
