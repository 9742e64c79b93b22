package performance

import (
	"testing"
	"time"

	"github.com/federator/federator/test/performance/result"
)

func TestPerformanceMemory(t *testing.T) {
	result.Require(t)
	endpoints := result.Size(200_000, 1000)
	a := StartAgent(t, WithEndpoints(endpoints))
	wait := a.ProfileCPU("memory", 10*time.Second)
	for i := range 3 {
		a.Services.Edit(i)
		a.Fleet.Serve(region, a.Services.File())
		a.AwaitService(i)
	}
	resident, peak := Memory(t, a.PID())
	wait()
	a.ProfileHeap("memory")
	what := "resident memory of the owner of " + result.Thousands(endpoints) + " endpoints"
	result.Record(t, result.Row{Table: "memory", What: what + ", after three edits", Unit: result.Bytes, Value: resident, Max: 300 << 20})
	result.Record(t, result.Row{Table: "memory", What: what + ", peak", Unit: result.Bytes, Value: peak})
}
