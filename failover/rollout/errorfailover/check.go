package errorfailover

import (
	"fmt"
	"slices"
	"strings"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/problem"
)

var (
	codeXDSNoLoadReports = problem.Failover.Declare("xds-no-load-reports", problem.Info, "Client sends no load reports",
		problem.See("signals.md#load-reports"))
	codeErrorFailover = problem.Failover.Declare("error-failover", problem.Warning, "Traffic has failed over because of errors",
		problem.See("../failover/policies.md#failover-on-errors"), problem.Follows(problem.LostEndpoints))
)

// Snapshot is empty, because the services carry their breakers.
type Snapshot struct{}

// Examine reports the localities that failover on errors takes traffic from, and the clients
// of this replica whose errors it cannot see.
func (Snapshot) Examine(f *feature.Facts) (out []feature.Problem) {
	for _, s := range f.Services {
		for region, decision := range s.Breakers {
			for _, b := range decision.Breakers {
				out = append(out, feature.Problem{Code: codeErrorFailover, Since: b.Since,
					Subject:  fmt.Sprintf("service %s in %s, for clients in %s", s.Name, b.Locality, region),
					Affects:  feature.OfService(s.Name),
					Expected: "an error rate like that of the other localities",
					Found:    describeBreaker(&b),
					Action:   fmt.Sprintf("fix the service in %s; traffic returns by itself. See the errors with: federator top %s; and the effect with: federator resolve %[2]s --from %s", b.Locality, s.Name, region)})
			}
		}
	}
	if !usesErrorFailover(f) {
		return out
	}
	for _, c := range f.XDSClients {
		if c.GetLoadReports() == "no" && !isGateway(c.GetIdentity()) {
			out = append(out, feature.Problem{Code: codeXDSNoLoadReports,
				Subject:  fmt.Sprintf("xDS client %s (%s at %s)", c.GetId(), c.GetIdentity(), c.GetAddress()),
				Expected: "load reports, which failover on errors depends on", Found: fmt.Sprintf("%q sends none, so its errors move no traffic", c.GetUserAgent()),
				Action: "if it is an Envoy, restart it with a new bootstrap from: federator xds bootstrap --envoy"})
		}
	}
	return out
}

func usesErrorFailover(f *feature.Facts) bool {
	return slices.ContainsFunc(f.Services, func(s *catalog.Service) bool { return s.Traffic.ServicePolicy().ErrorFailover != nil })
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

// isGateway reports whether a SPIFFE ID is that of a gateway.
func isGateway(identity string) bool {
	return strings.HasSuffix(identity, "/sa/"+catalog.GatewayAccount)
}
