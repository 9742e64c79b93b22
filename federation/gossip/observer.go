package gossip

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/federator/federator/federation/gossip/verdict"
)

const (
	// localHeartbeatRate is the number of heartbeats per second that a replica sends to each other replica of its region. Their
	// replies say what it has heard from other regions. Half as many are enough while all answer, and no region is watched closely.
	localHeartbeatRate = 5.0
	// localDeadAfter is how long a live replica of the local region can go without being heard
	// from.
	localDeadAfter = 1200 * time.Millisecond
	// A changed round-trip time is published at most every rttPeriod.
	rttPeriod = time.Second
	// The observer sends the heartbeats that are due once per tick. It ticks every idleTickPeriod to save CPU, and every tickPeriod
	// while a peer has been quiet for alertAfter, so that the rate for a quiet group is reached in time.
	tickPeriod     = 40 * time.Millisecond
	idleTickPeriod = 100 * time.Millisecond
	alertAfter     = quietAfter - idleTickPeriod
)

// Reach is the result of this replica's failure detection for the other regions.
type Reach struct {
	// Silent has an entry for every other region, which is true while that region is
	// unreachable. A region has none while it is starting; see [Config.Starting].
	Silent map[string]bool
	// Isolated means that all other regions are unreachable, so the fault is probably local.
	Isolated bool
	// Clusters has the region of each cluster whose replicas are all unreachable. It leaves out a region's only cluster.
	Clusters map[string]string
}

func (r Reach) equal(o Reach) bool {
	return r.Isolated == o.Isolated && maps.Equal(r.Silent, o.Silent) && maps.Equal(r.Clusters, o.Clusters)
}

// observer decides which heartbeats are due, and tracks their results. It does no I/O, and takes the time as an argument: now is
// monotonic and counts from the observer's start, and wallNanos is the wall clock in Unix nanoseconds.
// It also answers heartbeats. Replies within a region carry summaries: what the replica has heard from each other region.
// detectFailures adds the siblings' summaries to this replica's results, and lets package verdict decide.
type observer struct {
	self  NodeName
	rules verdict.Rules
	nonce func() uint64
	// starting is [Config.Starting].
	starting func(region string) bool

	mu            sync.Mutex
	regions       map[string]*region       // the other regions, by name
	names         []string                 // the sorted keys of regions
	localReplicas map[string]*localReplica // the other replicas of the local region, by name
	clusters      map[string]*cluster      // by name
	tick          time.Duration            // the time of the last tick
	period        time.Duration            // the interval until the next tick
	beaten        time.Duration            // the last call of [Gossip.Beat]
	reach         Reach
}

type region struct {
	group
	name     string
	streamed time.Duration // the last data on the replication stream; reset if the region cannot hear this one
	refused  time.Duration // when its endpoints in use last refused connections
	rtt      rttFilter
	// published is the round-trip time that was last passed to Config.OnRTT, or 0.
	published   time.Duration
	publishedAt time.Duration
}

// lastHeard is when this replica itself last heard from the region.
func (r *region) lastHeard() time.Duration { return max(r.replied, r.streamed) }

type localReplica struct {
	*peer
	heard  time.Duration // when the last reply or request arrived from the replica
	credit float64
	// nextSummary is the index of the first region in the next reply; see [localReplica.nextRegions].
	nextSummary int
}

// dispatch is a heartbeat that is due.
type dispatch struct {
	to      target
	request heartbeatRequest
	lost    bool // an older heartbeat to this peer timed out
}

type rttChange struct {
	Region string
	RTT    time.Duration
}

func newObserver(self NodeName, rules verdict.Rules, nonce func() uint64) *observer {
	return &observer{
		self:          self,
		rules:         rules,
		nonce:         nonce,
		starting:      func(string) bool { return false },
		period:        tickPeriod,
		regions:       map[string]*region{},
		localReplicas: map[string]*localReplica{},
		clusters:      map[string]*cluster{},
		reach:         Reach{Silent: map[string]bool{}, Clusters: map[string]string{}},
	}
}

// setPeers replaces the set of known replicas. It keeps the state of those that remain, even if
// their address has changed.
func (o *observer) setPeers(now time.Duration, targets []target) {
	o.mu.Lock()
	defer o.mu.Unlock()
	known := o.takePeers()
	for _, t := range targets {
		if t.NodeName == o.self {
			continue
		}
		p := known[t.NodeName]
		if p == nil {
			p = newPeer(t)
		}
		p.target = t
		o.addPeer(now, p)
	}
	o.prune()
}

