package operator

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/test/support/must"
)

// Removing a compromised replica warns of each secret that it could read. The standby b knew only the gossip key. The voter a of
// the authority region also knew the region's CA and the root key.
func TestLeaveCompromisedReportsExposedSecrets(t *testing.T) {
	f := newFixture(t)
	f.commit(&state.AdmitReplica{Replica: replicaOf("us-west", "b", "west-1")})
	rotations := 0
	gossipKeys := [][]byte{[]byte("one")}
	f.server.Config.Revoke = func(context.Context, catalog.Replica, string, string) error { return nil }
	f.server.Config.RotateKeyring = func(context.Context, []string) error {
		rotations++
		return nil
	}
	f.server.Config.Keyring = func(context.Context) (uint64, [][]byte, []string) { return 1, gossipKeys, nil }
	f.rewire()
	leave := func(name string) string {
		r, err := f.server.Leave(f.localContext(), &pb.LeaveRequest{Name: name, Force: true, Compromised: true})
		must.OK(f.t, err)
		return strings.Join(r.GetWarnings(), "\n")
	}
	if warnings := leave("b"); rotations != 1 || !strings.Contains(warnings, "a rotation has started") ||
		strings.Contains(warnings, "certificate authority") {
		t.Errorf("expected one rotation and no warning about the CA, found %d rotations, %s", rotations, warnings)
	}
	gossipKeys = append(gossipKeys, []byte("two")) // two keys mean that a rotation is under way, so no second one starts
	warnings := leave("a")
	if rotations != 1 {
		t.Errorf("expected no second rotation, found %d rotations", rotations)
	}
	for _, want := range []string{"rotate again", "certificate authority of region us-west", "root key"} {
		if !strings.Contains(warnings, want) {
			t.Errorf("expected a warning with %q, found %s", want, warnings)
		}
	}
}

// fixedVoters is a region's Raft with these voters, the first of which leads.
type fixedVoters struct {
	Raft
	voters []string
}

func (v fixedVoters) Stats() state.Stats {
	out := v.Raft.Stats()
	out.Servers = nil
	for _, name := range v.voters {
		id := replicaOf("us-west", name, "west-1")
		out.Servers = append(out.Servers, state.Server{ID: id.RaftID(), Voter: true})
	}
	out.Leader = out.Servers[0].ID
	return out
}

// hookedProposer is a Proposer that calls a hook after each command.
type hookedProposer struct {
	*fixture
	then func() error
}

func (p *hookedProposer) Propose(ctx context.Context, meta state.Meta, cmd state.Command) (state.Result, error) {
	result, err := p.fixture.Propose(ctx, meta, cmd)
	return result, errors.Join(err, p.then())
}

// MarkLeft records on disk that the replica has left. It must be called once the replica's record is removed, before the wait
// for the Raft configuration. Otherwise a pod that is killed during that wait restarts with its old volume, and never joins
// again.
func TestLeaveMarksReplicaBeforeRaftRemoval(t *testing.T) {
	f := newFixture(t)
	for _, name := range []string{"b", "c"} {
		f.commit(&state.AdmitReplica{Replica: replicaOf("us-west", name, "west-1")})
	}
	f.server.Raft = fixedVoters{f.node, []string{"b", "a", "c"}} // the replica never leaves this configuration
	f.rewire()
	ctx, stop := context.WithCancel(f.localContext())
	defer stop()
	ended := make(chan error, 1)
	go func() {
		_, err := f.server.Leave(ctx, &pb.LeaveRequest{})
		ended <- err
	}()
	select {
	case left := <-f.marked: // MarkLeft sends how often Left, the final step, has been called so far
		if left != 0 {
			t.Error("expected MarkLeft to be called before Left")
		}
	case <-ended:
		t.Fatal("Leave returned without calling MarkLeft")
	case <-time.After(30 * time.Second):
		t.Fatal("MarkLeft was not called within 30s")
	}
	var registered bool
	f.node.Read(func(s *state.State) { registered = s.Replica("a") != nil })
	if registered {
		t.Error("expected the replica's record to be removed before MarkLeft is called")
	}
	stop()
	if err := <-ended; err != nil || f.left != 1 {
		t.Errorf("expected success and one call of Left, found %v, left %d times", err, f.left)
	}
}

