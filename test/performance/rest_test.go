//go:build e2e

package performance

import (
	"testing"
	"time"

	"github.com/federator/federator/internal/test/fleet"
	"github.com/federator/federator/test/performance/result"
)

// threeAndOne starts the region west with three voters, and the region east with one replica.
func threeAndOne(t *testing.T) *fleet.Fleet {
	f := NewFleet(t)
	f.Grow(1, "west", "east")
	first := f.Replicas("west")[0]
	f.Join(first, "west", "west-1")
	f.Join(first, "west", "west-2")
	f.Voters("west")
	return f
}

func TestPerformanceRegionAtRest(t *testing.T) {
	result.Require(t)
	f := threeAndOne(t)
	time.Sleep(result.Size(15*time.Second, 0)) // the work that follows a join
	result.Record(t, result.Row{
		Table: "idle", What: "Share of one core that the three replicas of a region use together", Unit: result.Percent,
		Value: shareOfCore(t, f.Replicas("west"), result.Size(time.Minute, 500*time.Millisecond)), Max: 3,
	})
	for _, r := range f.Replicas("west") {
		(&Agent{Replica: r, Fleet: f}).ProfileCPU("rest-"+r.Name, 30*time.Second)()
	}
}
