package envoy

import (
	"cmp"
	"slices"
	"time"

	accesslogv3 "github.com/envoyproxy/go-control-plane/envoy/config/accesslog/v3"
	mutationv3 "github.com/envoyproxy/go-control-plane/envoy/config/common/mutation_rules/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	celv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/access_loggers/filters/cel/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	tcpv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/tcp_proxy/v3"
	earlyv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/http/early_header_mutation/header_mutation/v3"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/structpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/kinds/egress/external"
	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/translate"
)

// This file adapts the HTTP settings, the policies and the access logs of services to external services.
//
// All external services on a port share one HTTP filter, whose change would drain their connections. So it has every
// access log, and the name of a route selects among them.
const (
	logAll, logErrors, logDryRun = "[all]", "[errors]", "[dry run]"
	// Envoy adds protoHeader to a request without it, and a server behind TLS would take "http" as a reason to
	// redirect. ownProtoHeader keeps the program's value meanwhile.
	protoHeader, ownProtoHeader = "x-forwarded-proto", "x-federator-proto"
	// externalAttempts is how often Envoy tries to connect by default. Each attempt tries all addresses of a host.
	externalAttempts = 2
)

// ExternalHTTPManager accepts the requests to one port of the outside. routes names the result of [ExternalRoutes].
func (a Observer) ExternalHTTPManager(routes string) *hcmv3.HttpConnectionManager {
	m := a.ClientHTTPManager(routes)
	m.StatPrefix, m.StripTrailingHostDot = "external", false
	m.CommonHttpProtocolOptions.IdleTimeout = durationpb.New(0)
	m.SchemeHeaderTransformation = &corev3.SchemeHeaderTransformation{MatchUpstream: true}
	m.UpgradeConfigs = append(m.UpgradeConfigs, &hcmv3.HttpConnectionManager_UpgradeConfig{UpgradeType: "CONNECT"})
	keepProto := &earlyv3.HeaderMutation{Mutations: []*mutationv3.HeaderMutation{appendHeader(ownProtoHeader, "%REQ("+protoHeader+")%")[0]}}
	m.EarlyHeaderMutationExtensions = []*corev3.TypedExtensionConfig{{Name: "keep_proto", TypedConfig: translate.Pack(keepProto)}}

	service := "%METADATA(ROUTE:" + ir.MetadataKey + ":service)%"
	a.ofExternal(service, &traffic.AccessLog{}).recordRequests(m)
	a.ofExternal(service, &traffic.AccessLog{ErrorsOnly: true}).recordRequests(m)
	all, errors := m.AccessLog[0], m.AccessLog[1]
	all.Filter = routeNamed(logAll)
	errors.Filter = both(routeNamed(logErrors), errors.GetFilter())
	fields := map[string]string{"destination": "%REQ(:AUTHORITY)%", "externalService": service}
	m.AccessLog = append(m.AccessLog, DecisionLog("egress", "dry run would deny egress", routeNamed(logDryRun), fields))
	a.CountRequests(m, TargetOfHost)
	return m
}

func routeNamed(part string) *accesslogv3.AccessLogFilter {
	return matching("xds.route_name.contains('" + part + "')")
}

// matching returns a filter with an expression in CEL.
func matching(cel string) *accesslogv3.AccessLogFilter {
	return celFilter(&celv3.ExpressionFilter{Expression: cel})
}

func celFilter(expression *celv3.ExpressionFilter) *accesslogv3.AccessLogFilter {
	return &accesslogv3.AccessLogFilter{FilterSpecifier: &accesslogv3.AccessLogFilter_ExtensionFilter{ExtensionFilter: &accesslogv3.ExtensionFilter{
		Name:       "envoy.access_loggers.extension_filters.cel",
		ConfigType: &accesslogv3.ExtensionFilter_TypedConfig{TypedConfig: translate.Pack(expression)},
	}}}
}

// ofExternal records the calls to a service, which is given as a format string.
func (a Observer) ofExternal(service string, log *traffic.AccessLog) recorder {
	return recorder{TelemetrySettings: traffic.TelemetrySettings{AccessLog: log}, fields: map[string]string{
		"side":               "client",
		"service":            service,
		"caller":             formatLiteral(a.Identity),
		"source_region":      formatLiteral(a.Region),
		"destination_region": external.Region,
	}}
}