// In each case the region has no quorum without the leaving replica a. Leave must not call MarkLeft yet: a marked replica that
// restarts never votes again, so the region would lose its quorum permanently.
func TestLeaveDelaysMarkWhileVoteIsNeeded(t *testing.T) {
	for name, test := range map[string]struct {
		voters  []string
		dead    string
		leaving string
	}{
		"the only voter":                     {voters: []string{"a"}},
		"one of two voters":                  {voters: []string{"b", "a"}},
		"one of three, of which one is dead": {voters: []string{"b", "a", "c"}, dead: "c"},
		"one of three, of which one leaves":  {voters: []string{"b", "a", "c"}, leaving: "c"},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			for _, name := range []string{"b", "c", "d"} {
				f.commit(&state.AdmitReplica{Replica: replicaOf("us-west", name, "west-1")})
			}
			f.gossip.dead[test.dead] = true
			if test.leaving != "" {
				f.commit(&state.RemoveReplica{
					Name:   test.leaving,
					DiskID: replicaOf("us-west", test.leaving, "west-1").DiskID,
					Reason: "left",
				})
			}
			f.server.Raft = fixedVoters{f.node, test.voters}
			f.rewire()
			ctx, stop := context.WithCancel(f.localContext())
			defer stop()
			f.server.Proposer = &hookedProposer{f, func() error {
				stop()
				return nil
			}} // do not wait for the removal from Raft
			_, err := f.server.Leave(ctx, &pb.LeaveRequest{Force: true})
			if err != nil || f.left != 1 || len(f.marked) != 0 {
				t.Errorf("expected one leave without a mark, found %v, left %d times, marked %d times", err, f.left, len(f.marked))
			}
		})
	}
}

// Replica a leaves a region in which b remains. The fixture counts in f.left how often the replica has left.
func TestLeaveRetrySucceedsAfterLostResponse(t *testing.T) {
	f := newFixture(t)
	f.commit(&state.AdmitReplica{Replica: replicaOf("us-west", "b", "west-1")})
	f.server.Raft = fixedVoters{f.node, []string{"b"}}
	f.rewire()
	lost := fmt.Errorf("the region did not take the command in time: %w", context.DeadlineExceeded)
	// The first command is committed, but its caller gets a timeout.
	f.server.Proposer = &hookedProposer{f, func() (err error) {
		err, lost = lost, nil
		return err
	}}
	if _, err := f.server.Leave(f.localContext(), &pb.LeaveRequest{Name: "a"}); err == nil || f.left != 0 {
		t.Fatalf("expected the answer to be lost, found %v, left %d times", err, f.left)
	}
	r, err := f.server.Leave(f.localContext(), &pb.LeaveRequest{Name: "a"})
	must.OK(t, err)
	if f.left != 1 || len(f.marked) != 1 {
		t.Errorf("the replica left %d times and was marked as departed %d times, want once each", f.left, len(f.marked))
	}
	if got := strings.Join(r.GetVoters(), " "); got != "b" {
		t.Errorf("remaining voters: got %q, want b", got)
	}
}

// A newly admitted replica may not have received its own record yet. That must not be mistaken for having left.
func TestLeaveDistinguishesMissingRecordFromRemoval(t *testing.T) {
	f := newFixture(t)
	f.commit(&state.AdmitReplica{Replica: replicaOf("us-west", "b", "west-1")})
	f.commit(&state.RemoveReplica{Name: "a"}) // the state now lacks this replica, which never asked to leave
	for _, request := range []*pb.LeaveRequest{{}, {Name: "a", Force: true}} {
		_, err := f.server.Leave(f.localContext(), request)
		expectRefusal(t, err, codes.NotFound, "NOT_FOUND")
	}
	if f.left != 0 || len(f.marked) != 0 {
		t.Errorf("expected no call of Left or MarkLeft, found %d and %d", f.left, len(f.marked))
	}
}
