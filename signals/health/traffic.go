package health

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/problem"
	"github.com/federator/federator/signals"
)

var (
	codeRequestsFailing = problem.Traffic.Declare("requests-failing", problem.Error|problem.Warning, "Requests are failing",
		problem.See("../operate/observe.md#objectives"), problem.Has(problem.HurtsAsWarning),
		problem.Follows(problem.FailedCalls...))
	codeConnectionsFailing = problem.Traffic.Declare("connections-failing", problem.Error|problem.Warning, "Connections are failing",
		problem.See("../operate/observe.md#objectives"), problem.Has(problem.HurtsAsWarning),
		problem.Follows(problem.FailedCalls...))
)

// The minimums keep a single failure of a service with little traffic from being reported.
const (
	minAttempts = 10
	minFailures = 3
	// mostPercent applies where some failures are routine.
	mostPercent = 50
	// Where each try counts, so many can fail although every request succeeds: gRPC retries at most four times.
	retriedGRPCPercent = 80
)

// measure is one way in which the traffic to a destination can fail.
type measure struct {
	code *problem.Kind
	what string
	// percent is the share of the attempts that may fail.
	percent float64
	// mayBeTotal is true if the failures can make the destination unhealthy.
	mayBeTotal bool
	count      func(Recent) (failures, attempts uint64)
	// includes selects the outcomes that are among those failures.
	includes func(Outcome) bool
}

// measures returns the measures for a destination. Of those with one code, the first that fails is reported.
//
// The errors of proxyless clients count only if most of their requests fail, as in rollouts. So do the callers that leave
// early. An overflowing circuit breaker has a problem of its own.
func measures(expected Expectation) []measure {
	percent := expected.Objective.ErrorPercent()
	proxylessPercent := max(percent, mostPercent)
	if expected.Retried {
		proxylessPercent = max(percent, retriedGRPCPercent)
	}
	isError := func(o Outcome) bool { return o.Cause.IsError() && o.Cause != signals.CircuitBreaker }
	overflows := func(t Recent, tcp bool) uint64 {
		return total(t.where(func(o Outcome) bool { return o.Cause == signals.CircuitBreaker && o.TCP == tcp }))
	}
	return []measure{{
		code: codeRequestsFailing, what: "requests", percent: percent, mayBeTotal: true,
		count: func(t Recent) (uint64, uint64) {
			return minus(t.Errors, t.ProxylessErrors+overflows(t, false)), minus(t.Requests, t.ProxylessRequests)
		},
		includes: func(o Outcome) bool { return !o.TCP && !o.Proxyless && isError(o) },
	}, {
		code: codeRequestsFailing, what: "calls from proxyless gRPC clients", percent: proxylessPercent, mayBeTotal: true,
		count:    func(t Recent) (uint64, uint64) { return t.ProxylessErrors, t.ProxylessRequests },
		includes: func(o Outcome) bool { return o.Proxyless && o.Cause == signals.GRPCError },
	}, {
		code: codeRequestsFailing, what: "requests", percent: max(percent, mostPercent),
		count:    func(t Recent) (uint64, uint64) { return t.Abandoned, t.Requests },
		includes: func(o Outcome) bool { return o.Cause == signals.CallerLeft },
	}, {
		code: codeConnectionsFailing, what: "TCP connections", percent: percent, mayBeTotal: true,
		count:    func(t Recent) (uint64, uint64) { return minus(t.Failures, overflows(t, true)), t.Connections },
		includes: func(o Outcome) bool { return o.TCP && isError(o) },
	}}
}

func minus(a, b uint64) uint64 { return a - min(a, b) }

// failingPeriod returns the traffic in which too much fails, or false. The recent period decides, so that a problem begins and
// ends with the failures. The whole one only supplies the minimums for a service with little traffic.
func (m measure) failingPeriod(whole Traffic) (Recent, bool) {
	exceeds := func(t Recent) bool {
		failures, attempts := m.count(t)
		return 100*float64(failures) > m.percent*float64(attempts)
	}
	fails := func(t Recent) bool {
		failures, attempts := m.count(t)
		return attempts >= minAttempts && failures >= minFailures && exceeds(t)
	}
	recent := whole.recent()
	if fails(recent) {
		return recent, true
	}
	period := Recent{Traffic: whole, Outcomes: recent.Outcomes}
	return period, exceeds(recent) && fails(period)
}

