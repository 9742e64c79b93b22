package envoy

import (
	"time"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	tcpv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/tcp_proxy/v3"
	"google.golang.org/protobuf/types/known/durationpb"
)

// tunnelAge is shorter than the time for which an egress gateway drains.
const tunnelAge = 10 * time.Second

// LimitTunnelAge replaces the HTTP connections of a cluster that leads through an egress gateway. Under load they would otherwise
// stay with a gateway that drains, or in another region after a failover.
func LimitTunnelAge(c *clusterv3.Cluster) {
	changeHTTPOptions(c, func(o *corev3.HttpProtocolOptions) { o.MaxConnectionDuration = durationpb.New(tunnelAge) })
}

// CountTunnels counts the tunnels that a proxy opens, for the gateway that is their target. Their failures count only for the
// service behind it, because a sidecar cannot tell which of the two has failed.
func (a Observer) CountTunnels(proxy *tcpv3.TcpProxy, target string) {
	if a.Signals {
		opened := len(proxy.GetAccessLog()) // the first log that is added
		a.CountConnections(proxy, target, false)
		proxy.AccessLog = proxy.GetAccessLog()[:opened+1]
	}
}
