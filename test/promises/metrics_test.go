package promises

import (
	"testing"

	"github.com/federator/federator/test/support/manual"
)

// The manual has every metric of the program and no other: go test ./docs sees to it.
func TestMetricsStay(t *testing.T) {
	var present []string
	for name, m := range manual.Metrics(t, "../../docs/reference/metrics.md") {
		present = append(present, name+": "+m.Type)
		for _, label := range m.Labels {
			present = append(present, name+"{"+label+"}")
		}
	}
	List{
		Path:   "released/metrics.txt",
		Remedy: "keep the metric, its type and its labels, and count the new one beside it; dashboards and alerts of users ask for it",
	}.Keep(t, present)
}
