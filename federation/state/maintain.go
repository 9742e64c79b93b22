package state

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/wait"
)

// VoterHooks give the leader information that Raft does not have. They are called from one
// goroutine. Alive and Ready must not block.
type VoterHooks struct {
	// Alive reports whether the replica answers now. For a Raft server that is no longer registered, only Name and DiskID are set.
	Alive func(catalog.Replica) bool
	// Ready reports whether a non-voter may be promoted. If it is nil, every live replica may.
	Ready func(catalog.Replica) bool
	// Applied returns the replica's last reported [Stats].Applied, or false if that is
	// unknown. The replica's log holds at least that much, including the Raft configuration.
	// If Applied is nil, progress is not checked.
	//
	// A replica is promoted only when it has the newest configuration, and the next change
	// waits until all live voters have it. A lagging voter would count toward the quorum
	// without being able to confirm entries. Older releases also refuse to vote for a
	// candidate that they believe is a non-voter.
	Applied func(catalog.Replica) (uint64, bool)
	// Prove has the replica prove that it can unseal the region's secrets, which
	// promotion requires; nil means that there is nothing to prove.
	Prove func(context.Context, catalog.Replica) error
	// Leaving reports whether a registered replica is about to leave; nil means none is. It loses the
	// leadership and its vote, and keeps receiving the log until its record is deleted.
	Leaving func(catalog.Replica) bool
	// CleanUpAfter is how long a non-voter must be dead before it is removed from the Raft
	// configuration. It is added again when it returns. 0 means never.
	CleanUpAfter time.Duration
}

// voterLoop holds the state that the leader keeps between reconciliations of the voters.
type voterLoop struct {
	node          *Node
	hooks         VoterHooks
	dead          map[string]time.Time // since when each server has been dead, by Raft ID
	retryProofAt  map[string]time.Time // when a server whose proof failed may be tried again
	newestIndex   uint64               // the index of the newest configuration, which the voters must catch up with
	since         time.Time            // when this loop first saw that configuration
	previousIndex uint64               // the index of the previous configuration, or 0 if this replica did not lead then
	removal       pendingRemoval
}

// pendingRemoval holds the log position that a replica should reach before it is removed from the configuration.
type pendingRemoval struct {
	id    string
	index uint64
	since time.Time
}

// MaintainVoters applies the decisions of [Voters] to the Raft configuration while this replica leads. It returns when ctx ends.
func (n *Node) MaintainVoters(ctx context.Context, hooks VoterHooks) error {
	l := newVoterLoop(n, hooks)
	leadership, cancel := n.LeaderCh()
	defer cancel()
	changes, cancelChanges := n.Subscribe()
	defer cancelChanges()
	for {
		if n.IsLeader() {
			l.reconcile(ctx)
		} else {
			l.forget()
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-n.closing:
			return ErrShutdown
		case <-leadership:
		case <-changes:
		case <-wait.NextPoll(ctx, n.opts.Timing.Voters):
		}
	}
}

func newVoterLoop(n *Node, hooks VoterHooks) *voterLoop {
	always := func(catalog.Replica) bool { return true }
	if hooks.Alive == nil {
		hooks.Alive = always
	}
	if hooks.Ready == nil {
		hooks.Ready = always
	}
	if hooks.Leaving == nil {
		hooks.Leaving = func(catalog.Replica) bool { return false }
	}
	if hooks.Prove == nil {
		hooks.Prove = func(context.Context, catalog.Replica) error { return nil }
	}
	return &voterLoop{node: n, hooks: hooks, dead: map[string]time.Time{}, retryProofAt: map[string]time.Time{}}
}

// forget clears the state that is valid only during one leadership.
func (l *voterLoop) forget() {
	clear(l.dead)
	clear(l.retryProofAt)
	l.newestIndex, l.previousIndex = 0, 0
}

