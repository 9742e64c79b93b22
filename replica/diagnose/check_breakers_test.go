package diagnose

import (
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/internal/api/pb"
)

// withErrorFailover adds shop/guarded, which fails over on errors, with the given circuit breakers for clients in us-west.
func withErrorFailover(v *View, breakers ...catalog.Breaker) {
	s := serviceOf("guarded", catalog.Healthy)
	s.Traffic = &traffic.Config{Policy: traffic.Effective{Settings: traffic.Settings{ErrorFailover: &traffic.ErrorFailover{}}}}
	s.Breakers = map[string]*catalog.BreakerDecision{"us-west": {Breakers: breakers}}
	v.Services = append(v.Services, s)
}

// withClientWithoutLoadReports connects two xDS clients, of which a/1 sends no load reports.
func withClientWithoutLoadReports(v *View) {
	v.XDS = &pb.XDSServer{
		Clients: []*pb.XDSClient{{Id: "a/1", Identity: "ID", Address: "AT", LoadReports: "no"}, {Id: "a/2", LoadReports: "yes"}},
	}
}

var _ = registerCases(
	problemCase{
		name: "a breaker is open",
		setup: func(v *View) {
			withErrorFailover(v, catalog.Breaker{
				Locality: catalog.Locality{Region: "us-west", Zone: "a"}, State: catalog.BreakerOpen, Since: noon, RetryAt: noon.Add(time.Minute),
				Observed: catalog.ErrorRate{Requests: 40, Errors: 30, PerMillion: 750_000}, Elsewhere: catalog.ErrorRate{Requests: 100},
			})
		},
		want: []finding{{
			Severity: "warning",
			Code:     "error-failover",
			Subject:  "service shop/guarded in us-west/a, for clients in us-west",
		}},
		wantText: "75.0% errors (30 of 40 requests), against 0.0% errors (0 of 100 requests) elsewhere",
	},
	problemCase{
		name: "a client does not report",
		setup: func(v *View) {
			withErrorFailover(v)
			withClientWithoutLoadReports(v)
		},
		want:     []finding{{Severity: "info", Code: "xds-no-load-reports", Subject: "xDS client a/1 (ID at AT)"}},
		wantText: "xds bootstrap --envoy",
	},
	problemCase{
		name:  "a client need not report without failover on errors",
		setup: withClientWithoutLoadReports,
	},
)
