package gossip

import (
	"context"
	"net"
	"net/netip"
	"strings"

	"github.com/hashicorp/memberlist"
)

// A replica behind a TCP load balancer cannot receive UDP. It says so by advertising the discard
// port as its gossip port, as SDP does for an endpoint that does not listen. Every release stores
// and forwards such an address, and earlier releases fall back to a tunnel by themselves.
//
// If either of two replicas is TCP-only, both open a tunnel as soon as they know each other, and
// keep it. They send each other no UDP, and do not report it as blocked.

// TCPOnlyPort is the gossip port of a replica that gossips only over TCP.
const TCPOnlyPort = "9"

// TCPOnly reports whether a gossip address, HOST:PORT, has the port [TCPOnlyPort].
func TCPOnly(address string) bool { return strings.HasSuffix(address, ":"+TCPOnlyPort) }

const discardPort = 9

// noUDP replaces the UDP address of a TCP-only replica, in the directory and in memberlist. So
// gossip does not depend on the load balancer's host name, and memberlist sees no conflict when
// the load balancer's address changes.
func noUDP() netip.AddrPort {
	return netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, 1}), discardPort)
}

// tcpOnly reports whether this replica has no UDP path to an address, by configuration.
func (t *transport) tcpOnly(peer netip.AddrPort) bool {
	return t.advertise.Port() == discardPort || peer.Port() == discardPort
}

// tcpOnly reports whether this replica or the other one gossips only over TCP.
func (g *Gossip) tcpOnly(other NodeName) bool {
	t, _ := g.directory.find(other)
	return g.transport.tcpOnly(t.UDP)
}

// noteTCPPeers remembers to which of the replicas a tunnel must always be open.
func (g *Gossip) noteTCPPeers(all []target) {
	var peers []target
	for _, t := range all {
		if g.transport.tcpOnly(t.UDP) {
			peers = append(peers, t)
		}
	}
	g.tcpPeers.Store(&peers)
}

// tunnelPasses reports whether tunnelled packets from or to the peer are allowed. An isolation drill allows only the local
// region.
func (g *Gossip) tunnelPasses(peer NodeName) bool {
	return peer.Region == g.self.Region || !g.cfg.Shut()
}

// dialStream opens a stream to a replica at its peer address. If either side is TCP-only, DialReplica may choose another address.
func (g *Gossip) dialStream(ctx context.Context, to memberlist.Address, address string) (net.Conn, error) {
	name, err := parseNodeName(strings.Replace(to.Name, ".", "/", 1)) // a join spells REGION/NAME with a dot
	if err == nil && g.cfg.DialReplica != nil && g.tcpOnly(name) {
		return g.cfg.DialReplica(ctx, name, address)
	}
	return g.cfg.Dial(ctx, address)
}
