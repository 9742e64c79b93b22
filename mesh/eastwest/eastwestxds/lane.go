package eastwestxds

import (
	"net/netip"
	"strconv"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	tcpv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/tcp_proxy/v3"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/federator/federator/dataplane/tunnel"
	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/translate"
	"github.com/federator/federator/xds/translate/envoy"
)

// laneListener tunnels the connections to both ports of a lane.
func laneListener(g Host, lane ir.LaneSpec) *listenerv3.Listener {
	l := envoy.SocketListener(lanePrefix+strconv.Itoa(int(lane.Number)), netip.AddrPortFrom(g.Address, lane.Number), nil)
	// The lane makes one attempt, so that a full relay refuses a connection only once. The second relay retries.
	l.FilterChains = translate.Chain(laneProxy(lane), nil)
	envoy.LimitAccepts(l)
	l.AdditionalAddresses = []*listenerv3.AdditionalAddress{{Address: ir.Socket(g.Address.String(), lane.Number+1)}}
	l.StatPrefix = "lane"
	l.DrainType = listenerv3.Listener_MODIFY_ONLY
	l.TcpKeepalive = envoy.TCPKeepalive()
	return l
}

func laneProxy(lane ir.LaneSpec) *tcpv3.TcpProxy {
	proxy := &tcpv3.TcpProxy{
		StatPrefix:       "lane",
		ClusterSpecifier: &tcpv3.TcpProxy_Cluster{Cluster: TunnelClusterPrefix + lane.Region},
		IdleTimeout:      durationpb.New(0),
		TunnelingConfig:  &tcpv3.TcpProxy_TunnelingConfig{Hostname: tunnel.Authority(lane.SetKey, lane.Port)},
	}
	slot := strconv.Itoa(int(lane.Slot))
	if lane.Balances() {
		slot = tunnel.AnySlot
	}
	addTunnelHeader(proxy, tunnel.SlotHeader, slot)
	// The proxy reads what the caller has sent already, so that the remote gateway can announce it to a sidecar.
	proxy.MaxEarlyDataBytes = wrapperspb.UInt32(1)
	addTunnelHeader(proxy, tunnel.ReceivedHeader, "%BYTES_RECEIVED%")
	return proxy
}

func addTunnelHeader(proxy *tcpv3.TcpProxy, name, value string) {
	header := &corev3.HeaderValueOption{Header: &corev3.HeaderValue{Key: name, Value: value}}
	proxy.TunnelingConfig.HeadersToAdd = append(proxy.TunnelingConfig.HeadersToAdd, header)
}
