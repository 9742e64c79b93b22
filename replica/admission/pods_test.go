package admission

import (
	"slices"
	"testing"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/state"
)

// votersOf returns the sorted names of a cluster's replicas that are Raft voters. A Raft ID consists of the name and the disk ID.
func TestVotersAreNamedByTheirCluster(t *testing.T) {
	replicas := []*catalog.Replica{
		{Name: "c", DiskID: "3", Cluster: "one"}, {Name: "a", DiskID: "1", Cluster: "one"},
		{Name: "b", DiskID: "2", Cluster: "two"}, {Name: "d", DiskID: "4", Cluster: "three"},
	}
	c, a, b := replicas[0], replicas[1], replicas[2]
	servers := []state.Server{
		{ID: c.RaftID(), Voter: true},
		{ID: a.RaftID(), Voter: true},
		{ID: b.RaftID(), Voter: false},
		{ID: "d.another-disk", Voter: true}, // not the registered replica d, whose disk ID is 4
	}
	for cluster, want := range map[string][]string{"one": {"a", "c"}, "two": nil, "three": nil, "four": nil} {
		if got := votersOf(servers, replicas, cluster); !slices.Equal(got, want) {
			t.Errorf("%s: expected %v, found %v", cluster, want, got)
		}
	}
}
