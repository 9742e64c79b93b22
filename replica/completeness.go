package replica

import (
	"sync"
	"time"

	"github.com/federator/federator/locality/follow/completeness"
)

// firstPublishWait limits how long the services of the local cluster count as missing. A source that is unreadable from the
// start, or that only this replica has, may never be published.
const firstPublishWait = 30 * time.Second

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
	g.wasComplete = g.wasComplete || r.members.AllImported() && (r.sourceKnown() || now.Sub(r.started) > firstPublishWait)
	known.Missing = !g.wasComplete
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

// publicCompleteness is [sources.completeness] for the public zone, whose clients are never pods.
func (r *sources) publicCompleteness() completeness.State {
	known := r.completeness()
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
