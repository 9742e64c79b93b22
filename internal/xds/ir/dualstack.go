package ir

import (
	"net/netip"

	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
)

// AddIPv4Fallbacks lets Envoy try the IPv4 address of each dual-stack pod or Service whose IPv6 address fails. Many
// programs listen only on IPv4. A client would fall back by itself, but its connection to a sidecar always succeeds.
func (l *LocalView) AddIPv4Fallbacks(localities []*endpointv3.LocalityLbEndpoints) {
	for _, group := range localities {
		for _, e := range group.GetLbEndpoints() {
			socket := e.GetEndpoint().GetAddress().GetSocketAddress()
			ip, _ := netip.ParseAddr(socket.GetAddress())
			if fallback := l.Directory.IPv4Of(ip); fallback.IsValid() {
				at := netip.AddrPortFrom(fallback, uint16(socket.GetPortValue()))
				e.GetEndpoint().AdditionalAddresses = []*endpointv3.Endpoint_AdditionalAddress{{Address: SocketAt(at)}}
			}
		}
	}
}
