package federation

import (
	"time"

	"github.com/federator/federator/federation/gossip"
	"github.com/federator/federator/internal/region/membership"
	"github.com/federator/federator/peering/replication"
)

// reach is what heartbeats and replication streams say about other regions. It is filled when gossip opens.
type reach struct {
	members  *membership.Members
	gossip   *gossip.Gossip
	importer *replication.Importer
}

// Reach implements the gossip of [reachability.New].
func (r *reach) Reach() (map[string]bool, bool) { return r.gossip.Reach() }

// RTTs returns the round-trip times that have been measured.
func (r *reach) RTTs() map[string]time.Duration {
	out := map[string]time.Duration{}
	for _, region := range r.members.Others() {
		if rtt := r.gossip.RTT(region); rtt > 0 {
			out[region] = rtt
		}
	}
	return out
}

// answers reports whether a region's replicas are known to be reachable. It uses heartbeats, or the
// replication stream until the first heartbeat result.
func (r *reach) answers(region string) bool {
	silent, _ := r.gossip.Reach()
	is, known := silent[region]
	return known && !is || !known && r.importer.Synced(region)
}

// silent reports whether failure detection has found a region unreachable. Unlike the negation of answers, it
// is false until there is a result.
func (r *reach) silent(region string) bool {
	silent, _ := r.gossip.Reach()
	return silent[region]
}
