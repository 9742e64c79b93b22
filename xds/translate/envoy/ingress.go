package envoy

import (
	"cmp"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	matchingv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/common/matching/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	tcpv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/tcp_proxy/v3"
	httpv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/upstreams/http/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/translate"
	"github.com/federator/federator/xds/translate/xdsmatch"
)

// This file adapts the clusters, routes and filters of services to an ingress gateway.

// IngressRoutes translates a rule whose port is that of a listener with the scheme http or https.
func IngressRoutes(r *ir.Rule, scheme string) []*routev3.Route {
	routes := limitGRPCStreams(routesOfRule(r, hostNames{scheme: scheme}), r.GRPC, catalog.Port{})
	for _, route := range routes {
		// Only the first route of a request can disable a filter, and a gateway's request may have several.
		if route.GetTypedPerFilterConfig()[retryResetsFilter].MessageIs(&routev3.FilterConfig{}) {
			translate.ConfigureFilter(&route.TypedPerFilterConfig, retryResetsFilter, skipAlways())
		}
	}
	return routes
}

func skipAlways() *matchingv3.ExtensionWithMatcherPerRoute {
	return &matchingv3.ExtensionWithMatcherPerRoute{XdsMatcher: xdsmatch.Always(skip())}
}

// ingressRoutesByPort translates a rule whose branches have no filters of their own.
//
// A redirect leads to its own port, to the well-known port of its scheme, or else to the listener's port. It should
// not name a well-known port. But Envoy keeps the port of the request unless it gets a host or another port, so a
// request whose host has a port gets a route of its own.
func ingressRoutesByPort(r *ir.Rule, scheme string) []*routev3.Route {
	route := envoyRoute(r)
	redirect := route.GetRedirect()
	if redirect == nil {
		return []*routev3.Route{route}
	}
	redirect.PortRedirect = uint32(cmp.Or(r.Redirect.Port, wellKnownPorts[r.Redirect.Scheme], r.Port))
	if !isWellKnown(redirect.GetPortRedirect(), cmp.Or(r.Redirect.Scheme, scheme)) {
		return []*routev3.Route{route}
	}
	withPort := proto.CloneOf(route)
	redirect.PortRedirect = 0
	if r.Redirect.Hostname != "" {
		return []*routev3.Route{route}
	}
	hasPort := translate.MatchingRegex(`.*:[0-9]+`)
	withPort.Match.Headers = append(withPort.Match.Headers, translate.HasHeader(":authority", hasPort))
	return []*routev3.Route{withPort, route}
}

// IngressCluster is a [SidecarCluster] under another name, which speaks one version of HTTP whatever its clients do.
func IngressCluster(o *ir.Config, source, name string, spec ir.ClusterSpec, http2 bool, secrets string) *clusterv3.Cluster {
	c := SidecarCluster(o, source, spec, secrets)
	c.Name = name
	if o.MTLS.Covers(spec.Port) { // Envoy offers the version that it speaks
		c.TransportSocket = ClientTLS(secrets, o.Servers)
	}
	options := upstreamHTTPOf(ir.HTTP2Suffix)
	if !http2 {
		options.GetExplicitHttpConfig().ProtocolConfig = &httpv3.HttpProtocolOptions_ExplicitHttpConfig_HttpProtocolOptions{
			HttpProtocolOptions: IngressHTTP1Options(),
		}
	}
	c.TypedExtensionProtocolOptions = HTTPProtocolOptions(options)
	limitRequestsPerConnection(c, spec.Settings.CircuitBreaker)
	if o.Telemetry != nil || len(o.Sidecars) > 0 {
		limitConnectionAge(c)
	}
	LimitClusterBuffers(c, NetworkWindow)
	return c
}

// IngressHTTP1Options are those of a gateway's listeners and clusters.
func IngressHTTP1Options() *corev3.Http1ProtocolOptions { return http1Options() }

// HopManager returns the HTTP filter of an internal listener that records the calls to a service. It has no routes.
func (a Observer) HopManager(s *ir.Service) *hcmv3.HttpConnectionManager {
	m := a.ClientHTTPManager("")
	m.StatPrefix, m.RouteSpecifier = "observed", nil
	m.HttpProtocolOptions.AllowCustomMethods = false // as on the gateway's listeners
	m.CommonHttpProtocolOptions.IdleTimeout = durationpb.New(0)
	if s != nil && s.Telemetry != nil {
		m.GenerateRequestId = wrapperspb.Bool(true)
		a.ofCalls(s).recordRequests(m)
	}
	if s != nil {
		a.countRequests(m, s.Target(), endpointNameField)
	}
	return m
}

// HopRoutes returns the route configuration of such a listener for one rule.
func (a Observer) HopRoutes(s *ir.Service, name string, r *ir.Rule) *routev3.RouteConfiguration {
	config := translate.ForAnyHost(name, SplitByMethod(IngressRoutes(r, "http"))...)
	if s.Telemetry != nil {
		nameSourceRegion(config, a.Region)
	}
	return config
}

// HopCluster returns the cluster that leads to that listener. Both have the same name.
func HopCluster(o *ir.Config) *clusterv3.Cluster {
	name := observedName(o)
	if o.IsLocal() {
		name += ".local"
	}
	c := InternalCluster(name)
	// The gateway's signals read the name as an [ir.EndpointLabel]. This one has neither a region nor a cluster.
	c.LoadAssignment.Endpoints[0].LbEndpoints[0].GetEndpoint().Hostname = "/"
	c.TypedExtensionProtocolOptions = HTTPProtocolOptions(upstreamHTTP())
	return c
}

// RecordConnections makes a TCP proxy log its connections, if the service has an access log.
func (a Observer) RecordConnections(s *ir.Service, proxy *tcpv3.TcpProxy) {
	if s.Telemetry != nil {
		a.ofCalls(s).recordConnections(proxy)
	}
}
