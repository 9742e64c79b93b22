package catalog

import (
	"fmt"
	"strings"
	"testing"

	"github.com/federator/federator/internal/policy/traffic"
)

func TestNamespaceTelemetryFollowsServicesAndCollector(t *testing.T) {
	c, collector := New("west", "west"), ServiceName{"monitoring", "otel"}
	spec := traffic.Telemetry{TelemetrySettings: traffic.TelemetrySettings{Tracing: &traffic.Tracing{Collector: traffic.Collector{Service: "otel.monitoring:80"}}}}
	policy := jsonRecord(traffic.TelemetryPolicy.StoredAs(), "shop/all", spec)
	deleted := jsonRecord(traffic.TelemetryPolicy.StoredAs(), "shop/all", spec)
	deleted.Object.Version.Generation, deleted.Object.Version.HLC, deleted.Object.Deleted = 2, 1, true
	again := jsonRecord(traffic.TelemetryPolicy.StoredAs(), "shop/all", spec)
	again.Object.Version.Generation, again.Object.Version.HLC = 3, 2
	shop, otel := namedSet("w1", checkout, false), namedSet("w1", collector, false)
	for i, step := range []struct {
		records  []Record
		governed bool
		problem  string
	}{
		{[]Record{policy}, false, "no cluster exports a service in namespace shop"},
		{[]Record{policy, shop}, true, "spans are dropped"},
		{[]Record{policy, shop, otel}, true, "[]"},
		{[]Record{deleted, shop, otel}, false, "[]"},
		{[]Record{again, shop, otel}, true, "[]"},
	} {
		if err := resetWest(c, uint64(i+1), step.records...); err != nil {
			t.Fatal(err)
		}
		var problems []string
		for _, status := range c.TrafficStatuses() {
			problems = append(problems, status.Problems()...)
		}
		s := c.Service(checkout)
		if governed := s != nil && s.Traffic.ServiceTelemetry() != nil; governed != step.governed || !strings.Contains(fmt.Sprint(problems), step.problem) {
			t.Errorf("step %d: expected %t and %q, found %t and %q", i, step.governed, step.problem, governed, problems)
		}
	}
	if c.Service(collector).Traffic != nil {
		t.Error("the policy reached the service of another namespace")
	}
}