// ExternalRoutes returns the routes of some hosts, and sends all other requests to a cluster as they are, unless
// one of the exceptions matches.
func ExternalRoutes(name string, hosts []*routev3.VirtualHost, others string, exceptions ...*routev3.Route) *routev3.RouteConfiguration {
	routes := slices.Clone(exceptions)
	for _, match := range []*routev3.RouteMatch{AnyTunnel(), translate.AnyPath()} {
		route := forwarding(others)
		route.Match = match
		DisableRetryResets(route)
		routes = append(routes, route)
	}
	config := translate.ForAnyHost(name, routes...)
	config.VirtualHosts = append(hosts, config.VirtualHosts...)
	config.RequestHeadersToRemove = []string{ownProtoHeader}
	return config
}

// AnyTunnel matches the requests with the method CONNECT, which have no path.
func AnyTunnel(headers ...*routev3.HeaderMatcher) *routev3.RouteMatch {
	connect := &routev3.RouteMatch_ConnectMatcher_{ConnectMatcher: &routev3.RouteMatch_ConnectMatcher{}}
	return &routev3.RouteMatch{PathSpecifier: connect, Headers: headers}
}

func forwarding(cluster string) *routev3.Route {
	action := translate.ToCluster(cluster)
	action.Timeout = durationpb.New(0)
	return &routev3.Route{
		Match:                  translate.AnyPath(),
		Action:                 &routev3.Route_Route{Route: action},
		RequestHeadersToRemove: []string{protoHeader},
		RequestHeadersToAdd:    []*corev3.HeaderValueOption{SetHeader(protoHeader, "%REQ("+ownProtoHeader+")%")},
	}
}

// ExternalRoute sends every request to the cluster of a host. dryRun logs that an egress policy would deny it.
func ExternalRoute(s *external.Service, cluster string, dryRun bool) *routev3.Route {
	route := forwarding(cluster)
	route.GetRoute().RetryPolicy = &routev3.RetryPolicy{RetryOn: RetryUnsent().GetRetryOn(), NumRetries: wrapperspb.UInt32(externalAttempts - 1)}
	ApplyRoutePolicy(route, traffic.Effective{Settings: s.Settings()})
	switch {
	case s.AccessLog == nil:
	case s.AccessLog.ErrorsOnly:
		route.Name = logErrors
	default:
		route.Name = logAll
	}
	if dryRun {
		route.Name += logDryRun
	}
	service := ir.StringStruct(map[string]string{"service": s.Namespace + "/" + s.Name})
	route.Metadata = &corev3.Metadata{FilterMetadata: map[string]*structpb.Struct{ir.MetadataKey: service}}
	return route
}

// ExternalProxy forwards the connections of a service to a cluster.
func (a Observer) ExternalProxy(s *external.Service, cluster string) *tcpv3.TcpProxy {
	proxy := TCPProxy(cluster)
	proxy.StatPrefix, proxy.MaxConnectAttempts = "external", wrapperspb.UInt32(externalAttempts)
	if s.Retry != nil && s.Retry.Attempts != nil {
		proxy.MaxConnectAttempts = wrapperspb.UInt32(1 + *s.Retry.Attempts)
	}
	proxy.IdleTimeout = translate.DurationOr(cmp.Or(s.Timeouts, &external.Timeouts{}).Idle, 0)
	r := a.ofExternal(s.Namespace+"/"+s.Name, s.AccessLog)
	r.fields["authority"] = "%REQUESTED_SERVER_NAME%"
	r.recordConnections(proxy)
	return proxy
}

// ExternalHTTPOptions uses the program's version of HTTP. It sends no pings, for which some servers close a connection.
func ExternalHTTPOptions() map[string]*anypb.Any {
	options := upstreamHTTP()
	options.GetUseDownstreamProtocolConfig().Http2ProtocolOptions.ConnectionKeepalive = nil
	options.CommonHttpProtocolOptions.IdleTimeout = durationpb.New(time.Minute)
	return HTTPProtocolOptions(options)
}
