package diagnose

import (
	"github.com/federator/federator/internal/signals"
	"github.com/federator/federator/internal/signals/loadreport"
)

func withStrain(kind signals.Kind, s loadreport.Strain) func(*View) {
	return func(v *View) {
		s.Destination = loadreport.Destination{Kind: kind, Service: v.Services[0].Name}
		v.Features = append(v.Features, loadreport.SaturationSnapshot{Strains: func() []loadreport.Strain { return []loadreport.Strain{s} }})
	}
}

var nineOfTen = signals.Saturation{Fullest: signals.BreakerUse{Limit: signals.MaxRequests, Used: 9, Allowed: 10}}

var _ = provoke(
	problemCase{"a server hangs",
		withStrain(signals.Federated, loadreport.Strain{Recent: signals.Saturation{MostHanging: 40, LongestWait: 17_500}, HangingIn: []string{"west-1"}}),
		"warning requests-hanging service shop/checkout", "for at least 17s, 40 of them from one client"},
	problemCase{"a circuit breaker is nearly full", withStrain(signals.Federated, loadreport.Strain{Recent: nineOfTen, Saturated: 1}),
		"warning breaker-saturated service shop/checkout", "9 of the 10 that circuitBreaker.maxRequests allows"},
	problemCase{"a burst fills a circuit breaker",
		withStrain(signals.Federated, loadreport.Strain{Recent: nineOfTen, Saturated: 0.25, Overflows: 2}), "", ""},
	problemCase{"the circuit breaker of an external service overflows",
		withStrain(signals.External, loadreport.Strain{Recent: nineOfTen, Saturated: 1, Overflows: 30}),
		"warning breaker-overflowing external service shop/checkout", "refused 30 requests or connections"},
)