// takePeers removes all peers from the regions and the local replicas, and returns them.
func (o *observer) takePeers() map[NodeName]*peer {
	known := map[NodeName]*peer{}
	for _, r := range o.regions {
		for _, p := range r.peers {
			known[p.NodeName] = p
		}
		r.peers = nil
	}
	for _, sibling := range o.localReplicas {
		known[sibling.NodeName] = sibling.peer
		sibling.peer = nil
	}
	return known
}

func (o *observer) addPeer(now time.Duration, p *peer) {
	if p.Region == o.self.Region {
		sibling := o.localReplicas[p.Name]
		if sibling == nil {
			sibling = &localReplica{heard: verdict.Never}
			o.localReplicas[p.Name] = sibling
		}
		sibling.peer = p
		return
	}
	r := o.regions[p.Region]
	if r == nil {
		r = &region{group: newGroup(now), name: p.Region, streamed: verdict.Never}
		o.regions[p.Region] = r
	}
	r.peers = append(r.peers, p)
	p.region = &r.group
}

// prune drops the regions and local replicas that have no peer, and sorts the rest.
func (o *observer) prune() {
	maps.DeleteFunc(o.localReplicas, func(_ string, sibling *localReplica) bool { return sibling.peer == nil })
	maps.DeleteFunc(o.regions, func(_ string, r *region) bool { return len(r.peers) == 0 })
	o.names = slices.Sorted(maps.Keys(o.regions))
	for _, r := range o.regions {
		slices.SortFunc(r.peers, func(a, b *peer) int { return cmp.Compare(a.Name, b.Name) })
	}
}

// due returns the heartbeats to send now. It must be called as often as [observer.nextTick] says.
func (o *observer) due(now time.Duration, wallNanos int64) (list []dispatch) {
	o.mu.Lock()
	defer o.mu.Unlock()
	elapsed := now - o.tick
	o.tick = now
	o.period = o.periodAt(now)
	send := func(p *peer) { list = append(list, o.dispatch(now, wallNanos, p)) }
	localRate := localHeartbeatRate
	if o.period == idleTickPeriod && now-o.beaten > quietAfter {
		localRate /= 2
	}
	for _, sibling := range o.localReplicas {
		sibling.credit = min(sibling.credit+localRate*elapsed.Seconds(), maxBurst)
		for ; sibling.credit >= 1; sibling.credit-- {
			send(sibling.peer)
		}
	}
	for _, c := range o.clusters {
		c.due(now, elapsed, c.lastHeard(), clusterShare, send)
	}
	otherSenders := o.liveLocalReplicas(now)
	summariesFit := len(o.localReplicas) == 0 || o.summariesFit()
	for _, r := range o.regions {
		// With too many regions for one reply, share r's heartbeats only with this region's replicas that report on r.
		if !summariesFit {
			otherSenders = o.reportingReplicas(now, r.name)
		}
		r.due(now, elapsed, o.lastHeard(r), 1+otherSenders, send)
	}
	return list
}

// nextTick returns the longest time between the last call of [observer.due] and the next.
func (o *observer) nextTick() time.Duration {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.period
}

func (o *observer) periodAt(now time.Duration) time.Duration {
	for _, r := range o.regions {
		if r.state.Silent || now-o.lastHeard(r) >= alertAfter {
			return tickPeriod
		}
	}
	for _, s := range o.localReplicas {
		if now-s.heard >= missedFor-idleTickPeriod { // its tunnel must open in time
			return tickPeriod
		}
	}
	return idleTickPeriod
}

// dispatch prepares one heartbeat. One within the region reserves room for summaries in the reply.
func (o *observer) dispatch(now time.Duration, wallNanos int64, p *peer) dispatch {
	q, lost := p.send(now, wallNanos, o.nonce())
	q.From = o.self
	q.ReplySize = replySize(p.NodeName)
	if p.Region == o.self.Region {
		q.ReplySize = replyBase + o.summariesSize()
	}
	return dispatch{to: p.target, request: q, lost: lost}
}

// liveLocalReplicas counts the other live replicas of the region, which share the sending of heartbeats.
func (o *observer) liveLocalReplicas(now time.Duration) int {
	n := 0
	for _, sibling := range o.localReplicas {
		if now-sibling.heard < localDeadAfter {
			n++
		}
	}
	return n
}

// request notes an authenticated request and prepares the answer to it.
func (o *observer) request(now time.Duration, wallNanos int64, q heartbeatRequest) heartbeatReply {
	o.mu.Lock()
	defer o.mu.Unlock()
	r := heartbeatReply{Seq: q.Seq, Nonce: q.Nonce, From: o.self, Sent: q.Sent, Received: wallNanos, Answered: wallNanos}
	if q.From.Region != o.self.Region { // only replicas of the local region get summaries
		return r
	}
	sibling := o.localReplicas[q.From.Name]
	if sibling != nil && q.Sent > sibling.seen {
		sibling.seen = q.Sent // the newest timestamp from this replica, which a replayed request cannot exceed
		sibling.heard = now
	}
	r.Summaries = o.summaries(now, sibling)
	return r
}

