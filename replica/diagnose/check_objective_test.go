package diagnose

import (
	"errors"
	"time"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/signals/health"
)

// withErrorObjective lets errors of 10,000 requests to shop/checkout fail, while its objective allows percent to fail.
func withErrorObjective(percent float64, errors uint64) func(*View) {
	expected := health.Expectation{Objective: &traffic.Objective{MaxErrorPercent: &percent}}
	return withTraffic(health.Traffic{Requests: 10000, Errors: errors, Expected: expected})
}

// withLatency gives shop/checkout a latency objective of 300 ms, a median of 10 ms, and the given 99th percentiles.
func withLatency(requests uint64, p99, recentP99 time.Duration) func(*View) {
	t := health.Traffic{Requests: requests, P50: 10 * time.Millisecond, P99: p99, Recent: &health.Recent{}}
	t.Expected.Objective = &traffic.Objective{MaxLatency: new(traffic.Duration(300 * time.Millisecond))}
	t.Recent.P99 = recentP99
	return withTraffic(t)
}

// withVotes lets errors of 1,000 requests fail. votes says how many of the callers see failures. Callers are counted so that one
// caller among several cannot turn the warning into an error.
func withVotes(errors uint64, votes health.Votes) func(*View) {
	t := health.Traffic{Requests: 1000, Errors: errors}
	t.Recent = &health.Recent{Traffic: t, Votes: votes}
	return withTraffic(t)
}

var _ = registerCases([]problemCase{{
	name:  "errors are within a loose objective",
	setup: withErrorObjective(5, 400),
}, {
	name:     "errors miss a strict objective",
	setup:    withErrorObjective(0.1, 20),
	want:     []finding{{Severity: "warning", Code: "requests-failing", Subject: "service shop/checkout"}},
	wantText: "at most 0.1% of its requests fail",
}, {
	name:     "a service is slow",
	setup:    withLatency(1000, time.Second, time.Second),
	want:     []finding{{Severity: "warning", Code: "latency-high", Subject: "service shop/checkout"}},
	wantText: "latency is 1s",
}, {
	name:  "a service was slow half a minute ago",
	setup: withLatency(1000, time.Second, time.Millisecond),
}, {
	name:  "one request of a quiet service was slow",
	setup: withLatency(30, time.Second, time.Second),
}, {
	name:  "a slow service has no objective",
	setup: withTraffic(health.Traffic{Requests: 1000, P50: time.Minute, P99: time.Minute}),
}, {
	name:     "every request fails",
	setup:    withVotes(1000, health.Votes{Callers: 2, Failing: 2}),
	want:     []finding{{Severity: "error", Code: "requests-failing", Subject: "service shop/checkout"}},
	wantText: "2 of its 2 current callers",
}, {
	name: "every connection fails",
	setup: func(v *View) {
		t := health.Traffic{Connections: 10, Failures: 10}
		t.Recent = &health.Recent{Traffic: t, Votes: health.Votes{Callers: 1, Failing: 1}}
		withTraffic(t)(v)
	},
	want:     []finding{{Severity: "error", Code: "connections-failing", Subject: "service shop/checkout"}},
	wantText: "1 of its 1 current callers",
}, {
	name:     "one of two callers claims a flood of errors",
	setup:    withVotes(999, health.Votes{Callers: 2, Failing: 1}),
	want:     []finding{{Severity: "warning", Code: "requests-failing", Subject: "service shop/checkout"}},
	wantText: "99.9%",
}, {
	name:     "small callers claim errors",
	setup:    withVotes(100, health.Votes{Callers: 3, Failing: 2}),
	want:     []finding{{Severity: "warning", Code: "requests-failing", Subject: "service shop/checkout"}},
	wantText: "10.0%",
}, {
	name: "gRPC clients retry each request twice",
	setup: withTraffic(health.Traffic{
		Requests: 90, Errors: 60, ProxylessRequests: 90, ProxylessErrors: 60, Expected: health.Expectation{Retried: true},
	}),
}, {
	name: "failing requests are listed before a full disk",
	setup: func(v *View) {
		v.CacheError = errors.New("no space")
		withErrorObjective(0.1, 20)(v)
	},
	want: []finding{
		{Severity: "warning", Code: "requests-failing", Subject: "service shop/checkout"},
		{Severity: "warning", Code: "import-cache", Subject: "replica us-west-0"},
	},
}}...)
