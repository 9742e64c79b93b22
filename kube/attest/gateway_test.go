package attest

import (
	"strings"
	"testing"
)

func TestGatewayAudienceIsOnlyForGateways(t *testing.T) {
	for _, test := range []struct{ account, has, want string }{
		{"federator-gateway", GatewayAudience, GatewayAudience},
		{"federator-gateway", audience, audience},
		{"web", GatewayAudience, audience},
	} {
		claims, err := Read(unsignedToken(strings.NewReplacer("shop:web", "shop:"+test.account, audience, test.has).Replace(whole)))
		if got := New(nil, "a", "acme.example").audienceFor(claims); err != nil || got != test.want {
			t.Errorf("%s with the audience %s is reviewed for %s (%v), want %s", test.account, test.has, got, err, test.want)
		}
	}
}
