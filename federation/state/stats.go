package state

import (
	"cmp"
	"strconv"
	"time"

	"github.com/hashicorp/raft"

	"github.com/federator/federator/catalog"
)

// Server is a member of the Raft configuration.
type Server struct {
	ID    string `json:"id"`
	Voter bool   `json:"voter"`
}

// Stats is what federator status shows of the region's Raft as this replica sees it.
type Stats struct {
	// State is "Leader", "Follower", "Candidate" or "Shutdown".
	State  string `json:"state"`
	Leader string `json:"leader,omitempty"`
	Term   uint64 `json:"term"`
	// LastIndex is the end of the log, and CommitIndex the last committed entry. Applied is
	// the last entry passed to the state machine, which may still be applying it; see
	// [Node.WaitApplied]. Snapshot is the last entry in the newest snapshot.
	LastIndex   uint64 `json:"lastIndex"`
	CommitIndex uint64 `json:"commitIndex"`
	Applied     uint64 `json:"applied"`
	Snapshot    uint64 `json:"snapshot"`
	// LastContact is when a follower last heard the leader.
	LastContact time.Time `json:"lastContact,omitzero"`
	Servers     []Server  `json:"servers"`
	// Version is the version of the region's exported records.
	Version catalog.Version `json:"version"`
	// Problems are messages for the operator, each with a remedy.
	Problems []string `json:"problems,omitempty"`
}

// Stats returns the current statistics.
func (n *Node) Stats() Stats {
	st := Stats{
		State: n.raft.State().String(), Servers: n.Servers(),
		LastIndex: n.raft.LastIndex(), CommitIndex: n.raft.CommitIndex(), LastContact: n.raft.LastContact(),
	}
	st.Leader, _ = n.Leader()
	if n.watch.hangs() {
		st.State = raft.Follower.String() // Raft's own state cannot change while it waits for the disk
	}
	raftStats := n.raft.Stats()
	st.Term = parseOrZero(raftStats["term"])
	st.Snapshot = parseOrZero(raftStats["last_snapshot_index"])
	st.Applied = n.raft.AppliedIndex()
	n.Read(func(s *State) { st.Version = s.Version() })
	for _, err := range n.Health() {
		st.Problems = append(st.Problems, err.Error())
	}
	return st
}

// AppliedIndex returns [Stats].Applied, without the cost of the other figures.
func (n *Node) AppliedIndex() uint64 { return n.raft.AppliedIndex() }

// CommitIndex returns [Stats].CommitIndex, without the cost of the other figures.
func (n *Node) CommitIndex() uint64 { return n.raft.CommitIndex() }

// Health returns the current problems of this replica's Raft: a halt, a full, failing, hung or slow disk,
// a missing epoch, or no leader.
func (n *Node) Health() []error {
	var out []error
	if err := n.machine.haltedErr(); err != nil {
		out = append(out, err)
	}
	for _, err := range n.diskErrors.list() {
		out = append(out, &Error{Code: "disk", Message: err.Error() + ": free space on the disk of " + n.opts.Dir + ", or replace the disk; no acknowledged write is lost"})
	}
	if err := cmp.Or(n.DiskHung(), n.diskSlow()); err != nil {
		out = append(out, err)
	}
	if usage, err := n.space.read(); err != nil {
		out = append(out, &Error{Code: "disk", Message: err.Error()})
	} else if low := usage.lowSpaceError(n.opts.Dir); low != nil {
		out = append(out, low)
	}
	if _, ok := n.Leader(); !ok {
		out = append(out, &NotLeaderError{})
	}
	var about About
	n.Read(func(s *State) { about = s.About() })
	if about.NeedsEpoch {
		out = append(out, &Error{Code: "needs-epoch", Message: "region " + about.Region + " was recovered or restored, and publishes nothing until the authority region issues it a new epoch"})
	}
	return out
}

// Servers returns the Raft configuration.
func (n *Node) Servers() []Server {
	var out []Server
	for _, s := range n.configuration().Servers {
		out = append(out, Server{ID: string(s.ID), Voter: s.Suffrage == raft.Voter})
	}
	return out
}

func parseOrZero(s string) uint64 {
	v, err := strconv.ParseUint(s, 10, 64)
	if err != nil {
		return 0
	}
	return v
}
