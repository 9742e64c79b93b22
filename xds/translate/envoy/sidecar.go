package envoy

import (
	"net/http"
	"slices"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	tcpv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/tcp_proxy/v3"
	tlsv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/transport_sockets/tls/v3"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/access"
	"github.com/federator/federator/catalog/policy/serverport"
	"github.com/federator/federator/dataplane/sidecar"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/translate"
)

// This file adapts the clusters, routes and filters of services to a transparent sidecar, which knows a service
// by the address that its program has dialed.

// SidecarCluster is a cluster of a service that uses mTLS to each endpoint with a sidecar. To the other endpoints it
// uses mTLS only if the port is strict.
func SidecarCluster(o *ir.Config, name string, spec ir.ClusterSpec, secrets string) *clusterv3.Cluster {
	c := envoyCluster(o, name, spec, secrets)
	if o.MTLS.Covers(spec.Port) && !o.CarriesHTTP(spec.Port) && access.ProtocolOf(spec.Port.Name, spec.Port.AppProtocol) == access.Undeclared {
		c.TransportSocket = offering("h2", secrets, o.Servers) // a proxyless gRPC server demands it
	}
	if len(o.Sidecars) > 0 {
		timeout := mtlsConnectTimeout
		if o.SeparateNetworks {
			timeout = tunnelConnectTimeout
		}
		c.ConnectTimeout = durationpb.New(shortened(timeout, o, name))
		limitConnectionAge(c) // so that a dry run or telemetry soon sees every caller
		tls := offering(sidecar.Protocol, secrets, o.Sidecars)
		if !o.MTLS.Covers(spec.Port) {
			tls = permissiveTLS(secrets, o.Sidecars)
			announceHandshake(c, o)
		}
		c.TransportSocketMatches = []*clusterv3.Cluster_TransportSocketMatch{{Name: "sidecar", Match: ir.HasSidecar(), TransportSocket: tls}}
	}
	return c
}

// offering is [ClientTLS] with an ALPN value. Without curves it has Envoy's default.
func offering(protocol, secrets string, servers []string, curves ...string) *corev3.TransportSocket {
	common := CommonTLS(secrets, servers)
	common.AlpnProtocols = []string{protocol}
	common.TlsParams.EcdhCurves = curves
	return translate.OverTLS(&tlsv3.UpstreamTlsContext{CommonTlsContext: common, MaxSessionKeys: wrapperspb.UInt32(0)})
}

// Forbidding returns the filters that answer every request with 403.
func Forbidding(message string) []*listenerv3.Filter {
	m := transparentHTTPManager("denied")
	markOwnAnswers(m)
	routes := translate.ForAnyHost("denied", DirectResponse(translate.AnyPath(), http.StatusForbidden, message))
	m.RouteSpecifier, m.HttpFilters = &hcmv3.HttpConnectionManager_RouteConfig{RouteConfig: routes}, []*hcmv3.HttpFilter{translate.Router()}
	m.CommonHttpProtocolOptions.MaxRequestsPerConnection = wrapperspb.UInt32(1) // so that a caller is served as soon as it is allowed
	return NetworkFilters(m)
}

// Observer is the Envoy that records telemetry.
type Observer struct {
	Identity, Region string
	// Signals and NewChains are those of [translate.Client].
	Signals, NewChains bool
}

// ObserverOf returns a client as an observer.
func ObserverOf(c translate.Client) Observer {
	return Observer{Identity: c.Identity, Region: c.Place.Region, Signals: c.Signals, NewChains: c.NewChains}
}

// DialedFilters returns the filters for the connections to a port of a service, or nil if they need none besides a
// plain TCP proxy. routes names the result of [Observer.DialedRoutes]. A TCP proxy leads to [AttemptsCluster].
func (a Observer) DialedFilters(s *ir.Service, p catalog.Port, routes string) []*listenerv3.Filter {
	switch {
	case s.CarriesHTTP(p):
		m := a.ClientHTTPManager(routes)
		m.StatPrefix, m.StripTrailingHostDot = "outbound", false
		m.CommonHttpProtocolOptions.IdleTimeout = durationpb.New(0)
		if s.Telemetry != nil {
			m.GenerateRequestId = wrapperspb.Bool(true)
			a.ofCalls(s).recordRequests(m)
		}
		a.countRequests(m, s.Target(), endpointNameField)
		return NetworkFilters(m)
	case s.Telemetry != nil && s.Telemetry.AccessLog != nil:
		proxy := TCPProxy(s.Cluster(p))
		proxy.ClusterSpecifier = &tcpv3.TcpProxy_Cluster{Cluster: AttemptsCluster(s.Cluster(p))}
		PauseBetweenAttempts(proxy)
		a.ofCalls(s).recordConnections(proxy)
		a.CountConnections(proxy, s.Cluster(p), false)
		return NetworkFilters(proxy)
	}
	return nil
}

