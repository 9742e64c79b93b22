package calljudge

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/signals"
	"github.com/federator/federator/signals/loadreport"
)

// Support says on whose reports a finding rests.
type Support string

// The kinds of support, the strongest first.
const (
	// Several means that the calls are worse even without the worst caller.
	Several Support = "several-callers"
	// OnlyCaller means that no other workload in the region calls the service.
	OnlyCaller Support = "only-caller"
	// OnlyCallerThere means that the service's other callers do not go to that place.
	OnlyCallerThere Support = "only-caller-there"
	// Disputed means that the calls of the other callers are fine.
	Disputed Support = "disputed"
)

func (s Support) rank() int {
	return slices.Index([]Support{Several, OnlyCaller, OnlyCallerThere, Disputed}, s)
}

// Finding says that the calls to a service have got significantly worse.
type Finding struct {
	Service string       `json:"service"`
	Kind    signals.Kind `json:"kind"`
	// Region and Cluster are where most bad calls went. They are empty if those reached no endpoint.
	Region  string `json:"region,omitempty"`
	Cluster string `json:"cluster,omitempty"`
	// SlowAbove is set if the bad calls were slower than that. Otherwise they failed, most of them with the Cause.
	SlowAbove catalog.Duration `json:"slowAbove,omitempty"`
	Cause     signals.Cause    `json:"cause,omitempty"`
	// Detail describes bad calls that have no Cause.
	Detail string `json:"detail,omitempty"`
	// NoneAnswered is true if no call has been answered at all. Calls is then the number that was due. Only releases before 0.9 set it.
	NoneAnswered bool `json:"silent,omitempty"`
	// Hanging is true if the server has accepted calls, and answers none. Calls is then the number that wait.
	Hanging bool `json:"hanging,omitempty"`
	// Calls is the number of calls on which the finding rests.
	Calls uint64 `json:"calls"`
	// Percent is the share of bad calls, where each caller has the same weight. PercentBefore is nil without earlier calls.
	Percent       float64  `json:"percent"`
	PercentBefore *float64 `json:"percentBefore,omitempty"`
	Support       Support  `json:"support"`
	// Caller is the workload with the worst calls. It is empty if the support is [Several].
	Caller string `json:"caller,omitempty"`
	// Repeated is true if that caller alone has reported worse calls in the two previous drills of the scope too.
	Repeated bool `json:"repeated,omitempty"`
}

// MayAbort reports whether the finding ends a drill. One workload cannot do that against the word of others, nor every time.
func (f Finding) MayAbort() bool { return f.Support != Disputed && !f.Repeated }

func (f Finding) compare(o Finding) int {
	return cmp.Or(cmp.Compare(f.Support.rank(), o.Support.rank()), cmp.Compare(o.Percent, f.Percent), cmp.Compare(o.Calls, f.Calls),
		cmp.Compare(f.Service, o.Service), cmp.Compare(f.Kind, o.Kind), cmp.Compare(f.SlowAbove, o.SlowAbove), cmp.Compare(f.Cluster, o.Cluster),
		cmp.Compare(f.Detail, o.Detail))
}

// String names the service, the place and the cause.
func (f Finding) String() string {
	if f.NoneAnswered {
		return fmt.Sprintf("no call to %s has been answered since its traffic moved, although %d were due at the earlier rate; "+
			"its remaining endpoints may refuse connections or hang, which gRPC clients do not report", f.Service, f.Calls)
	}
	if f.Hanging {
		return fmt.Sprintf("%s in %s accepts calls and does not answer them; %d from %s still wait",
			f.Service, f.Region, f.Calls, cmp.Or(f.Caller, "several callers")) + f.whyNoAbort()
	}
	text := fmt.Sprintf("%g %% of %d calls", f.Percent, f.Calls)
	if f.Caller == TestCaller {
		text = fmt.Sprintf("%g %% of %d test requests", f.Percent, f.Calls)
	} else if f.Caller != "" && f.Support != Disputed {
		text += " from " + f.Caller
	}
	text += " to " + describeTarget(f.Service, f.Kind)
	if f.SlowAbove > 0 {
		text += " took longer than " + time.Duration(f.SlowAbove).String()
	} else {
		text += " failed"
	}
	if f.Region != "" && f.Kind != signals.External {
		text += " in " + f.Region
	}
	if f.Cluster != "" && f.Kind != signals.External {
		text += ", cluster " + f.Cluster
	}
	switch {
	case f.Caller == TestCaller:
	case f.SlowAbove > 0:
		text += " (at most 1 % before the drill)"
	case f.PercentBefore != nil:
		text += fmt.Sprintf(" (%g %% before the drill)", *f.PercentBefore)
	default:
		text += " (there were no such calls before the drill)"
	}
	if meaning := cmp.Or(f.Detail, f.Cause.Meaning()); meaning != "" {
		text += ": " + meaning
	}
	return text + f.whyNoAbort()
}

