package gossip

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/test/support/suite"
)

// Six replicas gossip over loopback. The subtests share them and run in order. Digest comparison is turned off, because it would
// repair, and so hide, a health change that gossip failed to deliver.
func TestGossipAcrossThreeRegions(t *testing.T) {
	suite.Full.Require(t)
	t.Parallel()
	w := newWorld(t, "us eu asia", replicasEach(2))
	w.until("all replicas to see each other", w.converged)
	us := w.get("us", 0)
	w.noDigests.Store(true)

	w.sub("a health change reaches everybody at once", func(t *testing.T) {
		us.emit(healthDelta("e1", 1))
		t.Logf("took %v", w.awaitEverywhere("e1"))
	})
	w.sub("round-trip times and clock skew are measured", func(*testing.T) {
		w.until("rtt of eu and asia", func() bool { return us.RTT("eu") > 0 && us.RTT("asia") > 0 })
		w.until("the skew to be near zero, because all replicas share one clock", func() bool {
			for _, skew := range us.Skew() {
				if skew.Abs() > 500*time.Millisecond {
					return false
				}
			}
			return true
		})
		w.until("r0 and r1 to be alive, and the nonexistent r9 not", func() bool {
			return us.Alive("r1") && us.Alive("r0") && !us.Alive("r9")
		})
		w.until("nobody to be silent", func() bool {
			silent, isolated := us.Reach()
			return !silent["eu"] && !silent["asia"] && !isolated && len(silent) == 2 // the map has an entry for each other region
		})
	})
	w.sub("Try reaches only the named replica at its address", func(t *testing.T) {
		at := w.get("eu", 0).cfg.Advertise
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if err := us.Try(ctx, NodeName{"eu", "r0"}, at); err != nil {
			t.Error(err)
		}
		short, cancel := context.WithTimeout(t.Context(), 2*tryEvery)
		defer cancel()
		if err := us.Try(short, NodeName{"eu", "r1"}, at); err == nil {
			t.Errorf("eu/r1 was found at %s, where eu/r0 is", at)
		}
	})
	w.sub("keys rotate while gossip goes on", func(t *testing.T) { testKeyRotation(t, w) })
	w.sub("health changes reach asia through eu while us and asia are cut", func(t *testing.T) { testDetour(t, w) })
	w.sub("health changes reach everybody at 20 % loss", func(t *testing.T) { testPacketLoss(t, w) })
	w.sub("digests repair a health change that was never gossiped", func(*testing.T) {
		us.view.apply(healthDelta("unsent", 90))
		w.untilRepaired("the health change everywhere", func() bool { return w.deliveries("unsent") == len(w.all()) })
	})
	w.sub("too many health changes become a resync", func(t *testing.T) { testFlood(t, w) })
	w.sub("a region that is killed is silent for all others, and nobody else", func(t *testing.T) {
		for i := range 2 {
			w.get("asia", i).kill()
		}
		took := w.until("asia silent for all", func() bool {
			for _, r := range []string{"us", "eu"} {
				for i := range 2 {
					if s, _ := w.get(r, i).Reach(); !s["asia"] || s["us"] || s["eu"] {
						return false
					}
				}
			}
			return true
		})
		t.Logf("took %v", took) // the tests in simulated time check the limit of three seconds
	})
	w.sub("the last region left is isolated", func(*testing.T) {
		w.setCut("us", "eu", true)
		w.until("us isolated", func() bool { _, isolated := us.Reach(); return isolated })
	})
}

// emitTen emits ten health changes, and waits for the given number of deliveries. Gossip can miss a replica by chance, which then
// catches up when digests are compared.
func emitTen(w *world, name string, firstSeq uint64, minDeliveries int) {
	w.t.Helper()
	var names []string
	for i := range uint64(10) {
		names = append(names, fmt.Sprint(name, i))
		w.get("us", 0).emit(healthDelta(names[i], firstSeq+i))
	}
	took := w.until("nearly all health changes by gossip", func() bool { return w.deliveries(names...) >= minDeliveries })
	w.t.Logf("took %v", took)
	w.untilRepaired("all health changes everywhere", func() bool { return w.deliveries(names...) == len(names)*len(w.all()) })
}

// untilRepaired is like until, and has the replicas compare digests meanwhile. By themselves they do that only every two minutes.
func (w *world) untilRepaired(what string, holds func() bool) time.Duration {
	w.t.Helper()
	w.noDigests.Store(false)
	defer w.noDigests.Store(true)
	compared := time.Now()
	return w.until(what, func() bool {
		if time.Since(compared) > 3*time.Second {
			for _, n := range w.all() {
				for _, peer := range n.choose(2) {
					n.joinOne(peer) // a join exchanges digests, also with a known member
				}
			}
			compared = time.Now()
		}
		return holds()
	})
}

