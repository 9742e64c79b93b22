//go:build unix

package dns

import (
	"runtime"
	"syscall"
	"testing"
	"time"

	"github.com/federator/federator/test/performance/result"
)

// changeCost is the cost of one health change, including its share of the garbage collection.
type changeCost struct{ seconds, allocations, bytes float64 }

func measureHealthChanges(t *testing.T, services, changes int) changeCost {
	cpuTime := func() time.Duration {
		var usage syscall.Rusage
		if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
			t.Fatal(err)
		}
		return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
	}
	z := newScaleFixture(t, catalogSize{clusters: 1, services: services})
	z.queryAll()
	runtime.GC()
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	start := cpuTime()
	for range changes {
		z.changeHealth()
	}
	spent, n := cpuTime()-start, float64(changes)
	runtime.ReadMemStats(&after)
	return changeCost{spent.Seconds() / n, float64(after.Mallocs-before.Mallocs) / n, float64(after.TotalAlloc-before.TotalAlloc) / n}
}

// One health change may cost at most 1.2 times as much among 100,000 services as among 1,000.
//
// The cost of one health change is measured in one process with a catalog and a DNS server, without a network. Endpoints fail and
// recover in turns. Each change includes the gossiped update, the delta that confirms it, the new answers, two queries, and
// garbage collection. The allocations do not grow with the catalog, but the collector takes longer to mark a larger heap.
func TestPerformanceHealthChange(t *testing.T) {
	result.Require(t)
	changes := result.Size(200_000, 1000) // enough for several garbage collections of the large heap
	small := measureHealthChanges(t, result.Size(1000, 10), changes)
	large := measureHealthChanges(t, result.Size(100_000, 1000), changes)
	record := func(what string, unit result.Unit, value, baseline float64) {
		result.Record(t, result.Row{
			Table: "changes", What: what + " for one health change among 100,000 services", Unit: unit,
			Value: value, Baseline: baseline, BaselineName: "1,000 services", MaxRatio: 1.2,
		})
	}
	record("CPU", result.Seconds, large.seconds, small.seconds)
	record("Allocations", result.Count, large.allocations, small.allocations)
	record("Allocated memory", result.Bytes, large.bytes, small.bytes)
}
