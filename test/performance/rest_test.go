//go:build e2e

package performance

import (
	"testing"
	"time"

	"github.com/federator/federator/test/performance/result"
	"github.com/federator/federator/test/support/fleet"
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

// TestPerformanceRegionAtRest measures a region of three idle replicas.
//
// The three replicas have no services, and exchange heartbeats with each other and with a second region of one replica. They are
// measured for one minute.
func TestPerformanceRegionAtRest(t *testing.T) {
	result.Require(t)
	f := threeAndOne(t)
	time.Sleep(result.Size(15*time.Second, 0)) // the work that follows a join
	runs := func() (sum int64) {
		for _, r := range f.Replicas("west") {
			_, count := scheduled(t, r.PID())
			sum += count
		}
		return sum
	}
	began, before := time.Now(), runs()
	result.Record(t, result.Row{
		Table: "idle", What: "Share of one core that the three replicas of a region use together", Unit: result.Percent,
		Value: shareOfCore(t, f.Replicas("west"), result.Size(time.Minute, 500*time.Millisecond)), Max: 3,
	})
	result.Record(t, result.Row{
		Table: "idle", What: "Times in a second that one of them is scheduled", Max: 100,
		Value: float64(runs()-before) / time.Since(began).Seconds() / float64(len(f.Replicas("west"))),
	})
	for _, r := range f.Replicas("west") {
		(&Agent{Replica: r, Fleet: f}).ProfileCPU("rest-"+r.Name, 30*time.Second)()
	}
}

// TestPerformanceReplicaAtRest measures a replica among three regions of one.
//
// It has no services. Its figures are averages of the three over two minutes, and the memory is RssAnon.
func TestPerformanceReplicaAtRest(t *testing.T) {
	result.Require(t)
	regions := []string{"west", "east", "north"}
	f := NewFleet(t)
	f.Grow(1, regions...)
	var replicas []*fleet.Replica
	for _, region := range regions {
		replicas = append(replicas, f.Replicas(region)...)
	}
	time.Sleep(result.Size(15*time.Second, 0)) // the work that follows a join

	// Two minutes include one of Go's periodic collections. Memory rises and falls between those, so it is averaged too.
	const samples = 24
	var share, private float64
	for range samples {
		share += shareOfCore(t, replicas, result.Size(5*time.Second, 20*time.Millisecond))
		for _, r := range replicas {
			private += PrivateMemory(t, r.PID())
		}
	}
	readings := float64(samples * len(replicas))
	result.Record(t, result.Row{
		Table: "idle", What: "Share of one core for a replica among three regions of one", Unit: result.Percent, Value: share / readings, Max: 1,
	})
	result.Record(t, result.Row{Table: "idle", What: "Its private memory", Unit: result.Bytes, Value: private / readings, Max: 24 << 20})
	(&Agent{Replica: replicas[0], Fleet: f}).ProfileCPU("rest", 30*time.Second)()
}