func (f Finding) whyNoAbort() string {
	switch {
	case f.Support == Disputed && f.Caller == TestCaller:
		return "; the reported calls are fine, so this does not abort the drill"
	case f.Support == Disputed:
		return "; only " + f.Caller + " reports this, so it does not abort the drill"
	case f.Repeated:
		return "; only this caller has reported worse calls in three such drills in a row, so it no longer aborts them"
	}
	return ""
}

func describeTarget(service string, kind signals.Kind) string {
	switch kind {
	case signals.External:
		return "the external service " + service
	case signals.Local:
		return "the cluster's own Service " + service
	}
	return service
}

// describe turns evidence into a finding. total has all calls of the subject.
func (j *Judge) describe(about subject, e, total *evidence) Finding {
	all := j.measure(about, e.groups)
	main := e.mainSymptom()
	f := Finding{
		Service:   about.Service.String(),
		Kind:      about.Kind,
		Region:    main.Region,
		Cluster:   main.Cluster,
		SlowAbove: catalog.Duration(main.limit.Round(time.Millisecond)),
		Cause:     main.cause,
		Detail:    main.detail,
		Calls:     e.calls,
		Percent:   percent(all.Subject.ErrorRate),
	}
	known := maps.Clone(e.groups)
	maps.DeleteFunc(known, func(g group, _ loadreport.Counts) bool { return j.baseline[path{about.Target, Place{}, g}] == nil })
	if len(known) > 0 {
		earlier := j.measure(about, known).Reference
		f.PercentBefore = new(percent(earlier.ErrorRate))
	}

	worst := j.worstCaller(about, e)
	others := j.measure(about, without(e.groups, worst))
	everywhere := j.watches[subject{about.Target, Place{}, about.aspect}]
	switch {
	case others.Subject.Errors > 1 && others.Rise() > j.margin(about, all)/2:
		f.Support = Several
		return f
	case callsOfOthers(total, worst) >= enoughCalls:
		f.Support = Disputed
	case callsOfOthers(&everywhere.total, worst) >= enoughCalls:
		f.Support = OnlyCallerThere
	default:
		f.Support = OnlyCaller
	}
	f.Caller = worst
	return f
}

func percent(share float64) float64 { return math.Round(share*1000) / 10 }

// mainSymptom returns the symptom of most bad calls.
func (e *evidence) mainSymptom() symptom {
	return slices.MaxFunc(slices.Collect(maps.Keys(e.badBy)), func(a, b symptom) int {
		return cmp.Or(cmp.Compare(e.badBy[a], e.badBy[b]), cmp.Compare(a.Cluster, b.Cluster), cmp.Compare(a.cause, b.cause),
			cmp.Compare(a.detail, b.detail), cmp.Compare(a.limit, b.limit))
	})
}

// worstCaller returns the caller that adds the most to the rise of bad calls.
func (j *Judge) worstCaller(about subject, e *evidence) string {
	excess := map[string]float64{}
	for g, counts := range e.groups {
		excess[g.caller] += j.measure(about, map[group]loadreport.Counts{g: counts}).Rise() * float64(min(counts.Requests, enoughCalls))
	}
	return slices.MaxFunc(slices.Sorted(maps.Keys(excess)), func(a, b string) int { return cmp.Compare(excess[a], excess[b]) })
}

func without(groups map[group]loadreport.Counts, caller string) map[group]loadreport.Counts {
	others := maps.Clone(groups)
	maps.DeleteFunc(others, func(g group, _ loadreport.Counts) bool { return g.caller == caller })
	return others
}

func callsOfOthers(e *evidence, caller string) (calls uint64) {
	for _, counts := range without(e.groups, caller) {
		calls += counts.Requests
	}
	return calls
}
