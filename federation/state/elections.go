package state

import (
	"time"

	"github.com/hashicorp/raft"
)

const (
	// electionWrites covers the writes that an election waits for in turn: three on the candidate, three on
	// the voter, and a probe of the disk on each.
	electionWrites = 8
	// usualElections is how many terms can pass without a leader on fast disks, because votes are split.
	usualElections     = 2
	maxElectionTimeout = 2 * time.Minute
)

// electionTimeout returns how long an election may take. With a fixed timeout, voters with slow disks never elect a leader, because
// each candidate gives up before the votes are stored. So the timeout covers electionWrites on the candidate's own disk. The other
// voters' disks are unknown, so it also doubles with each failed election after usualElections. A network outage does not raise it,
// because Raft begins a new term only after a quorum has answered a pre-vote.
func electionTimeout(base, writeLatency time.Duration, leaderlessTerms uint64) time.Duration {
	extraTerms := max(leaderlessTerms, usualElections) - usualElections
	doublings := min(extraTerms, 10) // the limit keeps the shift from overflowing
	needed := max(base<<doublings, electionWrites*writeLatency)
	return max(base, min(needed, maxElectionTimeout))
}

// adaptElections applies [electionTimeout] whenever Raft changes its state or its leader, or receives a request
// for a vote, until the node closes.
func (n *Node) adaptElections() {
	events := make(chan raft.Observation, 1)
	observer := raft.NewObserver(events, false, func(o *raft.Observation) bool {
		_, failedHeartbeat := o.Data.(raft.FailedHeartbeatObservation)
		return !failedHeartbeat
	})
	n.raft.RegisterObserver(observer)
	defer n.raft.DeregisterObserver(observer)
	lastLedTerm := n.raft.CurrentTerm() // the last term that had a leader
	for {
		// Raft sends no event when a candidate starts another election, so poll while there is no leader.
		var poll <-chan time.Time
		term := n.raft.CurrentTerm()
		if _, leader := n.raft.LeaderWithID(); leader != "" {
			lastLedTerm = term
		} else {
			poll = time.After(n.opts.Timing.Election / 3)
		}
		config := n.raft.ReloadableConfig()
		leaderlessTerms := term - min(lastLedTerm, term)
		timeout := electionTimeout(n.opts.Timing.Election, n.watch.latency(), leaderlessTerms)
		if timeout != config.ElectionTimeout {
			n.stream.diskAllowance.Store(int64(timeout - n.opts.Timing.Election)) // requests get the extra time too
			config.ElectionTimeout = timeout
			if err := n.raft.ReloadConfig(config); err != nil {
				n.opts.Logger.Error("cannot change Raft's election timeout", "timeout", timeout, "error", err)
			}
		}
		select {
		case <-n.closing:
			return
		case <-events:
		case <-poll:
		}
	}
}
