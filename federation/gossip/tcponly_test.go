package gossip

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"sync/atomic"
	"testing"

	"github.com/federator/federator/catalog"
)

// countingConn counts the UDP packets that a replica sends.
type countingConn struct {
	net.PacketConn
	sent *atomic.Int64
}

func (c countingConn) WriteTo(b []byte, to net.Addr) (int, error) {
	c.sent.Add(1)
	return c.PacketConn.WriteTo(b, to)
}

// Both replicas of eu are behind a TCP load balancer, and us/r0 is an ordinary replica. Health changes must travel both ways
// through tunnels. No replica may send UDP, or report UDP as blocked.
func TestTCPOnlyReplicasGossipWithoutUDP(t *testing.T) {
	t.Parallel()
	w := newWorld(t, "us", replicasEach(0)) // the replicas are added below
	var sent, dialledByName atomic.Int64
	var drillRunning atomic.Bool
	w.addAs(NodeName{"us", "r0"}, func(cfg *Config, _ *catalog.Replica) { cfg.Conn = countingConn{cfg.Conn, &sent} })
	for i := range 2 {
		n := w.addAs(NodeName{"eu", fmt.Sprint("r", i)}, func(cfg *Config, record *catalog.Replica) {
			// Both have the same address, and its name does not resolve.
			record.GossipAddress = "balancer.invalid:" + TCPOnlyPort
			cfg.Advertise = netip.MustParseAddrPort("127.0.0.2:" + TCPOnlyPort)
			cfg.Conn = countingConn{cfg.Conn, &sent}
			cfg.Shut = drillRunning.Load // blocks the other regions while it is true
			// A TCP-only replica must dial through DialReplica, which also gets the peer's name.
			cfg.DialReplica = func(ctx context.Context, _ NodeName, address string) (net.Conn, error) {
				dialledByName.Add(1)
				return cfg.Dial(ctx, address)
			}
		})
		n.directory.lookup = func(context.Context, string) (netip.Addr, error) { return netip.Addr{}, net.ErrClosed }
	}
	w.noDigests.Store(true) // the periodic full sync must not deliver the changes
	for _, n := range w.all() {
		n.start()
	}
	w.until("all replicas to see each other", w.converged)
	w.get("eu", 0).emit(healthDelta("from", 1))
	w.awaitEverywhere("from")
	w.get("us", 0).emit(healthDelta("to", 2))
	w.awaitEverywhere("to")

	for _, n := range w.all() {
		for _, other := range n.Members() {
			name := NodeName{other.Region, other.Name}
			if tunnel := n.tunnels.to(name); tunnel != nil {
				tunnel.resetUDPWait(-2 * udpLost) // as if the tunnel had been without UDP for long
			}
			if m := n.member(name); m.LostThere || m.LostHere {
				t.Errorf("%s reports that UDP to %s is blocked", n.name, name)
			}
		}
	}
	if sent.Load() != 0 || dialledByName.Load() == 0 {
		t.Errorf("got %d UDP packets and %d calls of DialReplica, want none and some", sent.Load(), dialledByName.Load())
	}

	drillRunning.Store(true)
	from := w.get("eu", 0)
	if !from.tunnelPasses(NodeName{"eu", "r1"}) || from.tunnelPasses(NodeName{"us", "r0"}) {
		t.Error("during an isolation drill, only the tunnels within the region must pass")
	}
}

// A tunnel to a TCP-only replica is permanent. Any number of them is accepted, and they do not use up the limit for temporary
// tunnels.
func TestPermanentTunnelsAreNotLimited(t *testing.T) {
	var all tunnels
	for i := range 2 * maxStreams {
		peer := target{NodeName: NodeName{"eu", fmt.Sprint("r", i)}}
		dialer := peer.NodeName                // the peer has opened the tunnel, so it counts as accepted
		tun := newTunnel(peer, dialer, nil, 0) // the test needs no connection and no start time
		tun.permanent = true
		if !all.add(tun) {
			t.Fatalf("tunnel %d was refused", i)
		}
	}
	if got := all.countAcceptedPermanent(); got != 2*maxStreams {
		t.Errorf("got %d accepted permanent tunnels, want %d", got, 2*maxStreams)
	}
	// A tunnel is temporary by default.
	if !all.add(newTunnel(target{NodeName: NodeName{"us", "r0"}}, NodeName{}, nil, 0)) {
		t.Error("the permanent tunnels leave no room for one to a replica whose UDP is blocked")
	}
}
