package locality

import (
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/federator/federator/catalog"
)

// The inputs have policies, drills, evacuations, ramps and lost regions, and the options add capacities, holds and breakers.
func TestOnlyThePrimaryGetsTraffic(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		in := drawInput(t)
		if rapid.Bool().Draw(t, "with options") {
			var policy catalog.Policy
			in = drawLoss(t).plain()
			for _, o := range drawOptions(t) {
				o.apply(t, &in, &policy)
			}
			in = in.policy(policy)
		}
		primary := drawLocality(t).Region
		in.Service = new(*in.Service)
		in.Service.Backends = slices.Clone(in.Service.Backends)
		for i := range in.Service.Backends {
			b := &in.Service.Backends[i]
			b.Role = catalog.NotPrimary
			if b.Region == primary {
				b.Role = catalog.IsPrimary
			}
		}
		for _, p := range Resolve(in).Priorities {
			for _, l := range p.Localities {
				for _, e := range l.Endpoints { // Envoy and gRPC would use those that stand by too
					if l.Region != primary || !e.Health.Available() {
						t.Fatalf("the primary is %s, but the resolution has an endpoint in %s that is %s", primary, l.Region, e.Health)
					}
				}
			}
		}
	})
}
