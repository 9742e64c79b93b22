package egressxds

import (
	"fmt"
	"strings"
	"time"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	tcpv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/tcp_proxy/v3"
	tlsv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/transport_sockets/tls/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/dataplane/tunnel"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/kinds/egress/external"
	"github.com/federator/federator/kinds/egress/gateway"
	"github.com/federator/federator/mesh/eastwest/eastwestxds"
	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/translate"
	"github.com/federator/federator/xds/translate/envoy"
)

// This file builds the sidecar's end.
const (
	// gatewayHeader names the EgressGateway, because several can have the same Envoys.
	gatewayHeader = "federator-egress-gateway"
	// protocolHeader has the protocol of the port.
	protocolHeader = "federator-egress-protocol"

	// A sidecar leaves a silent Envoy after at most checkInterval and checkTimeout. The last attempt to connect to it ends
	// connectTimeout later, which must be within five seconds in all.
	checkInterval, checkTimeout = time.Second, 2 * time.Second
	connectTimeout              = 1500 * time.Millisecond
	tunnelAttempts              = 4
	streamPingInterval          = 10 * time.Second
	// oneIsEnough is the overprovisioning factor with which Envoy leaves a priority only when all its endpoints have failed.
	oneIsEnough = 1_000_000
)

// Tunnels is one kind of the tunnels from a sidecar to a gateway.
type Tunnels struct {
	Gateway  *gateway.Gateway
	Protocol external.Protocol
}

// Name is that of their cluster. It starts like the clusters of the gateway's service, for which load reports then count them.
func (t Tunnels) Name() string {
	return t.Target() + ir.EgressTunnelInfix + t.Gateway.Name + "/" + string(t.Protocol)
}

// Target names the port of the gateway's service, as signals do.
func (t Tunnels) Target() string {
	return fmt.Sprintf("%s.%s:%d", t.Gateway.Service.Name, t.Gateway.Service.Namespace, gateway.TunnelPort)
}

// http2 returns nil for the tunnels that use HTTP/1.1.
//
// Only HTTP/2 has pings, and passes a client's half-close on. But a gateway drops what does not fit into the window when the server
// closes, and the sidecar holds a whole window for a slow reader. TLS needs neither feature, and carries most large downloads.
func (t Tunnels) http2() *corev3.Http2ProtocolOptions {
	options := eastwestxds.TunnelHTTP2(eastwestxds.DownloadWindow)
	switch t.Protocol {
	case external.HTTP: // these are the sidecar's own connections, in which new requests would wait
		options.ConnectionKeepalive = envoy.Pings(checkInterval, checkTimeout)
	case external.TCP:
		options.ConnectionKeepalive = envoy.Pings(streamPingInterval, envoy.DeadPeerTimeout)
	default:
		return nil
	}
	return options
}

// Proxy returns the filter that opens a tunnel for each connection. destination is a format string for HOST:PORT.
func (t Tunnels) Proxy(destination string) *tcpv3.TcpProxy {
	proxy := envoy.TCPProxy(t.Name())
	proxy.StatPrefix = "egress_tunnel"
	proxy.MaxConnectAttempts = wrapperspb.UInt32(tunnelAttempts)
	proxy.TunnelingConfig = &tcpv3.TcpProxy_TunnelingConfig{
		Hostname:     destination,
		HeadersToAdd: t.headers(),
	}
	return proxy
}

func (t Tunnels) headers() []*corev3.HeaderValueOption {
	return []*corev3.HeaderValueOption{
		{Header: &corev3.HeaderValue{Key: gatewayHeader, Value: t.Gateway.Name}},
		{Header: &corev3.HeaderValue{Key: protocolHeader, Value: string(t.Protocol)}},
	}
}

