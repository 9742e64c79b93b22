package live

import (
	"testing"
	"time"

	"github.com/federator/federator/catalog"
)

func TestCompareEndpointsDoesNotCallAStandbyUnhealthy(t *testing.T) {
	for role, want := range map[catalog.WriterRole]string{catalog.IsPrimary: "unhealthy", catalog.NotPrimary: "takes no writes"} {
		with := func(health catalog.Health) *catalog.Service {
			set := &catalog.EndpointSet{Endpoints: []catalog.Endpoint{{ID: "db"}}}
			return &catalog.Service{Backends: []catalog.Backend{{Role: role, Set: set, Health: []catalog.Health{health}}}}
		}
		var h history
		h.compareEndpoints(with(catalog.Healthy), with(catalog.Unhealthy), time.Now())
		if got := h.recent("", 1); len(got) != 1 || got[0].GetAfter() != want {
			t.Errorf("got %v, want the change to %q", got, want)
		}
	}
}
