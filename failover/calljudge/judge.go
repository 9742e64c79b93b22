package calljudge

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/canary"
	"github.com/federator/federator/signals"
	"github.com/federator/federator/signals/loadreport"
)

// Step is the period of the samples that [Judge.Observe] takes. Each has one report of every Envoy.
const Step = signals.ReportInterval

// The defaults of a [catalog.CallBudget].
const (
	DefaultErrorIncrease   = canary.Percent(200)
	DefaultLatencyIncrease = 100
)

const (
	// slowBudget is by how much the share of slow calls may rise.
	slowBudget = 0.05
	// latencyNoise is a slowdown that never makes a call slow.
	latencyNoise = 100 * time.Millisecond
	// enoughCalls gives a caller its full weight, and a place a past of its own.
	enoughCalls = 20
	// enoughBadCalls is the least number of bad calls on which a suspicion or its confirmation rests.
	enoughBadCalls = 5
	// confirmDeviations is the width of the confidence interval that confirms a suspicion.
	confirmDeviations = 3
	// A suspicion is dropped when clearCalls calls, or those of clearSteps steps, were within the budget.
	clearCalls, clearSteps = 50, 12
	// falseSuspicions sets the chance that sampling noise alone raises a suspicion of any service.
	falseSuspicions = 0.0005
)

// UnknownPast stands in for a caller that has not called the service before, such as a standby. By default, its calls
// are then worse if more than half of them fail.
func UnknownPast() loadreport.Counts { return loadreport.Counts{Requests: 4000, Errors: 1000} }

// flawlessPast stands in for the test requests, which begin with the drill, and are chosen to succeed.
var flawlessPast = loadreport.Counts{Requests: 4000}

// Judge compares the calls during one drill with those before it.
type Judge struct {
	budget catalog.CallBudget
	// allowance returns by how much distance alone may slow down the calls to a service in a place.
	allowance func(to Target, at Place, isNew bool) time.Duration
	baseline  baseline

	watches      map[subject]*watch
	targets      map[Target]bool
	calls        uint64
	testRequests uint64
	step         int
	findings     map[subject]Finding // without a place
}

// subject is what one comparison is about. A zero place stands for all.
type subject struct {
	Target
	Place
	aspect aspect
}

// aspect says which calls a comparison takes for bad. Rejections are compared apart from failures, because a service with many
// routine 404s would otherwise hide a rise of its errors.
type aspect uint8

const (
	failures aspect = iota
	rejected
	slowness
)

// watch follows one subject through a drill.
type watch struct {
	// latest has the calls of the current step, and total those of the whole drill. run has those since the subject was last
	// within its budget, or while it is suspected those since the pause.
	latest, run, total evidence
	// paused has the calls of the pause.
	paused evidence
	// confirmFrom is the first step whose calls may confirm the suspicion. It is 0 without one. confirmed counts the
	// confirmations so far.
	confirmFrom, confirmed int
	// steps counts the steps with calls, and badSteps those of them that exceeded the budget.
	steps, badSteps int
}

// evidence counts calls. The bad ones are its errors.
type evidence struct {
	groups     map[group]loadreport.Counts
	calls, bad uint64
	// badBy divides the bad calls.
	badBy map[symptom]uint64
}

type symptom struct {
	Place
	cause  signals.Cause
	detail string
	limit  time.Duration
}

func (e *evidence) add(g group, calls, bad uint64) {
	if e.groups == nil {
		e.groups = map[group]loadreport.Counts{}
	}
	counts := e.groups[g]
	counts.Add(loadreport.Counts{Requests: calls, Errors: bad})
	e.groups[g] = counts
	e.calls += calls
	e.bad += bad
}

func (e *evidence) blame(s symptom, bad uint64) {
	if bad == 0 {
		return
	}
	if e.badBy == nil {
		e.badBy = map[symptom]uint64{}
	}
	e.badBy[s] += bad
}

func (e *evidence) merge(o *evidence) {
	for g, counts := range o.groups {
		e.add(g, counts.Requests, counts.Errors)
	}
	for s, bad := range o.badBy {
		e.blame(s, bad)
	}
}

func (e *evidence) reset() {
	clear(e.groups)
	clear(e.badBy)
	e.calls = 0
	e.bad = 0
}