// Cluster leads to the gateway's Envoys. It has no outlier detection, which would blame them for a server that refuses.
func (t Tunnels) Cluster(secrets, trustDomain string) *translate.Resource {
	c := translate.EDSCluster(t.Name())
	c.AltStatName = t.Target() + ir.TCPStatisticsSuffix
	c.ConnectTimeout = durationpb.New(connectTimeout)
	tls := envoy.CommonTLS(secrets, []string{identity.WorkloadID(trustDomain, t.Gateway.Service.Namespace, t.Gateway.Service.Name).String()})
	codec := typev3.CodecClientType_HTTP1
	if http2 := t.http2(); http2 != nil {
		codec = typev3.CodecClientType_HTTP2
		tls.AlpnProtocols = []string{"h2"}
		c.TypedExtensionProtocolOptions = envoy.HTTPProtocolOptions(eastwestxds.ConnectionPerTunnel(http2))
	}
	c.TransportSocket = translate.OverTLS(&tlsv3.UpstreamTlsContext{CommonTlsContext: tls, MaxSessionKeys: wrapperspb.UInt32(0)})
	c.UpstreamConnectionOptions = &clusterv3.UpstreamConnectionOptions{TcpKeepalive: envoy.TCPKeepalive()}
	envoy.AddSocketOptions(envoy.WithSmallBuffer(c), envoy.LimitUnsent(bufferLimit))

	c.IgnoreHealthOnHostRemoval = true
	c.CommonLbConfig = envoy.WeightedLocalities()
	c.HealthChecks = []*corev3.HealthCheck{{
		HealthChecker: &corev3.HealthCheck_HttpHealthCheck_{HttpHealthCheck: &corev3.HealthCheck_HttpHealthCheck{
			Host:                "gateway",
			Path:                tunnel.ReadyPath,
			RequestHeadersToAdd: t.headers(),
			CodecClientType:     codec,
		}},
		Timeout:            durationpb.New(checkTimeout),
		Interval:           durationpb.New(checkInterval),
		NoTrafficInterval:  durationpb.New(checkInterval),
		HealthyThreshold:   wrapperspb.UInt32(1),
		UnhealthyThreshold: wrapperspb.UInt32(1),
	}}
	r := translate.Encode(c.GetName(), c)
	r.MTLS = true
	return r
}

// EndpointsFor returns the builder of the endpoints of a cluster for which [ir.IsEgressTunnel] holds.
func EndpointsFor(c translate.Client, cluster string) translate.Builder {
	return translate.Shared(endpointsBuilder{cluster: cluster, place: c.Place, homeCluster: c.HomeCluster})
}

// endpointsBuilder resolves the gateway's service as if it ran only in the regions that the caller may use. So no rule of
// resolution, such as a last resort, can lead to another one.
type endpointsBuilder struct {
	cluster     string
	place       catalog.Locality
	homeCluster string
}

func (endpointsBuilder) Topics() []ir.Topic { return []ir.Topic{ir.AnyEgressTopic()} }

func (b endpointsBuilder) Build(v *ir.View, m *translate.Memo) []*translate.Resource {
	out := &endpointv3.ClusterLoadAssignment{ClusterName: b.cluster}
	_, name, _ := strings.Cut(b.cluster, ir.EgressTunnelInfix)
	name, _, _ = strings.Cut(name, "/")
	g := v.External.Gateways()[name]
	if g == nil || g.Invalid != "" {
		return []*translate.Resource{translate.Encode(b.cluster, out)}
	}
	m.Follow(ir.Topic{Aspect: ir.EndpointsOf, Service: g.Service})
	if s := v.Service(g.Service); s != nil {
		out.Endpoints = b.list(g, *s, v.TrustDomain)
	}
	if len(out.GetEndpoints()) > 0 {
		ir.LabelEndpoints(out.GetEndpoints(), false, true)
		out.Policy = &endpointv3.ClusterLoadAssignment_Policy{OverprovisioningFactor: wrapperspb.UInt32(oneIsEnough)}
	}
	return []*translate.Resource{translate.Encode(b.cluster, out)}
}

// list ignores the routes and the mTLS policy of the service, because tunnels always verify the gateway's own identity.
func (b endpointsBuilder) list(g *gateway.Gateway, s ir.Service, trustDomain string) []*endpointv3.LocalityLbEndpoints {
	port, exists := s.RoutedPort(fmt.Sprint(gateway.TunnelPort), "tcp")
	in := s.Input
	in.Service = g.Usable(in.Service, b.place.Region)
	if !exists || len(in.Service.Backends) == 0 {
		return nil
	}
	in.Client = b.place
	in.Cluster = b.homeCluster
	s.MTLS = nil
	s.Backends = nil
	return s.ListEndpoints(s.Cluster(port), in, trustDomain).Out
}
