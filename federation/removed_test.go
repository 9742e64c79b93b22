package federation

import (
	"context"
	"testing"
	"time"

	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/test/await"
)

// Replica b is removed, but still has a valid certificate. The leader must refuse a Raft command that b forwards.
func TestRemovedReplicaProposesNothing(t *testing.T) {
	t.Parallel()
	west := startFirstReplica(t, "us-west", "a", noServices)
	b := west.admit(t, "us-west", "b", noServices)
	ctx, cancel := context.WithTimeout(context.Background(), waitTimeout)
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
	t.Log(answer, err)
	if err == nil && answer == "" { // the answer is an error code, which is empty on success
		t.Error("a removed replica wrote an entry in an operator's name")
	}
}

// A removed or halted replica has outdated data. It must not write to its cluster, or keep current replicas from doing so.
func TestRemovedOrHaltedReplicaMayNotWriteToCluster(t *testing.T) {
	t.Parallel()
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
}
