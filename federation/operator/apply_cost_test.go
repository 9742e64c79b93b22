package operator

import (
	"fmt"
	"runtime"
	"testing"

	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/peering/pb"
)

func TestApplyingOneServiceLooksAtNoOther(t *testing.T) {
	w := newWorld(t)
	w.apply(document)
	allocated := func() uint64 {
		least := ^uint64(0) // other goroutines can only add to a sample
		for range 20 {
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			_, err := w.server.ApplyServices(w.as(), &pb.ApplyServicesRequest{Document: []byte(document), DryRun: true})
			runtime.ReadMemStats(&after)
			w.must(err)
			least = min(least, after.TotalAlloc-before.TotalAlloc)
		}
		return least
	}
	alone := allocated()
	others := &state.PutSets{Cluster: "west-1", Source: "api"}
	for i := range 500 {
		others.Upserts = append(others.Upserts, set("west-1", "api", fmt.Sprint("s", i), "10.1.0.1"))
	}
	w.do(others)
	if among := allocated(); among > 2*alone {
		t.Errorf("applying one service allocates %d bytes among 500 others, and %d alone", among, alone)
	}
}
