package rollout

import (
	"cmp"
	"fmt"
	"time"

	"github.com/federator/federator/catalog/policy/canary"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/failover/calljudge"
)

const (
	// defaultLatencyIncrease applies where latency is measured and the spec sets no relative bound.
	defaultLatencyIncrease = 100
	// latencyNoise is a difference between the versions that never fails a step.
	latencyNoise = traffic.Duration(10 * time.Millisecond)
	// outageAfter is how long the new version may be down, or answer nothing, before it is rolled back.
	outageAfter = 10 * time.Second
	// lateOutageAfter replaces it for silence once the step has its requests, because clients may
	// pause between requests.
	lateOutageAfter = time.Minute
	// expectedRequests is how many requests must be missing before silence means anything.
	expectedRequests = 50
)

// Observation is what a region knows about the new version during its current step.
type Observation struct {
	Now time.Time
	// Percent and Elapsed describe the step.
	Percent int32
	Elapsed time.Duration
	// Step has the reports since the step began. Recent has those of the last interval, if the
	// step is older than that, so that a late fault is not diluted by a long good period.
	Step, Recent Reports
	Baseline     canary.Measurement
	// Golden has the golden signals since the step began, and RecentGolden those of the period of Recent.
	Golden, RecentGolden Golden
	// EarlierP99 is the new version's highest 99th percentile in the earlier steps.
	EarlierP99 time.Duration
	// Healthy of the new version's Endpoints are healthy. None has been for DownFor.
	Healthy, Endpoints int
	DownFor            time.Duration
	// UnansweredFor is how long the new version has answered nothing, in this step and without a disruption.
	UnansweredFor time.Duration
	// QuietFor is how long clients that are connected have confirmed that silence, by reports without an
	// answer from the service. Missed is how many requests those clients would usually have sent meanwhile.
	// Silence without this confirmation may mean that the clients have lost their replica.
	QuietFor time.Duration
	Missed   float64
	// CanaryWaiting and StableWaiting are the numbers of requests that have no answer yet.
	CanaryWaiting, StableWaiting uint64
	// PiledUpFor is how long [PiledUp] has been true, in this step and without a disruption.
	PiledUpFor time.Duration
	// BaselineLost is true if the replica restarted, and so has too few reports from before the step.
	BaselineLost bool
	// CanaryLatency and StableLatency come from the spec's query. LatencyError says why one is zero.
	CanaryLatency, StableLatency time.Duration
	LatencyError                 string
	// Disrupted is true during a regional failure or a drill, which may explain an outage.
	Disrupted bool
}

// Judgement is the result of [Judge].
type Judgement struct {
	// Verdict is empty if the step holds, and Code then classifies the Reason.
	Verdict  canary.Verdict
	Code     canary.HoldCode
	Reason   string
	Evidence canary.Evidence
	// Unanswered is true if the new version has stopped answering. That also holds a step that has passed.
	Unanswered bool
}

// Judge decides whether a step passes, fails or holds. The spec has its defaults filled in.
func Judge(spec canary.Spec, o Observation) Judgement {
	e := evidence(spec, o, o.Step)
	slow := compareTails(spec, o, &e)
	rejected := compareRejections(spec.Analysis, o, o.Golden)
	rejected.record(&e)
	failure := cmp.Or(errorFailure(spec.Analysis, o, e), rejected.failure(spec.Analysis, o), hangFailure(o), outage(spec.Analysis, o, e))
	if failure == "" && o.Elapsed >= time.Duration(spec.Interval) {
		failure = cmp.Or(latencyFailure(spec.Analysis, e), slow.failure())
	}
	if failure == "" && o.Recent.Period > 0 {
		recent := cmp.Or(errorFailure(spec.Analysis, o, evidence(spec, o, o.Recent)),
			compareRejections(spec.Analysis, o, o.RecentGolden).failure(spec.Analysis, o))
		if recent != "" {
			failure = fmt.Sprintf("in the last %s, %s", spec.Interval, recent)
		}
	}
	if failure != "" {
		return Judgement{Verdict: canary.Failed, Reason: failure, Evidence: e}
	}
	if e.Canary.Requests >= uint64(spec.Analysis.MinRequests) && isUnanswered(o, rateBeforeOutage(o, e), outageAfter) {
		return Judgement{
			Code:       canary.HoldFewRequests,
			Reason:     "the new version has stopped answering; it may refuse connections, or its clients have stopped or lost their replica",
			Evidence:   e,
			Unanswered: true,
		}
	}
	if code, reason := holdReason(spec, o, e); code != "" {
		return Judgement{Code: code, Reason: reason, Evidence: e}
	}
	if slow.pending || awaitsGolden(o) {
		return Judgement{Code: canary.HoldNoLatency, Reason: "waiting for Envoys to report the new version's statuses and latency", Evidence: e}
	}
	if doubt := cmp.Or(rejected.doubt(), slow.doubt()); doubt != "" {
		return Judgement{Code: canary.HoldInconclusive, Reason: doubt, Evidence: e}
	}
	return Judgement{Verdict: canary.Passed, Evidence: e}
}

