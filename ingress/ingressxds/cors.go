package ingressxds

import (
	"net/http"
	"regexp"
	"strconv"
	"strings"

	mutationv3 "github.com/envoyproxy/go-control-plane/envoy/config/common/mutation_rules/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	corsv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/cors/v3"
	headermutationv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/header_mutation/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/ingress"
	"github.com/federator/federator/ingress/edgefilters"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/xds/translate"
)

const corsFilter, varyFilter = "cors", "cors_vary"

// corsFilters are disabled by default. The first one also sees the answers of the second.
func corsFilters() []*hcmv3.HttpFilter {
	return []*hcmv3.HttpFilter{
		translate.DisabledFilter(varyFilter, &headermutationv3.HeaderMutation{}),
		translate.DisabledFilter(corsFilter, &corsv3.Cors{}),
	}
}

// withCORS adds a rule's CORS filter to its routes, and a route for the preflight requests that these do not match.
func withCORS(routes []*routev3.Route, rule *ingress.Rule) []*routev3.Route {
	if rule.CORS == nil {
		return routes
	}
	if m := rule.Match; len(m.Headers) > 0 || m.Method != "" && m.Method != http.MethodOptions {
		nowhere := translate.ToCluster(translate.MissingCluster) // the filter answers
		nowhere.ClusterNotFoundResponseCode = routev3.RouteAction_NOT_FOUND
		routes = append(routes, &routev3.Route{Match: translate.EnvoyMatch(preflightOf(m)), Action: &routev3.Route_Route{Route: nowhere}})
	}
	// Also a response without CORS headers varies, or a cache would give it to an origin that needs them.
	vary := edgefilters.SetHeader("vary", "Origin")
	vary.GetAppend().AppendAction = corev3.HeaderValueOption_APPEND_IF_EXISTS_OR_ADD
	addVary := &headermutationv3.HeaderMutationPerRoute{
		Mutations: &headermutationv3.Mutations{ResponseMutations: []*mutationv3.HeaderMutation{vary}},
	}
	for _, route := range routes {
		translate.ConfigureFilter(&route.TypedPerFilterConfig, varyFilter, addVary)
		translate.ConfigureFilter(&route.TypedPerFilterConfig, corsFilter, corsPolicy(rule.CORS))
	}
	return routes
}

// preflightOf matches the requests by which a browser asks whether it may send those of a match. They have the method in
// a header, and only the names of the headers that a script has added.
func preflightOf(m traffic.Match) *traffic.Match {
	asked := traffic.ValueMatch{Name: "access-control-request-method", Value: m.Method}
	if m.Method == "" {
		asked.Value = ".+"
		asked.Regex = true
	}
	conditions := []traffic.ValueMatch{asked}
	for _, h := range m.Headers {
		switch h.Name {
		case "host", "origin", "referer", "user-agent": // which the preflight request has too
			conditions = append(conditions, h)
		case "accept", "accept-encoding", "accept-language", "content-language", "content-type", "cookie", "range":
			// A browser can send these without asking.
		default:
			listed := `(?i)(?:.*[, ])?` + regexp.QuoteMeta(h.Name) + `(?:[, ].*)?`
			conditions = append(conditions, traffic.ValueMatch{Name: "access-control-request-headers", Value: listed, Regex: true})
		}
	}
	m.Method = http.MethodOptions
	m.Headers = conditions
	return &m
}

func corsPolicy(c *traffic.CORS) *corsv3.CorsPolicy {
	policy := &corsv3.CorsPolicy{
		AllowMethods:                 strings.Join(c.AllowMethods, ", "),
		AllowHeaders:                 strings.Join(c.AllowHeaders, ", "),
		ExposeHeaders:                strings.Join(c.ExposeHeaders, ", "),
		AllowCredentials:             wrapperspb.Bool(c.AllowCredentials),
		ForwardNotMatchingPreflights: wrapperspb.Bool(false),
	}
	if c.MaxAgeSeconds > 0 {
		policy.MaxAge = strconv.Itoa(int(c.MaxAgeSeconds))
	}
	policy.AllowOriginStringMatch = lists.Map(c.AllowOrigins, originMatcher)
	return policy
}

// originMatcher reads "*", or SCHEME://HOST[:PORT] whose host may have a wildcard for any number of labels.
func originMatcher(origin string) *matcherv3.StringMatcher {
	origin = strings.ToLower(origin)
	if strings.HasPrefix(origin, "https://") { // browsers leave out the well-known port
		origin = strings.TrimSuffix(origin, ":443")
	} else {
		origin = strings.TrimSuffix(origin, ":80")
	}
	if origin == "*" || !strings.Contains(origin, "*") { // Envoy takes an exact "*" for any origin
		return translate.Exactly(origin)
	}
	pattern := strings.ReplaceAll(regexp.QuoteMeta(origin), `\*`, `[-a-z0-9_.]+`)
	return translate.MatchingRegex(pattern)
}
