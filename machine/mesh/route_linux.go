package mesh

import (
	"net"
	"net/netip"
	"slices"
)

// hasRoute reports whether the machine has a route to any of the name servers. It sends nothing.
//
// The kernel looks for a route before it applies the rules that redirect a query. Without one, the program cannot even resolve
// the names that its sidecar knows.
func hasRoute(servers []netip.Addr) bool {
	return slices.ContainsFunc(servers, func(server netip.Addr) bool {
		conn, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(netip.AddrPortFrom(server, 53)))
		if err == nil {
			_ = conn.Close()
		}
		return err == nil
	})
}
