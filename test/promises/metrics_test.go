package promises

import (
	"os"
	"regexp"
	"testing"
)

var (
	// row is one of a metric in the manual: its name, type and labels.
	row   = regexp.MustCompile("(?m)^\\| `(federator_[a-z0-9_]+)` \\| ([a-z]+) \\| ([^|]*)\\|")
	label = regexp.MustCompile("`([a-z_]+)`")
)

// The manual has every metric of the program and no other: go test ./docs sees to it.
func TestMetricsStay(t *testing.T) {
	manual, err := os.ReadFile("../../docs/reference/metrics.md")
	if err != nil {
		t.Fatal(err)
	}
	var present []string
	for _, m := range row.FindAllStringSubmatch(string(manual), -1) {
		present = append(present, m[1]+": "+m[2])
		for _, l := range label.FindAllStringSubmatch(m[3], -1) {
			present = append(present, m[1]+"{"+l[1]+"}")
		}
	}
	List{
		Path:   "released/metrics.txt",
		Remedy: "keep the metric, its type and its labels, and count the new one beside it; dashboards and alerts of users ask for it",
	}.Keep(t, present)
}