// New returns a judge that knows the calls before the drill. allowance returns by how much distance alone may slow down
// the calls to a service in a place, which isNew if the caller has hardly used it before.
func New(budget catalog.CallBudget, before []Sample, allowance func(to Target, at Place, isNew bool) time.Duration) *Judge {
	budget.MaxLatencyIncreasePercent = cmp.Or(budget.MaxLatencyIncreasePercent, DefaultLatencyIncrease)
	return &Judge{
		budget:    budget,
		allowance: allowance,
		baseline:  newBaseline(before),
		watches:   map[subject]*watch{},
		targets:   map[Target]bool{},
		findings:  map[subject]Finding{},
	}
}

// Observe takes the calls of the next [Step].
func (j *Judge) Observe(samples []Sample) {
	j.step++
	for i := range samples {
		s := &samples[i]
		j.targets[s.Target] = true
		j.calls += s.Calls
		failure := symptom{Place: s.Place, cause: s.Cause}
		if s.Caller == TestCaller {
			failure.detail = s.Detail
			j.testRequests += s.Calls
		}
		j.count(s, failures, s.Calls, s.Failed, failure)
		j.count(s, rejected, s.Calls, s.Rejected, symptom{Place: s.Place, detail: s.Detail})
		if limit, known := j.slowAbove(s); known {
			j.count(s, slowness, s.Latency.Count(), s.Latency.Above(limit), symptom{Place: s.Place, limit: limit})
		}
	}
	for about, c := range j.watches {
		if c.latest.calls > 0 {
			j.advance(about, c)
			c.latest.reset()
		}
	}
}

// slowAbove returns the latency above which the calls of a sample are slow, or false if they cannot be judged.
func (j *Judge) slowAbove(s *Sample) (time.Duration, bool) {
	if s.Failed > 0 || s.Latency.Count() == 0 {
		return 0, false
	}
	p, isNew := j.baseline.of(path{s.Target, s.Place, group{s.Caller, s.Client}})
	if p == nil || p.timed < enoughCalls {
		return 0, false
	}
	increase := p.p99 / 100 * time.Duration(j.budget.MaxLatencyIncreasePercent)
	return p.p99 + max(increase, latencyNoise) + j.allowance(s.Target, s.Place, isNew), true
}

func (j *Judge) count(s *Sample, of aspect, calls, bad uint64, why symptom) {
	for _, place := range slices.Compact([]Place{{}, s.Place}) {
		about := subject{s.Target, place, of}
		c := j.watches[about]
		if c == nil {
			c = &watch{}
			j.watches[about] = c
		}
		c.latest.add(group{s.Caller, s.Client}, calls, bad)
		c.latest.blame(why, bad)
	}
}

// advance raises, confirms or drops the suspicion of a subject with the calls of the latest step.
func (j *Judge) advance(about subject, c *watch) {
	c.total.merge(&c.latest)
	c.steps++
	if exceeds, _ := j.compare(about, &c.latest, 0); exceeds {
		c.badSteps++
	}
	if j.step < c.confirmFrom {
		c.paused.merge(&c.latest)
		return
	}
	c.run.merge(&c.latest)
	if c.confirmFrom == 0 {
		exceeds, significant := j.compare(about, &c.run, j.deviations())
		if significant {
			c.pause(j.step)
		} else if !exceeds {
			c.run.reset()
		}
		return
	}
	exceeds, significant := j.compare(about, &c.run, confirmDeviations)
	// Calls that are much better than those of the pause are the tail of a burst. If they stay bad, they raise a new suspicion.
	confirms := significant && j.measure(about, c.run.groups).Rise() >= j.measure(about, c.paused.groups).Rise()/2
	switch {
	case confirms && c.confirmed+1 < j.confirmations():
		c.confirmed++
		c.pause(j.step)
	case confirms:
		j.note(about, j.describe(about, &c.run, &c.total))
		c.dropSuspicion()
	case significant || !exceeds && (c.run.calls >= clearCalls || j.step >= c.confirmFrom+clearSteps):
		c.dropSuspicion()
	}
}

// pause skips the next step, which may have more of the same burst, because Envoys report at different times.
func (c *watch) pause(step int) {
	c.confirmFrom = step + 2
	c.paused.reset()
	c.run.reset()
}

func (c *watch) dropSuspicion() {
	c.confirmFrom = 0
	c.confirmed = 0
	c.run.reset()
}

// deviations returns the width of the confidence interval that raises a suspicion: 3.9 for one service, and 5.4 for 1,000.
func (j *Judge) deviations() float64 {
	return math.Sqrt(2 * math.Log(float64(max(1, len(j.targets)))/falseSuspicions))
}

