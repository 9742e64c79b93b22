package eastwestxds

import (
	"slices"
	"strconv"
	"strings"
	"time"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	compositev3 "github.com/envoyproxy/go-control-plane/envoy/extensions/clusters/composite/v3"
	tlsv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/transport_sockets/tls/v3"
	httpv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/upstreams/http/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/structpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/serverport"
	"github.com/federator/federator/dataplane/tunnel"
	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/translate"
	"github.com/federator/federator/xds/translate/envoy"
)

// This file builds the side of a gateway that opens tunnels.
const (
	TunnelClusterPrefix = "tunnel_" // followed by a region
	lanePrefix          = "lane/"   // followed by the first port

	// tunnelAttempts is how often a gateway tries to open the tunnel for one connection. A draining gateway
	// refuses the first refusedAttempts. If more arrive, its pool has no other gateway that works.
	tunnelAttempts, refusedAttempts = 6, 4

	// tunnelsPerConnection applies to the probes of replicas. Each tunnel has a connection of its own.
	tunnelsPerConnection = 256
	// uploadWindow and DownloadWindow limit what a gateway buffers for one tunnel. When a server closes
	// its connection, Envoy resets the tunnel and drops what does not fit into the window
	// (envoyproxy/envoy#47378). So DownloadWindow is well above what the socket buffers of a slow link hold.
	uploadWindow, DownloadWindow = 4 << 20, 32 << 20
	// connectionWindow is so large that a few receivers that have stopped reading do not block the others.
	connectionWindow = 1 << 30
	// floodLimit replaces Envoy's limits on queued frames and on resets. They close the connection with all
	// its tunnels, and ordinary clients reach them: each aborted TCP connection resets a stream.
	floodLimit = 1 << 20

	// tunnelQueue is the size of each buffer in which an upload waits for a slow link. A ping waits behind them.
	tunnelQueue = 128 << 10

	tunnelPingInterval  = 5 * time.Second
	tunnelCheckInterval = 2 * time.Second
	// The connection of the probes queues nothing, so it can detect a dead gateway sooner than a tunnel.
	probePingInterval, probePingTimeout = 2 * time.Second, 5 * time.Second
	// tunnelConnectionAge is how long a connection is used for new tunnels and probes. The next connection
	// verifies the certificates again, and may reach a gateway that was added behind a load balancer.
	tunnelConnectionAge = 10 * time.Minute
	// spareConnections is the ratio of connections to tunnels. Envoy rounds up, so there is always a spare one.
	spareConnections = 1.01
)

// IsTunnelCluster reports whether a cluster leads to the gateways of a region. It has no EDS resource.
func IsTunnelCluster(name string) bool { return strings.HasPrefix(name, TunnelClusterPrefix) }

func gatewaysClusterName(region string) string { return TunnelClusterPrefix + region + "/gateways" }

func attemptsClusterName(region string) string { return TunnelClusterPrefix + region + "/attempts" }

func probesClusterName(region string) string { return TunnelClusterPrefix + region + "/probes" }

// RegionClusters returns the clusters through which a gateway's tunnels and probes to a region pass.
func RegionClusters(g Host, region string, pool ir.RemotePool, trustDomain string) []*translate.Resource {
	tunnels := remoteCluster(gatewaysClusterName(region), region, pool, g.Secrets, trustDomain)
	probes := remoteCluster(probesClusterName(region), region, pool, g.Secrets, trustDomain)
	configureForTunnels(tunnels)
	configureForProbes(probes)
	envoy.LimitWaiting(tunnels)
	all := []*translate.Resource{translate.Encode(tunnels.GetName(), tunnels), translate.Encode(probes.GetName(), probes)}
	all[0].MTLS, all[1].MTLS = true, true
	patient := translate.Encode(tunnels.GetName()+ir.PatientSuffix, envoy.PatientCopy(tunnels))
	patient.MTLS = true
	all = append(all, patient, attemptsCluster(region, tunnels.GetName(), patient.Name))
	for _, r := range relaysTo(region) {
		all = append(all, translate.Encode(r.from, r.cluster(g)))
	}
	return all
}

// attemptsCluster makes the last attempt to open a tunnel wait for a remote gateway that is working through a burst.
func attemptsCluster(region, quick, patient string) *translate.Resource {
	byAttempt := &compositev3.ClusterConfig{}
	for _, name := range append(slices.Repeat([]string{quick}, tunnelAttempts-1), patient) {
		byAttempt.Clusters = append(byAttempt.Clusters, &compositev3.ClusterConfig_ClusterEntry{Name: name})
	}
	return translate.Encode(attemptsClusterName(region), &clusterv3.Cluster{
		Name:                 attemptsClusterName(region),
		AltStatName:          relayStats,
		LbPolicy:             clusterv3.Cluster_CLUSTER_PROVIDED,
		CircuitBreakers:      translate.NoBreakers(),
		ClusterDiscoveryType: translate.ClusterType("envoy.clusters.composite", byAttempt),
	})
}

