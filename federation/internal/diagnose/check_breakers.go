package diagnose

import (
	"fmt"
	"slices"

	"github.com/federator/federator/federation/catalog"
)

// checkBreakers reports the localities that failover on errors takes traffic from, and the clients
// of this replica whose errors it cannot see.
func (v *View) checkBreakers() (out []problem) {
	for _, s := range v.Services {
		for region, decision := range s.Breakers {
			for _, b := range decision.Breakers {
				out = append(out, problem{severity: warning, code: "error-failover", since: b.Since,
					subject:  fmt.Sprintf("service %s in %s, for clients in %s", s.Name, b.Locality, region),
					expected: "an error rate like that of the other localities",
					found:    describeBreaker(&b),
					action:   fmt.Sprintf("fix the service in %s; traffic returns by itself. See the errors with: federator top %s; and the effect with: federator resolve %[2]s --from %s", b.Locality, s.Name, region)})
			}
		}
	}
	if !v.usesErrorFailover() {
		return out
	}
	for _, c := range v.XDS.GetClients() {
		if c.GetLoadReports() == "no" && !isGateway(c.GetIdentity()) {
			out = append(out, problem{severity: info, code: "xds-no-load-reports", subject: fmt.Sprintf("xDS client %s (%s at %s)", c.GetId(), c.GetIdentity(), c.GetAddress()),
				expected: "load reports, which failover on errors depends on", found: fmt.Sprintf("%q sends none, so its errors move no traffic", c.GetUserAgent()),
				action: "if it is an Envoy, restart it with a new bootstrap from: federator xds bootstrap --envoy"})
		}
	}
	return out
}

func (v *View) usesErrorFailover() bool {
	return slices.ContainsFunc(v.Services, func(s *catalog.Service) bool { return s.Traffic.ServicePolicy().ErrorFailover != nil })
}

func describeBreaker(b *catalog.Breaker) string {
	rate := func(r catalog.ErrorRate) string {
		return fmt.Sprintf("%.1f%% errors (%d of %d requests)", float64(r.PerMillion)/1e4, r.Errors, r.Requests)
	}
	text := rate(b.Observed)
	if b.Elsewhere.Requests > 0 {
		text += ", against " + rate(b.Elsewhere) + " elsewhere"
	}
	switch b.State {
	case catalog.BreakerProbing:
		return fmt.Sprintf("%s; %d%% of the traffic tries the next locality", text, b.TrialPercent)
	case catalog.BreakerHalfOpen:
		return fmt.Sprintf("%s; the breaker is half-open, and lets %d%% of the reporting clients' traffic through", text, b.TrialPercent)
	}
	return fmt.Sprintf("%s; the breaker is open for a pause of %s", text, b.RetryAt.Sub(b.Since))
}
