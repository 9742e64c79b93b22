package replica

import (
	"testing"
	"time"
)

// Heartbeats work without memberlist, so the invariants would not notice if its streams left the virtual network.
func TestSimulatedReplicasJoinTheGossip(t *testing.T) {
	simulate(t, []int{1, 1}, func(f *simFederation) {
		f.wait(5 * time.Second)
		for _, n := range f.running() {
			if members := n.gossip.Members(); len(members) != 1 || !members[0].Gossiping {
				f.t.Errorf("%s has the members %+v", n, members)
			}
		}
	})
}
