package gossip

import (
	"net/netip"
	"slices"
	"time"

	"github.com/federator/federator/federation/gossip/verdict"
)

const (
	// maxOutstanding is how many unanswered heartbeats to one peer are remembered; an
	// answer to an older one is too late to count.
	maxOutstanding = 64
	// A reply that takes longer than staleRTT is not used as a sample, because it waited in a
	// buffer while a process was paused.
	staleRTT = 3 * time.Second
	// answeringWindow is how recently a peer that has missed a heartbeat must have replied to stay in the round-robin selection.
	answeringWindow = 3 * time.Second
	// One heartbeat in retryTurn goes to a peer that does not reply.
	retryTurn = 8
)

// target is where a replica can be reached.
type target struct {
	NodeName
	UDP netip.AddrPort
	TCP string
	// Named is true if the UDP address was resolved from a host name.
	Named bool
}

// peer holds the heartbeat state of another replica. Points in time are durations on the local monotonic clock. An int64 clock
// is a wall clock in Unix nanoseconds.
type peer struct {
	target
	// region is nil in the local region, and cluster unless it is judged.
	region, cluster *group
	lastHeard       time.Duration // the time of the last reply, or verdict.Never
	lastLate        time.Duration // the same for late replies over UDP; see slowpeer.go
	rtt             rttFilter
	skew            skewFilter
	clock           peerClock
	seq             uint32
	sent            [maxOutstanding]sentHeartbeat // a ring, indexed by sequence number
	seen            int64                         // the newest timestamp in a request from this peer, to detect replays
	// missed counts the heartbeats sent since the last reply. The first of them was sent at
	// missedAt.
	missed   int
	missedAt time.Duration
	// summaries holds the peer's observations by region. Only peers in the local region send them.
	summaries map[string]seenRegion
}

type sentHeartbeat struct {
	seq     uint32
	nonce   uint64
	at      time.Duration
	clock   int64
	waiting bool
}

func newPeer(t target) *peer {
	return &peer{target: t, lastHeard: verdict.Never, lastLate: verdict.Never}
}

// send records a heartbeat that is sent now. lost reports that it displaces an unanswered one.
func (p *peer) send(now time.Duration, clock int64, nonce uint64) (q heartbeatRequest, lost bool) {
	if p.missed == 0 {
		p.missedAt = now
	}
	p.missed++
	for _, g := range []*group{p.region, p.cluster} {
		if g == nil {
			continue
		}
		g.credit = max(g.credit-1, 0)
		// Every replica of the local region gets heartbeats, even a dead one. Those heartbeats must not keep
		// its cluster unreachable after another replica of that cluster has returned.
		if g == p.region || !g.state.Silent || now-p.lastHeard < answeringWindow {
			g.window.Send(now)
		}
	}
	p.seq++
	slot := &p.sent[p.seq%maxOutstanding]
	lost = slot.waiting
	*slot = sentHeartbeat{seq: p.seq, nonce: nonce, at: now, clock: clock, waiting: true}
	return heartbeatRequest{Seq: p.seq, Nonce: nonce, Sent: clock, ReplySize: replyBase}, lost
}

// answer matches a reply to its request and returns the round-trip time. It returns false for
// an unexpected reply.
func (p *peer) answer(now time.Duration, clock int64, r heartbeatReply) (rtt time.Duration, ok bool) {
	slot := &p.sent[r.Seq%maxOutstanding]
	if !slot.waiting || slot.seq != r.Seq || slot.nonce != r.Nonce || slot.clock != r.Sent {
		return 0, false
	}
	slot.waiting = false
	p.missed = 0
	for _, g := range []*group{p.region, p.cluster} {
		if g != nil {
			g.window.Answer(now)
			g.replied = now
		}
	}
	rtt = max(now-slot.at, 0)
	p.lastHeard = now
	if rtt < staleRTT {
		p.rtt.add(rtt)
		p.skew.add(r.Sent, r.Received, r.Answered, clock)
		p.clock = peerClock{wallTime: time.Unix(0, r.Answered), arrived: now}
	}
	return rtt, true
}

// skewFilter estimates how far a peer's clock is ahead, as NTP does (RFC 5905, section 8). Of
// the last eight samples, it uses the one with the shortest round trip.
type skewFilter struct {
	samples [8]skewSample
	n       int
}

type skewSample struct {
	ahead, delay time.Duration
}

// add takes the four timestamps of a heartbeat: sent here, received there, answered there, and
// received here.
func (f *skewFilter) add(t1, t2, t3, t4 int64) {
	f.samples[f.n%len(f.samples)] = skewSample{
		ahead: time.Duration((t2-t1)/2 + (t3-t4)/2),
		delay: time.Duration((t4 - t1) - (t3 - t2)),
	}
	f.n++
}

// estimate returns how far the peer's clock is ahead; negative is behind.
func (f *skewFilter) estimate() time.Duration {
	if f.n == 0 {
		return 0
	}
	best := f.samples[0]
	for _, s := range f.samples[1:min(f.n, len(f.samples))] {
		if s.delay < best.delay {
			best = s
		}
	}
	return best.ahead
}

// peerSelector selects the next peer of a group for a heartbeat, in round-robin order. Peers that
// do not reply are selected less often, so that a failed replica does not dilute the samples.
type peerSelector struct {
	turn int // counts the calls of pick
	next int // the index after which the next search begins
}

func (r *peerSelector) pick(now time.Duration, peers []*peer, equally bool) *peer {
	answers := func(p *peer) bool { return now-p.lastHeard < answeringWindow || p.missed == 0 }
	selectEqually := equally || !slices.ContainsFunc(peers, answers)
	r.turn++
	wantAnswering := r.turn%retryTurn != 0
	for range peers {
		r.next = (r.next + 1) % len(peers)
		if p := peers[r.next]; selectEqually || answers(p) == wantAnswering {
			return p
		}
	}
	r.next = (r.next + 1) % len(peers) // it was the turn of a peer that does not reply, but all peers reply
	return peers[r.next]
}
