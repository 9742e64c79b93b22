package edgefilters

import (
	"maps"
	"slices"
	"strings"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	headermutationv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/header_mutation/v3"
	jwtv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/jwt_authn/v3"
	localratelimitv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/local_ratelimit/v3"
	luav3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/lua/v3"
	rbacfilterv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/rbac/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	networkrbacv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/rbac/v3"
	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/federator/federator/ingress"
	"github.com/federator/federator/ingress/edgepolicy"
	"github.com/federator/federator/xds/translate"
	"github.com/federator/federator/xds/translate/envoy"
)

// The names of the filters.
const (
	// headersFilter adds the request ID and the forwarding headers.
	headersFilter   = "edge_request_id"
	addressFilter   = "edge_addresses"
	listNamesFilter = "edge_list_names"
	listsFilter     = "edge_address_lists"
	// loginSlot asks an authorization server that comes before the tokens.
	loginSlot = "edge_login"
	jwtFilter = "edge_jwt"
	// IdentityFilter has the digests of the API keys.
	IdentityFilter = "edge_identity"
	claimsFilter   = "edge_claims"
	floodFilter    = "edge_flood"
	// requestSlot limits the body, translates gRPC-Web and asks an authorization server. It keeps the name under which the
	// listeners of earlier releases have it, so that no listener can ignore a route's check.
	requestSlot      = "edge_body"
	brotliFilter     = "edge_brotli"
	gzipFilter       = "edge_gzip"
	cacheFilter      = "edge_cache"
	connectionFilter = "edge_connections"
)

// Filters returns the HTTP filters of every listener, which belong after CORS. They are disabled by default.
//
// Rate limits follow authentication, because they count by its results, and must not count what it refuses.
// The cache is last, so that a cached response is subject to everything else.
func Filters() []*hcmv3.HttpFilter {
	filters := []*hcmv3.HttpFilter{
		translate.HTTPFilter(headersFilter, &headermutationv3.HeaderMutation{}),
		translate.HTTPFilter(addressFilter, &rbacfilterv3.RBAC{}),
		translate.HTTPFilter(listNamesFilter, &headermutationv3.HeaderMutation{}),
		discoveredFilter(listsFilter, &rbacfilterv3.RBAC{}),
		slot(loginSlot),
		discoveredFilter(jwtFilter, &jwtv3.JwtAuthentication{}),
		discoveredFilter(IdentityFilter, &luav3.Lua{}),
		translate.HTTPFilter(claimsFilter, &rbacfilterv3.RBAC{}),
		slot(requestSlot),
		translate.HTTPFilter(floodFilter, &localratelimitv3.LocalRateLimit{StatPrefix: floodFilter}),
	}
	filters = append(filters, envoy.RegionalLimitFilters()...)
	filters = append(filters, compressors()...)
	filters = append(filters, slot(cacheFilter))
	for _, filter := range filters {
		filter.Disabled = true
	}
	return filters
}

// ConnectionFilter returns the network filter that applies a Gateway's address lists to TLSRoutes and TCPRoutes.
func ConnectionFilter() *listenerv3.Filter {
	return &listenerv3.Filter{
		Name:       connectionFilter,
		ConfigType: &listenerv3.Filter_ConfigDiscovery{ConfigDiscovery: discovered(&networkrbacv3.RBAC{})},
	}
}

func discoveredFilter(name string, kind proto.Message) *hcmv3.HttpFilter {
	return &hcmv3.HttpFilter{Name: name, ConfigType: &hcmv3.HttpFilter_ConfigDiscovery{ConfigDiscovery: discovered(kind)}}
}

// discovered has neither a default nor a timeout, so that a listener serves nothing without the configuration.
func discovered(kind proto.Message) *corev3.ExtensionConfigSource {
	return &corev3.ExtensionConfigSource{ConfigSource: translate.AwaitedOverADS(), TypeUrls: []string{translate.Pack(kind).GetTypeUrl()}}
}

