package replica

import (
	"slices"
	"testing"
	"time"

	"github.com/federator/federator/federation/ca/rotation"
	"github.com/federator/federator/federation/ca/rotator"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/test/support/must"
)

// Heartbeats are nearly all that idle regions send each other. In particular, they do not send their unchanged rotation reports, and
// the authority region still has them all: a rotation that begins later does not wait for one.
func TestRegionsAtRest(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testbed) {
		f := &sizedFederation{simFederation: &simFederation{t: t, dir: t.TempDir(), began: time.Now()}}
		t.delay = ringDelay(3)
		t.network.Observe(f.countPacket)
		defer f.close()
		f.create(slices.Repeat([]simLayout{{Replicas: 1, Clusters: 1}}, 3))
		time.Sleep(10 * time.Second)
		const limit = 2560
		if sent := f.costOf(func() { time.Sleep(15 * time.Second) }).bytesPerSecond; sent > limit {
			t.Errorf("a replica sends %.0f bytes a second to other regions, expected at most %d", sent, limit)
		}

		authority := f.regions[0].leader()
		must.Get(authority.rotator.Change(t.Context(), &pb.ChangeCARequest{Action: "rotate", Level: "root"}, "tester", "test"))
		for range 20 {
			time.Sleep(rotator.Tick)
			for _, w := range authority.rotator.Status().GetProgress().GetWaits() {
				if w.GetWhy() == string(rotation.Unheard) {
					t.Fatalf("the authority has lost a report: %s", w.GetText())
				}
			}
		}
	})
}