// reconcile changes the Raft configuration one step at a time, until it matches the plan or has to wait.
//
// Every step changes the quorum, so the region must be able to elect a leader after each one. The loop waits for the live voters
// to receive the previous change, and promotes a replica only when it has the newest configuration. A lagging voter would raise
// the quorum without helping to reach it. A leaving voter that is still registered is demoted instead of removed, because it must
// keep receiving the log to learn that its record was deleted.
func (l *voterLoop) reconcile(ctx context.Context) {
	for range 2 * maxVoters { // limits the steps of one call
		candidates, replicas, index, err := l.candidates()
		if err != nil {
			return // not the leader any more, or shutting down
		}
		plan := Voters(candidates)
		if plan.Action == ActNone || ctx.Err() != nil || l.awaitsVoters(candidates, replicas, index) {
			return
		}
		if _, registered := replicas[plan.ID]; registered && plan.Action == ActRemove && isVoter(candidates, plan.ID) {
			plan.Action = ActDemote
		}
		if plan.Action == ActRemove && l.mustDelayRemoval(candidates, plan.ID) {
			return
		}
		removesVoter := (plan.Action == ActRemove || plan.Action == ActDemote) && isVoter(candidates, plan.ID)
		if removesVoter && !l.hasQuorumWithout(candidates, plan.ID, index) {
			return
		}
		if plan.Action == ActPromote && !l.hasApplied(replicas[plan.ID], index) {
			return // the replica is still catching up
		}
		if err := l.act(ctx, plan, replicas[plan.ID], index); err != nil {
			l.node.opts.Logger.Warn("cannot change the Raft membership", "replica", plan.ID, "action", string(plan.Action), "error", err)
			return
		}
		l.node.opts.Logger.Info("Raft members changed", "replica", plan.ID, "action", string(plan.Action))
		if plan.Action == ActTransfer {
			return
		}
	}
}

// hasQuorumWithout reports whether a majority of the other voters has recently reported the configuration at index.
//
// Raft uses a new configuration at once, and cannot undo it without that configuration's majority. Heartbeats do not prove that
// such a majority exists: a replica whose key was revoked, whose disk hangs or whose TCP is blocked still answers them.
func (l *voterLoop) hasQuorumWithout(candidates []Candidate, id string, index uint64) bool {
	remaining, following := 0, 0
	for _, c := range candidates {
		if !c.Voter || c.ID == id {
			continue
		}
		remaining++
		if l.hasApplied(replicaOfServer(c.ID), index) {
			following++
		}
	}
	return following >= quorum(remaining)
}

// replicaOfServer returns what a Raft ID says about its replica, which need not be registered.
func replicaOfServer(id string) catalog.Replica {
	name, diskID, _ := strings.Cut(id, ".")
	return catalog.Replica{Name: name, DiskID: diskID}
}

// maxRemovalDelay is how long the removal of a live replica waits for it to apply the deletion of its record.
const maxRemovalDelay = time.Second

// mustDelayRemoval reports whether a replica may not know yet that it has left. Raft's last message to a removed server
// is often lost, and the replica would then go on serving its clients.
func (l *voterLoop) mustDelayRemoval(candidates []Candidate, id string) bool {
	c := candidates[slices.IndexFunc(candidates, func(c Candidate) bool { return c.ID == id })]
	now := l.node.opts.Clock()
	if l.removal.id != id {
		l.removal = pendingRemoval{id: id, index: l.node.AppliedIndex(), since: now}
	}
	return c.Alive && now.Sub(l.removal.since) < maxRemovalDelay && !l.hasApplied(replicaOfServer(id), l.removal.index)
}

func isVoter(candidates []Candidate, id string) bool {
	return slices.ContainsFunc(candidates, func(c Candidate) bool { return c.ID == id && c.Voter })
}

// candidates joins Raft's configuration with the registered replicas. It also returns those replicas by Raft ID, and
// the log index of the configuration.
func (l *voterLoop) candidates() ([]Candidate, map[string]catalog.Replica, uint64, error) {
	// Read the index first. If the configuration changes in between, Raft rejects a change
	// that names the older index.
	index := l.node.machine.configurationIndex()
	servers := l.node.configuration().Servers
	l.recordConfiguration(index)
	replicas := map[string]catalog.Replica{}
	l.node.Read(func(s *State) {
		for _, r := range s.Replicas() {
			replicas[r.RaftID()] = *r
		}
	})
	if len(replicas) == 0 || index == 0 {
		return nil, nil, 0, ErrNotFounded // the region's creation is not applied yet, so every server would look unregistered
	}
	var out []Candidate
	members := map[string]bool{}
	for _, s := range servers {
		id := string(s.ID)
		members[id] = true
		c := l.candidate(id, replicas)
		c.Member, c.Voter = true, s.Suffrage == raft.Voter
		c.Ready = c.Ready && l.keepsUp(replicas[id], index)
		// Keep a leaving non-voter in Raft while it is registered, because it needs the log to see its record deleted. Clearing Gone stops
		// [Voters] from removing it, and clearing Ready from promoting it again.
		if _, registered := replicas[id]; registered && c.Gone && !c.Voter {
			c.Gone, c.Ready = false, false
		}
		out = append(out, c)
	}
	for id := range replicas {
		if !members[id] {
			out = append(out, l.candidate(id, replicas))
		}
	}
	return out, replicas, index, nil
}

