package state

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/test/support/await"
)

// One, two and finally all three voters restart. After each round, every replica must have all services written so far.
func TestAcknowledgedWritesSurviveRestarts(t *testing.T) {
	r := newTestRegion(t, keepDefaultOptions)
	r.startThreeVoters()
	written := 0
	for _, restarted := range [][]string{{"a"}, {"a", "b"}, {"c", "b"}, {"a", "b", "c"}} {
		r.writeService(written)
		written++
		for _, name := range restarted {
			r.stop(name)
		}
		if len(restarted) == 1 { // a majority is left and takes writes
			r.writeService(written)
			written++
		}
		for _, name := range restarted {
			r.start(name, name == "a") // Bootstrap is ignored where there is a state
		}
		r.writeService(written)
		written++
		for _, name := range r.running() {
			r.awaitServices(r.nodes[name], written)
		}
	}
}

// A follower is down while the other replicas write 30 services and compact their logs. It can catch up only through a snapshot,
// which must wake its subscribers and survive another restart.
func TestLaggingFollowerIsRestoredFromASnapshot(t *testing.T) {
	r := newTestRegion(t, func(o *Options) { o.TrailingLogs = 4 })
	r.startThreeVoters()
	lagging := "b"
	if name, _ := r.awaitLeader(); name == lagging {
		lagging = "c"
	}
	r.stop(lagging)
	for i := range 30 {
		r.writeService(i)
	}
	for _, name := range r.running() {
		if err := r.nodes[name].Snapshot(); err != nil {
			t.Fatal(err)
		}
	}
	_, leader := r.awaitLeader()
	if st := leader.Stats(); st.Snapshot == 0 {
		t.Fatalf("no snapshot: %+v", st)
	}
	first, err := leader.disk.log.FirstIndex()
	if err != nil || first < 20 { // 30 writes, of which only about TrailingLogs remain
		t.Fatalf("the log was not truncated: it begins at %d, %v", first, err)
	}

	// The follower returns, and receives the leader's snapshot.
	n := r.start(lagging, noBootstrap)
	changed, cancel := n.Subscribe()
	defer cancel()
	if countServices(n) < 30 { // a change after the subscription must notify the subscriber
		select {
		case <-changed:
		case <-time.After(waitTimeout):
			t.Fatal("the snapshot did not wake the subscriber")
		}
	}
	r.awaitServices(n, 30)
	r.stop(lagging)
	n = r.start(lagging, noBootstrap) // restarts from its own snapshot

	// A barrier returns a log index that covers all earlier writes. Once the follower has applied it, the states must agree.
	var index uint64
	await.True(r.t, waitTimeout, "a barrier", func() (ok bool) {
		if leader := r.leader(); leader != nil {
			var err error
			index, err = leader.Barrier(context.Background())
			ok = err == nil
		}
		return ok
	})
	if err := n.WaitApplied(context.Background(), index); err != nil || index == 0 {
		t.Fatalf("index %d: %v", index, err)
	}
	await.True(r.t, waitTimeout, "the same as the leader has", func() bool { // the leader may have changed meanwhile
		_, leader := r.awaitLeader()
		got, want := mirrorOf(n.Own()), mirrorOf(leader.Own())
		return got.version == want.version && len(got.records) == len(want.records)
	})
}

// One service is written before the leader stops, and one after. The new leader must have both.
func TestLeaderLossIsShortAndLosesNothing(t *testing.T) {
	r := newTestRegion(t, keepDefaultOptions)
	r.startThreeVoters()
	r.writeService(0)
	name, _ := r.awaitLeader()
	began := time.Now()
	r.stop(name)
	r.writeService(1) // times out if no new leader is elected
	t.Logf("leader stopped, next write confirmed after %v", time.Since(began))
	_, leader := r.awaitLeader()
	r.awaitServices(leader, 2)
}

