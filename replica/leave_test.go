package replica

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/must"
)

func voterNames(a *agent) (names []string) {
	for _, s := range a.region.Servers() {
		if s.Voter {
			names = append(names, catalog.ReplicaName(s.ID))
		}
	}
	return names
}

// awaitQuorum waits until a replica's region has a quorum.
func awaitQuorum(t *testbed, a *agent) {
	t.Helper()
	await.Until(t, waitTimeout, "a write", func() error {
		return a.region.Write(t.Context(), &state.Audit{Action: "test", Target: "quorum"})
	})
}

// startRegion returns running replicas, the leader first, once all of them know their region's voters.
func startRegion(t *testbed, voters int, names ...string) []*agent {
	t.Helper()
	all := []*agent{startFirstReplica(t, "west", names[0], noServices)}
	for _, name := range names[1:] {
		all = append(all, all[0].admit(t, "west", name, noServices))
	}
	lags := func(a *agent) bool {
		isSilent := func(s catalog.Replica) bool { return !a.gossip.Alive(s.Name) }
		siblings := a.members.Siblings()
		return len(voterNames(a)) != voters || len(a.region.Replicas()) != len(all) || len(siblings) != len(all)-1 ||
			slices.ContainsFunc(siblings, isSilent)
	}
	await.True(t, waitTimeout, "all replicas to take part", func() bool {
		leader := slices.IndexFunc(all, func(a *agent) bool { return a.region.IsLeader() })
		if leader < 0 || slices.ContainsFunc(all, lags) {
			return false
		}
		all[0], all[leader] = all[leader], all[0]
		return true
	})
	return all
}

// When the leader leaves, the remaining replicas must keep a quorum, even if the leader was the only voter.
func TestLeaveOfLeaderHandsOver(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		replicas []string
		voters   int
		// asked is the index of the replica that runs the command. The leader has index 0.
		asked int
	}{
		"the only voter":                   {replicas: []string{"a", "b"}, voters: 1, asked: 0},
		"the only voter, from its standby": {replicas: []string{"a", "b"}, voters: 1, asked: 1},
		"the leader of three":              {replicas: []string{"a", "b", "c"}, voters: 3, asked: 0},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			inVirtualTime(t, func(t *testbed) {
				all := startRegion(t, test.voters, test.replicas...)
				leader := all[0].info.Replica.Name
				answer := must.Get(all[test.asked].localOperator(t).Leave(t.Context(), &pb.LeaveRequest{Name: leader}))
				if slices.Contains(answer.GetVoters(), leader) || len(answer.GetWarnings()) > 0 {
					t.Fatalf("expected voters without %s and no warnings, found %v", leader, answer)
				}
				_ = all[0].stop() // it may have ended by itself
				awaitQuorum(t, all[1])
			})
		})
	}
}

// Of three voters, one is down and one restarts at a new address. Storing that address needs a quorum, which needs the moved
// voter, so the former leader must use the address before it is stored.
func TestVoterNeededForQuorumIsFoundAtNewAddress(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testbed) {
		all := startRegion(t, 3, "a", "b", "c")
		leader, mover := all[0], all[1]
		if err := errors.Join(all[2].stop(), mover.stop()); err != nil {
			t.Fatal(err)
		}
		// This uncommitted entry gives the former leader the longer log, so that the moved voter cannot be elected.
		_ = leader.region.Write(timeoutContext(t, 100*time.Millisecond), &state.Audit{Action: "test", Target: "uncommitted"})
		await.True(t, waitTimeout, "the leader to step down", func() bool { return !leader.region.IsLeader() })

		moved := Advertise{Peer: freeAddress(t), Gossip: freeAddress(t)}
		startWith(t, Place{DataDir: mover.cfg.DataDir}, Config{Advertise: moved})
		awaitQuorum(t, leader)
		await.True(t, waitTimeout, "the new address to be on record", func() bool {
			return slices.ContainsFunc(leader.members.Siblings(), func(r catalog.Replica) bool { return r.PeerAddress == moved.Peer })
		})
	})
}
