package envoystats_test

import (
	"testing"
	"time"

	"github.com/federator/federator/dataplane/acceptqueue"
	"github.com/federator/federator/test/support/xdsserver"
)

func TestReadRecognizesAnOverload(t *testing.T) {
	r, _ := newReader(t)
	for _, c := range []struct {
		name string
		cpu  acceptqueue.CPU
		// A single turn of the event loop has accepted one connection, and a full one two.
		singleTurns, fullTurns uint64
		wantOverloaded         bool
	}{
		{name: "a standing queue", cpu: 2000, singleTurns: 10, fullTurns: 2000, wantOverloaded: true},
		{name: "busy, but keeping up", cpu: 2000, singleTurns: 3000, fullTurns: 2000},
		{name: "a burst that fits into the queue", cpu: 2000, fullTurns: 200},
		{name: "the same burst at a small Envoy", cpu: 100, fullTurns: 200, wantOverloaded: true},
		{name: "idle", cpu: 100},
	} {
		t.Run(c.name, func(t *testing.T) {
			bounds := []float64{acceptqueue.FullBound, acceptqueue.PerTurn + 1}
			accepts := xdsserver.Histogram(acceptqueue.ReportedName(c.cpu), bounds, []uint64{c.singleTurns, c.fullTurns, 0})
			if report := read(r, time.Now(), accepts); report.Overloaded != c.wantOverloaded || report.Ignored > 0 {
				t.Errorf("expected Overloaded to be %t and nothing to be ignored, found %+v", c.wantOverloaded, report)
			}
		})
	}
}
