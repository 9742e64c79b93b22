package podrecovery

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/federator/federator/internal/api/pb"
)

// region returns the answers of the pods b0, b1 and b2 of cluster b. The voters are a0, a1, a2, b0 and b1, of which the
// given ones in cluster a still answer. b1 has newer data than b0, and the standby b2 has the newest.
func region(leader string, answering ...string) (pods []*replica) {
	record := func(name string) *pb.Replica {
		return &pb.Replica{Name: name, Region: "west", Cluster: name[:1], DiskId: "disk-" + name}
	}
	for i, self := range []string{"b0", "b1", "b2"} {
		r := &replica{pod: self, status: &pb.StatusResponse{
			Self: record(self),
			Raft: &pb.RaftStatus{Leader: leader, Voters: []string{"a0", "a1", "a2", "b0", "b1"}, AppliedIndex: uint64(10 + i)},
		}}
		for _, name := range []string{"a0", "a1", "a2", "b0", "b1", "b2"} {
			m := &pb.Member{Replica: record(name), Self: name == self, State: "dead"}
			if name[0] == 'b' || slices.Contains(answering, name) {
				m.State = "alive"
			}
			r.members = append(r.members, m)
		}
		pods = append(pods, r)
	}
	return pods
}

func TestPlan(t *testing.T) {
	interrupted := region("")
	interrupted[1].status.Raft.Leader = "b1"
	interrupted[1].members = interrupted[1].members[4:5]
	for name, tc := range map[string]struct {
		pods      []*replica
		survivor  string
		discarded []string
		abandoned []string
		err       string
	}{
		"the voter with the newest data survives": {pods: region(""), survivor: "b1", discarded: []string{"b0", "b2"}, abandoned: []string{"a"}},
		"the region has a leader":                 {pods: region("a0", "a0")},
		"a quorum answers":                        {pods: region("", "a0"), err: "3 of its 5 voters answer"},
		"only a standby answers":                  {pods: region("")[2:], err: "no voter answers"},
		"a recovery was interrupted":              {pods: interrupted, discarded: []string{"b0", "b2"}},
	} {
		t.Run(name, func(t *testing.T) {
			p, err := plan(tc.pods)
			if (err == nil) != (tc.err == "") || err != nil && !strings.Contains(err.Error(), tc.err) {
				t.Fatalf("got the error %v, want %q", err, tc.err)
			}
			survivor := ""
			if p.survivor != nil {
				survivor = p.survivor.pod
			}
			var discarded []string
			for _, r := range p.discarded {
				discarded = append(discarded, r.pod)
			}
			if survivor != tc.survivor || !slices.Equal(discarded, tc.discarded) || !slices.Equal(p.Abandoned, tc.abandoned) {
				t.Errorf("got the survivor %q, the discarded pods %v and the abandoned clusters %v", survivor, discarded, p.Abandoned)
			}
			if changes := survivor != "" || len(discarded) > 0; changes != (len(p.Steps()) > 0) {
				t.Errorf("got the steps %q", p.Steps())
			}
		})
	}
}

// A command that asks for its result must not start a second recovery, and a new command must not get an old result.
func TestSubmitStoresEachRequestOnce(t *testing.T) {
	dir := t.TempDir()
	isDone := func(id string) bool {
		text, err := Submit(dir, `{"id": "`+id+`", "action": "survive"}`)
		var state Request
		if err != nil || json.Unmarshal(text, &state) != nil {
			t.Fatalf("got %q, %v", text, err)
		}
		return state.Done
	}
	if isDone("first") {
		t.Error("a new request is done")
	}
	if err := (&Request{ID: "first", Action: Survive, Done: true}).Store(dir); err != nil {
		t.Fatal(err)
	}
	if !isDone("first") || isDone("second") {
		t.Error("want the first request to be done, and the second to be pending")
	}
	if _, err := Submit(dir, `{"id": "third", "action": "erase"}`); err == nil {
		t.Error("an unknown action was accepted")
	}
}
