package edgepolicy

import (
	"encoding/json"
	"reflect"
	"strings"
	"testing"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/test/support/must"
)

// A rule's policy is stored before it is merged, because that is where a zero value can get lost. Status 500 is a refusal too.
func TestMergeLetsARuleBeStricterInEverySection(t *testing.T) {
	const (
		optional  = "jwt: {optional: true, " + providers + "}"
		auth      = "externalAuth: {protocol: GRPC, backendRef: {name: a}, "
		processor = "externalProcessor: {backendRef: {name: a}, "
		limit     = "rateLimits: [{requests: 9, unit: Second, "
	)
	cases := map[string][]struct{ route, rule, want string }{
		"jwt": {
			{optional, "jwt: {optional: false}", "token:b claims:c/b"},
			{optional, "jwt: {optional: false, forwardClaims: [{claim: sub, header: x-user}]}", "token:b claims:c/b"},
			{optional, "jwt: {scopes: [a]}", "token:b claims:c/b"},
			{optional, "jwt: {claims: [{name: a, values: [b]}]}", "token:b claims:c/b"},
			{optional, "jwt: {" + providers + "}", "optional:b token:c"},
			{optional, "jwt: {forwardClaims: [{claim: sub, header: x-user}]}", "optional:b claims:c/b"},
			{"compression: {}", "jwt: {optional: false}", "500"},
		},
		"apiKeys": {{someKeys, someKeys, "key:b key:c"}, {someKeys, "apiKeys: {sources: []}", "500"}},
		"externalAuth": {
			{auth + "dryRun: true}", auth + "dryRun: false}", "check:b check:c"},
			{auth + "timeout: 9s}", auth + "timeout: 1s}", "check:b note:c"},
		},
		"clientAddresses": {
			{"clientAddresses: {allow: [10.0.0.0/8]}", "clientAddresses: {deny: [10.0.0.1]}", "addresses:b addresses:c"},
			{"clientAddresses: {allow: [10.0.0.0/8]}", "clientAddresses: {allow: [], deny: [10.0.0.1]}", "500"},
		},
		"maxBodyBytes": {{"maxBodyBytes: 9", "maxBodyBytes: 1", "body:1"}, {"maxBodyBytes: 9", "maxBodyBytes: 0", "500"}},
		"rateLimits": {
			{limit + "failClosed: false}]", limit + "failClosed: true}]", "limits:b/-/- limits:c/-/-"},
			{limit + "}]", "rateLimits: [{requests: 0, unit: Second}]", "500"},
		},
		"externalProcessor": {
			{processor + "failOpen: true}", processor + "failOpen: false}", "processor:c"},
			{processor + "failOpen: false}", processor + "failOpen: true}", "processor:b"},
			{processor + "timeout: 9s}", processor + "timeout: 1s}", "processor:b note:c"},
		},
		"upgrades":          {{"upgrades: [x]", "upgrades: []", ""}, {"upgrades: [x]", "exempt: [cache]", "upgrades:[x]"}},
		"compression":       {{"compression: {}", "exempt: [compression]", ""}},
		"requestID":         {{"requestID: {}", "exempt: [requestID]", ""}},
		"cache":             {{"cache: {}", "exempt: [cache]", ""}},
		"grpcWeb":           {{"grpcWeb: {}", "exempt: [grpcWeb]", ""}},
		"forwardingHeaders": {{"forwardingHeaders: {}", "exempt: [forwardingHeaders]", ""}},
		// These are not inherited, or allow nothing.
		"targetRefs": nil, "exempt": nil, "routesMay": nil, "loadBalancer": nil, "preserve": nil, "rewrite": nil,
	}
	rule := Rule{Route: traffic.Origin{Kind: traffic.HTTPRoute, Namespace: "shop", Name: "api"}, Name: "admin", Names: []string{"admin"}}
	for field := range reflect.TypeFor[Policy]().Fields() {
		section, _, _ := strings.Cut(field.Tag.Get("json"), ",")
		if _, listed := cases[section]; !listed {
			t.Errorf("expected cases for the section %s", section)
		}
		for _, c := range cases[section] {
			ofGateway, ofRoute := resolveAll(t, []string{onGateway + "routesMay: {cache: true, upgrades: [x]}", onRoute + c.route, onRule + c.rule})
			stored := Decode(ofRoute[1].Origin, must.Get(json.Marshal(ofRoute[1].Spec)))
			ofRoute[1] = Resolve(stored, func(string) (map[string][]byte, bool) { return nil, true })
			e := Merge(ofGateway, ofRoute, rule)
			if got := describe(e); got != c.want || e.GRPCWeb || e.ForwardingHeaders {
				t.Errorf("%s under %s: expected %q, found %q", c.rule, c.route, c.want, got)
			}
		}
	}
}
