package health

import (
	"fmt"
	"slices"
	"time"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/problem"
)

var codeLatencyHigh = problem.Traffic.Declare("latency-high", problem.Warning, "Latency is above its objective",
	problem.See("../operate/observe.md#objectives"), problem.Has(problem.HurtsAsWarning), problem.Follows(problem.FailedCalls...))

// totalPercent is the share of failed calls from which a failure is total.
const totalPercent = 90

// Expectation is what the policies of a service say about its traffic. The zero value has the defaults.
type Expectation struct {
	Objective *traffic.Objective
	// Retried is true if clients may repeat a request that a server has answered.
	Retried bool
	Servers Servers
}

// ExpectationOf returns that of a service with a configuration, which may be nil.
func ExpectationOf(c *traffic.Config) Expectation {
	if c == nil {
		return Expectation{}
	}
	retries := func(r traffic.Rule) bool { return r.Policy.Retry != nil }
	return Expectation{Objective: c.Objective, Retried: c.Policy.Retry != nil || slices.ContainsFunc(c.Rules, retries)}
}

// Votes count the callers of a destination. Each identity of this region has one, and so has each other region.
type Votes struct{ Callers, Failing int }

// Add counts a caller with some calls that the mesh has let through.
func (v *Votes) Add(failures, attempts uint64) {
	if attempts > 0 {
		v.Callers++
	}
	if isTotal(failures, attempts) {
		v.Failing++
	}
}

func isTotal(failures, attempts uint64) bool {
	return attempts > 0 && 100*float64(failures) >= totalPercent*float64(attempts)
}

// failsTotally reports whether nearly all calls fail, and most callers agree. A workload can lie about any number of
// calls, but has one vote. So it can make a service unhealthy only while no other workload calls it with success.
func (m measure) failsTotally(recent Recent) bool {
	return m.mayBeTotal && isTotal(m.count(recent)) && 2*recent.Votes.Failing > recent.Votes.Callers
}

// IsSlow reports whether the latency is above the objective. With little traffic it takes a lower percentile, so that
// at least [minFailures] requests must have been slow.
func (t Traffic) IsSlow() bool {
	limit := t.Expected.Objective.Latency()
	timed := minus(t.Requests, t.ProxylessRequests)
	return limit > 0 &&
		(t.P99 > limit && timed >= 100*minFailures || t.P95 > limit && timed >= 20*minFailures || t.P50 > limit && timed >= minAttempts)
}

// checkLatency reports a slow service for as long as its recent requests are slow too.
func checkLatency(to Destination, t Traffic) []feature.Problem {
	limit, recent := t.Expected.Objective.Latency(), t.recent()
	if !t.IsSlow() || recent.P99 <= limit {
		return nil
	}
	return []feature.Problem{{
		Code:     codeLatencyHigh,
		Affects:  feature.OfService(to.Name),
		Expected: fmt.Sprintf("99%% of its requests are answered within %s, which is its objective", limit),
		Found: fmt.Sprintf("its requests are slow: the 99th percentile of their latency is %s, and the median %s",
			recent.P99.Round(100*time.Microsecond), recent.P50.Round(100*time.Microsecond)),
		Action: "see whether one version or region is slow, or requests have failed over: " +
			"federator top " + to.Name.String() + " --by version,client-region,region",
	}}
}
