package gossip

import (
	"slices"
	"time"
)

// Heartbeats between all pairs of regions grow with the square of their number. A large federation
// therefore sends fewer while a region answers. That does not delay failure detection, which counts
// only the heartbeats since the last sign of life: those of the second in doubt are enough.
const (
	// fullRateRegions is the largest number of other regions that all get regionRate.
	fullRateRegions = 7
	// minRegionRate is the lowest number of heartbeats per second from one region to another.
	minRegionRate = 3.0
	// minPeerRate is the lowest number from one replica to another, unless regionRate gives fewer. It
	// keeps a replica that loses some packets well within memberTimeout.
	minPeerRate = 0.6
	// crowdedPeerRate is the lowest number in any case. It matters between regions of about ten replicas
	// or more, where regionRate would reach each replica less often than memberTimeout requires.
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
	case now-o.evidence(r) > doubtAfter:
		return full * doubtRate, true
	case len(o.regions) <= fullRateRegions || slices.ContainsFunc(r.peers, func(p *peer) bool { return p.missed >= suspectAfter }):
		return full, false
	}
	reduced := max(regionRate*fullRateRegions/float64(len(o.regions)), minRegionRate) * share
	return min(full, max(reduced, minPeerRate*float64(len(r.peers)))), false
}