// testDetour cuts the direct path between us and asia. Health changes must still arrive, relayed by eu.
func testDetour(t *testing.T, w *world) {
	us := w.get("us", 0)
	w.setCut("us", "asia", true)
	defer w.setCut("us", "asia", false) // or a failure would also fail the next subtests
	const firstSeq = 50
	const minDeliveries = 50 // the four replicas of us and eu account for only 40, so the rest must be in asia
	emitTen(w, "detour", firstSeq, minDeliveries)
	took := w.until("asia silent for us only", func() bool {
		us, _ := w.get("us", 0).Reach()
		eu, _ := w.get("eu", 0).Reach()
		return us["asia"] && !us["eu"] && !eu["asia"] && !eu["us"]
	})
	t.Logf("silent after %v", took)
	w.setCut("us", "asia", false)
	w.until("asia back", func() bool { s, _ := us.Reach(); return !s["asia"] })
}

func testPacketLoss(_ *testing.T, w *world) {
	w.loss.Store(20)
	defer w.loss.Store(0)
	const firstSeq = 70
	const minDeliveries = 55 // of 60: ten changes to six replicas
	emitTen(w, "lossy", firstSeq, minDeliveries)
}

// testKeyRotation changes the gossip key while health changes are being sent.
func testKeyRotation(t *testing.T, w *world) {
	next := []byte("another key of thirty-two bytes.")
	for _, n := range w.all() {
		if err := n.cfg.Keyring.Replace(testKey, next); err != nil {
			t.Fatal(err)
		}
	}
	seq := uint64(10)
	step := func(n *node) {
		seq++
		name := fmt.Sprintf("k%d", seq)
		n.emit(healthDelta(name, seq))
		w.awaitEverywhere(name)
	}
	for _, n := range w.all() {
		if err := n.cfg.Keyring.Replace(next, testKey); err != nil {
			t.Fatal(err)
		}
		step(n)
	}
	for _, n := range w.all() {
		if err := n.cfg.Keyring.Replace(next); err != nil {
			t.Fatal(err)
		}
		step(n)
	}
	if got := w.get("us", 0).cfg.Keyring.List(); !slices.Equal(got, []string{KeyID(next)}) {
		t.Errorf("keyring is %v", got)
	}
}

// testFlood changes the health of more endpoints than gossip carries.
func testFlood(t *testing.T, w *world) {
	w.noDigests.Store(false) // digests make up for a resync that fails
	d := catalog.HealthDelta{Cluster: testCluster}
	for i := range uint64(2000) {
		d.Changes = append(d.Changes, healthDelta(fmt.Sprintf("f%d", i), 100+i).Changes...)
	}
	us := w.get("us", 1)
	us.emit(d)
	want := us.view.digest()
	took := w.until("all replicas to have all changes", w.everyone(func(n *node) bool { return slices.Equal(n.view.digest(), want) }))
	t.Logf("2000 health changes took %v", took)
}

// A replica that starts after a health change was gossiped still gets the change, by comparing digests with its peers.
func TestDigestsCatchUpLateReplica(t *testing.T) {
	t.Parallel()
	w := newWorld(t, "us eu", replicasEach(1))
	w.get("us", 0).emit(healthDelta("before", 1))
	w.until("all replicas to see each other", w.converged)
	late := w.add(NodeName{"asia", "r0"})
	late.start()
	w.until("the late one has the health change", func() bool { _, ok := late.view.health("before"); return ok })
}

func TestLeaveRemovesMemberImmediately(t *testing.T) {
	t.Parallel()
	w := newWorld(t, "us eu", replicasEach(1))
	w.until("all replicas to see each other", w.converged)
	us, eu := w.get("us", 0), w.get("eu", 0)
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	defer cancel()
	if err := eu.Leave(ctx); err != nil {
		t.Fatal(err)
	}
	w.until("eu left", func() bool { return !us.directory.member(eu.name) })
	eu.kill()
	if err := eu.Leave(ctx); err != nil {
		t.Errorf("leaving after the end: %v", err)
	}
}

