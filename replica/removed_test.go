package replica

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/peering/membership"
	"github.com/federator/federator/peering/rpc"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/must"
)

// Replica b is removed, but still has a valid certificate. The leader must refuse a Raft command that b forwards.
func TestRemovedReplicaProposesNothing(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testbed) {
		west := startFirstReplica(t, "us-west", "a", noServices)
		b := west.admit(t, "us-west", "b", noServices)
		ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
		defer cancel()
		if _, err := west.region.Propose(ctx, west.region.Meta(), &state.RemoveReplica{Name: "b"}); err != nil {
			t.Fatal(err)
		}
		env, err := state.NewEnvelope(state.Meta{ID: state.NewID(), Actor: "uid:0@a", Time: time.Now()},
			&state.Audit{Action: "forged", Target: "x"})
		if err != nil {
			t.Fatal(err)
		}
		encoded, err := env.Encode()
		if err != nil {
			t.Fatal(err)
		}
		c, err := b.peers.Client(west.info.Replica)
		if err != nil {
			t.Fatal(err)
		}
		answer, err := proposeEncoded(ctx, c, encoded)
		if status.Code(err) != codes.PermissionDenied || !strings.Contains(err.Error(), "replica b is not registered") {
			t.Errorf("expected a refusal because b is not registered, found the answer %q and %v", answer, err)
		}
	})
}

// A replica that has just joined may not know a region that has just joined too. That region must try another replica.
func TestOnlyARemovedRegionIsRefusedForGood(t *testing.T) {
	simulate(t, []int{1, 1}, func(f *simFederation) {
		f.split(allPackets, 2)
		f.wait(5 * time.Second)
		must.OK(f.t, f.deleteRegion(f.node(1, 1), f.regions[1]))
		f.wait(time.Second)
		for region, want := range map[string]codes.Code{"r1": codes.OK, "r2": codes.PermissionDenied, "r3": codes.Unavailable} {
			caller := rpc.Peer{ID: identity.ReplicaID("test.example", region, "n1")}
			_, err := (&federationServer{r: f.node(1, 1).Replica}).caller(peer.NewContext(t.Context(), &peer.Peer{AuthInfo: caller}))
			if status.Code(err) != want {
				f.t.Errorf("a caller of %s: got %v, want %s", region, err, want)
			}
		}
	})
}

func TestRemovedReplicaIsNoLongerDialed(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testbed) {
		west := startFirstReplica(t, "us-west", "a", noServices)
		b := west.admit(t, "us-west", "b", noServices)
		conn, err := west.peers.Client(b.info.Replica)
		if err != nil {
			t.Fatal(err)
		}
		conn.Connect()
		if _, err := west.region.Propose(timeoutContext(t, waitTimeout), west.region.Meta(), &state.RemoveReplica{Name: "b"}); err != nil {
			t.Fatal(err)
		}
		if err := b.stop(); err != nil {
			t.Fatal(err)
		}
		await.True(t, waitTimeout+2*membership.DepartedGrace, "the connection is closed", func() bool {
			return conn.GetState() == connectivity.Shutdown
		})
	})
}

// A removed or halted replica has outdated data. It must not write to its cluster, or keep current replicas from doing so.
func TestRemovedOrHaltedReplicaMayNotWriteToCluster(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testbed) {
		west := startFirstReplica(t, "us-west", "a", noServices)
		b := west.admit(t, "us-west", "b", noServices)
		await.True(t, waitTimeout, "both may write", func() bool { return west.region.MayWrite() && b.region.MayWrite() })
		if _, err := west.region.Propose(timeoutContext(t, waitTimeout), west.region.Meta(), &state.RemoveReplica{Name: "b"}); err != nil {
			t.Fatal(err)
		}
		await.True(t, waitTimeout, "the removed replica may not write", func() bool { return !b.region.MayWrite() })
		if !west.region.MayWrite() {
			t.Error("the other replica is a member: expected that it may write")
		}

		// A replica halts when it applies a command of a newer protocol. This one is alone in its region, so after a restart it commits
		// and applies its whole log, including the appended command.
		east := startFirstReplica(t, "us-east", "a", noServices)
		if err := east.stop(); err != nil {
			t.Fatal(err)
		}
		appendNewerCommand(t, east.dir.Path("raft", "raft.db"))
		east = start(t, Place{DataDir: east.cfg.DataDir}, noServices)
		await.True(t, waitTimeout, "the replica halts", func() bool {
			_, _, halted := east.region.Standing()
			return halted != nil
		})
		if east.region.MayWrite() {
			t.Error("a halted replica may write")
		}
	})
}

// appendNewerCommand appends a command of a future protocol to the Raft log of a stopped replica.
func appendNewerCommand(t *testbed, path string) {
	t.Helper()
	env := must.Get(state.NewEnvelope(state.Meta{ID: state.NewID(), Time: time.Now()}, &state.Audit{Action: "a", Target: "b"}))
	env.Version = state.Protocol + 1
	store := must.Get(raftboltdb.NewBoltStore(path))
	defer store.Close()
	var last raft.Log
	if err := store.GetLog(must.Get(store.LastIndex()), &last); err != nil {
		t.Fatal(err)
	}
	if err := store.StoreLog(&raft.Log{Index: last.Index + 1, Term: last.Term, Data: must.Get(env.Encode())}); err != nil {
		t.Fatal(err)
	}
}
