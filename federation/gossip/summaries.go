package gossip

import (
	"maps"
	"time"

	"github.com/federator/federator/federation/gossip/verdict"
)

// A [summary] says when a replica last heard from another region, and how many of its recent heartbeats that region answered. The
// replicas of one region send each other their summaries in heartbeat replies. One packet has room for about fifty. With more
// regions, each reply continues where the previous one ended.

// maxSummariesSize is the room for summaries in the largest reply.
const maxSummariesSize = maxHeartbeat - replyBase

// seenRegion is a received summary, with its age converted to a time on this replica's monotonic clock.
type seenRegion struct {
	received, lastHeard        time.Duration
	recentSent, recentAnswered int
}

func (s seenRegion) fresh(now time.Duration) bool { return now-s.received < localDeadAfter }

// summariesSize is the expected size of the summaries from another local replica, which knows
// the same regions.
func (o *observer) summariesSize() int {
	room := 0
	for _, name := range o.names {
		room += summarySize(summary{Region: name})
	}
	return room
}

// summariesFit reports whether one reply can describe all regions.
func (o *observer) summariesFit() bool {
	return len(o.regions) <= maxSummaries && o.summariesSize() <= maxSummariesSize
}

// summaries returns this replica's observations for a reply to another local replica. to is nil if that replica is not known
// yet.
func (o *observer) summaries(now time.Duration, to *localReplica) []summary {
	names := o.names
	if to != nil && !o.summariesFit() {
		names = to.nextRegions(names)
	}
	list := make([]summary, 0, len(names))
	for _, name := range names {
		r := o.regions[name]
		sent, answered := r.window.Sum(now, o.rules.Back) // Back is the period over which a recovery is judged
		list = append(list, summary{Region: name, Age: now - r.lastHeard(), Sent: uint16(sent), Answered: uint16(answered)})
	}
	return list
}

// nextRegions returns as many names as fit into a reply, starting after those of the previous reply.
func (s *localReplica) nextRegions(names []string) (next []string) {
	for room := maxSummariesSize; len(next) < maxSummaries; s.nextSummary++ {
		s.nextSummary %= len(names)
		name := names[s.nextSummary]
		room -= summarySize(summary{Region: name})
		if room < 0 {
			break
		}
		next = append(next, name)
	}
	return next
}

// storeSummaries stores the summaries that another local replica has sent. complete means that one reply has room for all
// regions, so the list replaces all earlier summaries. Otherwise those that are still fresh are kept.
func (p *peer) storeSummaries(now time.Duration, list []summary, complete bool) {
	if p.summaries == nil {
		p.summaries = make(map[string]seenRegion, len(list))
	}
	maps.DeleteFunc(p.summaries, func(_ string, s seenRegion) bool { return complete || !s.fresh(now) })
	for _, s := range list {
		seen := seenRegion{received: now, lastHeard: verdict.Never, recentSent: int(s.Sent), recentAnswered: int(s.Answered)}
		if s.Age < neverAge {
			seen.lastHeard = now - s.Age
		}
		p.summaries[s.Region] = seen
	}
}

// reportingReplicas counts the other local replicas that have recently sent a summary of the region. Only they may share the
// sending of heartbeats to it. If another were counted, this replica would send fewer heartbeats,
// not learn the results of the rest, and have too few to detect a failure.
func (o *observer) reportingReplicas(now time.Duration, region string) int {
	n := 0
	for _, s := range o.localReplicas {
		if seen, ok := s.summaries[region]; ok && seen.fresh(now) {
			n++
		}
	}
	return n
}
