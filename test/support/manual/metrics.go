package manual

import (
	"cmp"
	"regexp"
	"strings"
	"testing"
)

// Metric is an entry in the reference of metrics.
type Metric struct {
	Type   string
	Labels []string
}

var metricItem = regexp.MustCompile("(?m)^- `(federator_[a-z0-9_]+)(?:{(.*?)})?`(?: \\(([a-z]+)\\))?: ")

// Metrics returns the metrics that the reference at path lists, by their names.
func Metrics(t testing.TB, path string) map[string]Metric {
	t.Helper()
	metrics := map[string]Metric{}
	for _, m := range metricItem.FindAllStringSubmatch(Page(t, path), -1) {
		metrics[m[1]] = Metric{
			Type:   cmp.Or(m[3], ImpliedType(m[1])),
			Labels: strings.Fields(strings.ReplaceAll(m[2], ",", "")),
		}
	}
	return metrics
}

// ImpliedType returns the type of a metric for which the reference names none.
func ImpliedType(name string) string {
	if strings.HasSuffix(name, "_total") {
		return "counter"
	}
	return "gauge"
}
