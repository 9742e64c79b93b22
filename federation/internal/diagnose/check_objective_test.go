package diagnose

import (
	"errors"
	"time"

	"github.com/federator/federator/internal/policy/traffic"
	"github.com/federator/federator/internal/signals/health"
)

func withErrorObjective(percent float64, errors uint64) func(*View) {
	expected := health.Expectation{Objective: &traffic.Objective{MaxErrorPercent: &percent}}
	return withTraffic(false, health.Traffic{Requests: 10000, Errors: errors, Expected: expected})
}

// withLatency has an objective of 300 ms, and a median of 10 ms.
func withLatency(requests uint64, p99, recentP99 time.Duration) func(*View) {
	t := health.Traffic{Requests: requests, P50: 10 * time.Millisecond, P99: p99, Recent: &health.Recent{}}
	t.Expected.Objective = &traffic.Objective{MaxLatency: new(traffic.Duration(300 * time.Millisecond))}
	t.Recent.P99 = recentP99
	return withTraffic(false, t)
}

func withVotes(errors uint64, votes health.Votes) func(*View) {
	t := health.Traffic{Requests: 1000, Errors: errors}
	t.Recent = &health.Recent{Traffic: t, Votes: votes}
	return withTraffic(false, t)
}

const requestsFailing = " requests-failing service shop/checkout"

var _ = provoke([]problemCase{
	{"errors are within a loose objective", withErrorObjective(5, 400), "", ""},
	{"errors miss a strict objective", withErrorObjective(0.1, 20), "warning" + requestsFailing, "at most 0.1% of its requests fail"},
	{"a service is slow", withLatency(1000, time.Second, time.Second), "warning latency-high service shop/checkout", "latency is 1s"},
	{"it was slow half a minute ago", withLatency(1000, time.Second, time.Millisecond), "", ""},
	{"one request of a quiet service was slow", withLatency(30, time.Second, time.Second), "", ""},
	{"a slow service has no objective", withTraffic(false, health.Traffic{Requests: 1000, P50: time.Minute, P99: time.Minute}), "", ""},
	{"every request fails", withVotes(1000, health.Votes{Callers: 2, Failing: 2}), "error" + requestsFailing, "2 of its 2 callers"},
	{"every connection fails", func(v *View) {
		t := health.Traffic{Connections: 10, Failures: 10}
		t.Recent = &health.Recent{Traffic: t, Votes: health.Votes{Callers: 1, Failing: 1}}
		withTraffic(false, t)(v)
	}, "error connections-failing service shop/checkout", "1 of its 1 callers"},
	{"one of two callers claims a flood of errors",
		withVotes(999, health.Votes{Callers: 2, Failing: 1}), "warning" + requestsFailing, "99.9%"},
	{"small callers claim errors", withVotes(100, health.Votes{Callers: 3, Failing: 2}), "warning" + requestsFailing, "10.0%"},
	{"an old bootstrap retries each request",
		withTraffic(false, health.Traffic{Requests: 60, Errors: 30, Tries: 60, FailedTries: 30}), "", ""},
	{"all its tries fail", withTraffic(false, health.Traffic{Requests: 60, Errors: 60, Tries: 60, FailedTries: 60}),
		"warning" + requestsFailing, "100.0% of its tries from Envoys with an old bootstrap"},
	{"gRPC clients retry each request twice", withTraffic(false, health.Traffic{
		Requests: 90, Errors: 60, ProxylessRequests: 90, ProxylessErrors: 60, Expected: health.Expectation{Retried: true},
	}), "", ""},
	{"failing requests come before a full disk", func(v *View) {
		v.CacheError = errors.New("no space")
		withErrorObjective(0.1, 20)(v)
	}, "warning" + requestsFailing + "; warning import-cache replica us-west-0", ""},
}...)
