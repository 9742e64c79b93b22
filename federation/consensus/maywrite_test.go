package consensus

import (
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/peering/membership"
)

func TestMayWriteGivesWayOnlyToAReplicaOfTheSameCluster(t *testing.T) {
	near, far := catalog.Replica{Name: "near", Cluster: "one"}, catalog.Replica{Name: "far", Cluster: "two"}
	for name, c := range map[string]struct {
		leader     catalog.Replica
		lost, want bool
	}{
		"current":                                    {leader: near, want: true},
		"left behind by a leader in its cluster":     {leader: near, lost: true, want: false},
		"left behind by a leader in another cluster": {leader: far, lost: true, want: true},
	} {
		r := &Region{members: &membership.Members{Self: catalog.Replica{Name: "self", Cluster: "one"}}, lost: c.lost}
		r.noteAnswer(far, &pb.AnnounceResponse{Leader: c.leader.RaftID()}, time.Now(), []catalog.Replica{near, far})
		if got := r.MayWrite(); got != c.want {
			t.Errorf("%s: may write: %t, want %t", name, got, c.want)
		}
	}
}
