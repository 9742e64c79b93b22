package gossip

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/federator/federator/internal/wait"
)

// Many firewalls allow TCP but block UDP. The packets between two replicas are then also sent
// through a tunnel, which is a TCP stream. The packets are the same, so heartbeats, memberlist
// and health changes keep working. Each end tests UDP once per second. Only the end that
// opened the tunnel closes it, because a stateful firewall that admits only replies hides the
// problem from the other end.

const (
	// A tunnel is opened to a replica after missedHeartbeats consecutive unanswered heartbeats,
	// the first at least missedFor ago. That is before a local replica is considered dead
	// (localDeadAfter).
	missedHeartbeats = 4
	missedFor        = 700 * time.Millisecond
	// tunnelTimeout bounds the opening of a tunnel, and tunnelRetryDelay is the pause before
	// the next attempt: most replicas that do not answer are down.
	tunnelTimeout    = 3 * time.Second
	tunnelRetryDelay = 5 * time.Second
	// tunnelsAtOnce bounds the attempts that begin together, maxTunnels what is open: it
	// leaves room for other streams among maxStreams. Permanent tunnels, which replace UDP for a replica behind a TCP load
	// balancer ("TCP-only"), count toward neither maxTunnels nor maxStreams. There is at most one for each known replica.
	tunnelsAtOnce = 8
	maxTunnels    = 64
	// tunnelQueue bounds the packets that wait for a slow stream. The rest is lost, as it
	// would be on UDP.
	tunnelQueue = 256
	// tunnelIdle is how long a tunnel may go without a frame before it is closed.
	tunnelIdle = 5 * time.Second
	// UDP is tested every tryUDPEvery. It counts as working after udpRecoveredAfter consecutive
	// replies. A direction counts as blocked after udpLost without a packet.
	tryUDPEvery       = time.Second
	udpRecoveredAfter = 3
	udpLost           = 3500 * time.Millisecond
	// keptUDPTests is how many tests wait for their replies. A replica that lacks CPU can answer seconds late.
	keptUDPTests = 8
)

// tunnel carries packets between this replica and another one over a stream.
type tunnel struct {
	peer   target   // the other end; its packets are attributed to its UDP address
	dialer NodeName // the replica that opened the stream
	conn   net.Conn
	out    chan []byte
	done   chan struct{} // closed with the tunnel
	end    sync.Once
	// permanent is set if either replica was TCP-only when the tunnel was opened.
	permanent bool

	mu sync.Mutex
	// tests has the latest tests of UDP, the oldest first.
	tests []udpTest
	// outbound is when a UDP request last reached the peer, and inbound is when one from the peer last arrived. Both start at the
	// time when the tunnel was opened.
	outbound, inbound time.Duration
}

type udpTest struct {
	nonce    uint64
	answered bool // over UDP
}

func newTunnel(peer target, dialer NodeName, conn net.Conn, now time.Duration) *tunnel {
	return &tunnel{peer: peer, dialer: dialer, conn: conn, outbound: now, inbound: now,
		out: make(chan []byte, tunnelQueue), done: make(chan struct{})}
}

// close ends the tunnel, from either of its goroutines or from outside.
func (t *tunnel) close() {
	t.end.Do(func() {
		close(t.done)
		_ = t.conn.Close()
	})
}

// send queues a sealed packet, or reports that the stream is too slow for it.
func (t *tunnel) send(b []byte) bool {
	select {
	case t.out <- b:
		return true
	default:
		return false
	}
}

// startUDPTest reports whether enough consecutive tests were answered over UDP. Otherwise it starts another one.
func (t *tunnel) startUDPTest(nonce uint64) (recovered bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	inRow := 0
	for _, test := range t.tests {
		inRow++
		if !test.answered {
			inRow = 0
		}
		if inRow == udpRecoveredAfter {
			t.tests = nil
			return true
		}
	}
	if len(t.tests) == keptUDPTests {
		t.tests = t.tests[1:]
	}
	t.tests = append(t.tests, udpTest{nonce: nonce})
	return false
}

// reply processes the reply to a UDP test. The peer replies on both paths, and either reply
// proves that the request arrived. It returns false for an unrelated reply.
func (t *tunnel) reply(now time.Duration, r heartbeatReply, overUDP bool) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	i := slices.IndexFunc(t.tests, func(test udpTest) bool { return test.nonce == r.Nonce })
	if i < 0 {
		return false
	}
	t.outbound = now
	t.tests[i].answered = t.tests[i].answered || overUDP
	return true
}

