package gossip

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/federation/gossip/verdict"
)

// MemberState is the state of another replica according to heartbeats.
type MemberState string

// The states of a member.
const (
	MemberAlive   MemberState = "alive"   // answered a heartbeat recently
	MemberSilent  MemberState = "silent"  // has not answered recently
	MemberUnknown MemberState = "unknown" // has never answered
)

// memberTimeout is how long a live replica can go without replying. With large regions, each
// pair of replicas exchanges few heartbeats.
const memberTimeout = 10 * time.Second

// Member is one other replica, as this replica sees it.
type Member struct {
	Region, Name string
	// Address is the replica's gossip address.
	Address string
	State   MemberState
	// Gossiping is true if memberlist considers the replica alive.
	Gossiping bool
	// LostThere is true if UDP packets to the member are blocked, and LostHere if those from the member are. A TCP tunnel carries
	// the gossip meanwhile.
	LostThere bool // outbound
	LostHere  bool // inbound
	// RTT is the shortest recent round-trip time, 0 before the first answer, and Skew how
	// far its clock is ahead of ours.
	RTT, Skew time.Duration
	// LastEvidence is when it last answered a heartbeat, zero if never.
	LastEvidence time.Time
}

// Members returns all other known replicas in order of region and name.
func (g *Gossip) Members() []Member {
	now, _ := g.readClocks()
	list := g.observer.members(now)
	out := make([]Member, len(list))
	for i, m := range list {
		name := NodeName{m.Region, m.Name}
		m.Gossiping = g.directory.member(name)
		if t := g.tunnels.to(name); t != nil && !g.tcpOnly(name) { // a TCP-only pair expects no UDP, so none is blocked
			m.LostThere, m.LostHere = t.lost(now)
		}
		if m.age < neverAge {
			m.LastEvidence = g.began.Add(now - m.age)
		}
		out[i] = m.Member
	}
	return out
}

// Alive reports whether a replica of the local region was heard from within about a second.
// This replica is always alive.
func (g *Gossip) Alive(name string) bool {
	now, _ := g.readClocks()
	return name == g.self.Name || g.observer.alive(name, now)
}

// HearsNoReplica reports whether nothing has arrived from any other replica for about a second.
func (g *Gossip) HearsNoReplica() bool {
	now, _ := g.readClocks()
	o := g.observer
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, r := range o.regions {
		if now-r.lastHeard() < localDeadAfter {
			return false
		}
	}
	return o.liveLocalReplicas(now) == 0
}

// Reach reports whether each other region is unreachable, and whether all are, in which case
// this replica is isolated.
func (g *Gossip) Reach() (silent map[string]bool, isolated bool) {
	r := g.observer.verdicts()
	return r.Silent, r.Isolated
}

// SilentClusters returns [Reach.Clusters].
func (g *Gossip) SilentClusters() map[string]string { return g.observer.verdicts().Clusters }

// RTT returns the published round-trip time to a region, 0 if not measured.
func (g *Gossip) RTT(region string) time.Duration { return g.observer.regionRTT(region) }

// Skew returns how far the clock of each other replica ("region/name") is ahead
// of ours, for those that have answered.
func (g *Gossip) Skew() map[string]time.Duration {
	skew := map[string]time.Duration{}
	for _, m := range g.Members() {
		if !m.LastEvidence.IsZero() {
			skew[m.Region+"/"+m.Name] = m.Skew
		}
	}
	return skew
}

// observed is a member together with the time since its last reply, which is neverAge if it has never replied.
type observed struct {
	Member
	age time.Duration
}

func (o *observer) members(now time.Duration) []observed {
	o.mu.Lock()
	defer o.mu.Unlock()
	var list []observed
	for _, p := range o.peersLocked() {
		m := observed{age: neverAge, Member: Member{
			Region: p.Region, Name: p.Name, Address: p.UDP.String(),
			State: MemberUnknown, RTT: p.rtt.estimate(), Skew: p.skew.estimate(),
		}}
		if p.lastHeard != verdict.Never {
			m.age = now - p.lastHeard
			m.State = MemberSilent
			if m.age < memberTimeout {
				m.State = MemberAlive
			}
		}
		list = append(list, m)
	}
	slices.SortFunc(list, func(a, b observed) int {
		return strings.Compare(a.Region+"/"+a.Name, b.Region+"/"+b.Name)
	})
	return list
}

func (o *observer) peersLocked() []*peer {
	list := make([]*peer, 0, len(o.regions)+len(o.localReplicas))
	for _, r := range o.regions {
		list = append(list, r.peers...)
	}
	for _, s := range o.localReplicas {
		list = append(list, s.peer)
	}
	return list
}

// unanswered returns the replicas that have not replied to recent heartbeats.
func (o *observer) unanswered(now time.Duration) (list []target) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, p := range o.peersLocked() {
		if p.needsTunnel(now) {
			list = append(list, p.target)
		}
	}
	return list
}

// answers reports whether a replica answered a heartbeat within the last second.
func (o *observer) answers(n NodeName, now time.Duration) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	p := o.peerLocked(n)
	return p != nil && now-p.lastHeard < time.Second
}

// peerLocked returns nil for an unknown replica.
func (o *observer) peerLocked(n NodeName) *peer {
	if r := o.regions[n.Region]; r != nil {
		for _, p := range r.peers {
			if p.NodeName == n {
				return p
			}
		}
	}
	if s := o.localReplicas[n.Name]; s != nil && s.NodeName == n {
		return s.peer
	}
	return nil
}

func (o *observer) alive(name string, now time.Duration) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	s := o.localReplicas[name]
	return s != nil && now-s.heard < localDeadAfter
}

func (o *observer) verdicts() Reach {
	o.mu.Lock()
	defer o.mu.Unlock()
	return Reach{Silent: maps.Clone(o.reach.Silent), Isolated: o.reach.Isolated, Clusters: maps.Clone(o.reach.Clusters)}
}

func (o *observer) regionRTT(name string) time.Duration {
	o.mu.Lock()
	defer o.mu.Unlock()
	if r := o.regions[name]; r != nil {
		return r.published
	}
	return 0
}

// skews returns, per region, the skew of the clock that is furthest from ours.
func (o *observer) skews() map[string]time.Duration {
	o.mu.Lock()
	defer o.mu.Unlock()
	worst := map[string]time.Duration{}
	for _, p := range o.peersLocked() {
		if s := p.skew.estimate(); s.Abs() >= worst[p.Region].Abs() {
			worst[p.Region] = s
		}
	}
	return worst
}
