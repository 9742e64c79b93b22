package envoy

import (
	"net/netip"
	"slices"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	ratelimitv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/common/ratelimit/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	earlyheadersv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/http/early_header_mutation/header_mutation/v3"
	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/translate"
)

// callerHeader passes the caller's SPIFFE ID to the rate limit filter, which cannot read filter state.
// Envoy overwrites any value that the caller sent, and removes the header before it forwards a request.
const callerHeader = "x-federator-caller"

// enforce records which filters some limits need. Only mTLS identifies a caller.
func (p *ServedPolicy) enforce(limits []ir.ServerLimit) {
	p.limited = p.Callers != nil && len(limits) > 0
	p.regional = p.limited && slices.ContainsFunc(limits, ir.ServerLimit.IsRegional)
}

// withCallerLimits adds the rate limit filter after the access rules, so that a denied request
// takes no token. The limits are in routes that Envoy fetches, so that changing them drains nothing,
// and all filter chains share their buckets.
func (s ServedPort) withCallerLimits(m *hcmv3.HttpConnectionManager, policy ServedPolicy) *hcmv3.HttpConnectionManager {
	header := appendHeader(callerHeader, recordedCaller)
	header[0].GetAppend().KeepEmptyValue = true
	setCaller := &earlyheadersv3.HeaderMutation{Mutations: header}
	m.EarlyHeaderMutationExtensions = append(m.EarlyHeaderMutationExtensions, translate.Extension(callerHeader, setCaller))
	m.RouteSpecifier = translate.RoutesByName(s.name())
	m.HttpFilters = slices.Insert(m.HttpFilters, len(m.HttpFilters)-1, disabledRateLimitFilter())
	if policy.regional {
		m.HttpFilters = slices.Insert(m.HttpFilters, len(m.HttpFilters)-1, RegionalLimitFilters()...)
	}
	return m
}

// servedRoutesBuilder builds the routes of a port with limits by caller. They remain
// without the limits, for the connections that are still draining.
type servedRoutesBuilder struct {
	name   string
	at     netip.AddrPort
	server ir.Workload
}

func (servedRoutesBuilder) Topics() []ir.Topic { return []ir.Topic{{Aspect: ir.AnyInbound}} }

func (b servedRoutesBuilder) Build(v *ir.View, _ *translate.Memo) []*translate.Resource {
	limits := v.CallerLimits(b.server.Identity, b.server.EndpointAt(b.at))
	return []*translate.Resource{translate.Encode(b.name, ServedPort{At: b.at}.LimitingRoutes(limits, v.TrustDomain))}
}

// LimitingRoutes returns the routes of a port with limits by caller.
func (s ServedPort) LimitingRoutes(limits []ir.ServerLimit, trustDomain string) *routev3.RouteConfiguration {
	routes := s.httpManager(nil, "").GetRouteConfig()
	routes.RequestHeadersToRemove = append(routes.RequestHeadersToRemove, callerHeader)
	var local []traffic.RateLimit
	for _, l := range limits {
		if !l.IsRegional() {
			local = append(local, l.RateLimit)
		}
	}
	if len(local) > 0 {
		translate.ConfigureFilter(&routes.VirtualHosts[0].TypedPerFilterConfig, rateLimitFilter, localRateLimit(local, trustDomain))
	}
	limitServerRegionally(routes.VirtualHosts[0], limits, trustDomain)
	return routes
}

// addCaller selects the callers that match a pattern, and gives each its own bucket.
func (k *rateLimitKey) addCaller(pattern string) {
	k.addMatch("callers", callerHeader, translate.Matcher(pattern))
	k.addHeader("caller", &traffic.RateLimitHeader{Name: callerHeader})
}

// addMatch selects the requests whose header matches.
func (k *rateLimitKey) addMatch(name, header string, value *matcherv3.StringMatcher) {
	k.actions = append(k.actions, &routev3.RateLimit_Action{ActionSpecifier: &routev3.RateLimit_Action_HeaderValueMatch_{
		HeaderValueMatch: &routev3.RateLimit_Action_HeaderValueMatch{DescriptorKey: name, DescriptorValue: "match", Headers: []*routev3.HeaderMatcher{{
			Name: header, HeaderMatchSpecifier: &routev3.HeaderMatcher_StringMatch{StringMatch: value},
		}}},
	}})
	k.entries = append(k.entries, &ratelimitv3.RateLimitDescriptor_Entry{Key: name, Value: "match"})
}
