package eastwestxds

import (
	"maps"
	"math"
	"net/http"
	"net/netip"
	"slices"
	"time"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	httpv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/upstreams/http/v3"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/federator/federator/dataplane/acceptqueue"
	"github.com/federator/federator/dataplane/tunnel"
	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/translate"
	"github.com/federator/federator/xds/translate/envoy"
)

// A lane does not open its tunnels to the remote gateways itself. It passes them through two listeners of
// the same Envoy, the relays of that region:
//
//	listener lane/PORT       -> cluster tunnel_REGION
//	listener relay/REGION/1  -> cluster tunnel_REGION/relay
//	listener relay/REGION/2  -> cluster tunnel_REGION/attempts -> cluster tunnel_REGION/gateways
//
// Envoy's TCP proxy resets its client only if the tunnel is reset with an ordinary error code. After a lost
// connection, or a reset with CONNECT_ERROR, it closes as if the transfer were complete. A relay reports a lost
// connection with CONNECT_ERROR, as the remote gateway does for a server's reset, and it reports any reset with
// an ordinary code. So it takes two relays until both kinds of failure reach the client.
//
// Each relay listens on a Unix socket, but the second is reached through an internal listener, which needs no system calls.
//
// The first relay must get a new socket connection for each tunnel. A lane reads the caller's first bytes while it connects, and
// the kernel reports both events in order. An internal or shared connection can be ready before the bytes are read, and the
// lane would then tell the remote gateway that the caller is silent.
//
// The accept queue of that socket is also where the new connections of all lanes wait for the gateway's CPU. A Unix socket with a
// full queue fails a connection at once, and the lane then closes that of its caller.
const relayPrefix, relayStats = "relay/", "relay"

// RelayBufferKiB is the size of the buffers of an internal connection to a relay. They hold no more than the windows allow, and
// Envoy's work for each byte falls with their size.
const RelayBufferKiB = 1024

// TunnelsPerEvent is how many new tunnels a relay takes from one connection in each turn of Envoy's event loop. It must not be
// less than the first relay accepts, or the tunnels would wait at the second, whose queue has no limit.
const TunnelsPerEvent = acceptqueue.PerTurn

// relayWindow is well above what the buffers between two relays hold; see [DownloadWindow].
const relayWindow = 8 << 20

// relay is one of those listeners.
type relay struct {
	name string
	// from is the cluster that leads to it, and window is the receive window of that cluster. to is the next cluster.
	from, to string
	window   uint32
	// isSecond is true for the relay that connects to the remote gateways.
	isSecond bool
}

func relaysTo(region string) []relay {
	between := TunnelClusterPrefix + region + "/relay"
	return []relay{
		{name: relayPrefix + region + "/1", from: TunnelClusterPrefix + region, to: between, window: DownloadWindow},
		{name: relayPrefix + region + "/2", from: between, to: attemptsClusterName(region), window: relayWindow, isSecond: true},
	}
}

func (r relay) internalName() string { return r.name + "/internal" }

// address is an abstract Unix socket. It gives a local process no more access than the lanes and the admin interface do.
func (r relay) address(gateway netip.Addr) *corev3.Address {
	name := "@federator/" + relayPrefix + ir.Digest(gateway.String(), r.name) // the name of a socket has at most 107 bytes
	return &corev3.Address{Address: &corev3.Address_Pipe{Pipe: &corev3.Pipe{Path: name}}}
}

func (r relay) cluster(g Host) *clusterv3.Cluster {
	c := envoy.ListenerCluster(r.from, &endpointv3.Endpoint{Address: r.address(g.Address)})
	options := ConnectionPerTunnel(TunnelHTTP2(r.window))
	if r.isSecond {
		c = envoy.InternalCluster(r.internalName())
		c.Name = r.from
		c.LoadAssignment.ClusterName = r.from
		c.PerConnectionBufferLimitBytes = wrapperspb.UInt32(RelayBufferKiB << 10)
		options = r.sharedConnections()
	}
	c.AltStatName = relayStats
	c.TypedExtensionProtocolOptions = envoy.HTTPProtocolOptions(options)
	return c
}