func (l *voterLoop) candidate(id string, replicas map[string]catalog.Replica) Candidate {
	r, registered := replicas[id]
	self := id == l.node.opts.RaftID
	if !registered {
		r = replicaOfServer(id)
	}
	c := Candidate{ID: id, Name: r.Name, Cluster: r.Cluster, Zone: r.Zone, AddedAt: r.JoinedAt, Leader: self}
	c.Gone = !registered || l.hooks.Leaving(r)
	c.Alive = self || l.hooks.Alive(r)
	now := l.node.opts.Clock()
	if c.Alive {
		delete(l.dead, id)
	} else if _, ok := l.dead[id]; !ok {
		l.dead[id] = now
	}
	c.Expired = l.hooks.CleanUpAfter > 0 && !c.Alive && now.Sub(l.dead[id]) >= l.hooks.CleanUpAfter
	c.Ready = registered && !now.Before(l.retryProofAt[id]) && (self || l.hooks.Ready(r))
	return c
}

// settleTime is how long a change waits for a replica that lags.
const settleTime = 10 * time.Second

func (l *voterLoop) recordConfiguration(index uint64) {
	if l.newestIndex != index {
		l.previousIndex, l.newestIndex = l.newestIndex, index
		l.since = l.node.opts.Clock()
	}
}

// settling reports whether the last change was less than settleTime ago.
func (l *voterLoop) settling() bool { return l.node.opts.Clock().Sub(l.since) < settleTime }

// keepsUp reports whether a replica has the newest configuration, or has the previous one and
// the newest is younger than settleTime. A new leader knows no previous one, and accepts every replica for that time.
//
// Suppose a region grows from one voter to three. Promoting B writes a configuration that C lacks for a moment. If that made C
// ineligible, three voters would be out of reach, and B would be demoted again.
func (l *voterLoop) keepsUp(r catalog.Replica, index uint64) bool {
	return l.hasApplied(r, index) || (l.settling() && (l.previousIndex == 0 || l.hasApplied(r, l.previousIndex)))
}

// awaitsVoters reports whether the next change should wait because a live voter lacks the last one.
// The wait is limited.
func (l *voterLoop) awaitsVoters(candidates []Candidate, replicas map[string]catalog.Replica, index uint64) bool {
	lags := func(c Candidate) bool { return c.Voter && c.Alive && !c.Gone && !l.hasApplied(replicas[c.ID], index) }
	return l.settling() && slices.ContainsFunc(candidates, lags)
}

// hasApplied reports whether the replica has the log up to index, and knows that a majority has it.
func (l *voterLoop) hasApplied(r catalog.Replica, index uint64) bool {
	if l.hooks.Applied == nil || r.RaftID() == l.node.opts.RaftID {
		return true
	}
	applied, known := l.hooks.Applied(r)
	return known && applied >= index
}

// act makes one change of the configuration; Raft rejects it if the configuration is no longer that at index.
func (l *voterLoop) act(ctx context.Context, plan Plan, replica catalog.Replica, index uint64) error {
	id, address := raft.ServerID(plan.ID), raft.ServerAddress(plan.ID)
	timeout := l.node.opts.Timing.Apply
	switch plan.Action {
	case ActAdd:
		return l.node.await(l.node.raft.AddNonvoter(id, address, index, timeout))
	case ActPromote:
		if err := l.prove(ctx, plan.ID, replica); err != nil {
			return err
		}
		return l.node.await(l.node.raft.AddVoter(id, address, index, timeout))
	case ActDemote:
		return l.node.await(l.node.raft.DemoteVoter(id, index, timeout))
	case ActRemove:
		return l.node.await(l.node.raft.RemoveServer(id, index, timeout))
	case ActTransfer:
		return l.node.TransferLeadershipTo(plan.ID)
	}
	return nil
}

// proveTimeout bounds one proof, and proveAgain is how long after a failed proof the next one waits.
const proveTimeout, proveAgain = 10 * time.Second, 30 * time.Second

func (l *voterLoop) prove(ctx context.Context, id string, replica catalog.Replica) error {
	ctx, cancel := context.WithTimeout(ctx, proveTimeout)
	defer cancel()
	if err := l.hooks.Prove(ctx, replica); err != nil {
		l.retryProofAt[id] = l.node.opts.Clock().Add(proveAgain)
		return fmt.Errorf("replica %s cannot become a voter, because it did not prove that it can unseal the region's secrets: %w", replica.Name, err)
	}
	return nil
}
