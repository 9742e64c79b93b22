package xds

import (
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	tcpv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/tcp_proxy/v3"
	tlsv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/transport_sockets/tls/v3"
	httpv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/upstreams/http/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/structpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/tunnel"
)

// This file builds the side of a gateway that opens tunnels. docs/xds-reference.md lists the values.
const (
	tunnelClusterPrefix = "tunnel_" // followed by a region
	lanePrefix          = "lane/"   // followed by the first port

	// tunnelAttempts is how often a lane tries to open the tunnel for one connection. A draining gateway
	// refuses the first refusedAttempts. If more arrive, its pool has no other gateway that works.
	tunnelAttempts, refusedAttempts = 6, 4

	tunnelsPerConnection = 256
	// uploadWindow and downloadWindow limit what a gateway buffers for one tunnel. When a server closes
	// its connection, Envoy resets the tunnel and drops what does not fit into the window
	// (envoyproxy/envoy#47378). So downloadWindow is well above what the socket buffers of a slow link hold.
	uploadWindow, downloadWindow = 4 << 20, 32 << 20
	// connectionWindow is so large that a few receivers that have stopped reading do not block the others.
	connectionWindow = 1 << 30
	// floodLimit replaces Envoy's limits on queued frames and on resets. They close the connection with all
	// its tunnels, and ordinary clients reach them: each aborted TCP connection resets a stream.
	floodLimit = 1 << 20

	tunnelPingInterval  = 2 * time.Second
	tunnelPingTimeout   = 5 * time.Second
	tunnelCheckInterval = 2 * time.Second
	// tunnelConnectionAge is how long a connection gets new tunnels. The next connection verifies the
	// certificates again, and may reach a gateway that was added behind a load balancer.
	tunnelConnectionAge = 10 * time.Minute
)

// laneSpec is everything that the listener of a lane depends on, besides the gateway's address.
type laneSpec struct {
	number uint16
	catalog.LaneTarget
	region string // empty while the target's cluster is unknown; Envoy then closes new connections
}

// laneListener tunnels the connections to both ports of a lane.
func laneListener(address netip.Addr, lane laneSpec) *listenerv3.Listener {
	header := func(name, value string) *corev3.HeaderValueOption {
		return &corev3.HeaderValueOption{Header: &corev3.HeaderValue{Key: name, Value: value}}
	}
	proxy := &tcpv3.TcpProxy{
		StatPrefix: "lane", ClusterSpecifier: &tcpv3.TcpProxy_Cluster{Cluster: tunnelClusterPrefix + lane.region},
		MaxConnectAttempts: wrapperspb.UInt32(tunnelAttempts), IdleTimeout: durationpb.New(0),
		TunnelingConfig: &tcpv3.TcpProxy_TunnelingConfig{
			Hostname: tunnel.Authority(lane.SetKey, lane.Port),
			HeadersToAdd: []*corev3.HeaderValueOption{
				header(tunnel.SlotHeader, strconv.Itoa(int(lane.Slot))), header(tunnel.AttemptHeader, "%UPSTREAM_REQUEST_ATTEMPT_COUNT%"),
			},
		},
	}
	l := socketListener(lanePrefix+strconv.Itoa(int(lane.number)), netip.AddrPortFrom(address, lane.number), chain(proxy, nil))
	l.AdditionalAddresses = []*listenerv3.AdditionalAddress{{Address: socket(address.String(), lane.number+1)}}
	l.StatPrefix, l.DrainType, l.TcpKeepalive = "lane", listenerv3.Listener_MODIFY_ONLY, tcpKeepalive()
	return l
}

// isTunnelCluster reports whether a cluster leads to the gateways of a region. It has no EDS resource.
func isTunnelCluster(name string) bool { return strings.HasPrefix(name, tunnelClusterPrefix) }

