package health

import (
	"testing"

	"github.com/federator/federator/catalog"
)

func TestEndpointsOfAServiceWithOneWriter(t *testing.T) {
	backend := func(region string, h catalog.Health) catalog.Backend {
		set := &catalog.EndpointSet{Endpoints: []catalog.Endpoint{{Health: h}}}
		return catalog.Backend{Region: region, Set: set, Health: []catalog.Health{h}}
	}
	for name, c := range map[string]struct {
		primary catalog.Health
		standby catalog.Reach
		want    Level
	}{
		"the standby fails its check": {catalog.Healthy, catalog.Reachable, Healthy},
		"the standby is lost":         {catalog.Healthy, catalog.Out, Degraded},
		"the primary fails too":       {catalog.Unhealthy, catalog.Reachable, Unhealthy},
	} {
		cond := &catalog.Conditions{Reach: map[string]catalog.Reach{"west": catalog.Reachable, "east": c.standby}}
		s := &catalog.Service{
			Primary:  &catalog.Primary{Serving: "west"},
			Backends: []catalog.Backend{backend("east", catalog.Unhealthy), backend("west", c.primary)},
		}
		all := endpointsOf(s, &s.Backends[0], cond).plus(endpointsOf(s, &s.Backends[1], cond))
		if got := all.judge(); got.Level != c.want {
			t.Errorf("%s: got %+v, want %s", name, got, c.want)
		}
	}
}
