package envoy

import (
	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	httpv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/upstreams/http/v3"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/federator/federator/xds/translate"
)

// This file limits what a sidecar holds for a slow receiver. Envoy's defaults are 1 MiB for each side of a connection, and
// 16 MiB for each side of a stream of HTTP/2.
//
// With these values, a slow download takes about 80 kB of Envoy's heap on a TCP port, up to 280 kB on an HTTP port, and up to 1
// MiB for a stream of HTTP/2.
const (
	// smallBuffer does not limit the throughput on a long link, because the kernel has the data that is on its way.
	smallBuffer = 16 << 10
	// LocalWindow is the window of a stream of HTTP/2 from the program, and NetworkWindow that of one from the network. A
	// stream can receive one window in each round trip.
	LocalWindow, NetworkWindow = 64 << 10, 1 << 20
	// sharedWindow is that of a connection. It is so large that the streams of slow receivers do not block the others.
	sharedWindow = 1 << 30
)

// LimitListenerBuffers gives a listener small buffers. Envoy closes the connections of a listener that gets or loses them.
func LimitListenerBuffers(l *listenerv3.Listener, window uint32) *listenerv3.Listener {
	l.PerConnectionBufferLimitBytes = wrapperspb.UInt32(smallBuffer)
	for _, chain := range l.GetFilterChains() {
		for _, filter := range chain.GetFilters() {
			if m := new(hcmv3.HttpConnectionManager); filter.GetTypedConfig().UnmarshalTo(m) == nil {
				limitWindows(m.GetHttp2ProtocolOptions(), window)
				KeepBodies(m.GetRouteConfig())
				filter.ConfigType = &listenerv3.Filter_TypedConfig{TypedConfig: translate.Pack(m)}
			}
		}
	}
	return l
}

// KeepBodies lets Envoy keep as much of a request for a retry or a mirror as on an [InternalListener] without small buffers.
func KeepBodies(routes *routev3.RouteConfiguration) *routev3.RouteConfiguration {
	for _, host := range routes.GetVirtualHosts() {
		host.RequestBodyBufferLimit = wrapperspb.UInt64(InternalBufferKiB << 10)
	}
	return routes
}

// WithSmallBuffer gives a cluster that leads to an internal listener a small buffer.
func WithSmallBuffer(c *clusterv3.Cluster) *clusterv3.Cluster {
	c.PerConnectionBufferLimitBytes = wrapperspb.UInt32(smallBuffer)
	return c
}

// LimitClusterBuffers gives a cluster small buffers. That includes the kernel's buffer for sending, which counts towards the
// memory limit of a container too.
func LimitClusterBuffers(c *clusterv3.Cluster, window uint32) {
	AddSocketOptions(WithSmallBuffer(c), LimitUnsent(InternalBufferKiB<<10))
	for _, packed := range c.GetTypedExtensionProtocolOptions() {
		if options := new(httpv3.HttpProtocolOptions); packed.UnmarshalTo(options) == nil {
			limitWindows(options.GetUseDownstreamProtocolConfig().GetHttp2ProtocolOptions(), window)
			limitWindows(options.GetExplicitHttpConfig().GetHttp2ProtocolOptions(), window)
			c.TypedExtensionProtocolOptions = HTTPProtocolOptions(options)
		}
	}
}

func limitWindows(options *corev3.Http2ProtocolOptions, window uint32) {
	if options != nil {
		options.InitialStreamWindowSize = wrapperspb.UInt32(window)
		options.InitialConnectionWindowSize = wrapperspb.UInt32(sharedWindow)
	}
}