// confirmations returns how often a suspicion must be confirmed. The more services there are, the likelier it is that one
// of them has several bursts in a row.
func (j *Judge) confirmations() int {
	switch n := len(j.targets); {
	case n <= 2:
		return 1
	case n <= 30:
		return 2
	}
	return 3
}

// compare reports whether the bad calls exceed the budget, and whether they do so significantly.
func (j *Judge) compare(about subject, e *evidence, deviations float64) (exceeds, significant bool) {
	if !j.anyExceeds(about, e) {
		return false, false
	}
	c := j.measure(about, e.groups)
	margin := j.margin(about, c)
	return c.Rise() > margin, e.bad >= enoughBadCalls && c.Worse(margin, deviations)
}

// anyExceeds reports whether any group has risen by more than the least margin. It spares most comparisons the statistics.
func (j *Judge) anyExceeds(about subject, e *evidence) bool {
	least := j.margin(about, Comparison{})
	for g, counts := range e.groups {
		if counts.ErrorRate() > least && counts.ErrorRate()-j.earlier(about, g).ErrorRate() > least {
			return true
		}
	}
	return false
}

// margin returns by how much the share of bad calls may rise.
func (j *Judge) margin(about subject, c Comparison) float64 {
	if about.aspect == slowness {
		return slowBudget
	}
	if j.budget.MaxErrorIncreasePercent > 0 {
		return j.budget.MaxErrorIncreasePercent.Fraction()
	}
	return c.Doubling(DefaultErrorIncrease.Fraction())
}

// measure returns the shares of bad calls during and before the drill. Both give each caller the same weight.
func (j *Judge) measure(about subject, groups map[group]loadreport.Counts) Comparison {
	var during, before loadreport.Rows
	for g, counts := range groups {
		key := loadreport.Key{Caller: g.caller, Kind: g.client}
		during = append(during, loadreport.Row{Key: key, Counts: counts})
		before = append(before, loadreport.Row{Key: key, Counts: j.earlier(about, g)})
	}
	return Compare(during, before, enoughCalls)
}

// earlier returns a group's calls before the drill. The bad ones are its errors.
func (j *Judge) earlier(about subject, g group) loadreport.Counts {
	switch p, _ := j.baseline.of(path{about.Target, about.Place, g}); {
	case g.caller == TestCaller:
		return flawlessPast
	case p == nil:
		return UnknownPast()
	case about.aspect == rejected:
		return loadreport.Counts{Requests: p.calls, Errors: p.rejected}
	case about.aspect == slowness:
		return loadreport.Counts{Requests: p.timed, Errors: p.timed / 100} // the most that a 99th percentile allows
	default:
		return loadreport.Counts{Requests: p.calls, Errors: p.failed}
	}
}

// Finish judges the drill as a whole, which may have been too short or too quiet to confirm a suspicion. A burst does not
// count here either: at least a third of the steps must have exceeded the budget.
func (j *Judge) Finish() {
	for about, c := range j.watches {
		everywhere := j.watches[subject{about.Target, Place{}, about.aspect}]
		if 3*c.badSteps < everywhere.steps {
			continue
		}
		if _, significant := j.compare(about, &c.total, j.deviations()); significant {
			j.note(about, j.describe(about, &c.total, &c.total))
		}
	}
}

// note keeps the strongest finding of each service.
func (j *Judge) note(about subject, f Finding) {
	about.Place = Place{}
	if old, known := j.findings[about]; !known || f.compare(old) < 0 {
		j.findings[about] = f
	}
}

// Findings returns the services whose calls have got worse, the strongest finding first.
func (j *Judge) Findings() []Finding {
	return slices.SortedFunc(maps.Values(j.findings), Finding.compare)
}

// Seen returns the numbers of calls and of services that were judged.
func (j *Judge) Seen() (calls uint64, services int) { return j.calls, len(j.targets) }

// TestRequests returns how many of the calls were those of [TestCaller].
func (j *Judge) TestRequests() uint64 { return j.testRequests }

// Enforced reports whether worse calls abort and fail a drill. A fault is meant to make calls worse, so it needs a budget.
func Enforced(d *catalog.Drill) bool {
	return !d.Calls.RecordOnly && (d.Kind != catalog.DrillFault || d.Calls != catalog.CallBudget{})
}
