package locality

import (
	"testing"
	"time"
)

// Endpoints that appear in a new region normally ramp up. If they belong to another backend, a rollout has replaced all endpoints, and
// a ramp would only spill traffic into other regions. Each h is a healthy endpoint.
func TestEndpointsOfANewActiveBackendDoNotRamp(t *testing.T) {
	for backend, ramping := range map[string]bool{"checkout": true, "checkout-v2": false} {
		var ramps Ramps
		now := time.Unix(0, 0)
		ramps.Step(now, world("us-west/a hh"))
		after := world("eu-central/a hh")
		after.Service.Backends[0].Set.Service.Name = backend
		if factors, _ := ramps.Step(now.Add(time.Second), after); (len(factors) > 0) != ramping {
			t.Errorf("endpoints of %s in another region: got the factors %v, want a ramp: %v", backend, factors, ramping)
		}
	}
}

// A region whose pods move or grow into another zone has lost nothing. A ramp would send most of its traffic abroad.
func TestNewZoneOfAServingRegionDoesNotRamp(t *testing.T) {
	for _, tt := range []struct {
		steps []string // us-west, in the notation of clusterOf
		ramps bool
	}{
		{steps: []string{"us-west/a h", "us-west/a h /b hhh"}},
		{steps: []string{"us-west/a h", "us-west/a x /b h"}},
		{steps: []string{"us-west/a h", "us-west/a h /b x", "us-west/b h"}},
		{steps: []string{"us-west/a h /b u", "us-west/a h /b h"}, ramps: true},
		{steps: []string{"us-west/a u", "us-west/a u /b h"}, ramps: true},
		{steps: []string{"us-west/a u", "us-west/a h", "us-west/b h"}, ramps: true},
	} {
		var ramps Ramps
		var factors Factors
		for i, step := range tt.steps {
			factors, _ = ramps.Step(time.Unix(int64(i), 0), world("eu-central/a hh", step))
		}
		if (len(factors) > 0) != tt.ramps {
			t.Errorf("%q: got the factors %v, want a ramp: %v", tt.steps, factors, tt.ramps)
		}
	}
}