// CheckTraffic reports the destinations whose requests or connections fail, are refused, or are slow. Only a total failure
// is an error, because any workload can lie in its reports.
func CheckTraffic(reported map[Destination]Traffic) (out []feature.Problem) {
	for to, t := range reported {
		if to.Gateway {
			out = append(out, checkOwnAnswers(to, t)...)
			continue
		}
		found := slices.Concat(refusals(to, t.recent()), checkLatency(to, t), checkRejected(to, t))
		for _, m := range measures(t.Expected) {
			period, fails := m.failingPeriod(t)
			if fails && !slices.ContainsFunc(found, func(p feature.Problem) bool { return p.Code == m.code }) {
				outcomes := t.recent().where(m.includes)
				p := m.problem(to, period, outcomes)
				if m.failsTotally(t.recent()) {
					votes := t.recent().Votes
					p.Severity = feature.Error
					p.Found += fmt.Sprintf("; nearly all of the latest calls fail for %d of its %d current callers", votes.Failing, votes.Callers)
				}
				found = append(found, withPossibleDenial(p, t.Expected.Servers, outcomes))
			}
		}
		out = append(out, found...)
	}
	return out
}

// problem describes the failures of a period. The outcomes are the recent ones among them.
func (m measure) problem(to Destination, period Recent, outcomes []Outcome) feature.Problem {
	failures, attempts := m.count(period)
	p := problemOf(to, m.code)
	p.Expected = fmt.Sprintf("at most %g%% of its %s fail", m.percent, m.what)
	p.Found = fmt.Sprintf("%.1f%% of its %s failed recently (%d of %d)", 100*float64(failures)/float64(attempts), m.what, failures, attempts)
	if len(outcomes) == 0 {
		p.Found += ", as clients report"
		p.Action = "see which callers and regions have the failures: federator top " + to.Name.String() + " --window 1m"
		return p
	}
	leading := mostFrequent(outcomes, func(o Outcome) signals.Cause { return o.Cause })
	if len(leading) < len(outcomes) {
		p.Found += "; the leading cause"
	}
	shared := common(leading)
	p.Found += ": " + cmp.Or(shared.Cause.Meaning(), string(shared.Cause)) + shared.place(to)
	p.Action = nextStep(to, shared)
	return p
}

func problemOf(to Destination, code *problem.Kind) feature.Problem {
	p := feature.Problem{Severity: feature.Warning, Code: code, Subject: "service " + to.Name.String(), Affects: feature.OfService(to.Name)}
	if to.External {
		p.Subject = "external " + p.Subject
		p.Affects = feature.Scope{Objects: []string{feature.ExternalName(to.Name)}}
	}
	return p
}

// checkOwnAnswers reports a gateway that fails requests which reach no service. Its other answers, such as 404 to a
// scanner, say nothing about how many may fail.
func checkOwnAnswers(to Destination, t Traffic) []feature.Problem {
	failed := t.recent().where(func(o Outcome) bool { return o.Cause.IsError() })
	if len(failed) == 0 || t.Errors < minFailures {
		return nil
	}
	leading := common(mostFrequent(failed, func(o Outcome) string { return string(o.Cause) }))
	return []feature.Problem{{
		Severity: feature.Warning,
		Code:     codeRequestsFailing,
		Subject:  "gateway " + to.Name.String(),
		Expected: "it answers no request with an error of its own",
		Found:    fmt.Sprintf("it has failed %d requests itself recently: %s", total(failed), leading.Cause.Meaning()),
		Action:   nextStep(to, leading) + "; see which rules fail: federator top " + to.Name.String() + " --by route,cause",
		Affects:  feature.Scope{Objects: []string{feature.GatewayName(traffic.Name(to.Name))}},
	}}
}

var codeRequestsRejected = problem.Traffic.Declare("requests-rejected", problem.Warning|problem.Info,
	"Service rejects nearly all requests", problem.Has(problem.HurtsAsWarning))

// minRejected is how many recent requests must have got a 4xx status from the server.
const minRejected = 20

// MayRejectAll reports whether the servers may have answered nearly all recent requests with a 4xx status.
func (t Traffic) MayRejectAll() bool { return t.Rejected >= minRejected && 4*t.Rejected >= t.Requests }

// checkRejected reports a service that serves nearly nobody, although it has no errors. Some 4xx are routine.
func checkRejected(to Destination, t Traffic) []feature.Problem {
	recent := t.recent()
	if recent.Rejected < minRejected || !isTotal(recent.Rejected, recent.Requests) {
		return nil
	}
	p := problemOf(to, codeRequestsRejected)
	p.Severity = feature.Info
	p.Expected = "it serves some of its requests"
	p.Found = fmt.Sprintf("it has answered %d of %d recent requests with a 4xx status", recent.Rejected, recent.Requests)
	p.Action = "unless its callers expect that, see the paths and statuses: federator tap " + to.Name.String() + " --failed"
	if t.Expected.Servers.declareIdentities() && isTotal(recent.RejectedInPlaintext, recent.Rejected) {
		p.Severity = feature.Warning
		p.Found += "; it declares identities but does not require mTLS, so it is called in plaintext, which a server that expects TLS rejects"
		p.Action = "if its servers expect TLS, run federator mtls require " + to.Name.String() + "; otherwise see the statuses: " +
			"federator tap " + to.Name.String() + " --failed"
	}
	return []feature.Problem{p}
}
