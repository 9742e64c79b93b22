package eastwestxds

import (
	"net/netip"
	"slices"
	"strconv"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	ratelimitv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/local_ratelimit/v3"
	tcpv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/tcp_proxy/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/federator/federator/dataplane/acceptqueue"
	"github.com/federator/federator/dataplane/tunnel"
	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/translate"
	"github.com/federator/federator/xds/translate/envoy"
)

// The lanes of a gateway with a bootstrap of release 0.6.0 close the connections that its short queues cannot hold.
const (
	// laneAcceptsPerTurn still keeps the refusals of one flooded lane from taking all CPU.
	laneAcceptsPerTurn = 16 * acceptqueue.PerTurn
	// maxTunnelsPerCore is about how many tunnels a fast core opens in a second.
	maxTunnelsPerCore = 750
)

// laneListener tunnels the connections to both ports of a lane.
func laneListener(g Host, lane ir.LaneSpec) *listenerv3.Listener {
	l := envoy.SocketListener(lanePrefix+strconv.Itoa(int(lane.Number)), netip.AddrPortFrom(g.Address, lane.Number), nil)
	// The lane makes one attempt, so that a full relay refuses a connection only once. The second relay retries.
	l.FilterChains = translate.Chain(announcing(laneProxy(lane)), nil)
	switch {
	case g.hasLongQueues():
		envoy.LimitAccepts(l, acceptqueue.Lane, g.CPU)
	case g.limitsQueues():
		l.FilterChains[0].Filters = slices.Insert(l.FilterChains[0].Filters, 0, laneRateLimit(g.CPU))
		l.MaxConnectionsToAcceptPerSocketEvent = wrapperspb.UInt32(laneAcceptsPerTurn)
		l.TcpBacklogSize = wrapperspb.UInt32(acceptqueue.Lane.Length(g.CPU))
	default:
		l.FilterChains = retryingLaneChains(lane)
	}
	l.AdditionalAddresses = []*listenerv3.AdditionalAddress{{Address: ir.Socket(g.Address.String(), lane.Number+1)}}
	l.StatPrefix = "lane"
	l.DrainType = listenerv3.Listener_MODIFY_ONLY
	l.TcpKeepalive = envoy.TCPKeepalive()
	return l
}

// laneRateLimit closes the new connections of all lanes together beyond a rate that no gateway with this CPU could serve. A full
// relay would refuse them too, but at three times the cost, which leaves no CPU for tunnels if many lanes are flooded.
func laneRateLimit(cpu acceptqueue.CPU) *listenerv3.Filter {
	perSecond := max(1, uint32(uint64(cpu)*maxTunnelsPerCore/1000))
	limit := &ratelimitv3.LocalRateLimit{
		StatPrefix: "lane",
		ShareKey:   "lanes",
		TokenBucket: &typev3.TokenBucket{
			MaxTokens:     perSecond,
			TokensPerFill: wrapperspb.UInt32(perSecond),
			FillInterval:  durationpb.New(time.Second),
		},
	}
	return &listenerv3.Filter{Name: "rate", ConfigType: &listenerv3.Filter_TypedConfig{TypedConfig: translate.Pack(limit)}}
}

func laneProxy(lane ir.LaneSpec) *tcpv3.TcpProxy {
	proxy := &tcpv3.TcpProxy{
		StatPrefix:       "lane",
		ClusterSpecifier: &tcpv3.TcpProxy_Cluster{Cluster: TunnelClusterPrefix + lane.Region},
		IdleTimeout:      durationpb.New(0),
		TunnelingConfig:  &tcpv3.TcpProxy_TunnelingConfig{Hostname: tunnel.Authority(lane.SetKey, lane.Port)},
	}
	addTunnelHeader(proxy, tunnel.SlotHeader, strconv.Itoa(int(lane.Slot)))
	return proxy
}

func addTunnelHeader(proxy *tcpv3.TcpProxy, name, value string) {
	header := &corev3.HeaderValueOption{Header: &corev3.HeaderValue{Key: name, Value: value}}
	proxy.TunnelingConfig.HeadersToAdd = append(proxy.TunnelingConfig.HeadersToAdd, header)
}

// announcing makes a proxy read what the caller has sent already, so that the remote gateway can announce it to a sidecar.
func announcing(proxy *tcpv3.TcpProxy) *tcpv3.TcpProxy {
	proxy.MaxEarlyDataBytes = wrapperspb.UInt32(1)
	addTunnelHeader(proxy, tunnel.ReceivedHeader, "%BYTES_RECEIVED%")
	return proxy
}

// retryingLaneChains returns the filter chains of releases 0.4.0 and 0.5.0. A gateway with such a bootstrap keeps both, so that an
// upgrade of the replicas closes no tunnel. New connections use the second.
func retryingLaneChains(lane ir.LaneSpec) []*listenerv3.FilterChain {
	proxy := laneProxy(lane)
	proxy.MaxConnectAttempts = wrapperspb.UInt32(tunnelAttempts)
	addTunnelHeader(proxy, tunnel.AttemptHeader, "%UPSTREAM_REQUEST_ATTEMPT_COUNT%")
	chains := translate.Chain(proxy, nil)
	return append(chains, &listenerv3.FilterChain{
		Name:             "announcing",
		FilterChainMatch: &listenerv3.FilterChainMatch{TransportProtocol: "raw_buffer"}, // every connection, without an inspector
		Filters:          envoy.NetworkFilters(announcing(proxy)),
	})
}