// A follower refuses a write with an error that names the leader. After WaitApplied, it can read the leader's write.
func TestFollowerNamesTheLeader(t *testing.T) {
	r := newTestRegion(t, keepDefaultOptions)
	r.startThreeVoters()
	ctx := context.Background()
	named := 0
	for _, name := range r.running() {
		n := r.nodes[name]
		await.True(r.t, waitTimeout, "the follower to name the leader", func() bool {
			if n.IsLeader() {
				return true // the follower can become the leader at any time
			}
			_, err := n.Propose(ctx, Meta{}, &AddCluster{Cluster: "x"})
			_, barrier := n.Barrier(ctx)
			var notLeader *NotLeaderError
			refusesBoth := errors.As(err, &notLeader) && errors.Is(barrier, ErrNotLeader)
			if refusesBoth && notLeader.Leader != "" && notLeader.Leader != n.opts.RaftID {
				named++
				return true
			}
			return false
		})
		result := r.do(&AddCluster{Cluster: "written-" + name})
		if err := n.WaitApplied(ctx, result.Index); err != nil {
			t.Fatal(err)
		}
		n.Read(func(s *State) {
			if s.Cluster("written-"+name) == nil {
				t.Error("the write is not visible after WaitApplied")
			}
		})
	}
	if named == 0 {
		t.Fatal("each replica was the leader when it was asked, so no follower was tested")
	}
	await.True(r.t, waitTimeout, "a barrier on the leader", func() bool {
		leader := r.leader()
		if leader == nil {
			return false
		}
		index, err := leader.Barrier(ctx)
		return err == nil && index > 0
	})
	// A cancelled context does not withdraw a write. The leader commits it or reports an uncertain outcome, and a follower refuses
	// it.
	cancelled, cancel := context.WithCancel(ctx)
	cancel()
	_, err := r.nodes["a"].Propose(cancelled, Meta{ID: "x"}, &AddCluster{Cluster: "gone"})
	if err != nil && !errors.Is(err, ErrUncertain) && !errors.Is(err, ErrNotLeader) {
		t.Fatalf("with a cancelled context: got %v, want success, ErrUncertain or ErrNotLeader", err)
	}
}

// A fourth replica joins as a non-voter (a standby). When the leader's record is removed, the standby must take its vote.
func TestRemovedReplicaLeavesTheVoters(t *testing.T) {
	r := newTestRegion(t, keepDefaultOptions)
	r.startThreeVoters()
	r.start("d", noBootstrap)
	r.do(&AdmitReplica{replica("d", "west-d")})
	await.True(r.t, waitTimeout, "d is a standby", func() bool {
		leader := r.leader()
		return leader != nil && len(leader.Servers()) == 4 && r.voters(leader) == 3
	})
	oldLeader, _ := r.awaitLeader()
	r.do(&RemoveReplica{Name: oldLeader}) // the leader must transfer the leadership before it leaves
	await.True(r.t, waitTimeout, "the leader is gone and the standby votes", func() bool {
		leader := r.leader()
		return leader != nil && leader.opts.RaftID != raftIDOf(oldLeader) && len(leader.Servers()) == 3 && r.voters(leader) == 3
	})
	r.writeService(0) // the region still accepts writes
}

// A replica must prove that it can unseal the region's secrets before it is promoted. A second voter loop, whose proofs always
// fail, must refuse to promote b (Raft ID b.db), and must not try again at once.
func TestMaintainVotersRequiresUnsealProof(t *testing.T) {
	r := newTestRegion(t, keepDefaultOptions)
	r.start("a", withBootstrap)
	r.do(createUSWest())
	for _, name := range []string{"b", "c"} {
		r.start(name, noBootstrap)
		r.do(&AdmitReplica{replica(name, "west-"+name)})
	}
	await.True(r.t, waitTimeout, "three voters", func() bool { return r.voters(r.nodes["a"]) == 3 })
	failProof := func(context.Context, catalog.Replica) error { return errors.New("no key") }
	loop := newVoterLoop(r.nodes["a"], VoterHooks{Alive: r.alive, Prove: failProof})
	const anyConfiguration = 0 // the index of the Raft configuration that the change expects
	if err := loop.act(context.Background(), Plan{Action: ActPromote, ID: "b.db"}, replica("b", "west-b"), anyConfiguration); err == nil {
		t.Fatal("promoted without proof")
	}
	if c := loop.candidate("b.db", map[string]catalog.Replica{"b.db": replica("b", "west-b")}); c.Ready {
		t.Fatal("a replica whose proof has just failed is ready for promotion again")
	}
}

