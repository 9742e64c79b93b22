package gossip

import (
	"slices"
	"time"
)

// The number of heartbeats grows with the square of the number of regions, so a large federation sends fewer to a region that
// answers. Failure detection is not delayed: after one second without a reply the region is "in doubt" and gets 45 heartbeats per
// second, so the 24 that detection requires are still sent within its two seconds.
const (
	// fullRateRegions is the largest number of other regions that all get regionRate.
	fullRateRegions = 7
	// minRegionRate is the lowest number of heartbeats per second from one region to another.
	minRegionRate = 3.0
	// The reduction stops at minPeerRate heartbeats per second from one replica to another. That is six within memberTimeout, so a
	// few lost packets do not make a replica look dead.
	minPeerRate = 0.6
	// crowdedPeerRate raises the full rate between large regions. With ten replicas on each side, 100 pairs share regionRate, so one
	// lost heartbeat would exceed memberTimeout.
	crowdedPeerRate = 0.2
	// suspectAfter is the number of unanswered heartbeats to one replica that restores the full rate, so
	// that a tunnel opens soon if UDP is blocked.
	suspectAfter = 2
)

// heartbeatRate returns how many heartbeats per second this replica sends to a region, and whether that
// region is in doubt. senders is the number of local replicas that share the work.
func (o *observer) heartbeatRate(now time.Duration, r *region, senders int) (rate float64, doubt bool) {
	share := 1 / float64(senders)
	full := max(regionRate*share, crowdedPeerRate*float64(len(r.peers)))
	switch {
	case r.state.Silent:
		return full, false // recovery needs verdict.Rules.MinSent heartbeats within three seconds
	case now-o.lastHeard(r) > doubtAfter:
		return full * doubtRate, true
	case len(o.regions) <= fullRateRegions || slices.ContainsFunc(r.peers, func(p *peer) bool { return p.missed >= suspectAfter }):
		return full, false
	}
	reduced := max(regionRate*fullRateRegions/float64(len(o.regions)), minRegionRate) * share
	return min(full, max(reduced, minPeerRate*float64(len(r.peers)))), false
}
