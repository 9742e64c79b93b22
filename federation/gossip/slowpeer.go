package gossip

import (
	"slices"
	"time"
)

// A replica that lacks CPU misses heartbeats as if UDP were blocked. But a tunnel would make it slower still: it costs a TLS handshake
// with each peer, and then doubles every packet. A firewall never delays a packet, so a late reply over UDP tells the two cases apart.
const (
	// A reply is late if it takes lateBy longer than the shortest recent round trip. Either replica may have caused that.
	lateBy = 300 * time.Millisecond
	// longestPath caps that round trip, which includes the delay if all recent replies were late.
	longestPath = 700 * time.Millisecond
	// slowFor is how long a peer counts as slow after a late reply.
	slowFor = 30 * time.Second
	// slowMissedFor replaces missedFor for a slow peer. It is below memberTimeout.
	slowMissedFor = 5 * time.Second
)

// noteUDPReply takes the round-trip time of a heartbeat that was answered over UDP.
func (o *observer) noteUDPReply(now time.Duration, from NodeName, rtt time.Duration) {
	if rtt < lateBy {
		return
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if p := o.peerLocked(from); p != nil && rtt-min(p.rtt.estimate(), longestPath) >= lateBy {
		p.lastLate = now
	}
}

// needsTunnel reports whether the peer has missed so many heartbeats that UDP may be blocked.
func (p *peer) needsTunnel(now time.Duration) bool {
	patience := missedFor
	if now-p.lastLate < slowFor {
		patience = slowMissedFor
	}
	return p.missed >= missedHeartbeats && now-p.missedAt >= patience
}

// wasLateSince reports whether a late reply has arrived from a replica since some time.
func (o *observer) wasLateSince(n NodeName, since time.Duration) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	p := o.peerLocked(n)
	return p != nil && p.lastLate >= since
}

// Slow reports whether a replica of another region has just answered a heartbeat late, and no replica of that region does better.
// The cause is then a lack of CPU at either end, or a congested link, and a new connection would only add to it.
func (g *Gossip) Slow(region, name string) bool {
	now, _ := g.readClocks()
	return g.observer.isSlow(NodeName{Region: region, Name: name}, now)
}

func (o *observer) isSlow(n NodeName, now time.Duration) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	r := o.regions[n.Region]
	isLate := func(p *peer) bool { return p.NodeName == n && now-p.lastLate < answeringWindow }
	isPrompt := func(p *peer) bool { return now-p.lastHeard < answeringWindow && now-p.lastLate >= slowFor }
	return r != nil && slices.ContainsFunc(r.peers, isLate) && !slices.ContainsFunc(r.peers, isPrompt)
}