// A command of a newer protocol gets into the log. The replica must halt instead of skipping it, and continue after an upgrade.
func TestUnknownCommandHaltsAndLosesNothing(t *testing.T) {
	halted := make(chan error, 1)
	r := newTestRegion(t, func(o *Options) { o.OnHalt = func(err error) { halted <- err } })
	n := r.start("a", withBootstrap)
	r.do(createUSWest())
	r.writeService(0)

	// The replica refuses to propose such a command, so the test appends it to the Raft log directly.
	newer := Envelope{
		Type:    TypeAudit,
		Version: Protocol + 1,
		Meta:    Meta{ID: "x", Time: testTime},
		Body:    []byte(`{"action":"a","target":"b"}`),
	}
	if _, err := n.propose(context.Background(), newer); !errors.Is(err, ErrProtocol) {
		t.Fatalf("a command above the region's protocol was proposed: %v", err)
	}
	encoded, err := newer.Encode()
	if err != nil {
		t.Fatal(err)
	}
	if err := n.raft.Apply(encoded, waitTimeout).Error(); err != nil { // as a newer leader would
		t.Fatal(err)
	}
	if err := <-halted; !errors.Is(err, ErrHalted) {
		t.Fatalf("OnHalt got %v, want ErrHalted", err)
	}
	if _, err := n.Propose(context.Background(), Meta{}, &AddCluster{Cluster: "x"}); !errors.Is(err, ErrHalted) {
		t.Fatalf("Propose after the halt: got %v, want ErrHalted", err)
	}
	if len(n.Health()) == 0 {
		t.Fatal("Health does not report the halt")
	}
	r.stop("a")
	// The same build halts again at the same place; a newer one goes on.
	r.start("a", noBootstrap)
	<-halted
	r.awaitServices(r.nodes["a"], 1)
	r.stop("a")
	r.tweak = func(o *Options) { o.protocol = Protocol + 1 }
	r.start("a", noBootstrap)
	r.writeService(1)
	r.awaitServices(r.nodes["a"], 2)
}

// Voter b always reports that it has applied nothing. The next change of the membership waits for it, but only for settleTime.
func TestMaintainVotersSkipsLaggingReplica(t *testing.T) {
	r := newTestRegion(t, keepDefaultOptions)
	r.start("a", withBootstrap)
	r.do(createUSWest())
	loop := newVoterLoop(r.nodes["a"], VoterHooks{Applied: func(catalog.Replica) (uint64, bool) { return 0, true }})
	b := replica("b", "west-b")
	known := map[string]catalog.Replica{"b.db": b}
	if loop.hasApplied(b, 1) {
		t.Fatal("a replica that has applied nothing counts as having index 1")
	}
	voter := []Candidate{{ID: "b.db", Voter: true, Alive: true}}
	const configurationIndex = 7
	loop.recordConfiguration(configurationIndex)
	if !loop.awaitsVoters(voter, known, configurationIndex) {
		t.Fatal("the next change does not wait for a voter that lags")
	}
	loop.since = loop.since.Add(-settleTime)
	if loop.awaitsVoters(voter, known, configurationIndex) {
		t.Fatal("the next change still waits after settleTime")
	}
}

// The leader may demote a voter only if a quorum of the remaining voters is known to apply its log.
//
// Follower b seems dead and c is leaving, so the plan is to demote b first. But c only answers heartbeats and reports no progress,
// as after its key was revoked. With only the leader and c as voters, the region would never have a quorum again.
func TestMaintainVotersKeepsAQuorumThatFollowsTheLog(t *testing.T) {
	r := newTestRegion(t, keepDefaultOptions)
	r.startThreeVoters()
	name, leader := r.awaitLeader()
	r.loops[name]() // stops the leader's own loop
	followers := slices.DeleteFunc(r.running(), func(n string) bool { return n == name })
	b, c := followers[0], followers[1]
	newVoterLoop(leader, VoterHooks{
		Alive:   func(other catalog.Replica) bool { return other.Name != b },
		Leaving: func(other catalog.Replica) bool { return other.Name == c },
		Applied: func(catalog.Replica) (uint64, bool) { return 0, false }, // no follower's progress is known
	}).reconcile(t.Context())
	if got := r.voters(leader); got != 3 {
		t.Errorf("the region has %d voters, want all 3 until a follower reports its progress", got)
	}
}
