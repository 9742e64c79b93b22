package gossip

import (
	"fmt"
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/test/support/suite"
)

// member is what a replica sees of another one.
func (n *node) member(other NodeName) Member {
	for _, m := range n.Members() {
		if (NodeName{m.Region, m.Name}) == other {
			return m
		}
	}
	return Member{}
}

// A firewall allows one replica's TCP traffic, but blocks its UDP. All replicas must report the blocked direction (LostThere is
// outbound, LostHere inbound) and keep gossiping through tunnels. The tunnels close when UDP works again.
func TestTunnelCarriesGossipWhileUDPIsBlocked(t *testing.T) {
	suite.Full.Require(t)
	for name, blocked := range map[string]struct{ out, in bool }{ // directions as seen from the replica behind the firewall
		"both ways":     {out: true, in: true},
		"outbound only": {out: true},
		"inbound only":  {in: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t, "us eu", replicasEach(2))
			w.until("all replicas to see each other", w.converged)
			w.noDigests.Store(true) // health changes must arrive by gossip, and not through memberlist's push/pull
			firewalled := w.get("us", 0)
			blockUDP := func(drop bool) {
				for _, n := range w.all() {
					w.filter(firewalled.name, n.name, drop && blocked.out)
					w.filter(n.name, firewalled.name, drop && blocked.in)
				}
			}
			blockUDP(true)
			w.until("all replicas to detect the blocked direction and stay alive", func() bool {
				for _, n := range w.all() {
					if n == firewalled {
						continue
					}
					if m := firewalled.member(n.name); m.LostThere != blocked.out || m.LostHere != blocked.in {
						return false
					}
					// The peer sees the directions reversed.
					if m := n.member(firewalled.name); m.LostThere != blocked.in || m.LostHere != blocked.out {
						return false
					}
				}
				return w.converged()
			})
			for _, n := range w.all() {
				silent, isolated := n.Reach()
				if silent["us"] || silent["eu"] || isolated {
					t.Errorf("%s takes a region for silent that TCP reaches: %v", n.name, silent)
				}
			}
			if !w.get("us", 1).Alive("r0") || !firewalled.Alive("r1") {
				t.Error("siblings that TCP reaches take each other for dead")
			}
			firewalled.emit(healthDelta("from", 1)) // a health change must get out, and the next one must get in
			w.awaitEverywhere("from")
			w.get("eu", 1).emit(healthDelta("to", 2))
			w.awaitEverywhere("to")

			blockUDP(false)
			w.until("UDP to be used again", func() bool {
				for _, n := range w.all() {
					if n.tunnels.to(firewalled.name) != nil || firewalled.tunnels.to(n.name) != nil {
						return false
					}
				}
				return true
			})
			firewalled.emit(healthDelta("again", 3))
			w.awaitEverywhere("again")
		})
	}
}

// Behind a stateful firewall or NAT, a replica receives UDP replies but no requests. UDP seems to work from its side, but it must
// not close the tunnel that its peers need.
func TestTunnelStaysOpenBehindStatefulFirewall(t *testing.T) {
	t.Parallel()
	nowhere, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer nowhere.Close()
	w := newWorld(t, "us", replicasEach(1))
	outside := w.get("us", 0)
	inside := w.addAs(NodeName{"eu", "r0"}, func(cfg *Config, record *catalog.Replica) {
		record.GossipAddress = nowhere.LocalAddr().String() // requests go to a socket that is never read
		cfg.Advertise = netip.MustParseAddrPort(record.GossipAddress)
	})
	inside.start()
	w.until("both replicas to detect the blocked direction", func() bool {
		// LostThere means that outbound UDP is blocked, and LostHere that inbound UDP is.
		fromOutside, fromInside := outside.member(inside.name), inside.member(outside.name)
		return fromOutside.LostThere && !fromOutside.LostHere && fromInside.LostHere && !fromInside.LostThere
	})
	w.until("all replicas to see each other", w.converged)
}

