package eastwestxds

import (
	"net/http"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	rbacv3 "github.com/envoyproxy/go-control-plane/envoy/config/rbac/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	tometadatav3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/header_to_metadata/v3"
	rbacfilterv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/rbac/v3"
	tlsv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/transport_sockets/tls/v3"
	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/structpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/access"
	"github.com/federator/federator/catalog/policy/serverport"
	"github.com/federator/federator/dataplane/tunnel"
	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/translate"
	"github.com/federator/federator/xds/translate/envoy"
)

// This file builds the side of a gateway that accepts tunnels.
const (
	TunnelName = "tunnel" // the listener of the tunnel port, and its routes

	// exportPattern matches the names of the clusters of exports, and of no other cluster of a gateway.
	exportPattern = `[a-z0-9.-]+\.export:[0-9]+`
	// announcingSuffix ends the name of the second cluster of an export with sidecars. It takes the tunnels whose caller
	// has spoken. Their first bytes come a round trip after the connection, which a sidecar would not wait for by itself.
	announcingSuffix = "/announcing"
	// Endpoints and requests have their slot under slotKey in the metadata for load balancing.
	balancerMetadata, slotKey = "envoy.lb", "slot"
	// exportConnectTimeout is short, because the caller's gateway tries [tunnelAttempts] times.
	exportConnectTimeout = time.Second
	// downloadPingTimeout is long, because on a slow link a ping waits behind a few megabytes of a download.
	downloadPingTimeout = 2 * time.Minute
)

// tunnelListener depends on nothing in the catalog, because a change would close its connections. Its
// handshake accepts the gateway account of any namespace. Its routes admit only the registered ones.
func tunnelListener(g Host, trustDomain string) *listenerv3.Listener {
	slotToMetadata := &tometadatav3.Config{RequestRules: []*tometadatav3.Config_Rule{{
		Header: tunnel.SlotHeader, OnHeaderPresent: &tometadatav3.Config_KeyValuePair{MetadataNamespace: balancerMetadata, Key: slotKey},
	}}}
	denyAll := &rbacfilterv3.RBAC{Rules: &rbacv3.RBAC{Action: rbacv3.RBAC_ALLOW}}
	tls := envoy.CommonTLS(g.Secrets, nil)
	tls.GetCombinedValidationContext().DefaultValidationContext.MatchTypedSubjectAltNames = []*tlsv3.SubjectAltNameMatcher{{
		SanType: tlsv3.SubjectAltNameMatcher_URI, Matcher: regexMatcher(`spiffe://\Q` + trustDomain + `\E/ns/[^/]+/sa/` + catalog.GatewayAccount),
	}}
	manager := ConnectManager(TunnelName, translate.HTTPFilter(translate.CallersFilter, denyAll), translate.HTTPFilter(slotKey, slotToMetadata))
	l := ConnectListener(netip.AddrPortFrom(g.Address, catalog.GatewayTunnelPort), tls, manager)
	// New connections use the second filter chain. The first has none, and stays only so that the listener does not change.
	manager.Http2ProtocolOptions.ConnectionKeepalive = envoy.Pings(callerPingInterval, downloadPingTimeout)
	manager.DelayedCloseTimeout = durationpb.New(0)
	envoy.AddPreferredChain(l, envoy.NetworkFilters(manager))
	l.FilterChains[1].Name = TunnelName
	l.DrainType = listenerv3.Listener_DEFAULT // so that a draining gateway sends GOAWAY
	envoy.LimitAccepts(l)
	// A few connections may carry most traffic, so chance must not put them on one worker.
	l.ConnectionBalanceConfig = envoy.ExactBalance()
	return l
}

func regexMatcher(pattern string) *matcherv3.StringMatcher {
	return &matcherv3.StringMatcher{MatchPattern: &matcherv3.StringMatcher_SafeRegex{SafeRegex: &matcherv3.RegexMatcher{Regex: pattern}}}
}

// tunnelRoutes lead to the cluster that has the name of the authority. So they do not change when
// services come and go, except for those with sidecars.
func tunnelRoutes(peers ir.GatewayPeers, withSidecars []string, trustDomain string) *routev3.RouteConfiguration {
	degraded := envoy.DirectResponse(WhileDraining(envoy.GetRequests(tunnel.ReadyPath)), http.StatusOK, "draining")
	degraded.ResponseHeadersToAdd = []*corev3.HeaderValueOption{{Header: &corev3.HeaderValue{Key: "x-envoy-degraded", Value: "true"}}}
	routes := []*routev3.Route{degraded, envoy.DirectResponse(envoy.GetRequests(tunnel.ReadyPath), http.StatusOK, "ready")}
	for _, region := range peers.Local {
		probe := envoy.AnyTunnel(translate.HasHeader(":authority", translate.Matcher(tunnel.PathAuthority)),
			translate.HasHeader(tunnel.RegionHeader, translate.Matcher(region)))
		routes = append(routes, &routev3.Route{Match: probe, Action: &routev3.Route_DirectResponse{DirectResponse: &routev3.DirectResponseAction{Status: http.StatusOK}}})
	}
	early := &routev3.HeaderMatcher{Name: tunnel.AttemptHeader, HeaderMatchSpecifier: &routev3.HeaderMatcher_RangeMatch{RangeMatch: &typev3.Int64Range{Start: 1, End: refusedAttempts + 1}}}
	routes = append(routes, envoy.DirectResponse(WhileDraining(envoy.AnyTunnel(early)), http.StatusServiceUnavailable, "this gateway is draining"))
	hasSpoken := translate.HasHeader(tunnel.ReceivedHeader, regexMatcher(`[1-9][0-9]*`))
	for _, authority := range withSidecars {
		match := envoy.AnyTunnel(translate.HasHeader(":authority", translate.Matcher(authority)), hasSpoken)
		routes = append(routes, TerminatingTunnels(match, translate.ToCluster(authority+announcingSuffix)))
	}
	toExport := &routev3.RouteAction{ClusterSpecifier: &routev3.RouteAction_ClusterHeader{ClusterHeader: ":authority"}}
	config := translate.ForAnyHost(TunnelName, append(routes,
		TerminatingTunnels(envoy.AnyTunnel(translate.HasHeader(":authority", regexMatcher(exportPattern))), toExport),
		envoy.DirectResponse(envoy.AnyTunnel(), http.StatusNotFound, "this gateway leads only to the exported services of its own network"))...)

	var identities []string
	for _, pool := range peers.Remote {
		identities = append(identities, pool.Identities...)
	}
	var callers access.Table
	for _, id := range serverport.SortedOrDenyAll(identities, trustDomain) {
		callers = append(callers, access.Class{Caller: id})
	}
	config.VirtualHosts[0].TypedPerFilterConfig = map[string]*anypb.Any{translate.CallersFilter: translate.Pack(&rbacfilterv3.RBACPerRoute{Rbac: &rbacfilterv3.RBAC{Rules: translate.TableRules(callers)}})}
	return config
}

