package gossip

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"net/netip"
	"sync"
	"time"

	"github.com/federator/federator/federation/gossip/verdict"
	"github.com/federator/federator/internal/wait"
)

const (
	// detectionPeriod is how often failure detection runs.
	detectionPeriod = 120 * time.Millisecond
	// maxSources limits the senders that are answered per second, and maxPerSource the replies to each.
	maxSources   = 4096
	maxPerSource = 64
)

// observe sends heartbeats and runs failure detection until ctx is done.
func (g *Gossip) observe(ctx context.Context) {
	running := wait.ClockOf(ctx)
	defer running.Watch(wait.IdleStep)()
	running.OnPause(func(length time.Duration) {
		if length >= wait.IdleStep {
			g.metrics.pauses.Inc()
		}
	})
	lastDetection := running.Now()
	for wait.Poll(ctx, g.observer.nextTick()) {
		now, wallNanos := g.readClocks()
		for _, d := range g.observer.due(now, wallNanos) {
			g.send(d)
		}
		if ran := running.Now() - lastDetection; ran >= detectionPeriod {
			lastDetection += ran
			g.detectFailures(now, ran)
		}
	}
}

func (g *Gossip) send(d dispatch) {
	g.metrics.countHeartbeat(d.to.Region, "sent")
	if d.lost { // an earlier heartbeat to this peer has timed out
		g.metrics.countHeartbeat(d.to.Region, "lost")
	}
	if err := g.transport.send(kindHeartbeat, encodeRequest(d.request), d.to.NodeName, d.to.UDP); err != nil {
		g.log.Debug("echo not sent", "peer", d.to.NodeName.String(), "error", err)
	}
}

func (g *Gossip) detectFailures(now, ran time.Duration) {
	reach, changed := g.observer.detectFailures(now, ran, g.streamEvidence)
	if changed {
		g.metrics.reach(reach)
		g.cfg.OnReach(reach)
	}
	for _, c := range g.observer.rtts(now) {
		g.metrics.setRTT(c.Region, c.RTT)
		g.cfg.OnRTT(c.Region, c.RTT)
	}
}

// streamEvidence returns when the region's replication stream last brought bytes, and whether it has caught up.
func (g *Gossip) streamEvidence(region string) (time.Duration, bool) {
	last := verdict.Never
	if t := g.cfg.StreamEvidence(region); !t.IsZero() {
		last = g.since(t)
	}
	return last, g.cfg.Synced(region)
}

// handleHeartbeat processes one decrypted request or reply. via is the tunnel (a TCP stream that carries packets where UDP is
// blocked) through which it arrived, or nil for UDP.
func (g *Gossip) handleHeartbeat(plain []byte, from netip.AddrPort, via *tunnel) {
	now, wallNanos := g.readClocks()
	if len(plain) < 2 {
		g.metrics.drop(dropUndecodable)
		return
	}
	switch plain[1] { // the kind follows the version byte
	case kindRequest:
		g.answerHeartbeat(now, wallNanos, plain, from, via)
	case kindReply:
		r, err := decodeReply(plain)
		if err != nil {
			g.metrics.drop(dropUndecodable)
			return
		}
		overUDP := via == nil
		t := g.tunnels.to(r.From)
		if t != nil && t.reply(now, r, overUDP) {
			return // the reply to the tunnel's periodic test of UDP
		}
		if g.trials.answered(r, overUDP) {
			return // the reply to a heartbeat of [Gossip.Try]
		}
		rtt, ok := g.observer.reply(now, wallNanos, r)
		if !ok {
			if t == nil { // with a tunnel, the reply is a duplicate from the other path
				g.metrics.drop(dropUnknown)
			}
			return
		}
		if overUDP {
			g.observer.noteUDPReply(now, r.From, rtt)
		}
		g.metrics.countHeartbeat(r.From.Region, "answered")
		if g.cfg.OnReply != nil && r.From.Region != g.cfg.Region {
			g.cfg.OnReply(r.From.Region)
		}
	default:
		g.metrics.drop(dropUndecodable)
	}
}

// answerHeartbeat replies on the path of the request, with at most as many bytes. A peer that has a tunnel uses UDP requests
// to test whether UDP works again. That reply also goes through the tunnel, so the peer learns which direction is blocked.
func (g *Gossip) answerHeartbeat(now time.Duration, wallNanos int64, plain []byte, from netip.AddrPort, via *tunnel) {
	if via == nil && !g.limiter.allow(now, from) { // only UDP needs the limit, because a tunnel's sender cannot be forged
		g.metrics.drop(dropRate)
		return
	}
	request, err := decodeRequest(plain)
	if err != nil || len(plain) < replySize(g.self) {
		g.metrics.drop(dropUndecodable)
		return
	}
	reply := g.observer.request(now, wallNanos, request)
	reply.Answered = g.cfg.WallClock().UnixNano()
	paths := []*tunnel{via}
	if t := g.tunnels.to(request.From); via == nil && t != nil {
		t.noteUDPRequest(now)
		if request.Seq == 0 { // a test; other heartbeats also arrive through the tunnel, and are answered there
			paths = append(paths, t)
		}
	}
	for _, path := range paths {
		if err := g.transport.sendVia(path, kindHeartbeat, encodeReply(reply, len(plain)), from); err != nil {
			g.log.Debug("echo not answered", "peer", request.From.String(), "error", err)
		}
	}
}

// sourceLimiter bounds the heartbeats answered per sender and second.
type sourceLimiter struct {
	mu     sync.Mutex
	second int64
	count  map[netip.AddrPort]int
}

func (l *sourceLimiter) allow(now time.Duration, from netip.AddrPort) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if s := int64(now / time.Second); s != l.second || l.count == nil {
		l.second, l.count = s, map[netip.AddrPort]int{}
	}
	n, known := l.count[from]
	if n >= maxPerSource || !known && len(l.count) >= maxSources {
		return false
	}
	l.count[from] = n + 1
	return true
}

// randomNonce returns a nonce that an off-path attacker cannot guess.
func randomNonce() uint64 {
	var b [8]byte
	rand.Read(b[:])
	return binary.BigEndian.Uint64(b[:])
}
