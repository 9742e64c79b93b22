package state

import (
	"slices"

	"github.com/federator/federator/catalog"
	"github.com/hashicorp/raft"
)

// voteTransport lets a newly promoted voter win the votes of replicas that have not learned of
// its promotion yet.
//
// hashicorp/raft rejects a candidate that is a non-voter in the receiver's configuration, even
// if the candidate's newer log promotes it. Suppose that the leader of three voters fails
// after promoting the third, but before the second knows. The second then rejects the third,
// and the third rejects the second for its older log, so no leader is ever elected.
//
// The Raft algorithm has no such rule. The log comparison alone decides, and it also excludes
// a demoted voter. A server that is not a member at all is still rejected, because a recovery
// leaves such servers behind.
type voteTransport struct {
	*raft.NetworkTransport
	self     string // this replica's Raft ID
	incoming chan raft.RPC
}

func newVoteTransport(self string, t *raft.NetworkTransport) *voteTransport {
	return &voteTransport{NetworkTransport: t, self: self, incoming: make(chan raft.RPC)}
}

// Consumer returns the incoming RPCs; see raft.Transport.
func (t *voteTransport) Consumer() <-chan raft.RPC { return t.incoming }

// pass forwards incoming RPCs until done is closed.
func (t *voteTransport) pass(latest func() raft.Configuration, done <-chan struct{}) {
	for {
		select {
		case rpc := <-t.NetworkTransport.Consumer():
			if !t.prepareRequest(rpc, latest()) {
				continue
			}
			select {
			case t.incoming <- rpc:
			case <-done:
				return
			}
		case <-done:
			return
		}
	}
}

// prepareRequest prepares a request for Raft, or answers it here and returns false.
func (t *voteTransport) prepareRequest(rpc raft.RPC, latest raft.Configuration) bool {
	switch request := rpc.Command.(type) {
	case *raft.RequestVoteRequest:
		if !mayVote(t.self, latest) {
			rpc.Respond(&raft.RequestVoteResponse{RPCHeader: t.header(), Term: request.Term}, nil)
			return false
		}
		request.ID = effectiveCandidateID(request.ID, latest)
	case *raft.RequestPreVoteRequest:
		if !mayVote(t.self, latest) {
			rpc.Respond(&raft.RequestPreVoteResponse{RPCHeader: t.header(), Term: request.Term}, nil)
			return false
		}
		request.ID = effectiveCandidateID(request.ID, latest)
	}
	return true
}

func (t *voteTransport) header() raft.RPCHeader {
	return raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(t.self)}
}

// mayVote reports whether a replica may answer a vote request. A replica that lost its log
// returns with a new disk ID at its old address. Until the old ID leaves the configuration,
// its answers would be attributed to the old server, which may already have voted.
func mayVote(self string, latest raft.Configuration) bool {
	name := catalog.ReplicaName(self)
	member := false
	for _, s := range latest.Servers {
		if catalog.ReplicaName(string(s.ID)) == name && string(s.ID) != self {
			return false
		}
		member = member || string(s.ID) == self
	}
	return member
}

// effectiveCandidateID returns the ID to present to Raft for a candidate. Raft uses it only to
// check that the candidate is a voter. It is the candidate's own ID, or a voter's ID if the
// candidate is a non-voter in the local configuration.
func effectiveCandidateID(candidate []byte, latest raft.Configuration) []byte {
	known := slices.IndexFunc(latest.Servers, func(s raft.Server) bool { return s.ID == raft.ServerID(candidate) })
	voter := slices.IndexFunc(latest.Servers, func(s raft.Server) bool { return s.Suffrage == raft.Voter })
	if known < 0 || voter < 0 || latest.Servers[known].Suffrage == raft.Voter {
		return candidate
	}
	return []byte(latest.Servers[voter].ID)
}
