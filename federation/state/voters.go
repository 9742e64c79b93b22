package state

import (
	"cmp"
	"slices"
	"strings"
	"time"
)

const maxVoters = 5

// Candidate is what [Voters] knows of one Raft server.
type Candidate struct {
	// ID is the Raft server id, Name, Cluster and Zone those of the replica.
	ID, Name, Cluster, Zone string
	// Member is true if the server is in the Raft configuration, Voter if it votes, and Leader if it is the leader.
	Member, Voter, Leader bool
	// Alive is true if the replica answers. Ready is true if it can be promoted, because it has caught up and can unseal the
	// secrets.
	Alive, Ready bool
	// Gone is true if the replica is not registered or is leaving, and so must be removed.
	Gone bool
	// Expired is true if the replica has been dead for so long that it is removed from the configuration until it returns. A voter
	// is never removed for that reason alone.
	Expired bool
	// AddedAt breaks ties: the older member stays.
	AddedAt time.Time
}

// Action is one change of the Raft configuration.
type Action string

// The actions.
const (
	ActNone     Action = ""
	ActAdd      Action = "add"      // add the server as a non-voter
	ActPromote  Action = "promote"  // make it a voter
	ActDemote   Action = "demote"   // make it a non-voter
	ActRemove   Action = "remove"   // remove it from the configuration
	ActTransfer Action = "transfer" // transfer the leadership to it
)

// Plan says who should vote, and the one change to make now.
type Plan struct {
	// Target lists the Raft IDs of the desired voters, in order.
	Target []string
	// Action applies to the server ID.
	Action Action
	ID     string
}

// Voters decides which replicas vote. The number of voters is the largest odd number up to
// five. With three or more live clusters, no cluster holds a quorum. A live standby replaces a
// dead voter. It replaces a healthy one only to spread the voters over clusters, and then over
// zones. Voters proposes one change at a time, and never one that loses the quorum.
func Voters(candidates []Candidate) Plan {
	b := newVoterPlan(candidates)
	p := Plan{}
	target := b.spread(b.target())
	for _, c := range target {
		p.Target = append(p.Target, c.ID)
	}
	slices.Sort(p.Target)
	p.Action, p.ID = b.step(target)
	return p
}

// voterPlan decides in three stages: size says how many should vote, target says who, and step returns the next change toward that.
type voterPlan struct {
	all      []Candidate
	voters   []Candidate
	live     int            // the number of live voters
	eligible map[string]int // the number of eligible candidates in each cluster
	alive    map[string]int // how many of those answer; it lacks the clusters without one
}

func newVoterPlan(candidates []Candidate) *voterPlan {
	b := &voterPlan{all: slices.Clone(candidates), eligible: map[string]int{}, alive: map[string]int{}}
	slices.SortFunc(b.all, func(a, c Candidate) int {
		return cmp.Or(a.AddedAt.Compare(c.AddedAt), strings.Compare(a.Name, c.Name), strings.Compare(a.ID, c.ID))
	})
	for _, c := range b.all {
		if c.Voter {
			b.voters = append(b.voters, c)
		}
		if c.Voter && c.Alive {
			b.live++
		}
		if c.rank() < unfit {
			b.eligible[c.Cluster]++
		}
		if c.rank() < unfit && c.Alive {
			b.alive[c.Cluster]++
		}
	}
	return b
}

// The ranks of candidates, best first.
const (
	leading = iota
	voting
	standby // a live non-voter that can be promoted
	dead    // a dead voter, which stays only if there are too few others
	unfit   // not eligible; all other ranks are
)

func (c *Candidate) rank() int {
	switch {
	case c.Gone:
		return unfit
	case c.Voter && c.Alive && c.Leader:
		return leading
	case c.Voter && c.Alive:
		return voting
	case c.Alive && c.Ready && !c.Voter:
		return standby
	case c.Voter:
		return dead
	default:
		return unfit
	}
}

// size returns how many voters there should be. Most of them must be alive, or a leaving voter would wait for a dead one to return.
func (b *voterPlan) size() int {
	for total := maxVoters; total > 1; total -= 2 {
		available, live := 0, 0
		for cluster, n := range b.eligible {
			available += min(n, b.clusterLimit(total))
			live += min(b.alive[cluster], b.clusterLimit(total))
		}
		if available >= total && live >= quorum(total) {
			return total
		}
	}
	return 1
}

// clusterLimit returns how many of the total voters one cluster may have.
func (b *voterPlan) clusterLimit(total int) int {
	if len(b.alive) < 3 {
		return total // one of two clusters always holds the majority, so a limit gains nothing
	}
	return max(total/2, 1) // fewer than half, so that the other clusters keep a quorum if this one fails
}