func (t *tunnel) noteUDPRequest(now time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.inbound = now
}

// resetUDPWait restarts the wait for UDP packets, while none are expected.
func (t *tunnel) resetUDPWait(now time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.outbound, t.inbound = now, now
}

// lost reports in which directions UDP is blocked: to the peer, and from the peer.
func (t *tunnel) lost(now time.Duration) (outbound, inbound bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return now-t.outbound > udpLost, now-t.inbound > udpLost
}

type tunnels struct {
	mu   sync.RWMutex
	open map[NodeName]*tunnel
}

// to returns the tunnel to a replica, or nil.
func (t *tunnels) to(n NodeName) *tunnel {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.open[n]
}

// countAcceptedPermanent returns the number of permanent tunnels that other replicas have opened.
func (t *tunnels) countAcceptedPermanent() int {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.countLocked(func(tun *tunnel) bool { return tun.permanent && tun.dialer == tun.peer.NodeName })
}

func (t *tunnels) countLocked(matches func(*tunnel) bool) (n int) {
	for _, tun := range t.open {
		if matches(tun) {
			n++
		}
	}
	return n
}

// add registers a tunnel, or returns false if it is redundant or over the limit. If two replicas open tunnels to
// each other at once, both keep the one opened by the replica whose name sorts first.
func (t *tunnels) add(tun *tunnel) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	old := t.open[tun.peer.NodeName]
	switch {
	case old == nil && !tun.permanent && t.countLocked(func(o *tunnel) bool { return !o.permanent }) >= maxTunnels:
		return false
	case old != nil && old.dialer.String() < tun.dialer.String():
		return false
	case old != nil:
		old.close()
	}
	if t.open == nil {
		t.open = map[NodeName]*tunnel{}
	}
	t.open[tun.peer.NodeName] = tun
	return true
}

func (t *tunnels) drop(tun *tunnel) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.open[tun.peer.NodeName] == tun {
		delete(t.open, tun.peer.NodeName)
	}
}

// keepTunnels opens tunnels to replicas that stop answering, until ctx is done.
func (g *Gossip) keepTunnels(ctx context.Context) {
	var open sync.WaitGroup
	defer open.Wait()
	retryAt := map[NodeName]time.Duration{}
	for wait.Poll(ctx, g.observer.nextTick()) {
		now, _ := g.readClocks()
		for _, t := range g.dueTunnels(now, retryAt) {
			open.Go(func() {
				if err := g.openTunnel(ctx, t); err != nil {
					g.log.Debug("cannot open a TCP tunnel for gossip", "peer", t.NodeName.String(), "error", err)
				}
			})
		}
	}
}

// dueTunnels returns the replicas that are to get a tunnel now, and notes when to try them again.
// They are TCP-only or do not answer. During an isolation drill, tunnelPasses rules out those of other regions.
func (g *Gossip) dueTunnels(now time.Duration, retryAt map[NodeName]time.Duration) (list []target) {
	maps.DeleteFunc(retryAt, func(_ NodeName, at time.Duration) bool { return now >= at })
	add := func(candidates []target, retryDelay time.Duration) {
		for _, t := range candidates {
			_, tried := retryAt[t.NodeName]
			hasAddresses := t.UDP.IsValid() && t.TCP != ""
			if len(list) < tunnelsAtOnce && !tried && hasAddresses && g.tunnels.to(t.NodeName) == nil && g.tunnelPasses(t.NodeName) {
				list = append(list, t)
				retryAt[t.NodeName] = now + retryDelay
			}
		}
	}
	add(*g.tcpPeers.Load(), tunnelTimeout) // a tunnel is the only path, so do not pause after a timeout
	add(g.observer.unanswered(now), tunnelRetryDelay)
	return list
}

// openTunnel opens a tunnel to a replica and serves it until it ends.
func (g *Gossip) openTunnel(ctx context.Context, to target) error {
	began, _ := g.readClocks()
	dialCtx, cancel := context.WithTimeout(ctx, tunnelTimeout)
	defer cancel()
	conn, err := g.transport.connect(dialCtx, kindTunnel, to.address())
	if err != nil {
		return err
	}
	defer conn.Close()
	if g.observer.wasLateSince(to.NodeName, began) {
		return nil // UDP works
	}
	stop := context.AfterFunc(ctx, func() { conn.Close() })
	defer stop()
	if err := writeFrame(conn, []byte(g.self.String())); err != nil {
		return err
	}
	if name, err := readFrame(conn); err != nil || string(name) != to.NodeName.String() || !g.isFrom(conn, to.NodeName) {
		return errors.Join(err, fmt.Errorf("expected %s to answer, found %.64q", to.NodeName, name))
	}
	now, _ := g.readClocks()
	g.readTunnel(newTunnel(to, g.self, conn, now))
	return nil
}

