package access

import (
	"fmt"
	"testing"

	"github.com/federator/federator/catalog/policy/traffic"
)

func TestDenyingRulesAgreeWithTheDecisions(t *testing.T) {
	const caller, policy = "spiffe://x/ns/shop/sa/web", "accesspolicy/shop/api"
	scope := Scope{Service: traffic.Name{Namespace: "shop", Name: "api"}, Port: Port{Number: 80, Protocol: HTTP}}
	for spec, want := range map[string]string{
		`{"allow": [{"callers": ["shop/web"]}]}`:                 "[] false",
		`{"deny": [{"callers": ["shop/other"]}]}`:                "[] false",
		`{"defaultDeny": true, "dryRun": true}`:                  "[] false",
		`{"allow": [{"callers": ["shop/other"]}]}`:               "[no allow rule of " + policy + " matches the caller] true",
		`{"deny": [{"paths": ["/a"]}, {"callers": ["shop/*"]}]}`: "[rule deny[1] of " + policy + "] true",
		`{"unknown": 1}`: "[" + policy + " is invalid] true",
		`{"deny": [{"name": "admin", "paths": ["/a"]}]}`:          "[rule deny[0] (admin) of " + policy + "] false",
		`{"allow": [{"callers": ["shop/web"], "paths": ["/b"]}]}`: "[no allow rule of " + policy + " matches the method or path] false",
	} {
		set := NewSet([]*Object{Decode(traffic.Origin{Kind: AccessPolicy, Namespace: "shop", Name: "api"}, []byte(spec))})
		rules, always := set.DenyingRules(scope, caller, "x")
		denies := func(path string) bool {
			return !set.Decide(scope, Request{TrustDomain: "x", Caller: caller, Path: path}).Allowed
		}
		if found := fmt.Sprint(rules, always); found != want || denies("/a") != (rules != nil) || denies("/b") != always {
			t.Errorf("%s: expected %s, found %s, and the denials %t and %t", spec, want, found, denies("/a"), denies("/b"))
		}
	}
}
