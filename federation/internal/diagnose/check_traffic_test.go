package diagnose

import (
	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/signals"
	"github.com/federator/federator/internal/signals/health"
)

func withTraffic(external bool, t health.Traffic) func(*View) {
	return func(v *View) {
		v.Traffic = map[health.Destination]health.Traffic{{Name: v.Services[0].Name, External: external}: t}
	}
}

func refusing(cause signals.Cause) func(*View) {
	refused := health.Outcome{Cause: cause, Rule: "the rule", Caller: "shop/web", Count: 40, Steady: true}
	t := health.Traffic{Requests: 40, Refused: 40}
	t.Recent = &health.Recent{Traffic: t, Outcomes: []health.Outcome{refused}}
	return withTraffic(false, t)
}

// answering makes a gateway answer many requests with 404, and some more for a cause.
func answering(cause signals.Cause, errors uint64) func(*View) {
	outcomes := []health.Outcome{{Cause: signals.NoRoute, Count: 9000}, {Cause: cause, Count: 5}}
	t := health.Traffic{Requests: 9005, Errors: errors}
	t.Recent = &health.Recent{Traffic: t, Outcomes: outcomes}
	return func(v *View) {
		v.Traffic = map[health.Destination]health.Traffic{{Name: v.Services[0].Name, Gateway: true}: t}
	}
}

var _ = provoke(
	problemCase{"a gateway answers 500 among many 404s", answering(signals.MissingBackend, 5),
		"warning requests-failing gateway shop/checkout", "it has failed 5 requests itself recently: the route's backend is missing"},
	problemCase{"a gateway has only scanners", answering(signals.CallerLeft, 0), "", ""},
	problemCase{"a caller is denied steadily", refusing(signals.Denied),
		"warning calls-denied service shop/checkout", "40 recent requests from shop/web were denied by an access policy: the rule"},
	problemCase{"a caller is limited steadily", refusing(signals.RateLimited),
		"warning calls-rate-limited service shop/checkout", "from shop/web were over a rate limit"},
	problemCase{"a gateway refuses a scanner", refusing(signals.EdgeUnauthenticated), "", ""},
	problemCase{"more than a percent of the requests fail", withTraffic(false, health.Traffic{Requests: 1000, Errors: 11}),
		"warning requests-failing service shop/checkout", "1.1% of its requests failed recently (11 of 1000)"},
	problemCase{"a percent of the requests fail", withTraffic(false, health.Traffic{Requests: 1000, Errors: 10}), "", ""},
	problemCase{"many requests get 404", withTraffic(false, health.Traffic{Requests: 100, Rejected: 80}), "", ""},
	problemCase{"all requests get 404", withTraffic(false, health.Traffic{Requests: 100, Rejected: 100, RejectedInPlaintext: 100}),
		"info requests-rejected service shop/checkout", "100 of 100 recent requests"},
	problemCase{"a server with an identity rejects plaintext", withTraffic(false, health.Traffic{
		Requests: 100, Rejected: 100, RejectedInPlaintext: 100,
		Expected: health.Expectation{Servers: health.Servers{Service: &catalog.Service{
			Backends: []catalog.Backend{{Set: &catalog.EndpointSet{Identities: []string{"shop/checkout"}}}},
		}}},
	}), "warning requests-rejected service shop/checkout", "does not require mTLS"},
	problemCase{"two requests of a quiet service fail", withTraffic(false, health.Traffic{Requests: 12, Errors: 2}), "", ""},
	problemCase{"gRPC clients get routine errors",
		withTraffic(false, health.Traffic{Requests: 1000, Errors: 200, ProxylessRequests: 900, ProxylessErrors: 200}), "", ""},
	problemCase{"most requests of gRPC clients fail",
		withTraffic(false, health.Traffic{Requests: 1000, Errors: 60, ProxylessRequests: 100, ProxylessErrors: 60}),
		"warning requests-failing service shop/checkout", "60.0% of its calls from proxyless gRPC clients failed recently (60 of 100)"},
	problemCase{"connections fail", withTraffic(false, health.Traffic{Connections: 10, Failures: 10}),
		"warning connections-failing service shop/checkout", "federator top shop/checkout"},
	problemCase{"the requests to an external service fail", withTraffic(true, health.Traffic{Requests: 50, Errors: 25}),
		"warning requests-failing external service shop/checkout", "50.0%"},
)
