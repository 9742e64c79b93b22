package edgefilters

import (
	"testing"

	"github.com/federator/federator/ingress/edgepolicy"
)

func TestTheFloodGuardPassesTwiceWhatALimitAllows(t *testing.T) {
	tiers := []edgepolicy.TierLimit{{Name: "silver", Requests: 200}, {Name: "gold", Requests: 300}}
	const want = 600 // each tier has its own bucket
	for _, per := range []edgepolicy.Per{"", edgepolicy.PerClientAddress, edgepolicy.PerConsumer, edgepolicy.PerTier} {
		spec := &edgepolicy.Policy{RateLimits: []edgepolicy.RateLimit{{Requests: 100, Unit: "Second", Per: per, Tiers: tiers}}}
		guard := floodGuard([]edgepolicy.Bound{{Policy: &edgepolicy.Resolved{Spec: spec}}})
		bucket := guard.GetDescriptors()[0].GetTokenBucket()
		if found := bucket.GetTokensPerFill().GetValue(); found != want {
			t.Errorf("per %q: expected %d requests a second, found %d", per, want, found)
		}
	}
}
