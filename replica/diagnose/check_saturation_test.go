package diagnose

import (
	"github.com/federator/federator/signals"
	"github.com/federator/federator/signals/loadreport"
)

// withStrain returns a setup in which the clients of shop/checkout report hanging requests or full circuit breakers.
// Strain.Saturated is the mean number of clients whose breaker was nearly full.
func withStrain(kind signals.Kind, s loadreport.Strain) func(*View) {
	return func(v *View) {
		s.Destination = loadreport.Destination{Kind: kind, Service: v.Services[0].Name}
		v.Features = append(v.Features, loadreport.Strains{s})
	}
}

var nineOfTen = signals.Saturation{Fullest: signals.BreakerUse{Limit: signals.MaxRequests, Used: 9, Allowed: 10}}

var _ = registerCases(
	problemCase{
		name: "a server hangs",
		setup: withStrain(signals.Federated, loadreport.Strain{
			Recent:    signals.Saturation{MostHanging: 40, LongestWait: 17_500},
			HangingIn: []string{"west-1"},
		}),
		want:     []finding{{Severity: "warning", Code: "requests-hanging", Subject: "service shop/checkout"}},
		wantText: "for at least 17s, 40 of them from one client",
	},
	problemCase{
		name:     "a circuit breaker is nearly full",
		setup:    withStrain(signals.Federated, loadreport.Strain{Recent: nineOfTen, Saturated: 1}),
		want:     []finding{{Severity: "warning", Code: "breaker-saturated", Subject: "service shop/checkout"}},
		wantText: "9 of the 10 that circuitBreaker.maxRequests allows",
	},
	problemCase{
		name:  "a burst fills a circuit breaker",
		setup: withStrain(signals.Federated, loadreport.Strain{Recent: nineOfTen, Saturated: 0.25, Overflows: 2}),
	},
	problemCase{
		name:     "the circuit breaker of an external service overflows",
		setup:    withStrain(signals.External, loadreport.Strain{Recent: nineOfTen, Saturated: 1, Overflows: 30}),
		want:     []finding{{Severity: "warning", Code: "breaker-overflowing", Subject: "external service shop/checkout"}},
		wantText: "refused 30 requests or connections",
	},
)