// The name that a caller claims must match its authenticated identity, so that one replica cannot impersonate another.
func TestTunnelRequiresAuthenticatedName(t *testing.T) {
	t.Parallel()
	w := newWorld(t, "us", replicasEach(2))
	server := w.addAs(NodeName{"eu", "r0"}, func(cfg *Config, _ *catalog.Replica) {
		// Every caller is authenticated as us/r1.
		cfg.Proven = func(net.Conn) (region, name string, ok bool) { return "us", "r1", true }
	})
	server.start()
	w.until("all replicas to see each other", w.converged)
	opensTunnel := func(as NodeName) bool {
		conn, err := net.Dial("tcp", server.record.PeerAddress)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		_ = conn.SetDeadline(time.Now().Add(time.Minute))
		if _, err := conn.Write(server.transport.appendPreamble(nil, kindTunnel)); err != nil {
			t.Fatal(err)
		}
		if err := writeFrame(conn, []byte(as.String())); err != nil {
			t.Fatal(err)
		}
		answer, err := readFrame(conn)
		return err == nil && string(answer) == server.name.String()
	}
	if !opensTunnel(NodeName{"us", "r1"}) {
		t.Error("expected a tunnel for the replica that calls, found none")
	}
	if opensTunnel(NodeName{"us", "r0"}) {
		t.Error("us/r1 got a tunnel as us/r0")
	}
}

// Replicas a and b dial each other. In either order, both keep the tunnel that a opened, because its name sorts first.
func TestTunnelsOpenedConcurrentlyAreMerged(t *testing.T) {
	a, b := target{NodeName: NodeName{"eu", "a"}}, target{NodeName: NodeName{"eu", "b"}}
	open := func(peer target, dialer NodeName) *tunnel {
		conn, other := net.Pipe()
		t.Cleanup(func() { conn.Close(); other.Close() })
		return newTunnel(peer, dialer, conn, 0)
	}
	for _, first := range []target{a, b} {
		atA, atB := &tunnels{}, &tunnels{}
		second := b
		if first == b {
			second = a
		}
		for _, dialer := range []target{first, second} {
			atA.add(open(b, dialer.NodeName))
			atB.add(open(a, dialer.NodeName))
		}
		if atA.to(b.NodeName).dialer != a.NodeName || atB.to(a.NodeName).dialer != a.NodeName {
			t.Errorf("expected both to keep the tunnel of %s, found those of %s and %s", a, atA.to(b.NodeName).dialer, atB.to(a.NodeName).dialer)
		}
	}
	// Tunnels to different peers are accepted up to maxTunnels.
	full := &tunnels{}
	for i := range maxTunnels + 1 {
		peer := target{NodeName: NodeName{"eu", fmt.Sprint("r", i)}}
		if added := full.add(open(peer, peer.NodeName)); added != (i < maxTunnels) {
			t.Errorf("tunnel %d: added is %v", i+1, added)
		}
	}
}

// Each step is one test of UDP, a second after the last. UDP passes once the three preceding tests were all answered over UDP.
func TestTunnelDetectsUDPRecovery(t *testing.T) {
	tun := newTunnel(target{}, NodeName{}, nil, 0)
	try := func(nonce uint64, answered, overUDP bool) bool {
		passes := tun.startUDPTest(nonce)
		if answered {
			tun.reply(time.Duration(nonce)*time.Second, heartbeatReply{Nonce: nonce}, overUDP)
		}
		return passes
	}
	for i, step := range []struct{ answered, overUDP, passes bool }{
		{answered: true, overUDP: true, passes: false},
		{answered: true, overUDP: true, passes: false},
		{answered: true, passes: false}, // the last reply came through the tunnel
		{answered: true, overUDP: true, passes: false},
		{answered: true, overUDP: true, passes: false},
		{answered: true, overUDP: true, passes: false},
		{answered: true, overUDP: true, passes: true},
	} {
		if got := try(uint64(i+1), step.answered, step.overUDP); got != step.passes {
			t.Errorf("try %d: expected %v, found %v", i+1, step.passes, got)
		}
	}
	// A direction counts as blocked once no UDP request has passed in it for udpLost. The reply at 7s proves that an outbound
	// request arrived a second ago. Only the peer's own requests count as inbound, not its replies, and it has sent none in 8s.
	if outbound, inbound := tun.lost(8 * time.Second); outbound || !inbound {
		t.Errorf("expected only inbound UDP to be blocked, found outbound: %v, inbound: %v", outbound, inbound)
	}
}

// Each reply arrives only after two further tests have started.
func TestTunnelAcceptsLateRepliesToUDPTests(t *testing.T) {
	tun := newTunnel(target{}, NodeName{}, nil, 0)
	for nonce := uint64(1); nonce <= 5; nonce++ {
		if tun.startUDPTest(nonce) {
			t.Fatalf("expected no recovery before test %d", nonce)
		}
		tun.reply(time.Duration(nonce)*time.Second, heartbeatReply{Nonce: nonce - 2}, true)
	}
	if outbound, _ := tun.lost(6 * time.Second); outbound || !tun.startUDPTest(6) {
		t.Error("expected UDP to count as working")
	}
}