// acceptTunnel serves a tunnel that another replica opened, until it ends.
func (g *Gossip) acceptTunnel(conn net.Conn) {
	hello, err := readFrame(conn)
	if err != nil {
		return
	}
	name, err := parseNodeName(string(hello))
	peer, known := g.directory.find(name)
	if err != nil || !known || !peer.UDP.IsValid() || !g.isFrom(conn, name) || g.cfg.Allowed(name.Region, name.Name) != nil {
		g.metrics.drop(dropUnknown)
		return
	}
	if writeFrame(conn, []byte(g.self.String())) != nil {
		return
	}
	now, _ := g.readClocks()
	g.readTunnel(newTunnel(peer, name, conn, now))
}

// isFrom reports whether the given replica is at the other end of a stream, as far as that can
// be verified. Packets from a tunnel are attributed to that replica's address.
func (g *Gossip) isFrom(conn net.Conn, who NodeName) bool {
	if s, ok := conn.(*stream); ok {
		conn = s.Conn
	}
	region, name, authenticated := g.cfg.Proven(conn)
	return !authenticated || who == NodeName{Region: region, Name: name}
}

// readTunnel reads and dispatches the packets of a tunnel until it ends.
func (g *Gossip) readTunnel(t *tunnel) {
	t.permanent = g.transport.tcpOnly(t.peer.UDP)
	if !g.tunnels.add(t) {
		return
	}
	defer g.tunnels.drop(t)
	var writer sync.WaitGroup
	writer.Go(func() { g.writeTunnel(t) })
	defer writer.Wait()
	defer t.close()
	in := bufio.NewReader(t.conn)
	for t.conn.SetReadDeadline(time.Now().Add(tunnelIdle)) == nil {
		b, err := readFrame(in)
		switch {
		case err != nil:
			return
		case len(b) > maxPacket:
			g.metrics.drop(dropOversize)
		case len(b) > 0:
			g.transport.packet(b, t.peer.UDP, t)
		}
	}
}

// writeTunnel writes packets to a tunnel and tests UDP, until the tunnel fails or UDP works again.
func (g *Gossip) writeTunnel(t *tunnel) {
	defer t.close()
	tick := time.NewTicker(tryUDPEvery)
	defer tick.Stop()
	g.tryUDP(t)
	logged := false
	for {
		var frame []byte // an empty frame is a keepalive
		select {
		case <-t.done:
			return
		case frame = <-t.out:
		case <-tick.C:
			if g.tryUDP(t) && t.dialer == g.self {
				g.log.Info("UDP passes again", "peer", t.peer.String())
				return
			}
			now, _ := g.readClocks()
			if outbound, inbound := t.lost(now); !logged && (outbound || inbound) {
				logged = true
				g.log.Warn("UDP is blocked, so gossip is tunnelled over TCP; open the gossip port in the firewalls, both ways",
					"peer", t.peer.String(), "address", t.peer.UDP.String(), "lost_there", outbound, "lost_here", inbound)
			}
		}
		if t.conn.SetWriteDeadline(time.Now().Add(tunnelIdle)) != nil || writeFrame(t.conn, frame) != nil {
			return
		}
	}
}

// tryUDP sends the peer a heartbeat over UDP. It reports whether UDP works again.
func (g *Gossip) tryUDP(t *tunnel) bool {
	if g.tcpOnly(t.peer.NodeName) {
		now, _ := g.readClocks()
		t.resetUDPWait(now)
		return false
	}
	nonce := g.observer.nonce()
	if t.startUDPTest(nonce) {
		return true
	}
	at := t.peer.UDP
	if current, ok := g.directory.find(t.peer.NodeName); ok && current.UDP.IsValid() {
		at = current.UDP // the host name of a load balancer may have a new address
	}
	_, clock := g.readClocks()
	request := encodeRequest(heartbeatRequest{Nonce: nonce, From: g.self, Sent: clock, ReplySize: replyBase})
	if err := g.transport.sendVia(nil, kindHeartbeat, request, at); err != nil { // nil bypasses the tunnel
		g.log.Debug("UDP not tried", "peer", t.peer.String(), "error", err)
	}
	return false
}