// Extensions returns the configuration of each filter that Envoy fetches by ECDS. It must arrive before the routes.
func Extensions(g *ingress.Gateway) map[string]proto.Message {
	u := usedBy(g)
	return map[string]proto.Message{
		jwtFilter:        jwtAuthentication(u.tokens),
		IdentityFilter:   identityScript(u.keys),
		connectionFilter: connectionRules(g.Edge),
		listsFilter:      longLists(g),
	}
}

// Route configures the filters for the requests of one rule. servers has the cluster of each of its checks, and then its processor's.
func Route(r *ingress.Rule, servers []string, route *routev3.Route) {
	e := r.Edge
	if e == nil || e.Failure != "" {
		return
	}
	configure := func(filter string, config proto.Message) {
		if config.ProtoReflect().IsValid() {
			translate.ConfigureFilter(&route.TypedPerFilterConfig, filter, config)
		}
	}
	var checks [edgepolicy.MaxChecks][]proto.Message
	for i, p := range e.Checks {
		checks[i] = externalAuth(p, servers[i], route)
	}
	if e.AsksFirst {
		var first []proto.Message
		first, checks[0] = beforeJWT(checks[0], route)
		configure(loginSlot, inSlot(loginSlot, first...))
	}
	nameGuards(e, route)
	configure(underscoresFilter, withoutAliases(r))
	configure(headersFilter, addedHeaders(e))
	configure(addressFilter, shortLists(e))
	if names := namesOfLongLists(e.Addresses); names != "" {
		configure(listNamesFilter, nameLongLists(names))
		configure(listsFilter, &routev3.FilterConfig{Config: &anypb.Any{}}) // which only enables it
	}
	configure(jwtFilter, jwtRequirement(e))
	configure(IdentityFilter, identityPlan(e))
	configure(claimsFilter, requestRules(claimRules(e.Claims)))
	configure(requestSlot, requestFilters(e, checks[0]))
	configure(floodFilter, floodGuard(e.Limits))
	configure(regionalLimits(e.Limits))
	configure(brotliFilter, compression(e.Compression))
	configure(gzipFilter, compression(e.Compression))
	configure(cacheFilter, cache(r.Caches()))
	if len(checks[1]) > 0 { // a rule with checks has no cache
		configure(cacheFilter, inSlot(cacheFilter, checks[1]...))
	}
	if e.Processor != nil { // its rule has neither a cache nor a second check
		configure(cacheFilter, inSlot(cacheFilter, externalProcessor(e, servers[len(e.Checks)])...))
	}
	for _, protocol := range e.Upgrades {
		configure(upgradeFilter(protocol), &rbacfilterv3.RBACPerRoute{})
	}
	if forward := route.GetRoute(); forward != nil && e.Rewrite != nil {
		forward.RegexRewrite = &matcherv3.RegexMatchAndSubstitute{
			Pattern:      translate.RouteRegex(e.Rewrite.Anchored()),
			Substitution: strings.ReplaceAll(e.Rewrite.Substitution, "$", `\`),
		}
	}
}

// used has what the rules of a Gateway need from its extensions.
type used struct {
	// tokens has a rule for each combination of policies with providers, by the name of its requirement.
	tokens map[string]*edgepolicy.Effective
	// keys are in order of their IDs.
	keys []*edgepolicy.Resolved
}

func usedBy(g *ingress.Gateway) used {
	u := used{tokens: map[string]*edgepolicy.Effective{}}
	keys := map[*edgepolicy.Resolved]bool{}
	var previous []edgepolicy.Bound
	for e := range g.EdgePolicies {
		if len(e.Tokens) > 0 && !slices.Equal(e.Claims, previous) {
			u.tokens[requirementName(e)] = e
			previous = e.Claims
		}
		for _, p := range e.Keys {
			keys[p] = true
		}
	}
	u.keys = slices.SortedFunc(maps.Keys(keys), func(a, b *edgepolicy.Resolved) int { return strings.Compare(a.ID(), b.ID()) })
	return u
}
