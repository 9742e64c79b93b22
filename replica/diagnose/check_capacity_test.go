package diagnose

import (
	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/persistent"
)

// withCapacity adds shop/cart with one endpoint in each of two regions. Each endpoint can serve 100 requests a second, so the
// service survives the loss of a region only if demand, in requests a second, is at most 100.
func withCapacity(demand uint32) func(*View) {
	return func(v *View) {
		v.Services = append(v.Services, twoRegionService("cart", catalog.Healthy, catalog.Healthy))
		capacity := &catalog.Capacity{RequestsPerEndpoint: 100, UnreportedDemand: map[string]uint32{"us-west": demand}}
		v.Conditions.Policies = persistent.Of(map[string]catalog.Policy{"shop/cart": {Capacity: capacity}})
	}
}

var _ = registerCases(
	problemCase{
		name:  "a service has enough spare capacity",
		setup: withCapacity(100),
	},
	problemCase{
		name:     "a service would be overloaded by a loss",
		setup:    withCapacity(150),
		want:     []finding{{Severity: "warning", Code: "cannot-survive-loss", Subject: "service shop/cart"}},
		wantText: "can serve 100 (150 %)",
	},
	problemCase{
		name: "the demand of a region with plain clients is unknown",
		setup: func(v *View) {
			withCapacity(100)(v)
			v.Services[len(v.Services)-1].Demand = []catalog.Demand{{Client: catalog.Locality{Region: "eu-central"}, Source: catalog.LookedUp}}
		},
		want:     []finding{{Severity: "warning", Code: "demand-unknown", Subject: "service shop/cart"}},
		wantText: "clients look it up in eu-central",
	},
)
