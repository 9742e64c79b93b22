package locality

import (
	"maps"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/federator/federator/catalog"
)

// Answers are cached while the conditions are equivalent. A field of a policy that reads more of the round-trip times than
// Equivalent compares would leave them stale. Every field is among the options; see
// TestEveryPolicyFieldIsComparedWithPlainFailover.
func TestEquivalentConditionsResolveAlike(t *testing.T) {
	for _, o := range options {
		t.Run(o.name, rapid.MakeCheck(func(t *rapid.T) {
			in := drawLoss(t).plain()
			var policy catalog.Policy
			o.apply(t, &in, &policy)
			in = in.policy(policy)
			if policy.SpreadWithin != nil { // as the catalog does
				in.Conditions.Spreads = []time.Duration{time.Duration(*policy.SpreadWithin)}
			}
			want := formatPriorities(Resolve(in))
			for _, percent := range []time.Duration{10, 90, 110, 1000} { // scaling keeps the order of the regions
				changed := in
				changed.Conditions = new(*in.Conditions)
				changed.Conditions.RTT = maps.Clone(in.Conditions.RTT)
				for region, rtt := range in.Conditions.RTT {
					changed.Conditions.RTT[region] = rtt * percent / 100
				}
				if got := formatPriorities(Resolve(changed)); got != want && Equivalent(in.Conditions, changed.Conditions) {
					t.Fatalf("with %d %% of the round-trip times the conditions are equivalent, but %s became %s", percent, want, got)
				}
			}
		}))
	}
}