// sharedConnections lets tunnels share the connections to the relay, which turns those into queues; see [TunnelsPerEvent].
// There is no slow link on which one tunnel could wait behind another. The windows of all tunnels together are less than half
// of the connection's, so that receivers that have stopped reading never hold back its updates.
func (r relay) sharedConnections() *httpv3.HttpProtocolOptions {
	http2 := TunnelHTTP2(r.window)
	http2.InitialConnectionWindowSize = wrapperspb.UInt32(math.MaxInt32)
	http2.MaxConcurrentStreams = wrapperspb.UInt32(math.MaxInt32 / 2 / r.window)
	return onlyHTTP2(nil, http2)
}

// relayListeners returns the relays that some lanes need.
func relayListeners(g Host, lanes []ir.LaneSpec) (out []*translate.Resource) {
	regions := map[string]bool{}
	for _, lane := range lanes {
		if lane.Region != "" {
			regions[lane.Region] = true
		}
	}
	for _, region := range slices.Sorted(maps.Keys(regions)) {
		for _, r := range relaysTo(region) {
			listeners := []*listenerv3.Listener{r.socketListener(g)}
			if r.isSecond {
				listeners = append(listeners, r.internalListener())
			}
			for _, l := range listeners {
				encoded := translate.Encode(l.GetName(), l)
				encoded.Clusters = []string{r.to}
				out = append(out, encoded)
			}
		}
	}
	return out
}

func (r relay) socketListener(g Host) *listenerv3.Listener {
	l := &listenerv3.Listener{
		Name:            r.name,
		Address:         r.address(g.Address),
		StatPrefix:      relayStats,
		EnableReusePort: wrapperspb.Bool(false),
		DrainType:       listenerv3.Listener_MODIFY_ONLY,
		FilterChains:    translate.Chain(r.manager(), nil),
	}
	envoy.LimitAccepts(l)
	return l
}

func (r relay) internalListener() *listenerv3.Listener {
	l := envoy.InternalListener(r.internalName(), translate.Chain(r.manager(), nil))
	l.StatPrefix = relayStats
	l.DrainType = listenerv3.Listener_MODIFY_ONLY
	l.PerConnectionBufferLimitBytes = wrapperspb.UInt32(RelayBufferKiB << 10)
	return l
}

func (r relay) manager() *hcmv3.HttpConnectionManager {
	action := translate.ToCluster(r.to)
	action.Timeout = durationpb.New(0)
	routes := translate.ForAnyHost(r.name, &routev3.Route{Match: envoy.AnyTunnel(), Action: &routev3.Route_Route{Route: action}})
	routes.ValidateClusters = wrapperspb.Bool(false) // a region has no cluster while it has no gateways
	router := translate.Router()
	if r.isSecond {
		action.RetryPolicy = tunnelRetries()
		routes.VirtualHosts[0].IncludeRequestAttemptCount = true
		router = envoy.RouterSettingHeader(tunnel.AttemptHeader, "%REQ(x-envoy-attempt-count)%")
	}
	return &hcmv3.HttpConnectionManager{
		StatPrefix:           relayStats,
		CodecType:            hcmv3.HttpConnectionManager_HTTP2,
		RouteSpecifier:       &hcmv3.HttpConnectionManager_RouteConfig{RouteConfig: routes},
		HttpFilters:          []*hcmv3.HttpFilter{router},
		Http2ProtocolOptions: TunnelHTTP2(tunnelQueue),
		StreamIdleTimeout:    durationpb.New(0),
		DelayedCloseTimeout:  durationpb.New(0),
		GenerateRequestId:    wrapperspb.Bool(false),
		UpgradeConfigs:       []*hcmv3.HttpConnectionManager_UpgradeConfig{{UpgradeType: http.MethodConnect}},
	}
}

// tunnelRetries repeats every attempt to open a tunnel that fails. That is safe, because a lane sends no data before the response.
func tunnelRetries() *routev3.RetryPolicy {
	return &routev3.RetryPolicy{
		RetryOn:    "5xx,retriable-status-codes",
		NumRetries: wrapperspb.UInt32(tunnelAttempts - 1),
		// One remote gateway may learn of this gateway or of the service later than another.
		RetriableStatusCodes: []uint32{http.StatusForbidden, http.StatusNotFound},
		// The caller should soon learn that an endpoint is dead, and try another.
		RetryBackOff: &routev3.RetryPolicy_RetryBackOff{BaseInterval: durationpb.New(time.Millisecond)},
	}
}