// TerminatingTunnels returns a route that passes the data of a tunnel to a cluster.
func TerminatingTunnels(match *routev3.RouteMatch, to *routev3.RouteAction) *routev3.Route {
	to.ClusterNotFoundResponseCode = routev3.RouteAction_NOT_FOUND
	to.Timeout = durationpb.New(0)
	to.UpgradeConfigs = []*routev3.RouteAction_UpgradeConfig{{
		UpgradeType: http.MethodConnect, ConnectConfig: &routev3.RouteAction_UpgradeConfig_ConnectConfig{},
	}}
	return &routev3.Route{Match: match, Action: &routev3.Route_Route{Route: to}}
}

// exportCluster sends each tunnel to the endpoints in its slot, and to no others.
func exportCluster(name string) *clusterv3.Cluster {
	c := translate.EDSCluster(name)
	c.LrsServer, c.AltStatName, c.ConnectTimeout = nil, "export", durationpb.New(exportConnectTimeout)
	c.LbSubsetConfig = &clusterv3.Cluster_LbSubsetConfig{
		SubsetSelectors: []*clusterv3.Cluster_LbSubsetConfig_LbSubsetSelector{{Keys: []string{slotKey}}},
		FallbackPolicy:  clusterv3.Cluster_LbSubsetConfig_NO_FALLBACK, ListAsAny: true,
	}
	c.CommonLbConfig = &clusterv3.Cluster_CommonLbConfig{UpdateMergeWindow: durationpb.New(0)}
	c.UpstreamConnectionOptions = &clusterv3.UpstreamConnectionOptions{TcpKeepalive: envoy.TCPKeepalive()}
	// Envoy would otherwise close normally when a tunnel breaks, and a part of an upload would look complete.
	envoy.AddSocketOptions(c, envoy.ResetOnClose())
	if strings.HasSuffix(name, announcingSuffix) {
		envoy.AnnounceFirstBytes(c)
	}
	return c
}

// exportEndpoints lists the healthiest endpoints of each slot. A slot without a healthy endpoint keeps
// its others, because the client's replica decides whether to use it. The healthiest of all slots are
// also in [tunnel.AnySlot].
func exportEndpoints(e ir.Export, forbidden func(netip.AddrPort) bool) []*endpointv3.LocalityLbEndpoints {
	type candidate struct {
		*catalog.Endpoint
		at   netip.AddrPort
		rank int
	}
	var candidates []candidate
	best, bestOfAll := map[uint8]int{}, 0
	for i := range e.Backend.Set.Endpoints {
		one := candidate{Endpoint: &e.Backend.Set.Endpoints[i], rank: e.Backend.Preference(i)}
		one.at = netip.AddrPortFrom(one.Address.Unmap(), one.PortNumber(e.Port))
		if one.Slot != 0 && one.at.Port() != 0 && !forbidden(one.at) {
			candidates = append(candidates, one)
			best[one.Slot] = max(best[one.Slot], one.rank)
			bestOfAll = max(bestOfAll, one.rank)
		}
	}
	// Envoy keeps one host for each address, so an address that is listed twice gets both slots.
	all := &endpointv3.LocalityLbEndpoints{}
	slots := map[netip.AddrPort]*structpb.ListValue{}
	for _, one := range slices.DeleteFunc(candidates, func(c candidate) bool { return c.rank < best[c.Slot] }) {
		isNew := slots[one.at] == nil
		if isNew {
			slots[one.at] = &structpb.ListValue{}
			host := ir.HealthyAt(one.at)
			host.LoadBalancingWeight = wrapperspb.UInt32(max(1, one.Weight))
			host.Metadata = &corev3.Metadata{FilterMetadata: map[string]*structpb.Struct{
				balancerMetadata: {Fields: map[string]*structpb.Value{slotKey: structpb.NewListValue(slots[one.at])}},
			}}
			all.LbEndpoints = append(all.LbEndpoints, host)
		}
		slots[one.at].Values = append(slots[one.at].Values, structpb.NewStringValue(strconv.Itoa(int(one.Slot))))
		if isNew && one.rank == bestOfAll {
			slots[one.at].Values = append(slots[one.at].Values, structpb.NewStringValue(tunnel.AnySlot))
		}
	}
	return []*endpointv3.LocalityLbEndpoints{all}
}
