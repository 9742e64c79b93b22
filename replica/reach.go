package replica

import (
	"slices"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/gossip"
	"github.com/federator/federator/peering/membership"
	"github.com/federator/federator/peering/replication"
)

// reach tells the components which other regions are reachable, from heartbeats and replication streams.
type reach struct {
	members  *membership.Members
	gossip   *gossip.Gossip
	importer *replication.Importer
	changed  chan struct{} // signals a change of the heartbeats' results
}

// Reach reports whether each other region is unreachable, and whether all of them are.
func (r *reach) Reach() (silent map[string]bool, isolated bool) { return r.gossip.Reach() }

// silentClusters returns the region of each cluster whose replicas are all unreachable, or have all been removed.
func (r *reach) silentClusters() map[string]string {
	silent := r.gossip.SilentClusters()
	for cluster, region := range r.members.Catalog.UnownedClusters() {
		if !slices.ContainsFunc(r.members.Of(region), func(replica catalog.Replica) bool { return replica.Cluster == cluster }) {
			silent[cluster] = region
		}
	}
	return silent
}

// RTTs returns the round-trip time to each other region, where one has been measured.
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
	if isSilent, known := silent[region]; known {
		return !isSilent
	}
	return r.importer.Synced(region)
}

// silent reports whether failure detection has found a region unreachable. Unlike the negation of answers, it
// is false until there is a result.
func (r *reach) silent(region string) bool {
	silent, _ := r.gossip.Reach()
	return silent[region]
}

// streamIdle is how long a working replication stream can be without an event.
const streamIdle = 5 * time.Second

// reachableOnlyByUDP returns the replicas that answer heartbeats, while replication or Raft does not work with their region.
// Heartbeats are small, so the cause may be a network that drops large packets.
func (r *network) reachableOnlyByUDP() []catalog.Replica {
	_, getsNoChanges, _ := r.region.Standing()
	_, hasLeader := r.region.Leader()
	tcpBroken := map[string]bool{}
	if (getsNoChanges || !hasLeader) && r.region.DiskHung() == nil { // a hung disk stalls Raft even if the network works
		tcpBroken[r.info.Replica.Region] = true
	}
	for _, link := range r.importer.Status() {
		if time.Since(link.LastEvent) > streamIdle {
			tcpBroken[link.Region] = true
		}
	}
	if len(tcpBroken) == 0 {
		return nil
	}
	onlyUDPWorks := map[gossip.NodeName]bool{}
	for _, m := range r.gossip.Members() {
		onlyUDPWorks[gossip.NodeName{Region: m.Region, Name: m.Name}] = tcpBroken[m.Region] && m.State == gossip.MemberAlive
	}
	return slices.DeleteFunc(slices.Clone(r.members.All()), func(s catalog.Replica) bool {
		return !onlyUDPWorks[gossip.NodeName{Region: s.Region, Name: s.Name}]
	})
}
