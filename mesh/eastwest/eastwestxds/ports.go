package eastwestxds

import (
	"maps"
	"net/http"
	"net/netip"
	"slices"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	tlsv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/transport_sockets/tls/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/dataplane/tunnel"
	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/translate"
	"github.com/federator/federator/xds/translate/envoy"
)

// This file builds the probe port and the status port of a gateway, and what they share with the tunnel port.
const (
	ProbeName, StatusName = "probe", "status"
	// callerPingInterval is how often a gateway pings those that connect to it.
	callerPingInterval = 10 * time.Second
)

// ConnectManager accepts CONNECT requests. Its routes have the same name.
func ConnectManager(name string, filters ...*hcmv3.HttpFilter) *hcmv3.HttpConnectionManager {
	http2 := TunnelHTTP2(uploadWindow)
	http2.ConnectionKeepalive = envoy.Pings(callerPingInterval, envoy.DeadPeerTimeout)
	http2.MaxConcurrentStreams.Value *= 2 // a caller may open a stream before this end has closed an old one
	return &hcmv3.HttpConnectionManager{
		StatPrefix: name, RouteSpecifier: translate.RoutesByName(name), HttpFilters: append(filters, translate.Router()), Http2ProtocolOptions: http2,
		StreamIdleTimeout: durationpb.New(0), RequestHeadersTimeout: durationpb.New(envoy.RequestHeadersTimeout), GenerateRequestId: wrapperspb.Bool(false),
		UpgradeConfigs: []*hcmv3.HttpConnectionManager_UpgradeConfig{{UpgradeType: http.MethodConnect}},
	}
}

// ConnectListener passes connections over mTLS to a [ConnectManager], and has the same name.
func ConnectListener(at netip.AddrPort, tls *tlsv3.CommonTlsContext, manager *hcmv3.HttpConnectionManager) *listenerv3.Listener {
	name := manager.GetStatPrefix()
	tls.AlpnProtocols = []string{"h2", "http/1.1"}
	l := envoy.SocketListener(name, at, envoy.MutualTLSChain(manager, tls))
	l.StatPrefix = name
	l.DrainType = listenerv3.Listener_MODIFY_ONLY
	return l
}

func probeListener(g Host, trustDomain string) *listenerv3.Listener {
	replicas := envoy.CommonTLS(g.Secrets, []string{"spiffe://" + trustDomain + "/federator/*"})
	return ConnectListener(netip.AddrPortFrom(g.Address, catalog.GatewayProbePort), replicas, ConnectManager(ProbeName))
}

// probeRoutes pass the CONNECT requests of a replica on to the gateways of a region.
func probeRoutes(peers ir.GatewayPeers) *routev3.RouteConfiguration {
	routes := readyRoutes()
	for _, region := range slices.Sorted(maps.Keys(peers.Remote)) {
		action := translate.ToCluster(probesClusterName(region))
		action.Timeout, action.RetryPolicy = durationpb.New(0), envoy.RetryUnsent()
		action.RetryPolicy.RetryOn = "connect-failure,refused-stream,reset"
		action.RetryPolicy.RetryPriority = nil
		action.RetryPolicy.NumRetries = wrapperspb.UInt32(tunnelAttempts - 1)
		match := envoy.AnyTunnel(translate.HasHeader(tunnel.RegionHeader, translate.Matcher(region)))
		routes = append(routes, &routev3.Route{Match: match, Action: &routev3.Route_Route{Route: action}})
	}
	return translate.ForAnyHost(ProbeName, append(routes, envoy.DirectResponse(envoy.AnyTunnel(), http.StatusNotFound, "expected a region of another network in the header "+tunnel.RegionHeader))...)
}

// MetricsReaders are the networks whose clients get a gateway's metrics. Without any, as in a pod, all clients do.
type MetricsReaders = translate.Frozen[[]netip.Prefix]

// StatusListener serves readiness and metrics.
func StatusListener(at netip.AddrPort, metricsFrom MetricsReaders) *listenerv3.Listener {
	routes := translate.ForAnyHost(StatusName, append(readyRoutes(),
		&routev3.Route{Match: envoy.GetRequests(envoy.MetricsPath), Action: &routev3.Route_Route{Route: translate.ToCluster(AdminCluster)}},
		envoy.DirectResponse(translate.AnyPath(), http.StatusNotFound, "this port serves only GET "+tunnel.ReadyPath+" and GET "+envoy.MetricsPath))...)
	manager := envoy.StatusManager(StatusName, routes, translate.Router())
	// Some load balancers send HTTP/1.0.
	manager.HttpProtocolOptions = &corev3.Http1ProtocolOptions{AcceptHttp_10: true, DefaultHostForHttp_10: StatusName}
	l := envoy.SocketListener(StatusName, at, envoy.StatusChains(manager, tunnel.ReadyPath, metricsFrom.Value()))
	l.StatPrefix = StatusName
	l.DrainType = listenerv3.Listener_MODIFY_ONLY
	l.BypassOverloadManager = true
	return l
}

func readyRoutes() []*routev3.Route {
	return []*routev3.Route{
		envoy.DirectResponse(WhileDraining(envoy.GetRequests(tunnel.ReadyPath)), http.StatusServiceUnavailable, "draining"),
		envoy.DirectResponse(envoy.GetRequests(tunnel.ReadyPath), http.StatusOK, "ready"),
	}
}

// WhileDraining limits a match to the time after [tunnel.Drain].
func WhileDraining(m *routev3.RouteMatch) *routev3.RouteMatch {
	m.RuntimeFraction = &corev3.RuntimeFractionalPercent{DefaultValue: &typev3.FractionalPercent{}, RuntimeKey: tunnel.DrainingKey}
	return m
}

// AdminCluster leads from a gateway's status port to the metrics of its admin interface.
const AdminCluster = "admin"
