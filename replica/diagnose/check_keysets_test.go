package diagnose

import (
	"net/netip"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/ingress/compile"
	"github.com/federator/federator/ingress/ingresscheck"
)

const hasCachedKeys, hasNoKeys = true, false

// withKeySetFailure returns a setup in which a Gateway's Envoy gets an HTTP error when it fetches the keys that verify JWTs.
func withKeySetFailure(status int, hasKeys bool) func(*View) {
	failure := ingresscheck.KeySetFailure{
		Gateway: traffic.Name{Namespace: "shop", Name: "a"},
		URL:     "https://login.example.com/keys",
		Policy:  traffic.Origin{Kind: compile.EdgePolicy, Namespace: "shop", Name: "login"},
		Envoys:  []netip.Addr{netip.MustParseAddr("192.0.2.1")},
		Status:  status,
		HasKeys: hasKeys,
	}
	return func(v *View) {
		v.Features = append(v.Features, ingresscheck.KeySets(func() []ingresscheck.KeySetFailure {
			return []ingresscheck.KeySetFailure{failure}
		}))
	}
}

var _ = registerCases(
	problemCase{
		name:  "a login server is down",
		setup: withKeySetFailure(503, hasCachedKeys),
		want: []finding{{
			Severity: "warning",
			Code:     "ingress-key-set-unavailable",
			Subject:  "key set https://login.example.com/keys of gateway/shop/a",
		}},
		wantText: "its last keys",
	},
	problemCase{
		name:  "a key set has never been fetched",
		setup: withKeySetFailure(404, hasNoKeys),
		want: []finding{{
			Severity: "error",
			Code:     "ingress-key-set-unavailable",
			Subject:  "key set https://login.example.com/keys of gateway/shop/a",
		}},
		wantText: "status 404",
	},
)
