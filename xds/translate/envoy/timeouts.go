package envoy

import (
	"cmp"
	"math"
	"time"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/access"
)

// The values that replace Envoy's defaults. test/xds/settingstable_test.go lists them with their reasons, and a
// test compares that list with the generated configuration.
const (
	// connectAttempts is how many endpoints Envoy tries for one request or connection.
	connectAttempts  = 6
	HandshakeTimeout = 10 * time.Second

	// DeadPeerTimeout is how long a peer may leave packets unanswered.
	DeadPeerTimeout        = 20 * time.Second
	tcpKeepaliveTime       = 10 * time.Second
	tcpKeepaliveInterval   = 2 * time.Second
	http2PingInterval      = 5 * time.Minute // gRPC servers answer more frequent pings with GOAWAY
	upstreamIdleTimeout    = 5 * time.Minute
	streamFlushTimeout     = 5 * time.Minute
	RequestHeadersTimeout  = time.Minute
	maxConcurrentStreams   = math.MaxInt32
	programCheckInterval   = time.Second
	programRecheckInterval = 250 * time.Millisecond // while the program is down
	// programIdleTimeout is below the keep-alive timeouts of servers, so that a program does not close a
	// connection just as a request is sent. A new local connection costs little.
	programIdleTimeout = time.Second
	// programRetries is how often an idempotent request is repeated if the program closes its connection.
	programRetries    = 2
	InternalBufferKiB = 64
)

// TCPKeepalive detects a dead peer on an idle connection after deadPeerTimeout.
func TCPKeepalive() *corev3.TcpKeepalive {
	return &corev3.TcpKeepalive{
		KeepaliveTime:     wrapperspb.UInt32(uint32(tcpKeepaliveTime / time.Second)),
		KeepaliveInterval: wrapperspb.UInt32(uint32(tcpKeepaliveInterval / time.Second)),
		KeepaliveProbes:   wrapperspb.UInt32(uint32((DeadPeerTimeout - tcpKeepaliveTime) / tcpKeepaliveInterval)),
	}
}

// detectDeadPeers closes a cluster's connections to an endpoint that drops all packets.
//
// TCP keepalive covers the connections that are idle or wait for a response. Data that is not
// acknowledged is retransmitted for about 15 minutes, unless TCP_USER_TIMEOUT is set. But that option
// also resets a healthy connection whose receiver does not read for as long. So only the ports that are
// declared to carry HTTP/2 get it. Their servers keep reading, and later requests would share the dead
// connection. A port that declares nothing may carry HTTP/2 too, and gets pings instead.
func detectDeadPeers(c *clusterv3.Cluster, port catalog.Port) {
	c.UpstreamConnectionOptions = &clusterv3.UpstreamConnectionOptions{TcpKeepalive: TCPKeepalive()}
	if access.ProtocolOf(port.Name, port.AppProtocol) == access.Undeclared {
		pingIdleConnections(c)
	}
	if protocol := access.DeclaredProtocol(port.Name, port.AppProtocol); protocol == "grpc" || protocol == "http2" || protocol == "h2c" {
		AddSocketOptions(c, userTimeout(DeadPeerTimeout))
	}
}

// pingIdleConnections makes a new request of HTTP/2 send a ping if its connection has received nothing, and close the
// connection if that gets no answer.
//
// A gRPC server closes a connection at the fourth ping that comes without a response in between, which slow calls
// would cause. So a connection takes new requests for less time than four pings need.
func pingIdleConnections(c *clusterv3.Cluster) {
	const idle, timeout = observedConnectionAge/4 + time.Second, 10 * time.Second
	options := upstreamHTTPOf(c.GetName())
	http2 := cmp.Or(options.GetUseDownstreamProtocolConfig().GetHttp2ProtocolOptions(), options.GetExplicitHttpConfig().GetHttp2ProtocolOptions())
	http2.ConnectionKeepalive = Pings(http2PingInterval, timeout)
	http2.ConnectionKeepalive.ConnectionIdleInterval = durationpb.New(idle)
	c.TypedExtensionProtocolOptions = HTTPProtocolOptions(options)
	limitConnectionAge(c)
}

// The numbers of socket options on Linux, whatever system the replica runs on.
const (
	solSocket, soPriority, soLinger             = 1, 12, 13
	ipprotoIP, ipTTL                            = 0, 2
	ipprotoIPv6, ipv6UnicastHops                = 41, 16
	soRcvbuf                                    = 8
	tcpSynCount, tcpDeferAccept                 = 7, 9
	ipprotoTCP, tcpUserTimeout, tcpNotsentLowat = 6, 18, 25
)

// AddSocketOptions adds options to the connections of a cluster.
func AddSocketOptions(c *clusterv3.Cluster, options ...*corev3.SocketOption) {
	c.UpstreamBindConfig = &corev3.BindConfig{SocketOptions: append(c.GetUpstreamBindConfig().GetSocketOptions(), options...)}
}

// userTimeout closes a connection whose data stays unacknowledged or unsent.
func userTimeout(d time.Duration) *corev3.SocketOption {
	return socketOption("TCP_USER_TIMEOUT", ipprotoTCP, tcpUserTimeout, d.Milliseconds())
}

// LimitUnsent limits the data that waits in the kernel, beyond what is on its way.
func LimitUnsent(bytes int64) *corev3.SocketOption {
	return socketOption("TCP_NOTSENT_LOWAT", ipprotoTCP, tcpNotsentLowat, bytes)
}

// Priority marks a socket in a way that needs no capability.
func Priority(priority int64) *corev3.SocketOption {
	return socketOption("SO_PRIORITY", solSocket, soPriority, priority)
}

// LimitReceived keeps the kernel from enlarging a socket's receive buffer. Linux doubles the number.
func LimitReceived(bytes int64) *corev3.SocketOption {
	return socketOption("SO_RCVBUF", solSocket, soRcvbuf, bytes)
}

// ResetOnClose resets a connection that is closed before both sides have ended it.
func ResetOnClose() *corev3.SocketOption {
	onWithoutDelay := []byte{1, 0, 0, 0, 0, 0, 0, 0} // struct linger, in either byte order
	return &corev3.SocketOption{
		Description: "SO_LINGER", Level: solSocket, Name: soLinger,
		Value: &corev3.SocketOption_BufValue{BufValue: onWithoutDelay},
	}
}

func socketOption(description string, level, name, value int64) *corev3.SocketOption {
	return &corev3.SocketOption{Description: description, Level: level, Name: name, Value: &corev3.SocketOption_IntValue{IntValue: value}}
}