// A pod gets a new address at every start. memberlist accepts it immediately if the replica has left, and otherwise only after it
// has declared the old address dead.
func TestRejoinAtNewAddressAfterLeave(t *testing.T) {
	t.Parallel()
	w := newWorld(t, "us eu", replicasEach(2))
	w.until("all replicas to see each other", w.converged)
	before := w.get("eu", 0)
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	defer cancel()
	if err := before.Leave(ctx); err != nil {
		t.Fatal(err)
	}
	// The replica still answers, so only its leave message can have removed it.
	w.until("all know that it left", w.everyone(func(n *node) bool { return n == before || !n.directory.member(before.name) }))
	before.kill()
	after := w.add(before.name)
	after.start()
	took := w.until("all replicas to use the new address", w.everyone(func(n *node) bool {
		n.directory.mu.RLock()
		defer n.directory.mu.RUnlock()
		return n == after || n.directory.members[after.name].UDP.String() == after.record.GossipAddress
	}))
	t.Logf("took %v", took)
	w.until("all replicas to see each other again", w.converged)
}

// A replica announces its IP address to memberlist once, at startup, but its load balancer may get other addresses later. Here
// asia announces a socket that is never read, and has its real port under a host name in its record. Probes in both directions
// succeed only if the peer uses the host name, which the test resolves to loopback.
func TestGossipPrefersHostNameToAnnouncedAddress(t *testing.T) {
	t.Parallel()
	unread, err := net.ListenPacket("udp", "127.0.0.1:0") // never read
	if err != nil {
		t.Fatal(err)
	}
	defer unread.Close()
	w := newWorld(t, "us eu", replicasEach(1))
	asia := w.addAs(NodeName{"asia", "r0"}, func(c *Config, record *catalog.Replica) {
		c.Advertise = unread.LocalAddr().(*net.UDPAddr).AddrPort()
		record.GossipAddress = fmt.Sprintf("balancer.test:%d", c.Conn.LocalAddr().(*net.UDPAddr).Port)
	})
	asia.start()
	w.until("all replicas to see each other", w.converged)
	us := w.get("us", 0)
	for _, probe := range []struct {
		from, to *node
		at       net.Addr
	}{{us, asia, unread.LocalAddr()}, {asia, us, us.cfg.Conn.LocalAddr()}} {
		w.until(fmt.Sprintf("memberlist's probe of %s by %s is answered", probe.to.name, probe.from.name), func() bool {
			_, err := probe.from.list.Load().Ping(probe.to.name.String(), probe.at)
			return err == nil
		})
	}
}

// A heartbeat request gets no reply if it is encrypted with an unknown key, or for a trust domain other than the replicas'
// acme.example.
func TestGossipRejectsOtherTrustDomainOrKey(t *testing.T) {
	t.Parallel()
	w := newWorld(t, "us eu", replicasEach(1))
	w.until("all replicas to see each other", w.converged)
	us := w.get("us", 0)
	conn, err := net.Dial("udp", us.record.GossipAddress)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	ring, _ := NewKeyring([]byte("a key that nobody else here has.."[:32]))
	for _, tr := range []*transport{
		{keyring: ring, domain: []byte("acme.example")},
		{keyring: us.cfg.Keyring, domain: []byte("other.example")},
	} {
		for kind := range byte(4) { // both kinds of packet, and the invalid kinds 0 and 3
			packet := tr.keyring.seal([]byte{kind}, encodeRequest(heartbeatRequest{From: NodeName{"eu", "r0"}}), tr.additional(kind))
			if _, err := conn.Write(packet); err != nil {
				t.Fatal(err)
			}
		}
	}
	conn.SetReadDeadline(time.Now().Add(200 * time.Millisecond))
	if n, err := conn.Read(make([]byte, 2000)); err == nil {
		t.Errorf("a foreign packet was answered with %d bytes", n)
	}
}

func TestNewRejectsUnreachableAddress(t *testing.T) {
	udp, err := net.ListenPacket("udp", "0.0.0.0:0")
	if err != nil {
		t.Fatal(err)
	}
	defer udp.Close()
	_, err = Config{Conn: udp}.withDefaults(rand.Uint64)
	if err == nil || !strings.Contains(err.Error(), "set the advertised gossip address") {
		t.Errorf("got %v, want an error because peers cannot reach 0.0.0.0", err)
	}
	c, err := Config{Conn: udp, Advertise: netip.MustParseAddrPort("192.0.2.1:7946")}.withDefaults(rand.Uint64)
	if err != nil || c.Advertise.Port() != 7946 {
		t.Errorf("got %v, %v, want the configured Advertise address", c.Advertise, err)
	}
}
