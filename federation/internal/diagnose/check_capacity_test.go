package diagnose

import "github.com/federator/federator/federation/catalog"

// withCapacity adds a service with one endpoint in each of two regions, which serves 100 requests a second.
func withCapacity(demand uint32) func(*View) {
	return func(v *View) {
		v.Services = append(v.Services, spreadOf("cart", catalog.Healthy, catalog.Healthy))
		capacity := &catalog.Capacity{RequestsPerEndpoint: 100, UnreportedDemand: map[string]uint32{"us-west": demand}}
		v.Conditions.Policies = map[string]catalog.Policy{"shop/cart": {Capacity: capacity}}
	}
}

var _ = provoke(
	problemCase{"a service has enough spare capacity", withCapacity(100), "", ""},
	problemCase{"a service would be overloaded by a loss", withCapacity(150), "warning cannot-survive-loss service shop/cart", "can serve 100 (150 %)"},
)
