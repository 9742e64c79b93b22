package gossip

import (
	"maps"
	"slices"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/gossip/verdict"
)

// A group that answers gets few heartbeats, one that misses some gets regionRate, and one that has not been heard from for quietAfter
// gets quietFactor times that. So few heartbeats at rest do not delay the detection, which needs 24 unanswered ones in two seconds.
//
// All rates are heartbeats per second. A "region rate" is that of all replicas of this region together, and a "peer rate" that
// between two replicas.
const (
	regionRate    = 15.0
	minRegionRate = 4.0
	quietAfter    = time.Second
	quietFactor   = 3.0
	// minPeerRate sends a replica four heartbeats within memberTimeout. One that is unanswered for missedFor restores regionRate, so
	// that a replica does not look dead because of packet loss, and a tunnel opens soon if UDP is blocked.
	minPeerRate = 0.4
	// crowdedPeerRate raises regionRate between large regions, to two heartbeats in memberTimeout. With ten replicas on each
	// side, 100 pairs would otherwise share regionRate, and one lost heartbeat would leave a gap of 13 s.
	crowdedPeerRate = 0.2
	// clusterShare is the number of senders for which a cluster's heartbeats stand. Each replica judges a cluster by its own
	// heartbeats, so that it needs no other replica and no quorum. It sends as many as one of three does to a region.
	clusterShare = 3
	// maxBurst caps the heartbeats that are due to a group, so that a tick after a pause sends only two. It is above 2 because a
	// tick of 100 ms adds 1.5 at regionRate to a remainder below 1, and cutting that sum would lower the rate.
	maxBurst = 2.5
)

// group is a set of replicas whose silence is judged together: another region, or a cluster that shares its region with another.
// A heartbeat counts for both groups of its peer.
type group struct {
	peers    []*peer // ordered by name
	selector peerSelector
	credit   float64        // a token bucket: it fills at the heartbeat rate, and each heartbeat costs 1
	window   verdict.Window // counts the recent heartbeats and replies
	known    time.Duration  // when this replica learned of the group, or last found it starting
	replied  time.Duration  // the last reply to one of our heartbeats
	state    verdict.State
}

func newGroup(now time.Duration) group {
	return group{known: now, replied: verdict.Never, credit: 1}
}

// rate returns how many heartbeats per second this replica sends to the group. senders is the number of replicas that share the work.
func (g *group) rate(now, lastHeard time.Duration, senders int) float64 {
	share := 1 / float64(senders)  // converts a region rate to this replica's rate
	peers := float64(len(g.peers)) // converts a peer rate to this replica's rate
	full := max(regionRate*share, crowdedPeerRate*peers)
	isOverdue := func(p *peer) bool { return p.missed > 0 && now-p.missedAt >= missedFor || p.lastHeard == verdict.Never }
	switch {
	case g.state.Silent: // recovery needs 24 heartbeats in three seconds
		return full
	case now-lastHeard > quietAfter:
		return full * quietFactor
	case slices.ContainsFunc(g.peers, isOverdue):
		return full
	}
	return min(full, max(minRegionRate*share, minPeerRate*peers))
}

// due calls send for each heartbeat that has become due within elapsed.
func (g *group) due(now, elapsed, lastHeard time.Duration, senders int, send func(*peer)) {
	g.credit = min(g.credit+g.rate(now, lastHeard, senders)*elapsed.Seconds(), maxBurst)
	for range int(g.credit) { // [peer.send] takes the credit
		send(g.pick(now, lastHeard))
	}
}

// pick chooses the next peer. In a quiet group all get as many, so that a single survivor is found before the verdict.
func (g *group) pick(now, lastHeard time.Duration) *peer {
	return g.selector.pick(now, g.peers, !g.state.Silent && now-lastHeard > quietAfter)
}

// link returns this replica's own observations. lastHeard is the time of the last sign of life.
func (g *group) link(rules verdict.Rules, now, lastHeard time.Duration) verdict.Link {
	l := verdict.Link{Evidence: lastHeard, Sent: rules.SentSince(&g.window, now, lastHeard)}
	l.BackSent, l.BackAnswered = g.window.Sum(now, rules.Back)
	return l
}

type cluster struct {
	group
	region string
}

func (c *cluster) lastHeard() time.Duration { return max(c.known, c.replied) }

// setClusters assigns the known peers to the clusters that their records name. It leaves out this replica's own cluster, and a
// region's only cluster.
func (o *observer) setClusters(now time.Duration, replicas []catalog.Replica) {
	o.mu.Lock()
	defer o.mu.Unlock()
	replicas = slices.DeleteFunc(slices.Clone(replicas), func(r catalog.Replica) bool { return r.Cluster == "" }) // only addresses
	own := ""
	last, shared := map[string]string{}, map[string]bool{} // by region
	for _, r := range replicas {
		if (NodeName{r.Region, r.Name}) == o.self {
			own = r.Cluster
		}
		shared[r.Region] = shared[r.Region] || last[r.Region] != "" && last[r.Region] != r.Cluster
		last[r.Region] = r.Cluster
	}
	for _, c := range o.clusters {
		c.peers = nil
	}
	for _, r := range replicas {
		p := o.peerLocked(NodeName{r.Region, r.Name})
		if p == nil {
			continue
		}
		p.cluster = nil
		if !shared[r.Region] || r.Cluster == own {
			continue
		}
		c := o.clusters[r.Cluster]
		if c == nil {
			c = &cluster{group: newGroup(now)}
			o.clusters[r.Cluster] = c
		}
		c.region = r.Region
		c.peers = append(c.peers, p)
		p.cluster = &c.group
	}
	maps.DeleteFunc(o.clusters, func(_ string, c *cluster) bool { return len(c.peers) == 0 })
}

// judgeClusters returns the region of each silent cluster. The caller holds the lock.
func (o *observer) judgeClusters(view verdict.Observer) map[string]string {
	rules := o.rules
	rules.MinSent /= clusterShare
	silent := map[string]string{}
	for name, c := range o.clusters {
		link := c.link(rules, view.Now, c.lastHeard())
		link.Synced = true
		next, _ := rules.Judge(view, []verdict.Link{link}, []verdict.State{c.state})
		if c.state = next[0]; c.state.Silent {
			silent[name] = c.region
		}
	}
	return silent
}