// reply processes a reply and returns the round-trip time. It returns false for an unexpected
// reply.
func (o *observer) reply(now time.Duration, wallNanos int64, r heartbeatReply) (rtt time.Duration, ok bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if r.From.Region == o.self.Region {
		return o.handleLocalReply(now, wallNanos, r)
	}
	remote := o.regions[r.From.Region]
	if remote == nil {
		return 0, false
	}
	i := slices.IndexFunc(remote.peers, func(p *peer) bool { return p.Name == r.From.Name })
	if i < 0 {
		return 0, false
	}
	rtt, ok = remote.peers[i].answer(now, wallNanos, r)
	if ok && rtt < staleRTT {
		remote.rtt.add(rtt)
	}
	return rtt, ok
}

func (o *observer) handleLocalReply(now time.Duration, wallNanos int64, r heartbeatReply) (rtt time.Duration, ok bool) {
	sibling := o.localReplicas[r.From.Name]
	if sibling == nil {
		return 0, false
	}
	if rtt, ok = sibling.answer(now, wallNanos, r); ok {
		sibling.heard = now
		sibling.storeSummaries(now, r.Summaries, o.summariesFit())
	}
	return rtt, ok
}

// streamStatus returns when a region's replication stream last delivered bytes, and whether it has caught up.
type streamStatus func(region string) (last time.Duration, synced bool)

// detectFailures applies the failure detection rules. ran is the running time since the last call. changed reports whether the
// result differs from the last one.
func (o *observer) detectFailures(now, ran time.Duration, stream streamStatus) (reach Reach, changed bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	names := o.startedRegions(now)
	links := make([]verdict.Link, len(names))
	states := make([]verdict.State, len(names))
	for i, name := range names {
		r := o.regions[name]
		last, synced := stream(name)
		r.streamed = min(last, now)
		links[i] = o.link(now, r)
		links[i].Synced = synced
		states[i] = r.state
	}
	view := verdict.Observer{Now: now, Ran: ran, Sibling: verdict.Never}
	for _, sibling := range o.localReplicas {
		view.Sibling = max(view.Sibling, sibling.heard)
	}
	next, isolated := o.rules.Judge(view, links, states)
	reach = Reach{Silent: make(map[string]bool, len(names)), Isolated: isolated, Clusters: o.judgeClusters(view)}
	for i, name := range names {
		o.regions[name].state = next[i]
		reach.Silent[name] = next[i].Silent
	}
	changed = !reach.equal(o.reach)
	o.reach = reach
	return reach, changed
}

// startedRegions returns the regions that are expected to answer. The silence of the others has not begun yet.
func (o *observer) startedRegions(now time.Duration) []string {
	names := make([]string, 0, len(o.names))
	for _, name := range o.names {
		if r := o.regions[name]; r.lastHeard() == verdict.Never && o.starting(name) {
			r.known = now
			continue
		}
		names = append(names, name)
	}
	return names
}

// lastHeard returns when any replica of the local region last heard from the region. If none
// ever did, it returns when this replica learned of the region.
func (o *observer) lastHeard(r *region) time.Duration {
	last := r.lastHeard()
	for _, sibling := range o.localReplicas {
		if seen, ok := sibling.summaries[r.name]; ok {
			last = max(last, seen.lastHeard)
		}
	}
	if last == verdict.Never {
		return r.known
	}
	return last
}

// link combines this replica's observations of the region with those of the other live local replicas.
func (o *observer) link(now time.Duration, r *region) verdict.Link {
	l := r.link(o.rules, now, o.lastHeard(r))
	l.Refuses = r.refused > l.Evidence
	for _, sibling := range o.localReplicas {
		if seen, ok := sibling.summaries[r.name]; ok && seen.fresh(now) {
			l.Sent += o.rules.ShareSince(seen.recentSent, now, l.Evidence)
			l.BackSent += seen.recentSent
			l.BackAnswered += seen.recentAnswered
		}
	}
	return l
}

// rtts returns the round-trip times that are worth publishing now.
func (o *observer) rtts(now time.Duration) []rttChange {
	o.mu.Lock()
	defer o.mu.Unlock()
	var list []rttChange
	for _, r := range o.regions {
		rtt := r.rtt.estimate()
		tooSoon := r.published != 0 && now-r.publishedAt < rttPeriod
		if rtt != 0 && isWorthPublishing(rtt, r.published) && !tooSoon {
			r.published, r.publishedAt = rtt, now
			list = append(list, rttChange{Region: r.name, RTT: rtt})
		}
	}
	return list
}
