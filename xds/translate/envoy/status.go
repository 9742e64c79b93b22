package envoy

import (
	"net/http"
	"net/netip"
	"slices"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/xds/translate"
)

// This file has what the ports for readiness and metrics share.

// StatusManager serves fixed routes on a port for probes and metrics.
func StatusManager(name string, routes *routev3.RouteConfiguration, filters ...*hcmv3.HttpFilter) *hcmv3.HttpConnectionManager {
	return &hcmv3.HttpConnectionManager{
		StatPrefix:                name,
		RouteSpecifier:            &hcmv3.HttpConnectionManager_RouteConfig{RouteConfig: routes},
		HttpFilters:               filters,
		RequestHeadersTimeout:     durationpb.New(RequestHeadersTimeout),
		CommonHttpProtocolOptions: &corev3.HttpProtocolOptions{IdleTimeout: durationpb.New(MetricsIdleTimeout)},
	}
}

// GetRequests matches the requests for a path that have the method GET.
func GetRequests(path string) *routev3.RouteMatch {
	m := translate.ExactPath(path)
	m.Headers = []*routev3.HeaderMatcher{translate.HasHeader(":method", translate.Exactly("GET"))}
	return m
}

// StatusChains returns the filter chains for the result of [StatusManager]. If there are networks in metricsFrom, the clients of all
// others get only the routes of readyPath, which the load balancers of a gateway need.
func StatusChains(m *hcmv3.HttpConnectionManager, readyPath string, metricsFrom []netip.Prefix) []*listenerv3.FilterChain {
	chains := translate.Chain(m, nil)
	if len(metricsFrom) == 0 {
		return chains
	}
	chains[0].Name = "metrics"
	chains[0].FilterChainMatch = &listenerv3.FilterChainMatch{SourcePrefixRanges: lists.Map(metricsFrom, CIDRRange)}
	public := proto.CloneOf(m)
	host := public.GetRouteConfig().GetVirtualHosts()[0]
	host.Routes = slices.DeleteFunc(host.GetRoutes(), func(r *routev3.Route) bool { return r.GetMatch().GetPath() != readyPath })
	host.Routes = append(host.Routes, DirectResponse(translate.AnyPath(), http.StatusForbidden, "this address may only GET "+readyPath))
	return append(chains, translate.Chain(public, nil)...)
}

// CIDRRange returns a network in Envoy's form.
func CIDRRange(network netip.Prefix) *corev3.CidrRange {
	return &corev3.CidrRange{AddressPrefix: network.Addr().String(), PrefixLen: wrapperspb.UInt32(uint32(network.Bits()))}
}
