package edgefilters

import (
	"testing"

	"github.com/federator/federator/internal/ingress/edge"
)

func TestTheFloodGuardPassesTwiceWhatALimitAllows(t *testing.T) {
	tiers := []edge.TierLimit{{Name: "silver", Requests: 200}, {Name: "gold", Requests: 300}}
	const want = 600 // each tier has its own bucket
	for _, per := range []edge.Per{"", edge.PerClientAddress, edge.PerConsumer, edge.PerTier} {
		spec := &edge.Policy{RateLimits: []edge.RateLimit{{Requests: 100, Unit: "Second", Per: per, Tiers: tiers}}}
		guard := floodGuard([]edge.Bound{{Policy: &edge.Resolved{Spec: spec}}})
		bucket := guard.GetDescriptors()[0].GetTokenBucket()
		if found := bucket.GetTokensPerFill().GetValue(); found != want {
			t.Errorf("per %q: expected %d requests a second, found %d", per, want, found)
		}
	}
}
