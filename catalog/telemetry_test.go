package catalog

import (
	"fmt"
	"strings"
	"testing"

	"github.com/federator/federator/catalog/policy/traffic"
)

// A telemetry policy for the whole namespace shop sends traces to monitoring/otel. Each step replaces the region's records, and checks
// whether shop/checkout has the telemetry settings, and which problem the policy's status reports.
func TestNamespaceTelemetryFollowsServicesAndCollector(t *testing.T) {
	c, collector := New("west", "west"), ServiceName{"monitoring", "otel"}
	spec := traffic.Telemetry{
		TelemetrySettings: traffic.TelemetrySettings{
			Tracing: &traffic.Tracing{Collector: traffic.Collector{Service: "otel.monitoring:80"}},
		},
	}
	policy := jsonRecord(traffic.TelemetryPolicy.StoredAs(), "shop/all", spec)
	deleted := jsonRecord(traffic.TelemetryPolicy.StoredAs(), "shop/all", spec)
	deleted.Object.Version.Generation = 2
	deleted.Object.Version.HLC = 1
	deleted.Object.Deleted = true
	recreated := jsonRecord(traffic.TelemetryPolicy.StoredAs(), "shop/all", spec)
	recreated.Object.Version.Generation, recreated.Object.Version.HLC = 3, 2
	shop, otel := namedSet("w1", checkout, asExported), namedSet("w1", collector, asExported)
	const noProblems = "[]" // how the empty list is printed
	for i, step := range []struct {
		records      []Record
		hasTelemetry bool
		problem      string
	}{
		{records: []Record{policy}, hasTelemetry: false, problem: "no cluster exports a service in namespace shop"},
		{records: []Record{policy, shop}, hasTelemetry: true, problem: "spans are dropped"}, // no cluster exports the collector yet
		{records: []Record{policy, shop, otel}, hasTelemetry: true, problem: noProblems},
		{records: []Record{deleted, shop, otel}, hasTelemetry: false, problem: noProblems},
		{records: []Record{recreated, shop, otel}, hasTelemetry: true, problem: noProblems},
	} {
		if err := resetWest(c, uint64(i+1), step.records...); err != nil {
			t.Fatal(err)
		}
		var problems []string
		for _, status := range c.TrafficStatuses() {
			problems = append(problems, status.Problems()...)
		}
		s := c.Service(checkout)
		hasTelemetry := s != nil && s.Traffic.ServiceTelemetry() != nil
		if hasTelemetry != step.hasTelemetry {
			t.Errorf("step %d: the service has telemetry: %t, want %t", i, hasTelemetry, step.hasTelemetry)
		}
		if !strings.Contains(fmt.Sprint(problems), step.problem) {
			t.Errorf("step %d: got the problems %q, want %q", i, problems, step.problem)
		}
	}
	if c.Service(collector).Traffic != nil {
		t.Error("the policy reached the service of another namespace")
	}
}