// awaitsGolden reports whether Envoys have reported requests to the new version, but not yet how those were answered.
func awaitsGolden(o Observation) bool {
	return o.Step.Canary.Total().Covered > 0 && len(o.Golden.Canary) == 0 && o.Elapsed < timingsWithin
}

// errorsOf compares the error rates of both versions.
func errorsOf(e canary.Evidence) calljudge.Comparison {
	return calljudge.Comparison{Subject: e.Canary, Reference: e.Stable}
}

func evidence(spec canary.Spec, o Observation, reports Reports) canary.Evidence {
	enough := uint64(spec.Analysis.MinRequests)
	e := canary.Evidence{At: o.Now, Healthy: o.Healthy, Endpoints: o.Endpoints}
	e.Canary, e.Stable = reports.Measure(enough)
	e.Canary.Waiting, e.Stable.Waiting = o.CanaryWaiting, o.StableWaiting
	if spec.Latency != nil {
		e.Canary.Latency, e.Stable.Latency = traffic.Duration(o.CanaryLatency), traffic.Duration(o.StableLatency)
	}
	if (o.Percent == 100 || e.Stable.Samples < float64(enough)) && o.Baseline.Samples > e.Stable.Samples {
		e.Stable = o.Baseline
		e.FromBaseline = true
	}
	if o.Baseline.Latency > 0 && (o.Percent == 100 || e.Stable.Latency == 0) {
		e.Stable.Latency = o.Baseline.Latency
	}
	if spec.Latency != nil && e.Stable.Latency == 0 {
		e.Stable.Latency = traffic.Duration(o.StableLatency)
	}
	return e
}

// errorFailure says how the error rate proves that the new version is bad, or returns "".
func errorFailure(a canary.Analysis, o Observation, e canary.Evidence) string {
	if e.Canary.Requests < uint64(a.MinRequests) {
		return ""
	}
	known := !o.BaselineLost || e.Stable.Samples > 0
	if known && errorsOf(e).Worse(a.MaxErrorIncreasePercent.Fraction(), certain) {
		return fmt.Sprintf("%s; the limit is %g points more", describeErrors(e), float64(a.MaxErrorIncreasePercent)/100)
	}
	if low, _ := calljudge.Bounds(e.Canary, certain); low > a.MaxErrorPercent.Fraction() && e.Stable.ErrorRate <= a.MaxErrorPercent.Fraction() {
		return fmt.Sprintf("%s; the limit is %g %%", describeErrors(e), float64(a.MaxErrorPercent)/100)
	}
	return ""
}

func describeErrors(e canary.Evidence) string {
	text := fmt.Sprintf("the new version's error rate is %.1f %% over %d requests, and the stable version's is ", 100*e.Canary.ErrorRate, e.Canary.Requests)
	if e.Stable.Samples == 0 {
		return text + "unknown and taken as 0"
	}
	return text + fmt.Sprintf("%.1f %%", 100*e.Stable.ErrorRate)
}

// outage recognizes a new version that is down. Calls that reach no endpoint are not reported, so
// at 100 % the only sign may be that the clients keep sending reports without requests.
func outage(a canary.Analysis, o Observation, e canary.Evidence) string {
	perSecond := max(o.Baseline.PerSecond, rateBeforeOutage(o, e))
	limit := outageAfter
	if e.Canary.Requests >= uint64(a.MinRequests) {
		perSecond = rateBeforeOutage(o, e)
		limit = lateOutageAfter
	}
	switch {
	case o.Disrupted:
	case o.DownFor >= outageAfter:
		return fmt.Sprintf("the new version has had no healthy endpoint for %s", o.DownFor.Round(time.Second))
	case o.Percent == 100 && isUnanswered(o, perSecond, limit) && o.QuietFor >= limit && o.Missed >= expectedRequests:
		return fmt.Sprintf("the new version has answered no request in %s, although clients sent %.1f a second before; it may refuse connections",
			o.UnansweredFor.Round(time.Second), perSecond)
	}
	return ""
}

// isUnanswered reports whether the new version has answered nothing for a limit, although many requests were due.
func isUnanswered(o Observation, perSecond float64, limit time.Duration) bool {
	return o.UnansweredFor >= limit && perSecond*o.UnansweredFor.Seconds() >= expectedRequests
}

func rateBeforeOutage(o Observation, e canary.Evidence) float64 {
	return float64(e.Canary.Requests) / max(1, (o.Step.Period-o.UnansweredFor).Seconds())
}

