package gossip

import (
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/federator/federator/catalog"
)

// Replicas of several regions receive the same deltas in any order, some lost,
// some twice, over the wire format; then each compares digests with the next one
// until nothing changes, as push/pull does.
func TestDeltasConvergeDespiteReorderingLossAndDuplicates(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		views := make([]overlay, rapid.IntRange(2, 6).Draw(t, "replicas"))
		deltas := rapid.SliceOfN(rapid.Custom(drawHealthDelta), 1, 40).Draw(t, "flips")
		for seq, d := range deltas {
			d.Changes[0].Version.Seq = uint64(seq + 1) // the replica that emits changes never reuses a sequence number
		}
		var reference overlay
		for _, d := range deltas {
			reference.apply(d)
			views[0].apply(d) // views[0] belongs to the emitting replica, which misses nothing
		}
		for i := 1; i < len(views); i++ {
			for _, k := range rapid.SliceOfN(rapid.IntRange(0, len(deltas)-1), 0, 2*len(deltas)).Draw(t, "received") {
				receiveOverTheWire(t, &views[i], deltas[k])
			}
		}
		antiEntropy(t, views)
		for i := range views {
			if got, want := views[i].pending(testCluster), reference.pending(testCluster); !slices.Equal(got, want) {
				t.Fatalf("replica %d holds %v, want %v", i, got, want)
			}
		}
	})
}

func drawHealthDelta(t *rapid.T) catalog.HealthDelta {
	d := healthDelta(rapid.SampledFrom([]string{"e1", "e2", "e3", "e4"}).Draw(t, "endpoint"), 0)
	d.Changes[0].Health = catalog.Health(rapid.IntRange(0, int(catalog.Draining)).Draw(t, "health"))
	return d
}

func receiveOverTheWire(t *rapid.T, view *overlay, d catalog.HealthDelta) {
	messages, _ := encodeDelta(d, maxPacketMessage)
	for _, m := range messages {
		got, err := decodeDelta(m)
		if err != nil {
			t.Fatal(err)
		}
		view.apply(got)
	}
}

// antiEntropy makes neighbours in a ring exchange their changes if their digests differ.
func antiEntropy(t *rapid.T, views []overlay) {
	for range views {
		for i := range views {
			peer := &views[(i+1)%len(views)]
			for _, pair := range [][2]*overlay{{&views[i], peer}, {peer, &views[i]}} {
				local, remote := pair[0], pair[1]
				if differs(local.digest()[0], remote.digest()[0]) {
					receiveOverTheWire(t, local, catalog.HealthDelta{Cluster: testCluster, Changes: remote.pending(testCluster)})
				}
			}
		}
	}
}
