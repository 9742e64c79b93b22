package publisher

import (
	"slices"
	"testing"

	"github.com/federator/federator/catalog"
)

func replicasOf(cluster string, names ...string) []catalog.Replica {
	var out []catalog.Replica
	for _, n := range names {
		out = append(out, catalog.Replica{Name: n, Cluster: cluster})
	}
	return out
}

// The replica that holds a cluster's lease reports its health, here b with tenure 512. If it dies while there is no Raft leader to
// move the lease, the cluster's first live replica by name takes over. That replica adds its position among the names to the tenure, 1
// for a and 3 for c, so that two simultaneous takeovers never have the same tenure.
func TestOwnership(t *testing.T) {
	lease := catalog.Cluster{Name: "w1", HealthOwner: "b", HealthTenure: 512}
	replicas := append(replicasOf("w1", "c", "a", "b"), replicasOf("w2", "0")...)
	for _, c := range []struct {
		name   string
		alive  []string
		leader bool
		want   ownership
	}{
		{
			name:   "the living holder owns",
			alive:  []string{"a", "b", "c"},
			leader: true,
			want:   ownership{owner: "b", tenure: 512},
		},
		{
			name:   "a dead holder keeps it while a leader can move the lease",
			alive:  []string{"a", "c"},
			leader: true,
			want:   ownership{owner: "b", tenure: 512},
		},
		{
			name:  "a living holder keeps it without a leader",
			alive: []string{"b"},
			want:  ownership{owner: "b", tenure: 512},
		},
		{
			name:  "without a leader the first living name takes over",
			alive: []string{"a", "c"},
			want:  ownership{owner: "a", tenure: 513},
		},
		{
			name:  "a later name takes over with a higher tenure",
			alive: []string{"c"},
			want:  ownership{owner: "c", tenure: 515},
		},
		{
			name:  "a replica of another cluster never takes over",
			alive: []string{"0"},
			want:  ownership{owner: "b", tenure: 512},
		},
	} {
		alive := func(name string) bool { return slices.Contains(c.alive, name) }
		if got := currentOwner(lease, replicas, alive, c.leader); got != c.want {
			t.Errorf("%s: expected %v, found %v", c.name, c.want, got)
		}
	}
}

// A live holder keeps the lease, and otherwise the first live replica by name gets it. "0" is in another cluster, and "gone" in
// none.
func TestSuccessor(t *testing.T) {
	replicas := append(replicasOf("w1", "c", "a", "b"), replicasOf("w2", "0")...)
	for _, c := range []struct {
		holder string
		alive  []string
		want   string
	}{
		{holder: "b", alive: []string{"a", "b", "c"}, want: "b"},
		{holder: "b", alive: []string{"a", "c"}, want: "a"},
		{holder: "", alive: []string{"c"}, want: "c"},
		{holder: "gone", alive: []string{"gone"}, want: ""},
		{holder: "b", alive: []string{"0"}, want: ""},
	} {
		alive := func(name string) bool { return slices.Contains(c.alive, name) }
		if got := Successor(catalog.Cluster{Name: "w1", HealthOwner: c.holder}, replicas, alive); got != c.want {
			t.Errorf("holder %q, alive %q: expected %q, found %q", c.holder, c.alive, c.want, got)
		}
	}
}

func TestNeedsLease(t *testing.T) {
	lease := &catalog.Cluster{HealthOwner: "a", HealthTenure: 2 * tenureStep}
	for name, c := range map[string]struct {
		next   string
		newest uint64
		want   bool
	}{
		"the holder reports":             {"a", 2 * tenureStep, false},
		"the holder is gone":             {"b", 2 * tenureStep, true},
		"no replica is left":             {"", 2*tenureStep + 1, false},
		"a takeover outranks the holder": {"a", 2*tenureStep + 3, true},
		"a takeover of the lease before": {"a", tenureStep + 3, false},
	} {
		if got := needsLease(lease, c.next, c.newest); got != c.want {
			t.Errorf("%s: got %t, want %t", name, got, c.want)
		}
	}
}