// remoteCluster leads to the gateways of a region. When it changes, Envoy replaces its spare connections,
// and keeps each other connection until its tunnel has ended.
//
// It has health checks and no outlier detection, which would blame a gateway for each endpoint
// behind it that refuses a connection.
func remoteCluster(name, region string, pool ir.RemotePool, secrets, trustDomain string) *clusterv3.Cluster {
	c := translate.StaticCluster(name, pool.Addresses...)
	c.AltStatName = TunnelClusterPrefix + region
	c.Metadata = &corev3.Metadata{FilterMetadata: map[string]*structpb.Struct{
		ir.MetadataKey: {Fields: map[string]*structpb.Value{"generation": structpb.NewStringValue(strconv.FormatUint(pool.Generation, 10))}},
	}}
	tls := envoy.CommonTLS(secrets, serverport.SortedOrDenyAll(slices.Clone(pool.Identities), trustDomain))
	tls.AlpnProtocols = []string{"h2"}
	c.TransportSocket = translate.OverTLS(&tlsv3.UpstreamTlsContext{CommonTlsContext: tls, MaxSessionKeys: wrapperspb.UInt32(0)})
	c.CircuitBreakers = translate.NoBreakers()
	c.IgnoreHealthOnHostRemoval = true
	// One healthy gateway is enough for all new tunnels. Without one, Envoy uses those that are draining,
	// which it sees as degraded, and lastly those that fail their checks.
	c.LoadAssignment.Policy = &endpointv3.ClusterLoadAssignment_Policy{OverprovisioningFactor: wrapperspb.UInt32(100 * catalog.MaxGateways * catalog.MaxGatewayAddresses)}
	c.CommonLbConfig = &clusterv3.Cluster_CommonLbConfig{HealthyPanicThreshold: &typev3.Percent{Value: 1}, UpdateMergeWindow: durationpb.New(0)}
	c.HealthChecks = []*corev3.HealthCheck{{
		HealthChecker: &corev3.HealthCheck_HttpHealthCheck_{HttpHealthCheck: &corev3.HealthCheck_HttpHealthCheck{
			Host: "gateway", Path: tunnel.ReadyPath, CodecClientType: typev3.CodecClientType_HTTP2,
		}},
		Timeout: durationpb.New(translate.ConnectTimeout), Interval: durationpb.New(tunnelCheckInterval), NoTrafficInterval: durationpb.New(tunnelCheckInterval),
		HealthyThreshold: wrapperspb.UInt32(1), UnhealthyThreshold: wrapperspb.UInt32(1),
	}}
	return c
}

// configureForTunnels keeps the queue of each connection short, so that its pings also get through on a slow link.
func configureForTunnels(c *clusterv3.Cluster) {
	http2 := TunnelHTTP2(DownloadWindow)
	http2.ConnectionKeepalive = envoy.Pings(tunnelPingInterval, envoy.DeadPeerTimeout)
	options := ConnectionPerTunnel(http2)
	options.CommonHttpProtocolOptions.IdleTimeout = durationpb.New(tunnelConnectionAge)
	c.TypedExtensionProtocolOptions = envoy.HTTPProtocolOptions(options)
	c.PreconnectPolicy = &clusterv3.Cluster_PreconnectPolicy{PerUpstreamPreconnectRatio: wrapperspb.Double(spareConnections)}
	c.PerConnectionBufferLimitBytes = wrapperspb.UInt32(tunnelQueue)
	c.UpstreamBindConfig = &corev3.BindConfig{SocketOptions: []*corev3.SocketOption{envoy.LimitUnsent(tunnelQueue)}}
}

// configureForProbes makes all probes share a connection. On a congested link a handshake often takes longer
// than a probe may, and the path would count as down.
func configureForProbes(c *clusterv3.Cluster) {
	http2 := TunnelHTTP2(DownloadWindow)
	http2.ConnectionKeepalive = envoy.Pings(probePingInterval, probePingTimeout)
	common := &corev3.HttpProtocolOptions{MaxConnectionDuration: durationpb.New(tunnelConnectionAge)}
	c.TypedExtensionProtocolOptions = envoy.HTTPProtocolOptions(onlyHTTP2(common, http2))
}

// ConnectionPerTunnel gives each tunnel a connection of its own. On a shared one, its data would wait behind
// the megabytes that a download has queued, even after that download was aborted.
func ConnectionPerTunnel(http2 *corev3.Http2ProtocolOptions) *httpv3.HttpProtocolOptions {
	return onlyHTTP2(&corev3.HttpProtocolOptions{MaxRequestsPerConnection: wrapperspb.UInt32(1)}, http2)
}

func onlyHTTP2(common *corev3.HttpProtocolOptions, http2 *corev3.Http2ProtocolOptions) *httpv3.HttpProtocolOptions {
	return &httpv3.HttpProtocolOptions{CommonHttpProtocolOptions: common, UpstreamProtocolOptions: envoy.OnlyHTTP2(http2)}
}

// TunnelHTTP2 returns the settings for one end of a connection that carries tunnels.
func TunnelHTTP2(window uint32) *corev3.Http2ProtocolOptions {
	return &corev3.Http2ProtocolOptions{
		MaxConcurrentStreams:    wrapperspb.UInt32(tunnelsPerConnection),
		InitialStreamWindowSize: wrapperspb.UInt32(window), InitialConnectionWindowSize: wrapperspb.UInt32(connectionWindow),
		MaxOutboundFrames: wrapperspb.UInt32(floodLimit), MaxOutboundControlFrames: wrapperspb.UInt32(floodLimit),
		StreamResetBurst: wrapperspb.UInt64(floodLimit), StreamResetRate: wrapperspb.UInt64(floodLimit),
		OverrideStreamErrorOnInvalidHttpMessage: wrapperspb.Bool(true),
	}
}
