package attest

import (
	"strings"
	"testing"
)

// Gateways are installed before the trust domain is known, so their tokens have a fixed audience. Other pods must use that of
// the trust domain (the constant audience). validClaims belong to the account shop:web.
func TestGatewayAudienceIsOnlyForGateways(t *testing.T) {
	// A token is reviewed for GatewayAudience only if it claims that audience and belongs to a gateway's service account.
	for _, test := range []struct{ account, claimed, want string }{
		{"federator-gateway", GatewayAudience, GatewayAudience},
		{"federator-gateway", audience, audience},
		{"web", GatewayAudience, audience},
	} {
		claims, err := Read(unsignedToken(strings.NewReplacer("shop:web", "shop:"+test.account, audience, test.claimed).Replace(validClaims)))
		if got := New(nil, "a", "acme.example").audienceFor(claims); err != nil || got != test.want {
			t.Errorf("%s with the audience %s is reviewed for %s (%v), want %s", test.account, test.claimed, got, err, test.want)
		}
	}
}
