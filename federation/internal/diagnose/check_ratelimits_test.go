package diagnose

import "github.com/federator/federator/internal/policy/traffic"

var _ = provoke(problemCase{"a service without mTLS limits its callers", func(v *View) {
	v.Services[0].Traffic = &traffic.Config{Policy: traffic.Effective{
		Settings: traffic.Settings{RateLimits: []traffic.RateLimit{{Caller: "*"}}},
		Sources:  map[string]traffic.Source{"rateLimits": {Origin: traffic.Origin{Kind: traffic.TrafficPolicy, Namespace: "shop", Name: "callers"}}},
	}}
}, "warning rate-limit-without-mtls trafficpolicy/shop/callers for shop/checkout", "federator mtls require shop/checkout"})
