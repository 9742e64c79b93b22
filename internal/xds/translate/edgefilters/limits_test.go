package edgefilters

import (
	"testing"

	"github.com/federator/federator/internal/ingress/edge"
)

func TestTheFloodGuardPassesTwiceWhatALimitAllows(t *testing.T) {
	tiers := []edge.TierLimit{{Name: "silver", Requests: 200}, {Name: "gold", Requests: 300}}
	for per, want := range map[edge.Per]uint32{"": 1200, edge.PerClientAddress: 1200, edge.PerConsumer: 600, edge.PerTier: 600} {
		spec := &edge.Policy{RateLimits: []edge.RateLimit{{Requests: 100, Unit: "Second", Per: per, Tiers: tiers}}}
		guard := floodGuard([]edge.Bound{{Policy: &edge.Resolved{Spec: spec}}})
		bucket := guard.GetTokenBucket()
		if per != "" {
			bucket = guard.GetDescriptors()[0].GetTokenBucket()
		}
		if found := bucket.GetTokensPerFill().GetValue(); found != want {
			t.Errorf("per %q: expected %d requests a second, found %d", per, want, found)
		}
	}
}