// target picks the voters one by one. Each is the best candidate from a cluster that is below
// its limit. Ties go to the cluster with the fewest voters.
func (b *voterPlan) target() []Candidate {
	total := b.size()
	var picked []Candidate
	perCluster, taken := map[string]int{}, map[string]bool{}
	for len(picked) < total {
		best := -1
		for i := range b.all {
			c := &b.all[i]
			if taken[c.ID] || c.rank() == unfit || perCluster[c.Cluster] >= b.clusterLimit(total) {
				continue
			}
			if best < 0 || b.better(c, &b.all[best], perCluster) {
				best = i
			}
		}
		if best < 0 {
			break
		}
		picked = append(picked, b.all[best])
		perCluster[b.all[best].Cluster]++
		taken[b.all[best].ID] = true
	}
	return picked
}

func (b *voterPlan) better(c, than *Candidate, perCluster map[string]int) bool {
	return cmp.Or(cmp.Compare(c.rank(), than.rank()), cmp.Compare(perCluster[c.Cluster], perCluster[than.Cluster])) < 0
}

func quorum(voters int) int { return voters/2 + 1 }

// step returns the one change to make now.
func (b *voterPlan) step(target []Candidate) (Action, string) {
	wanted := map[string]bool{}
	for _, c := range target {
		wanted[c.ID] = true
	}
	if b.live < quorum(len(b.voters)) {
		return b.removeSurplusVoter(wanted) // without a live quorum, no other change could be committed
	}
	if action, id := b.housekeepingStep(); action != ActNone {
		return action, id
	}
	// Remove a surplus voter before promoting another, so that replacing several voters does not inflate the quorum.
	if len(b.voters) > len(target) {
		if action, id := b.removeSurplusVoter(wanted); action != ActNone {
			return action, id
		}
	}
	for _, c := range target {
		if c.Voter {
			continue
		}
		// A replica that lost its disk returns under the same name with a new Raft ID, and does not vote while the old ID is a member. So
		// dismiss the old ID first. If both counted toward the quorum, the next election could never finish.
		if former := slices.IndexFunc(b.voters, func(v Candidate) bool { return v.Name == c.Name }); former >= 0 {
			return b.dismiss(b.voters[former], wanted)
		}
		return ActPromote, c.ID
	}
	return b.removeSurplusVoter(wanted)
}

// housekeepingStep returns a change that does not touch the voters.
func (b *voterPlan) housekeepingStep() (Action, string) {
	for _, c := range b.all {
		unwanted := c.Gone || (c.Expired && !c.Alive)
		switch {
		case c.Member && !c.Voter && unwanted:
			return ActRemove, c.ID
		case !c.Member && !c.Gone && c.Alive:
			return ActAdd, c.ID
		}
	}
	return ActNone, ""
}

// removeSurplusVoter returns the step that removes one surplus voter. Dead voters go first, and
// then those that leave, so that the quorum never comes to depend on them. A leader transfers the
// leadership before it goes.
func (b *voterPlan) removeSurplusVoter(wanted map[string]bool) (Action, string) {
	surplus := slices.DeleteFunc(slices.Clone(b.voters), func(c Candidate) bool { return wanted[c.ID] })
	slices.SortStableFunc(surplus, func(a, c Candidate) int {
		return cmp.Compare(removalOrder(a), removalOrder(c))
	})
	if len(surplus) == 0 {
		return ActNone, ""
	}
	return b.dismiss(surplus[0], wanted)
}

// dismiss returns the step that takes away a server's vote, unless that would lose the quorum.
func (b *voterPlan) dismiss(c Candidate, wanted map[string]bool) (Action, string) {
	live := b.live
	if c.Alive {
		live--
	}
	switch {
	case live < quorum(len(b.voters)-1) || len(b.voters) == 1:
		return ActNone, ""
	case c.Leader:
		return b.handOver(wanted)
	case c.Gone:
		return ActRemove, c.ID
	default:
		return ActDemote, c.ID
	}
}

// removalOrder sorts surplus voters: dead, leaving, leaving and leading, alive, leading.
func removalOrder(c Candidate) int {
	switch {
	case !c.Alive:
		return 0
	case c.Gone && !c.Leader:
		return 1
	case c.Gone:
		return 2
	case !c.Leader:
		return 3
	default:
		return 4
	}
}

// handOver returns the step that transfers the leadership to a live voter that is to stay.
func (b *voterPlan) handOver(wanted map[string]bool) (Action, string) {
	for _, c := range b.voters {
		if wanted[c.ID] && c.Alive {
			return ActTransfer, c.ID
		}
	}
	return ActNone, ""
}