// DialedRoutes returns the routes of a port for any host name, for a client in a cluster. zone is that of the service.
func (a Observer) DialedRoutes(s *ir.Service, p catalog.Port, name, zone, cluster string) *routev3.RouteConfiguration {
	names := hostNamesOf(&s.Config, zone)
	names.dialed = true
	host := virtualHost(s.SeenFrom(a.Region), p, []string{"*"}, names, cluster)
	host.Routes = SplitByMethod(host.GetRoutes())
	config := &routev3.RouteConfiguration{Name: name, VirtualHosts: []*routev3.VirtualHost{host}}
	if s.Telemetry != nil {
		nameSourceRegion(config, a.Region)
	}
	return config
}

// ServedPolicy returns what a sidecar enforces and records for some callers of a port. services are those whose
// requests reach the port, and ports are the ports of these.
func (a Observer) ServedPolicy(policy serverport.Policy, services []*ir.Service, ports []access.Port) ServedPolicy {
	served := ServedPolicy{Policy: policy}
	served.enforce(CallerLimits(services, ports))
	if s := ObservedService(services); s != nil {
		served.telemetry = a.ofServer(s.Name, s.Telemetry, ports)
	}
	return served
}

// AllowsAll reports whether the policy lets every caller that it describes send anything.
func (p ServedPolicy) AllowsAll(trustDomain string) bool {
	everyone := p.Table.ClassOf(serverport.EveryWorkload(trustDomain)[0])
	restricts := func(c access.Class) bool { return c.Denied || c.NeedsHTTP() }
	return !p.limited && !everyone.Denied && !slices.ContainsFunc(p.Table, restricts)
}

// Records reports whether the policy has a dry run or telemetry.
func (p ServedPolicy) Records() bool {
	return p.telemetry != nil || slices.ContainsFunc(p.Table, func(c access.Class) bool { return c.DryRun != nil })
}

// ObservedService returns the first service with telemetry, or nil.
func ObservedService(services []*ir.Service) *ir.Service {
	return lists.First(services, func(s *ir.Service) bool { return s.Telemetry != nil })
}

// CallerLimits returns the rate limits that the servers of the services on one port enforce. Only HTTP has requests.
func CallerLimits(services []*ir.Service, ports []access.Port) (limits []ir.ServerLimit) {
	if slices.ContainsFunc(ports, func(p access.Port) bool { return p.Protocol == access.TCP }) {
		return nil
	}
	done := map[catalog.ServiceName]bool{} // a service can be both local and federated
	for _, s := range services {
		if own := s.ServerLimits(); len(own) > 0 && !done[s.Name] {
			limits, done[s.Name] = append(limits, own...), true
		}
	}
	return limits
}

// SidecarCollector returns the cluster to which a sidecar sends the spans of a service, if it has any.
func SidecarCollector(v *ir.View, m *translate.Memo, of *ir.Service, zone, secrets string) []*translate.Resource {
	if of == nil || of.Telemetry == nil || of.Telemetry.Tracing == nil {
		return nil
	}
	to := of.Telemetry.Tracing.Collector
	if to.Address != "" {
		return []*translate.Resource{collectorAt(collectorCluster(to), to.Address)}
	}
	name, port := ir.ParseTarget(to.Service, zone)
	m.Follow(ir.Topic{Aspect: ir.ConfigOf, Service: name})
	s := v.Collector(name)
	if s == nil {
		return nil
	}
	p, ok := s.RoutedPort(port, "tcp")
	if !ok {
		return nil
	}
	r := asCollector(s, SidecarCluster(&s.Config, collectorCluster(to), s.Clusters[s.Cluster(p)], secrets))
	r.Servers = s.SidecarServers(p)
	return []*translate.Resource{r}
}
