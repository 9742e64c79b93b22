package callers

import (
	"cmp"
	"maps"
	"math"
	"net/netip"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/federator/federator/internal/api/arrivalspb"
	"github.com/federator/federator/internal/ownconn"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/mesh/sockets"
)

const (
	// rememberFor is how long a caller without connections is reported, and currentFor how long it is missed if it does not fit.
	rememberFor = 6 * time.Hour
	currentFor  = 15 * time.Minute
	// maxPeers limits the callers of one endpoint. A new one replaces those that have been idle for longest.
	maxPeers = 2048
	// rateWindow is the time constant of the averages.
	rateWindow = 10 * time.Second
	// farewellBytes is the most that a client sends to end an idle connection, such as a TLS alert. That is no call.
	farewellBytes = 100
	// forgetPauseAfter is the time without a pause after which the oldest one no longer counts.
	forgetPauseAfter = 10 * time.Second
	// sameMoment is how far apart two uses must be to have a pause between them.
	sameMoment = 500 * time.Millisecond
)

// ledger has the connections and the callers of one endpoint.
type ledger struct {
	namespace   sockets.Namespace
	connections map[uint64]*connection // by cookie
	peers       map[netip.Addr]*peer
	// ignored are the networks whose calls do not count.
	ignored []netip.Prefix
	// protocols has the declared protocol of each port.
	protocols map[uint16]string
	// Checks that cannot be marked connect checksPerSecond times, from the endpoint's own address or from one of checkers. excused is
	// how many short connections could still be theirs at excusedAt.
	checksPerSecond, excused float64
	checkers                 []netip.Addr
	excusedAt                time.Time
	// glimpsed has the connections from those addresses that only the last list has had.
	glimpsed map[uint64]bool
	// restored is when the endpoint's last withdrawal ended.
	restored time.Time
}

type peer struct {
	// used is when data has moved, and connected when it has opened connections.
	used, connected rhythm
	// opened is when the youngest connection of its last use began.
	opened             time.Time
	bytes, connections average
}

// rhythm has the last time of an event, and the latest pauses between the times.
type rhythm struct {
	// shifted is when the latest pause was added.
	last, shifted time.Time
	pauses        [8]time.Duration
}

// note adds a time. A pause since before the end of a withdrawal does not count, because the caller has only followed that.
func (r *rhythm) note(at, restored time.Time) {
	switch gap := at.Sub(r.last); {
	case gap > sameMoment && r.last.After(restored):
		r.add(gap, at)
	case at.Sub(r.shifted) >= forgetPauseAfter: // or one outage would make a busy caller seem rare for good
		r.add(0, at)
	}
	r.last = wait.Latest(r.last, at)
}

func (r *rhythm) add(pause time.Duration, at time.Time) {
	copy(r.pauses[1:], r.pauses[:])
	r.pauses[0] = pause
	r.shifted = at
}

func (r *rhythm) pause() time.Duration { return slices.Max(r.pauses[:]) }

// average is a rate per second that decays exponentially.
type average struct {
	rate float64
	at   time.Time
}

func (a average) get(now time.Time) float64 {
	return a.rate * math.Exp(-max(0, now.Sub(a.at)).Seconds()/rateWindow.Seconds())
}

func (a *average) add(amount uint64, now time.Time) {
	*a = average{a.get(now) + float64(amount)/rateWindow.Seconds(), now}
}

func newLedger() *ledger {
	return &ledger{connections: map[uint64]*connection{}, peers: map[netip.Addr]*peer{}}
}

func (l *ledger) isIgnored(address netip.Addr) bool {
	return slices.ContainsFunc(l.ignored, func(p netip.Prefix) bool { return p.Contains(address) })
}

// ignore replaces the networks whose calls do not count.
func (l *ledger) ignore(networks []netip.Prefix) {
	if !slices.Equal(networks, l.ignored) {
		l.ignored = networks
		maps.DeleteFunc(l.peers, func(address netip.Addr, _ *peer) bool { return l.isIgnored(address) })
		maps.DeleteFunc(l.connections, func(_ uint64, c *connection) bool { return l.isIgnored(c.Remote.Addr()) })
	}
}

// observe takes the current state of a connection. One on which the client has sent nothing is a port check, or not yet a call.
// Nor is one whose response does not reach the client, as behind a link that drops large packets.
func (l *ledger) observe(s sockets.TCP, now time.Time) {
	isUnheard := s.SegmentsSent > 0 && s.Acknowledged == 0 && (s.Unsent > 0 || s.Retransmissions > 0)
	if s.SegmentsReceived == 0 || isUnheard || ownconn.IsMarked(s.SegmentSize) || l.isIgnored(s.Remote.Addr()) {
		return
	}
	c := l.connections[s.ID.Cookie()]
	isNew := c == nil
	if isNew {
		c = &connection{opened: now.Add(-max(s.SinceReceived, s.SinceSent)), noticed: now}
		l.connections[s.ID.Cookie()] = c
	}
	moved := s.Moved - min(s.Moved, c.Moved)
	c.update(s, l.protocols[s.Local.Port()], now)
	if moved == 0 && !isNew {
		return
	}
	p := l.peer(s.Remote.Addr(), now)
	used := now.Add(-s.Idle())
	if gap := used.Sub(p.used.last); gap > sameMoment || gap > -sameMoment && c.opened.After(p.opened) {
		p.opened = c.opened
	}
	p.used.note(used, l.restored)
	p.bytes.add(moved, now)
	if isNew {
		p.connected.note(c.opened, l.restored)
		p.connections.add(1, now)
	}
}

