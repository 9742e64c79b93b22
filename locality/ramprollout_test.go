package locality

import (
	"testing"
	"time"
)

// Endpoints that appear in a new zone normally ramp up. If they belong to another backend, a rollout has replaced all endpoints, and
// a ramp would only spill traffic into other regions. Each h is a healthy endpoint.
func TestEndpointsOfANewActiveBackendDoNotRamp(t *testing.T) {
	for backend, ramping := range map[string]bool{"checkout": true, "checkout-v2": false} {
		var ramps Ramps
		now := time.Unix(0, 0)
		ramps.Step(now, world("us-west/a hh"))
		after := world("us-west/b hh")
		after.Service.Backends[0].Set.Service.Name = backend
		if factors, _ := ramps.Step(now.Add(time.Second), after); (len(factors) > 0) != ramping {
			t.Errorf("endpoints of %s in another zone: got the factors %v, want a ramp: %v", backend, factors, ramping)
		}
	}
}