func latencyFailure(a canary.Analysis, e canary.Evidence) string {
	next, stable := e.Canary.Latency, e.Stable.Latency
	increase := cmp.Or(a.MaxLatencyIncreasePercent, defaultLatencyIncrease)
	switch {
	case e.Canary.Requests < uint64(a.MinRequests):
	case a.MaxLatency > 0 && next > a.MaxLatency && stable <= a.MaxLatency:
		return fmt.Sprintf("the new version's latency is %s; the limit is %s", rounded(next), a.MaxLatency)
	case a.MaxLatency > 0 && next == 0 && e.Canary.P99 > a.MaxLatency && e.Stable.P99 <= a.MaxLatency:
		return fmt.Sprintf("the new version's 99th percentile of latency is %s; the limit is %s", rounded(e.Canary.P99), a.MaxLatency)
	case stable > 0 && next-stable > latencyNoise && float64(next-stable) > float64(stable)*float64(increase)/100:
		return fmt.Sprintf("the new version's latency is %s, and the stable version's is %s; the limit is %d %% more", rounded(next), rounded(stable), increase)
	}
	return ""
}

func rounded(d traffic.Duration) time.Duration { return time.Duration(d).Round(100 * time.Microsecond) }

// Unhealthy says why the new version has too few healthy endpoints, or returns "".
func Unhealthy(a canary.Analysis, healthy, endpoints int) string {
	if healthy > 0 && healthy*100 >= endpoints*int(a.MinHealthyPercent) {
		return ""
	}
	return fmt.Sprintf("%d of the new version's %d endpoints are healthy, and %d %% are required", healthy, endpoints, a.MinHealthyPercent)
}

// baselineIsTheDoubt reports whether the imprecision of the baseline explains a difference. The
// baseline gets no more requests, so waiting would not settle it.
func baselineIsTheDoubt(e canary.Evidence) bool {
	return e.FromBaseline && e.Canary.Samples >= e.Stable.Samples && !errorsOf(e).Worse(0, likely)
}

// holdReason says why a step that has not failed cannot pass yet. The code is empty if it can.
func holdReason(spec canary.Spec, o Observation, e canary.Evidence) (canary.HoldCode, string) {
	a := spec.Analysis
	stableRequests := o.Step.Stable.Total().Requests
	if reason := Unhealthy(a, o.Healthy, o.Endpoints); reason != "" {
		return canary.HoldUnhealthy, reason
	}
	switch {
	case o.Elapsed < time.Duration(spec.Interval):
		return canary.HoldInterval, fmt.Sprintf("the step lasts at least %s", spec.Interval)
	case e.Canary.Requests == 0 && stableRequests == 0 && (o.Baseline.Requests == 0 || o.Step.Period >= outageAfter):
		return canary.HoldNoClients, "no xDS client in the region has reported a request to the service"
	case e.Canary.Requests == 0 && stableRequests*uint64(o.Percent) >= 100*expectedRequests:
		return canary.HoldFewRequests, fmt.Sprintf("the new version has answered no request, and the stable version %d; it may refuse connections", stableRequests)
	case e.Canary.Requests < uint64(a.MinRequests):
		return canary.HoldFewRequests, fmt.Sprintf("the new version has answered %d of the %d requests that are required", e.Canary.Requests, a.MinRequests)
	case e.Canary.ErrorRate > a.MaxErrorIncreasePercent.Fraction() && o.BaselineLost && e.Stable.Samples == 0:
		return canary.HoldInconclusive, fmt.Sprintf("the new version's error rate is %.1f %%, and the stable version's was lost when the "+
			"replica restarted; promote or abort the rollout", 100*e.Canary.ErrorRate)
	case PiledUp(a, o):
		return canary.HoldInconclusive, describeWaiting(o)
	case errorsOf(e).Rise() > a.MaxErrorIncreasePercent.Fraction() && !baselineIsTheDoubt(e):
		return canary.HoldInconclusive, describeErrors(e) + "; more requests are needed to rule out chance"
	case e.Canary.ErrorRate > a.MaxErrorPercent.Fraction():
		return canary.HoldInconclusive, fmt.Sprintf("%s; the limit is %g %%", describeErrors(e), float64(a.MaxErrorPercent)/100)
	case a.MaxLatency > 0 && cmp.Or(e.Canary.Latency, e.Canary.P99) > a.MaxLatency:
		return canary.HoldInconclusive, fmt.Sprintf("both versions exceed the latency limit of %s", a.MaxLatency)
	}
	needsBoth := a.MaxLatencyIncreasePercent > 0 || spec.Latency != nil && a.MaxLatency == 0
	next := cmp.Or(e.Canary.Latency, e.Canary.P99)
	stable := cmp.Or(e.Stable.Latency, e.Stable.P99)
	if next == 0 && (needsBoth || a.MaxLatency > 0) || stable == 0 && needsBoth {
		const noSource = "too few requests pass an Envoy, the servers do not send it through ORCA, and there is no Prometheus query"
		return canary.HoldNoLatency, "the rollout limits latency, but " + cmp.Or(o.LatencyError, noSource)
	}
	return "", ""
}
