package admission

import (
	"slices"
	"testing"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/federation/state"
)

// votersOf returns the sorted names of a cluster's replicas that are Raft voters. A Raft ID consists of the name and the disk ID.
func TestVotersAreNamedByTheirCluster(t *testing.T) {
	replicas := []*catalog.Replica{
		{Name: "c", DiskID: "3", Cluster: "one"}, {Name: "a", DiskID: "1", Cluster: "one"},
		{Name: "b", DiskID: "2", Cluster: "two"}, {Name: "d", DiskID: "4", Cluster: "three"},
	}
	server := func(i int, voter bool) state.Server { return state.Server{ID: replicas[i].RaftID(), Voter: voter} }
	// c and a vote, and b is a standby. The voter named d has another disk ID, so it is not the registered replica d.
	servers := []state.Server{server(0, true), server(1, true), server(2, false), {ID: "d.another-disk", Voter: true}}
	for cluster, want := range map[string][]string{"one": {"a", "c"}, "two": nil, "three": nil, "four": nil} {
		if got := votersOf(servers, replicas, cluster); !slices.Equal(got, want) {
			t.Errorf("%s: expected %v, found %v", cluster, want, got)
		}
	}
}
