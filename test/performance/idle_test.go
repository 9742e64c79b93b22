//go:build e2e

package performance

import (
	"fmt"
	"testing"
	"time"

	"github.com/federator/federator/test/performance/result"
)

// TestPerformanceIdle compares the CPU time of an idle agent with and without a large catalog.
//
// Both agents run during the same two minutes, which include one of Go's periodic garbage collections. The CPU time comes from
// the kernel's scheduler statistics. About half of it is the Go runtime waking up for timers. Health checks, clients and other
// replicas add to this figure. So does a Prometheus: while it scrapes a replica, that runs its checks every 10 to 15 seconds, on
// itself and on the other replicas of its region.
func TestPerformanceIdle(t *testing.T) {
	result.Require(t)
	policies := result.Size(2000, 20)
	large, empty := StartAgent(t, WithEndpoints(largeEndpoints())), StartAgent(t, WithEndpoints(0))
	for i := range policies {
		large.applyPolicy(i)
	}
	large.AwaitIdle(result.Size(3*time.Second, 100*time.Millisecond))

	// An idle Go program collects garbage every two minutes, at a cost that grows with its heap.
	// A shorter window, or a median of several, would leave that out.
	window := result.Size(2*time.Minute, 500*time.Millisecond)
	began, largeBefore, emptyBefore := time.Now(), large.CPUTime(), empty.CPUTime()
	time.Sleep(window)
	largeUsed, emptyUsed, elapsed := large.CPUTime()-largeBefore, empty.CPUTime()-emptyBefore, time.Since(began)
	result.Record(t, result.Row{
		Table: "idle", What: fmt.Sprintf("Share of one core with %s endpoints and %s policies", result.Thousands(largeEndpoints()), result.Thousands(policies)),
		Unit: result.Percent, Value: 100 * largeUsed.Seconds() / elapsed.Seconds(), Max: 1,
		Baseline: 100 * emptyUsed.Seconds() / elapsed.Seconds(), BaselineName: "none", MaxRatio: 1.2,
	})
	large.ProfileCPU("idle", 30*time.Second)()
	large.AwaitService(large.Services.Count - 1)
}
