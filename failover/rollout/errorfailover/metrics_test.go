package errorfailover

import (
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/federator/federator/test/support/must"
)

func TestTheMetricHasOnlyTheBreakersOfItsRegion(t *testing.T) {
	simulate(t, 1, defaults, func(w *world) {
		w.loadEverywhere(50)
		w.failIn("west")
		w.until(10*time.Second, "west", open)
		for region, want := range map[string]string{"west": "west n/shop open", "east": ""} {
			registry := prometheus.NewPedanticRegistry()
			registry.MustRegister(NewCollector(w.catalog, region))
			families, err := registry.Gather()
			must.OK(w.t, err)
			var labels []string
			for _, family := range families {
				for _, m := range family.GetMetric() {
					for _, label := range m.GetLabel() {
						labels = append(labels, label.GetValue())
					}
				}
			}
			if got := strings.Join(labels, " "); got != want {
				w.t.Errorf("in %s: expected %q, found %q", region, want, got)
			}
		}
	})
}
