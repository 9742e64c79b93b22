// Package conntrack reads the kernel's table of TCP connections, in which a node remembers where kube-proxy has sent each one.
package conntrack

import "net/netip"

// Entry is one connection. It stays for a while after its end.
type Entry struct {
	ID uint32
	// Client has connected to Dialed, which has been translated to Server.
	Client, Dialed, Server netip.AddrPort
	// IsAnswered is true once the server has sent anything, IsAccepted once the handshake was complete, and IsEstablished until
	// either side has closed it.
	IsAnswered, IsAccepted, IsEstablished bool
}
