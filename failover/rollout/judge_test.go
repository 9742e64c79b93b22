package rollout

import (
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/canary"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/signals"
	"github.com/federator/federator/signals/loadreport"
)

func row(caller string, kind loadreport.ClientKind, requests, errors uint64) loadreport.Row {
	return loadreport.Row{Key: loadreport.Key{Caller: caller, Kind: kind}, Counts: loadreport.Counts{Requests: requests, Errors: errors}}
}

// rows returns the reports of a single caller.
func rows(requests, errors uint64) loadreport.Rows {
	if requests == 0 {
		return nil
	}
	return loadreport.Rows{row("a", loadreport.GRPC, requests, errors)}
}

func timed(latency time.Duration) loadreport.Rows {
	all := rows(1000, 0)
	all[0].Timed, all[0].Seconds = 1000, 1000*latency.Seconds()
	return all
}

// latencies returns n requests of a caller to a region that take the same time.
func latencies(caller, region string, n uint64, each time.Duration) []signals.Row {
	r := signals.Row{Key: signals.Key{Caller: caller, Locality: catalog.Locality{Region: region}}}
	r.Latency.Add(each, n)
	return []signals.Row{r}
}

func TestJudge(t *testing.T) {
	const ms = time.Millisecond
	type change = func(*canary.Spec, *Observation)
	reports := func(next, stable loadreport.Rows) change {
		return func(_ *canary.Spec, o *Observation) { o.Step.Canary, o.Step.Stable = next, stable }
	}
	early := func(_ *canary.Spec, o *Observation) { o.Elapsed, o.Step.Period = time.Second, time.Second }
	disrupted := func(_ *canary.Spec, o *Observation) { o.Disrupted = true }
	down := func(_ *canary.Spec, o *Observation) { o.Healthy, o.DownFor = 0, time.Minute }
	unansweredFor := func(d time.Duration) change {
		return func(_ *canary.Spec, o *Observation) { o.UnansweredFor, o.QuietFor, o.Missed = d, d, 10*d.Seconds() }
	}
	confirmed := func(d time.Duration, missed float64) change {
		return func(_ *canary.Spec, o *Observation) { o.QuietFor, o.Missed = d, missed }
	}
	waiting := func(next, stable uint64) change {
		return func(_ *canary.Spec, o *Observation) { o.CanaryWaiting, o.StableWaiting = next, stable }
	}
	baselineLost := func(_ *canary.Spec, o *Observation) { o.BaselineLost = true }
	maxLatency := func(s *canary.Spec, _ *Observation) { s.Analysis.MaxLatency = traffic.Duration(50 * ms) }
	query := func(next, stable time.Duration) change {
		return func(s *canary.Spec, o *Observation) {
			s.Latency, o.CanaryLatency, o.StableLatency, o.LatencyError = &canary.LatencyQuery{}, next, stable, "the query failed"
		}
	}
	last := func(errorRate float64) change {
		return func(_ *canary.Spec, o *Observation) {
			o.Percent, o.Baseline = 100, canary.Measurement{Requests: 1000, Samples: 1000, ErrorRate: errorRate, PerSecond: 10}
		}
	}
	timings := func(next, stable []signals.Row) change {
		return func(_ *canary.Spec, o *Observation) { o.Golden = Golden{next, stable} }
	}
	usual := latencies("a", "west", 9000, 20*ms)
	oneIn20 := func(n uint64, slow time.Duration) []signals.Row {
		return append(latencies("a", "west", n-n/20, 20*ms), latencies("a", "west", n/20, slow)...)
	}
	earlier := func(baseline, next time.Duration) change {
		return func(_ *canary.Spec, o *Observation) { o.Baseline.P99, o.EarlierP99 = traffic.Duration(baseline), next }
	}
	increase := func(percent int32) change {
		return func(s *canary.Spec, _ *Observation) { s.Analysis.MaxLatencyIncreasePercent = percent }
	}
	shortStepOfEnvoys := func(elapsed time.Duration) change {
		return func(s *canary.Spec, o *Observation) {
			s.Interval, o.Elapsed, o.Step.Canary = traffic.Duration(time.Second), elapsed, loadreport.Rows{row("a", loadreport.Envoy, 1000, 0)}
		}
	}
	busy := latencies("b", "west", 1e6, time.Second)
	grpcAndEnvoy := func(grpc, envoy uint64) loadreport.Rows {
		return loadreport.Rows{row("a", loadreport.GRPC, grpc, grpc/5), row("a", loadreport.Envoy, envoy, 0)}
	}
	for name, tt := range map[string]struct {
		changes      []change
		want, reason string
	}{
		"no errors":                          {nil, "passed", ""},
		"before the interval":                {[]change{early}, "interval", ""},
		"errors fail before the interval":    {[]change{early, reports(rows(100, 10), rows(900, 0))}, "failed", "10.0 % over 100 requests"},
		"errors in too few requests":         {[]change{reports(rows(99, 99), rows(900, 0))}, "few-requests", "99 of the 100"},
		"errors that may be chance":          {[]change{reports(rows(100, 26), rows(900, 180))}, "inconclusive", "rule out chance"},
		"a certain but tolerated increase":   {[]change{reports(rows(1e6, 1e4), rows(1e6, 0))}, "passed", ""},
		"NOT_FOUND in both versions":         {[]change{reports(rows(1000, 200), rows(9000, 1800))}, "passed", ""},
		"both versions above the limit":      {[]change{reports(rows(1000, 900), rows(9000, 8100))}, "inconclusive", "the limit is 50 %"},
		"only the canary above the limit":    {[]change{reports(rows(1e6, 510000), rows(1e6, 495000))}, "failed", "the limit is 50 %"},
		"a different mix of clients":         {[]change{reports(grpcAndEnvoy(9000, 1000), grpcAndEnvoy(1000, 9000))}, "passed", ""},
		"a busy caller hides no errors":      {[]change{reports(append(rows(1e6, 0), row("b", loadreport.GRPC, 200, 60)), append(rows(1e6, 0), row("b", loadreport.GRPC, 2000, 0)))}, "failed", "15.0 %"},
		"one error of a rare caller":         {[]change{reports(append(rows(1000, 0), row("b", loadreport.GRPC, 1, 1)), rows(9000, 0))}, "passed", ""},
		"silence":                            {[]change{reports(nil, nil)}, "no-clients", ""},
		"a dead canary":                      {[]change{reports(nil, rows(9000, 0))}, "few-requests", "refuse connections"},
		"a dead canary with all traffic":     {[]change{last(0), reports(nil, nil), unansweredFor(10 * time.Second)}, "failed", "refuse connections"},
		"a late report hides no outage":      {[]change{last(0), reports(rows(3, 0), nil), unansweredFor(10 * time.Second)}, "failed", "refuse connections"},
		"a canary that dies in a step":       {[]change{unansweredFor(time.Minute)}, "few-requests", "stopped answering"},
		"a short silence with all traffic":   {[]change{last(0), unansweredFor(20 * time.Second)}, "few-requests", "stopped answering"},
		"a long silence with all traffic":    {[]change{last(0), unansweredFor(time.Minute)}, "failed", "no request in 1m0s"},
		"silence that no client confirms":    {[]change{last(0), reports(nil, nil), unansweredFor(time.Hour), confirmed(0, 0)}, "no-clients", ""},
		"silence that was just confirmed":    {[]change{last(0), unansweredFor(time.Hour), confirmed(time.Second, 1000)}, "few-requests", "lost their replica"},
		"only an idle client confirms it":    {[]change{last(0), unansweredFor(time.Hour), confirmed(time.Hour, 2)}, "few-requests", "lost their replica"},
		"a restart has lost the baseline":    {[]change{reports(rows(1000, 200), nil), baselineLost}, "inconclusive", "replica restarted"},
		"no baseline excuses all errors":     {[]change{reports(rows(1000, 900), nil), baselineLost}, "failed", "the limit is 50 %"},
		"requests that are never answered":   {[]change{waiting(1000, 3)}, "inconclusive", "1000 requests to the new version are still waiting"},
		"streams in both versions":           {[]change{waiting(1000, 9000)}, "passed", ""},
		"streams in the last step":           {[]change{last(0), waiting(1000, 0), func(_ *canary.Spec, o *Observation) { o.Baseline.Waiting = 800 }}, "passed", ""},
		"unanswered in the last step":        {[]change{last(0), waiting(1000, 0)}, "inconclusive", "still waiting"},
		"a gap between rare requests":        {[]change{last(0), reports(rows(100, 0), nil), unansweredFor(20 * time.Second)}, "passed", ""},
		"before the first report of a step":  {[]change{last(0), reports(nil, nil), func(_ *canary.Spec, o *Observation) { o.Step.Period = time.Second }}, "few-requests", "0 of the 100"},
		"silence during a regional failure":  {[]change{last(0), reports(nil, nil), unansweredFor(time.Minute), disrupted}, "no-clients", ""},
		"the last step uses the baseline":    {[]change{last(0.2), reports(rows(1000, 200), nil)}, "passed", ""},
		"the last step without any baseline": {[]change{reports(rows(1000, 200), nil)}, "failed", "unknown and taken as 0"},
		"within the baseline's imprecision":  {[]change{last(0.2), reports(rows(2000, 450), nil)}, "passed", ""},
		"beyond the baseline's imprecision":  {[]change{last(0.2), reports(rows(2000, 490), nil)}, "inconclusive", ""},
		"too few healthy endpoints":          {[]change{func(_ *canary.Spec, o *Observation) { o.Healthy = 1 }}, "unhealthy", "1 of the new version's 4"},
		"no healthy endpoint":                {[]change{down}, "failed", "no healthy endpoint"},
		"none healthy in a regional failure": {[]change{down, disrupted}, "unhealthy", ""},
		"a late fault": {[]change{reports(rows(1e6, 100), rows(1e6, 0)), func(_ *canary.Spec, o *Observation) {
			o.Recent = Reports{rows(200, 100), rows(200, 0), time.Minute}
		}}, "failed", "in the last 2m0s"},
		"three times as slow":          {[]change{reports(timed(60*ms), timed(20*ms))}, "failed", "latency is 60ms"},
		"slow while it warms up":       {[]change{reports(timed(60*ms), timed(20*ms)), early}, "interval", ""},
		"slower by a few milliseconds": {[]change{reports(timed(3*ms), timed(ms))}, "passed", ""},
		"above the latency limit":      {[]change{reports(timed(60*ms), timed(45*ms)), maxLatency}, "failed", "the limit is 50ms"},
		"both above the latency limit": {[]change{reports(timed(60*ms), timed(55*ms)), maxLatency}, "inconclusive", "both versions"},
		"a latency limit without data": {[]change{maxLatency}, "no-latency", "ORCA"},
		"slow by the query":            {[]change{query(90*ms, 20*ms)}, "failed", "latency is 90ms"},
		"a query that fails":           {[]change{query(0, 20*ms)}, "no-latency", "the query failed"},

		"one slow request in twenty":      {[]change{timings(oneIn20(1000, 300*ms), usual)}, "failed", "5.0 % of the new version's 1000"},
		"the same tail in both versions":  {[]change{timings(oneIn20(1000, 300*ms), oneIn20(9000, 300*ms))}, "passed", ""},
		"a tail within the limit":         {[]change{timings(oneIn20(1000, 35*ms), usual)}, "passed", ""},
		"a tail within a wider limit":     {[]change{timings(oneIn20(1000, 300*ms), usual), increase(2000)}, "passed", ""},
		"a tail that may be chance":       {[]change{timings(oneIn20(100, 300*ms), oneIn20(200, 20*ms))}, "inconclusive", "rule out chance"},
		"a tail while it warms up":        {[]change{timings(oneIn20(1000, 300*ms), usual), early}, "interval", ""},
		"a tail beside a query":           {[]change{timings(oneIn20(1000, 300*ms), usual), query(20*ms, 20*ms)}, "passed", ""},
		"a canary in a distant region":    {[]change{timings(latencies("a", "east", 1000, 300*ms), usual)}, "passed", ""},
		"a slow caller hides no tail":     {[]change{timings(append(oneIn20(4000, 300*ms), busy...), append(usual, busy...))}, "failed", "2.5 %"},
		"a tail in the last step":         {[]change{last(0), earlier(20*ms, 0), timings(oneIn20(4000, 300*ms), nil)}, "failed", "against 20ms"},
		"a tail that earlier steps had":   {[]change{last(0), earlier(20*ms, 300*ms), timings(oneIn20(4000, 300*ms), nil)}, "passed", ""},
		"noise in the last step":          {[]change{last(0), earlier(20*ms, 0), timings(oneIn20(4000, 90*ms), nil)}, "passed", ""},
		"a percentile above the limit":    {[]change{timings(latencies("a", "east", 1000, 60*ms), usual), maxLatency}, "failed", "the limit is 50ms"},
		"a percentile below the limit":    {[]change{timings(usual, usual), maxLatency}, "passed", ""},
		"a short step awaits its latency": {[]change{shortStepOfEnvoys(2 * time.Second)}, "no-latency", "waiting for Envoys"},
		"Envoys that send no latency":     {[]change{shortStepOfEnvoys(timingsWithin)}, "passed", ""},
	} {
		spec := canary.Spec{}.WithDefaults()
		o := Observation{Percent: 10, Elapsed: 2 * time.Minute, Step: Reports{rows(1000, 0), rows(9000, 0), 2 * time.Minute}, Healthy: 4, Endpoints: 4}
		for _, change := range tt.changes {
			change(&spec, &o)
		}
		if j := Judge(spec, o); string(j.Verdict)+string(j.Code) != tt.want || !strings.Contains(j.Reason, tt.reason) {
			t.Errorf("%s: expected %s with %q, found %s%s with %q", name, tt.want, tt.reason, j.Verdict, j.Code, j.Reason)
		}
	}
}
