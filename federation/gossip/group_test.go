package gossip

import (
	"maps"
	"strconv"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
)

// newClusteredNetwork has the region eu with one cluster, and us with the clusters us-0 (r0 to r2) and us-1 (r3 to r5).
func newClusteredNetwork(seed uint64) *simNetwork {
	sim := newSimNetwork(seed, []string{"eu", "us"}, 6)
	var records []catalog.Replica
	for _, n := range sim.names() {
		cluster := "eu"
		if n.Region == "us" {
			i, _ := strconv.Atoi(n.Name[1:]) // the names are r0 to r5
			cluster = "us-" + strconv.Itoa(i/3)
		}
		records = append(records, catalog.Replica{Region: n.Region, Name: n.Name, Cluster: cluster})
	}
	for _, o := range sim.observers {
		o.setClusters(0, records)
	}
	return sim
}

func (sim *simNetwork) expectSilentClusters(t *testing.T, when string, want map[string]string) {
	t.Helper()
	for _, n := range sim.names() {
		if got := sim.observers[n].verdicts().Clusters; !maps.Equal(got, want) {
			t.Fatalf("%s, %s finds the clusters %v silent, want %v", when, n, got, want)
		}
	}
}

func TestSilentClustersFollowTheLossAndReturnOfACluster(t *testing.T) {
	sim := newClusteredNetwork(anySeed)
	sim.run(t, 5*time.Second)
	sim.down[NodeName{"us", "r3"}], sim.down[NodeName{"us", "r4"}] = true, true
	for range 100 {
		sim.run(t, 100*time.Millisecond)
		sim.expectSilentClusters(t, "while one replica of us-1 runs", nil)
	}
	sim.down[NodeName{"us", "r5"}] = true
	sim.run(t, 3500*time.Millisecond)
	sim.expectSilentClusters(t, "3.5 s after its last replica stopped", map[string]string{"us-1": "us"})

	sim.down[NodeName{"us", "r4"}] = false
	sim.run(t, 6*time.Second)
	sim.expectSilentClusters(t, "6 s after one replica returned", nil)
}

func TestSilentClustersIgnorePacketLoss(t *testing.T) {
	sim := newClusteredNetwork(anySeed)
	sim.loss = 0.2
	for range 600 {
		sim.run(t, 200*time.Millisecond)
		sim.expectSilentClusters(t, "with 20 % loss", nil)
	}
}

// A replica that has moved is listed twice for a while: with its record, and with only its new addresses.
func TestReplicaWithoutAClusterAddsNone(t *testing.T) {
	sim := newSimNetwork(anySeed, []string{"eu", "us"}, 1)
	o := sim.observers[NodeName{"eu", "r0"}]
	o.setClusters(0, []catalog.Replica{
		{Region: "eu", Name: "r0", Cluster: "eu"}, {Region: "us", Name: "r0", Cluster: "us"}, {Region: "us", Name: "r0"},
	})
	sim.run(t, time.Second)
	if len(o.clusters) != 0 {
		t.Errorf("got the clusters %v, want none, because each region has one", o.clusters)
	}
}