// end takes the last state of a connection.
func (l *ledger) end(s sockets.TCP, now time.Time) {
	known := l.connections[s.ID.Cookie()]
	p := l.peers[s.Remote.Addr()]
	switch {
	case known != nil && s.Received <= known.Received+farewellBytes:
	case known == nil && s.Idle() > sampleEvery && p != nil && now.Sub(p.used.last) < s.Idle()+sameMoment:
		// Its last call is counted. The last list lacked it, because it was being closed.
	case known == nil && l.mayBeCheck(s) && s.SegmentsReceived > 0 && l.excuse(now):
	default:
		l.observe(s, now)
	}
	delete(l.connections, s.ID.Cookie())
}

func (l *ledger) mayBeCheck(s sockets.TCP) bool {
	isLocal := s.Remote.Addr() == s.Local.Addr() || slices.Contains(l.checkers, s.Remote.Addr())
	return l.checksPerSecond > 0 && isLocal && !ownconn.IsMarked(s.SegmentSize)
}

// excuse reports whether one more short connection is within the rate of the checks.
func (l *ledger) excuse(now time.Time) bool {
	const slack = 1.5 // checks are not punctual
	burst := 4*l.checksPerSecond + 2*math.Ceil(l.checksPerSecond)
	l.excused = min(l.excused+slack*l.checksPerSecond*now.Sub(l.excusedAt).Seconds(), burst)
	l.excusedAt = now
	if l.excused < 1 {
		return false
	}
	l.excused--
	return true
}

// list takes all open connections. One that may be a check counts only when the next list has it too.
func (l *ledger) list(open []sockets.TCP, now time.Time) {
	glimpsed := map[uint64]bool{}
	for _, s := range open {
		if cookie := s.ID.Cookie(); l.mayBeCheck(s) && l.connections[cookie] == nil && !l.glimpsed[cookie] {
			glimpsed[cookie] = true
		} else {
			l.observe(s, now)
		}
	}
	l.glimpsed = glimpsed
	l.forget(now)
}

func (l *ledger) peer(address netip.Addr, now time.Time) *peer {
	if l.peers[address] == nil {
		if len(l.peers) >= maxPeers {
			for _, idle := range l.recentFirst(now)[maxPeers/2:] {
				delete(l.peers, idle)
			}
		}
		l.peers[address] = &peer{}
	}
	return l.peers[address]
}

// recentFirst sorts the callers. Those with a connection come before all that are no longer current.
func (l *ledger) recentFirst(now time.Time) []netip.Addr {
	open := l.open()
	rank := func(address netip.Addr) time.Duration {
		if open[address] > 0 {
			return min(now.Sub(l.peers[address].used.last), currentFor)
		}
		return now.Sub(l.peers[address].used.last)
	}
	return slices.SortedFunc(maps.Keys(l.peers), func(a, b netip.Addr) int { return cmp.Compare(rank(a), rank(b)) })
}

// forget drops the connections that were not listed since a time, and the callers that have left long ago.
func (l *ledger) forget(listed time.Time) {
	maps.DeleteFunc(l.connections, func(_ uint64, c *connection) bool { return c.seen.Before(listed) })
	open := l.open()
	maps.DeleteFunc(l.peers, func(address netip.Addr, p *peer) bool {
		return open[address] == 0 && listed.Sub(p.used.last) > rememberFor
	})
}

func (l *ledger) open() map[netip.Addr]uint32 {
	open := map[netip.Addr]uint32{}
	for _, c := range l.connections {
		open[c.Remote.Addr()]++
	}
	return open
}

// report returns up to limit callers. leftOpen says why some of them still have a connection.
func (l *ledger) report(limit int, leftOpen map[netip.Addr]arrivalspb.Doubt, now time.Time) *arrivalspb.Endpoint {
	open := l.open()
	out := &arrivalspb.Endpoint{Open: uint32(len(l.connections))}
	for i, address := range l.recentFirst(now) {
		p := l.peers[address]
		if i >= limit {
			if open[address] > 0 || now.Sub(p.used.last) <= currentFor {
				out.OmittedCallers++
			}
			continue
		}
		out.Callers = append(out.Callers, &arrivalspb.Caller{
			Address:              address.String(),
			Open:                 open[address],
			LeftOpen:             leftOpen[address],
			Idle:                 durationpb.New(max(0, now.Sub(p.used.last))),
			Pause:                durationpb.New(p.used.pause()),
			ConnectionAge:        durationpb.New(max(0, now.Sub(p.opened))),
			BytesPerSecond:       math.Round(p.bytes.get(now)),
			ConnectionsPerSecond: math.Round(10*p.connections.get(now)) / 10,
		})
	}
	return out
}

// stillConnecting returns the callers whose last new connection is not older than their usual pauses between two. With pools, a
// call on a kept HTTP connection counts like a new one.
func (l *ledger) stillConnecting(now time.Time, pools bool) (addresses []netip.Addr) {
	const leastQuiet, longestPause = 2 * time.Second, 30 * time.Second
	keepsHTTP := map[netip.Addr]bool{}
	for _, c := range l.connections {
		if pools && strings.HasPrefix(l.protocols[c.Local.Port()], "http") {
			keepsHTTP[c.Remote.Addr()] = true
		}
	}
	for address, p := range l.peers {
		events := p.connected
		if keepsHTTP[address] {
			events = p.used
		}
		usual := events.pause()
		if usual > longestPause { // its cache expires between two connections
			usual = 0
		}
		if now.Sub(events.last) < max(leastQuiet, usual*3/2) {
			addresses = append(addresses, address)
		}
	}
	return addresses
}
