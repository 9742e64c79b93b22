package diagnose

import "github.com/federator/federator/catalog/policy/traffic"

var _ = registerCases(problemCase{
	name: "a service without mTLS limits its callers",
	setup: func(v *View) {
		v.Services[0].Traffic = &traffic.Config{Policy: traffic.Effective{
			Settings: traffic.Settings{RateLimits: []traffic.RateLimit{{Caller: "*"}}},
			Sources: map[string]traffic.Source{
				"rateLimits": {Origin: traffic.Origin{Kind: traffic.TrafficPolicy, Namespace: "shop", Name: "callers"}},
			},
		}}
	},
	want:     []finding{{Severity: "warning", Code: "rate-limit-without-mtls", Subject: "trafficpolicy/shop/callers for shop/checkout"}},
	wantText: "federator mtls require shop/checkout",
})
