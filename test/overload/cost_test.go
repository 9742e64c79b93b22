//go:build e2e

package overload

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/federator/federator/test/support/must"
)

// cpuTime returns the nanoseconds for which both Envoys have run. That includes the capture rules for the packets that they send.
func (s sidecars) cpuTime() (sum int64) {
	for _, e := range s.envoys {
		for _, thread := range must.Get(filepath.Glob(fmt.Sprintf("/proc/%d/task/*/schedstat", e.pid))) {
			var ran int64
			must.Get(fmt.Sscan(string(must.Get(os.ReadFile(thread))), &ran))
			sum += ran
		}
	}
	return sum
}

func (s sidecars) measure(b *testing.B, call func()) {
	before := s.cpuTime()
	for b.Loop() {
		call()
	}
	b.ReportMetric(float64(s.cpuTime()-before)/1000/float64(b.N), "sidecar-µs/op")
}

func BenchmarkConnectionThroughSidecars(b *testing.B) {
	s := startSidecars(b, "tcp")
	call := get(s.client, s.address)
	s.measure(b, func() { must.Get(call(b.Context())) })
}

func BenchmarkRequestThroughSidecars(b *testing.B) {
	s := startSidecars(b, "http")
	call := onOneConnection(b, s.client, s.address)
	s.measure(b, func() { must.Get(call(b.Context())) })
}
