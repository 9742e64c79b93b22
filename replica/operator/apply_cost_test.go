package operator

import (
	"fmt"
	"math"
	"runtime"
	"testing"

	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/requests"
)

// Applying one service must not copy the cluster's other services. The test compares allocations, which are steadier than time.
func TestApplyCostIsIndependentOfOtherServices(t *testing.T) {
	f := newFixture(t)
	f.apply(checkoutDocument)
	request := requests.Services(checkoutDocument)
	request.DryRun = true
	allocated := func() uint64 {
		least := uint64(math.MaxUint64) // other goroutines can only add to a sample
		for range 20 {
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			_, err := f.applyOne(request)
			runtime.ReadMemStats(&after)
			must.OK(f.t, err)
			least = min(least, after.TotalAlloc-before.TotalAlloc)
		}
		return least
	}
	alone := allocated()
	others := &state.PutSets{Cluster: "west-1", Source: "api"}
	for i := range 500 {
		others.Upserts = append(others.Upserts, endpointSet("west-1", "api", fmt.Sprint("s", i), "10.1.0.1"))
	}
	f.commit(others)
	if among := allocated(); among > 2*alone {
		t.Errorf("applying one service allocates %d bytes among 500 others, and %d alone; expected at most twice as much", among, alone)
	}
}
