package envoy

import (
	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"

	"github.com/federator/federator/dataplane/sidecar"
	"github.com/federator/federator/xds/ir"
)

// This file has the caller's part in telling a permissive port that a handshake follows; see [sidecar.AnnouncingTTL].

// LeadToSidecars makes a cluster use mTLS to all its endpoints, which are sidecars whose ports may be permissive.
func LeadToSidecars(c *clusterv3.Cluster, secrets string, servers []string) {
	c.TransportSocket = permissiveTLS(secrets, servers)
	AddSocketOptions(c, append(withTTL(sidecar.CertainTTL), ackWithData())...)
}

// AnnounceFirstBytes tells the endpoints of a cluster that the caller speaks first.
func AnnounceFirstBytes(c *clusterv3.Cluster) {
	AddSocketOptions(c, append(withTTL(sidecar.AnnouncingTTL), ackWithData())...)
}

// announceHandshake prepares the cluster of a permissive port. Envoy has no socket options for single endpoints, so they
// also apply to the plaintext connections to those without a sidecar, whose servers may speak first.
func announceHandshake(c *clusterv3.Cluster, o *ir.Config) {
	switch {
	case o.OnlySidecars:
		AddSocketOptions(c, append(withTTL(sidecar.CertainTTL), ackWithData())...)
	case o.SeparateNetworks: // a gateway passes the announcement on if it gets the first bytes with the connection
		AnnounceFirstBytes(c)
	default:
		AddSocketOptions(c, withTTL(sidecar.AnnouncingTTL)...)
	}
}

// permissiveTLS is the mTLS of a connection to a permissive port. Its ClientHello fits into any packet, because the port
// waits only for the first. With Envoy's default, a post-quantum key share, it would take two packets in most networks.
func permissiveTLS(secrets string, servers []string) *corev3.TransportSocket {
	return offering(sidecar.Protocol, secrets, servers, "P-256")
}

func withTTL(ttl int64) []*corev3.SocketOption {
	value := &corev3.SocketOption_IntValue{IntValue: ttl}
	return []*corev3.SocketOption{
		{Description: "IP_TTL", Level: ipprotoIP, Name: ipTTL, Value: value, IpVersion: corev3.SocketOption_SOCKET_IP_VERSION_IPV4},
		{
			Description: "IPV6_UNICAST_HOPS", Level: ipprotoIPv6, Name: ipv6UnicastHops, Value: value,
			IpVersion: corev3.SocketOption_SOCKET_IP_VERSION_IPV6,
		},
	}
}

// ackWithData makes Linux hold the last packet of the TCP handshake for up to 200 ms, and send it with the first data.
// That also helps where neither side has capture rules for an announcement.
func ackWithData() *corev3.SocketOption {
	return socketOption("TCP_DEFER_ACCEPT", ipprotoTCP, tcpDeferAccept, 1)
}
