package rollout

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/federator/federator/catalog/policy/canary"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/signals/loadreport"
)

// Reports are the load reports of one region's clients during one period.
type Reports struct {
	Canary, Stable loadreport.Rows
	Period         time.Duration
}

// group is a set of clients whose error rates are comparable between versions.
type group struct {
	caller string
	kind   loadreport.ClientKind
}

func byGroup(rows loadreport.Rows) map[group]loadreport.Counts {
	groups := map[group]loadreport.Counts{}
	for _, r := range rows {
		counts := groups[group{r.Caller, r.Kind}]
		counts.Add(r.Counts)
		groups[group{r.Caller, r.Kind}] = counts
	}
	return groups
}

// Measure summarizes both versions. Every caller with enough requests has the same weight, and
// one with fewer has proportionally less.
//
// The stable version is measured with the canary's weights. Two versions that treat each caller and
// each kind of client alike therefore get the same rate, even if their mix of clients differs.
func (r Reports) Measure(enough uint64) (next, stable canary.Measurement) {
	weighing := r.Canary
	if len(weighing) == 0 {
		weighing = r.Stable
	}
	totals, weights := map[string]uint64{}, map[group]float64{}
	for _, row := range weighing {
		totals[row.Caller] += row.Requests
	}
	for g, counts := range byGroup(weighing) {
		weights[g] = float64(min(totals[g.caller], enough)) * float64(counts.Requests) / float64(max(1, totals[g.caller]))
	}
	return r.measure(r.Canary, weights, enough), r.measure(r.Stable, weights, enough)
}

func (r Reports) measure(rows loadreport.Rows, weights map[group]float64, enough uint64) canary.Measurement {
	all := loadreport.EqualWeight(rows, enough)
	groups := byGroup(rows)
	m := canary.Measurement{Requests: all.Total.Requests, Errors: all.Total.Errors, PerSecond: float64(all.Total.Requests) / max(1, r.Period.Seconds())}
	if all.Total.Timed >= enough {
		m.Latency = traffic.Duration(max(all.Latency, time.Microsecond))
	}
	var sum, variance float64
	inOrder := func(a, b group) int { return cmp.Or(cmp.Compare(a.caller, b.caller), cmp.Compare(a.kind, b.kind)) }
	for _, g := range slices.SortedFunc(maps.Keys(groups), inOrder) { // the order of a sum affects its rounding
		w := weights[g]
		sum += w
		m.ErrorRate += w * groups[g].ErrorRate()
		variance += w * w / float64(max(1, groups[g].Requests))
	}
	if sum > 0 {
		m.ErrorRate = min(1, m.ErrorRate/sum)
		m.Samples = sum * sum / variance
	}
	return m
}

// The widths of confidence intervals, in standard deviations.
const (
	// certain fails a step. It is wide because a step is judged after every report, in every region.
	certain = 4
	// likely keeps a step from passing against a baseline.
	likely = 2
)

// pool adds the stable version's requests of a step to the baseline.
func pool(baseline, step canary.Measurement) canary.Measurement {
	if samples := baseline.Samples + step.Samples; samples > 0 {
		step.ErrorRate = (baseline.ErrorRate*baseline.Samples + step.ErrorRate*step.Samples) / samples
		step.Samples = samples
	}
	step.Requests, step.Errors, step.Latency = step.Requests+baseline.Requests, step.Errors+baseline.Errors, cmp.Or(step.Latency, baseline.Latency)
	step.P99 = max(step.P99, baseline.P99)
	return step
}

// bounds returns the Wilson score interval of an error rate. Without samples it is the rate itself.
func bounds(m canary.Measurement, deviations float64) (low, high float64) {
	if m.Samples <= 0 {
		return m.ErrorRate, m.ErrorRate
	}
	k := deviations * deviations / m.Samples
	bound := func(p, sign float64) float64 { return (p + k/2 + sign*math.Sqrt(k*p*(1-p)+k*k/4)) / (1 + k) }
	// The lower bound overstates a handful of errors, so it leaves one of them out.
	return bound(max(0, m.ErrorRate-1/m.Samples), -1), bound(m.ErrorRate, 1)
}

// Worse reports whether Newcombe's interval for the difference of two error rates lies above zero.
func Worse(next, stable canary.Measurement, deviations float64) bool {
	low, _ := bounds(next, deviations)
	_, high := bounds(stable, deviations)
	return next.ErrorRate-stable.ErrorRate > math.Hypot(next.ErrorRate-low, high-stable.ErrorRate)
}
