package diagnose

import (
	"github.com/federator/federator/catalog"
	"github.com/federator/federator/signals"
	"github.com/federator/federator/signals/health"
)

// withTraffic returns a setup in which clients have reported the traffic t to shop/checkout.
func withTraffic(t health.Traffic) func(*View) {
	return func(v *View) {
		v.Traffic = map[health.Destination]health.Traffic{{Name: v.Services[0].Name}: t}
	}
}

// withRefusedCaller returns a setup in which all 40 requests from shop/web were refused for the cause.
func withRefusedCaller(cause signals.Cause) func(*View) {
	refused := health.Outcome{Cause: cause, Rule: "the rule", Caller: "shop/web", Count: 40, Steady: true}
	t := health.Traffic{Requests: 40, Refused: 40}
	t.Recent = &health.Recent{Traffic: t, Outcomes: []health.Outcome{refused}}
	return withTraffic(t)
}

// withGatewayReplies makes a gateway answer 9,000 requests with 404, and five more for the cause. errors of them are failures.
func withGatewayReplies(cause signals.Cause, errors uint64) func(*View) {
	outcomes := []health.Outcome{{Cause: signals.NoRoute, Count: 9000}, {Cause: cause, Count: 5}}
	t := health.Traffic{Requests: 9005, Errors: errors}
	t.Recent = &health.Recent{Traffic: t, Outcomes: outcomes}
	return func(v *View) {
		v.Traffic = map[health.Destination]health.Traffic{{Name: v.Services[0].Name, Gateway: true}: t}
	}
}

var _ = registerCases(
	problemCase{
		name:     "a gateway answers 500 among many 404s",
		setup:    withGatewayReplies(signals.MissingBackend, 5),
		want:     []finding{{Severity: "warning", Code: "requests-failing", Subject: "gateway shop/checkout"}},
		wantText: "it has failed 5 requests itself recently: the route's backend is missing",
	},
	problemCase{
		name:  "a gateway's 404s and canceled requests are no failures",
		setup: withGatewayReplies(signals.CallerLeft, 0),
	},
	problemCase{
		name:     "a caller is denied steadily",
		setup:    withRefusedCaller(signals.Denied),
		want:     []finding{{Severity: "warning", Code: "calls-denied", Subject: "service shop/checkout"}},
		wantText: "40 recent requests from shop/web were denied by an access policy: the rule",
	},
	problemCase{
		name:     "a caller is limited steadily",
		setup:    withRefusedCaller(signals.RateLimited),
		want:     []finding{{Severity: "warning", Code: "calls-rate-limited", Subject: "service shop/checkout"}},
		wantText: "from shop/web were over a rate limit",
	},
	problemCase{
		name:  "a gateway refuses a scanner",
		setup: withRefusedCaller(signals.EdgeUnauthenticated),
	},
	problemCase{
		name:     "more than a percent of the requests fail",
		setup:    withTraffic(health.Traffic{Requests: 1000, Errors: 11}),
		want:     []finding{{Severity: "warning", Code: "requests-failing", Subject: "service shop/checkout"}},
		wantText: "1.1% of its requests failed recently (11 of 1000)",
	},
	problemCase{
		name:  "a percent of the requests fail",
		setup: withTraffic(health.Traffic{Requests: 1000, Errors: 10}),
	},
	problemCase{
		name:  "many requests get 404",
		setup: withTraffic(health.Traffic{Requests: 100, Rejected: 80}),
	},
	problemCase{
		name:     "all requests get 404",
		setup:    withTraffic(health.Traffic{Requests: 100, Rejected: 100, RejectedInPlaintext: 100}),
		want:     []finding{{Severity: "info", Code: "requests-rejected", Subject: "service shop/checkout"}},
		wantText: "100 of 100 recent requests",
	},
	problemCase{
		name: "a server with an identity rejects plaintext",
		setup: withTraffic(health.Traffic{
			Requests: 100, Rejected: 100, RejectedInPlaintext: 100,
			Expected: health.Expectation{Servers: health.Servers{Service: &catalog.Service{
				Backends: []catalog.Backend{{Set: &catalog.EndpointSet{Identities: []string{"shop/checkout"}}}},
			}}},
		}),
		want:     []finding{{Severity: "warning", Code: "requests-rejected", Subject: "service shop/checkout"}},
		wantText: "does not require mTLS",
	},
	problemCase{
		name:  "two requests of a quiet service fail",
		setup: withTraffic(health.Traffic{Requests: 12, Errors: 2}),
	},
	problemCase{
		name:  "gRPC clients get routine errors",
		setup: withTraffic(health.Traffic{Requests: 1000, Errors: 200, ProxylessRequests: 900, ProxylessErrors: 200}),
	},
	problemCase{
		name:     "most requests of gRPC clients fail",
		setup:    withTraffic(health.Traffic{Requests: 1000, Errors: 60, ProxylessRequests: 100, ProxylessErrors: 60}),
		want:     []finding{{Severity: "warning", Code: "requests-failing", Subject: "service shop/checkout"}},
		wantText: "60.0% of its calls from proxyless gRPC clients failed recently (60 of 100)",
	},
	problemCase{
		name:     "connections fail",
		setup:    withTraffic(health.Traffic{Connections: 10, Failures: 10}),
		want:     []finding{{Severity: "warning", Code: "connections-failing", Subject: "service shop/checkout"}},
		wantText: "federator top shop/checkout",
	},
	problemCase{
		name: "the requests to an external service fail",
		setup: func(v *View) {
			external := health.Destination{Name: v.Services[0].Name, External: true}
			v.Traffic = map[health.Destination]health.Traffic{external: {Requests: 50, Errors: 25}}
		},
		want:     []finding{{Severity: "warning", Code: "requests-failing", Subject: "external service shop/checkout"}},
		wantText: "50.0%",
	},
)
