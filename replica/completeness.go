package replica

import (
	"sync"
	"time"

	"github.com/federator/federator/locality/follow/completeness"
)

// missingWait limits how long after its start a replica refuses the names of services that it may lack. A source that is unreadable
// may never be published, and a region that is down may never return. Meanwhile a refusal ends the search of a client's domains.
const missingWait = 30 * time.Second

// firstProbesWait limits how long a restarted replica doubts the health of its cluster. In a large one, some check is always about
// to change its result.
const firstProbesWait = 15 * time.Second

// gaps remembers what [sources.completeness] has seen so far.
type gaps struct {
	mu sync.Mutex
	// wasComplete is set once the catalog has had every region. A region that joins later brings changes like any others, and
	// its first replica may never start, so it only makes answers stale.
	wasComplete bool
	hasProbed   bool                 // set once the health checks of the local cluster have had current results
	confirmed   map[string]time.Time // when the copy of each other region was last known to be current
}

// completeness returns what the catalog may lack. It must not be called before the local region is loaded.
func (r *sources) completeness() completeness.State {
	known := r.allGaps()
	if time.Since(r.started) > missingWait {
		known.Missing = false
		known.MissingClusters = nil
	}
	return known
}

// allGaps is [sources.completeness] without a limit on the wait for other regions.
func (r *sources) allGaps() completeness.State {
	now := time.Now()
	known := completeness.State{
		Obsolete:  r.isObsolete(),
		Cluster:   r.kube.Completeness(),
		InPod:     r.pod != nil,
		StaleFrom: r.region.Confirmed().Add(completeness.MaxAge), // long ago, if it was never confirmed
	}
	if r.certs.IsRevoked() { // a removed region has forgotten the others on purpose
		return known
	}
	g := &r.gaps
	g.mu.Lock()
	defer g.mu.Unlock()
	if !g.wasComplete {
		for _, region := range r.members.Awaited() {
			known.Missing = true
			known.MissingClusters = append(known.MissingClusters, r.members.ClustersOf(region)...)
		}
		if !r.sourceKnown() && now.Sub(r.started) <= missingWait {
			known.Missing = true
			known.MissingClusters = append(known.MissingClusters, r.info.Replica.Cluster)
		}
		g.wasComplete = !known.Missing
	}
	g.hasProbed = g.hasProbed || now.Sub(r.started) > firstProbesWait || r.publisher.HasProbed()
	if !g.hasProbed {
		known.Unconfirmed = append(known.Unconfirmed, r.info.Replica.Region)
	}
	if g.confirmed == nil {
		g.confirmed = map[string]time.Time{}
	}
	for _, link := range r.importer.Status() {
		if link.Synced && !link.Leaderless {
			g.confirmed[link.Region] = link.LastEvent
		}
	}
	for _, region := range r.members.Others() {
		if now.Sub(g.confirmed[region]) > completeness.MaxAge {
			known.Unconfirmed = append(known.Unconfirmed, region)
		}
	}
	return known
}

// publicCompleteness is [sources.completeness] for the public zone, whose clients are never pods. Their resolvers ask another
// region after a refusal, so it may last.
func (r *sources) publicCompleteness() completeness.State {
	known := r.allGaps()
	known.Cluster = completeness.Current
	return known
}

// isObsolete reports whether this replica cannot become current again without an operator.
func (r *storage) isObsolete() bool {
	notMember, _, halted := r.region.Standing()
	// While the log is replayed, the state may lack this replica only because its admission comes later.
	appliedRemoval := !r.region.Confirmed().IsZero() && r.region.Self() == nil
	return notMember || appliedRemoval || halted != nil || r.follower.rollback.IsSuperseded()
}