// tunnelCluster leads to the gateways of a region. When it changes, Envoy opens new connections for
// new tunnels, and keeps each old connection until its last tunnel has ended.
//
// It has health checks and no outlier detection, which would blame a gateway for each endpoint
// behind it that refuses a connection.
func tunnelCluster(region string, pool remotePool, secrets, trustDomain string) *clusterv3.Cluster {
	c := staticCluster(tunnelClusterPrefix+region, pool.addresses...)
	c.Metadata = &corev3.Metadata{FilterMetadata: map[string]*structpb.Struct{
		metadataKey: {Fields: map[string]*structpb.Value{"generation": structpb.NewStringValue(strconv.FormatUint(pool.generation, 10))}},
	}}
	tls := envoyTLS(secrets, sortedOrDenyAll(slices.Clone(pool.identities), trustDomain))
	tls.AlpnProtocols = []string{"h2"}
	c.TransportSocket = overTLS(&tlsv3.UpstreamTlsContext{CommonTlsContext: tls, MaxSessionKeys: wrapperspb.UInt32(0)})
	c.TypedExtensionProtocolOptions = httpProtocolOptions(&httpv3.HttpProtocolOptions{
		CommonHttpProtocolOptions: &corev3.HttpProtocolOptions{MaxConnectionDuration: durationpb.New(tunnelConnectionAge)},
		UpstreamProtocolOptions: &httpv3.HttpProtocolOptions_ExplicitHttpConfig_{ExplicitHttpConfig: &httpv3.HttpProtocolOptions_ExplicitHttpConfig{
			ProtocolConfig: &httpv3.HttpProtocolOptions_ExplicitHttpConfig_Http2ProtocolOptions{Http2ProtocolOptions: tunnelHTTP2(downloadWindow, tunnelPingInterval, tunnelPingTimeout)},
		}},
	})
	c.CircuitBreakers, c.IgnoreHealthOnHostRemoval = noBreakers(), true
	// One healthy gateway is enough for all new tunnels. Without one, Envoy uses those that are draining,
	// which it sees as degraded, and lastly those that fail their checks.
	c.LoadAssignment.Policy = &endpointv3.ClusterLoadAssignment_Policy{OverprovisioningFactor: wrapperspb.UInt32(100 * catalog.MaxGateways * catalog.MaxGatewayAddresses)}
	c.CommonLbConfig = &clusterv3.Cluster_CommonLbConfig{HealthyPanicThreshold: &typev3.Percent{Value: 1}, UpdateMergeWindow: durationpb.New(0)}
	c.HealthChecks = []*corev3.HealthCheck{{
		HealthChecker: &corev3.HealthCheck_HttpHealthCheck_{HttpHealthCheck: &corev3.HealthCheck_HttpHealthCheck{
			Host: "gateway", Path: tunnel.ReadyPath, CodecClientType: typev3.CodecClientType_HTTP2,
		}},
		Timeout: durationpb.New(connectTimeout), Interval: durationpb.New(tunnelCheckInterval), NoTrafficInterval: durationpb.New(tunnelCheckInterval),
		HealthyThreshold: wrapperspb.UInt32(1), UnhealthyThreshold: wrapperspb.UInt32(1),
	}}
	return c
}

// tunnelHTTP2 returns the settings for one end of a connection that carries tunnels.
func tunnelHTTP2(window uint32, pingInterval, pingTimeout time.Duration) *corev3.Http2ProtocolOptions {
	return &corev3.Http2ProtocolOptions{
		MaxConcurrentStreams:    wrapperspb.UInt32(tunnelsPerConnection),
		InitialStreamWindowSize: wrapperspb.UInt32(window), InitialConnectionWindowSize: wrapperspb.UInt32(connectionWindow),
		MaxOutboundFrames: wrapperspb.UInt32(floodLimit), MaxOutboundControlFrames: wrapperspb.UInt32(floodLimit),
		StreamResetBurst: wrapperspb.UInt64(floodLimit), StreamResetRate: wrapperspb.UInt64(floodLimit),
		OverrideStreamErrorOnInvalidHttpMessage: wrapperspb.Bool(true),
		ConnectionKeepalive:                     &corev3.KeepaliveSettings{Interval: durationpb.New(pingInterval), Timeout: durationpb.New(pingTimeout)},
	}
}
