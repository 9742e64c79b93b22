package drill

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/failover/calljudge"
	"github.com/federator/federator/failover/ledger"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/lists"
)

// EvidenceWithin is how long after the calls were watched a region's evidence may arrive. The verdict is then final without it.
const EvidenceWithin = 90 * time.Second

const (
	objectiveUnmeasured = "the drill ended before the objective could be measured"
	noCallSucceeded     = "no call succeeded while the traffic was away; if no client reports its calls, set testRequest in a ResolutionPolicy"
)

// evaluate returns the verdict of one region. Evidence against the drill wins, even in a region that has sent no samples.
func (s *Story) evaluate(r *RegionReport, t times, lastLateAnswer time.Time) (Verdict, []string) {
	against := s.against(r, t, lastLateAnswer)
	switch {
	case t.begun.IsZero() && (s.over() || s.Drill.End != nil):
		return Unproven, []string{"the drill did not run"}
	case !s.over() && s.Drill.End == nil:
		return Open, []string{"the drill has not ended yet"}
	case len(against) > 0:
		return Failed, against
	case r.Samples == nil && s.Now.Sub(t.ended) < s.Drill.WatchTime():
		return Unproven, []string{"the region has not reported its answers yet, and may still be judging the calls after the return"}
	case r.Samples == nil:
		return Unproven, []string{"the region has not reported its answers"}
	}
	if missing := s.missing(r, t); len(missing) > 0 {
		return Unproven, missing
	}
	switch {
	case s.Drill.Kind == catalog.DrillFault && r.Region != s.Drill.Scope.Region:
		return Passed, []string{"the fault did not apply to this region"}
	case s.Drill.Kind == catalog.DrillFault:
		return Passed, []string{"the fault was injected, and no lookup failed"}
	case !r.hasClients():
		return Passed, []string{"no client asked its replicas"}
	case s.hasObjective() && r.Tally.Lookups == 0:
		return Passed, []string{fmt.Sprintf("xDS requests had left %s within %s after the ramp", s.Drill.Scope, time.Duration(s.Drill.Objective))}
	case s.hasObjective():
		return Passed, []string{fmt.Sprintf("no lookup failed, and no answer pointed to %s later than %s after the ramp",
			s.Drill.Scope, time.Duration(s.Drill.Objective))}
	}
	return Passed, []string{"no lookup failed"}
}

func (r *RegionReport) hasClients() bool { return r.Tally.Lookups+r.Tally.Requests.Total > 0 }

// against returns the reasons why a region fails the drill.
func (s *Story) against(r *RegionReport, t times, lastLateAnswer time.Time) (why []string) {
	if e := r.Calls; e != nil {
		if calljudge.Enforced(&s.Drill.Drill) {
			why = brief.Most(lists.Map(e.Worse, calljudge.Finding.String), 3)
		}
		why = slices.Concat(why, e.stayed(), e.Ledger.Against(Place(s.Drill.Scope)))
	}
	if r.Tally.Failed > 0 {
		why = append(why, brief.Count(int(r.Tally.Failed), "lookup")+" failed")
	}
	if s.hasObjective() && r.Tally.Late > 0 {
		why = append(why, fmt.Sprintf("%s still pointed to %s after the objective of %s; the last one came %s after the ramp",
			brief.Count(int(r.Tally.Late), "answer"), s.Drill.Scope, time.Duration(s.Drill.Objective), brief.About(lastLateAnswer.Sub(t.shifted))))
	}
	if s.hasObjective() && r.Tally.tooManyLateRequests() {
		why = append(why, fmt.Sprintf("%d of %d xDS requests still went to %s after the objective of %s",
			r.Tally.LateRequests, r.Tally.TimedRequests, s.Drill.Scope, time.Duration(s.Drill.Objective)))
	}
	return why
}

// missing returns the evidence that a region without a failure lacks.
func (s *Story) missing(r *RegionReport, t times) []string {
	e := r.Calls
	switch {
	case s.isEarlier():
		return s.missingEarlier(r, t)
	case e == nil || e.Ledger == nil:
		return []string{"its calls were not judged, perhaps because it runs an earlier release"}
	case s.hasObjective() && !t.hasDeadlineInHold():
		return []string{objectiveUnmeasured}
	}
	why := slices.Concat(e.Ledger.Missing(Place(s.Drill.Scope)), s.missingRequests(r))
	if e.Partial || !e.Complete {
		why = append(why, "its calls were judged only in part, because its leader changed")
	}
	if len(e.Worse) > 0 {
		why = append(why, "calls got worse, which this drill only records: "+e.Worse[0].String())
	}
	isJudged := len(s.Drill.Alarms) > 0 || calljudge.Enforced(&s.Drill.Drill) && e.Calls > 0
	switch {
	case r.Region != s.Drill.Scope.Region:
	case s.Drill.Kind == catalog.DrillFault && !isJudged:
		why = append(why, faultUnjudged)
	case s.Drill.Kind == catalog.DrillIsolate && e.Succeeded == 0:
		why = append(why, noCallSucceeded)
	}
	return why
}

// faultUnjudged explains why a fault alone proves nothing. The calls that it affects fail on purpose.
const faultUnjudged = "nothing judges the effect of the fault; pass an alarm, or a budget such as --max-error-increase-percent " +
	"if the service's callers have callers that report"

// missingRequests returns why a fault has not reached any client. Clients do not report the requests that a fault aborts, so
// requests from before the drill count too.
func (s *Story) missingRequests(r *RegionReport) []string {
	hasRequests := func(b catalog.SampleBucket) bool { return b.Requests.Total > 0 }
	if s.Drill.Kind != catalog.DrillFault || r.Region != s.Drill.Scope.Region || slices.ContainsFunc(r.Samples.Buckets, hasRequests) {
		return nil
	}
	return []string{"no xDS client reported a request to " + s.Drill.Scope.Service.String()}
}

// hasObjective reports whether the drill limits the time after its ramp in which answers may still point to the scope.
func (s *Story) hasObjective() bool {
	return s.Drill.Kind == catalog.DrillEvacuate && s.Drill.Objective > 0
}

// Place returns a scope without its service, as a report names it.
func Place(scope catalog.Scope) string {
	scope.Service = catalog.ServiceName{}
	return scope.String()
}

// judge returns the verdict of the whole drill. It fails if any region fails, and passes only if all regions pass and the drill was
// not aborted.
func (s *Story) judge(r *Report) Judgement {
	why := map[Verdict][]string{}
	said := map[string]bool{}
	for _, region := range r.Regions {
		for _, text := range region.Why {
			if region.Verdict == Unproven && said[text] { // it is often the same in all regions
				continue
			}
			said[text] = true
			why[region.Verdict] = append(why[region.Verdict], region.Region+": "+text)
		}
	}
	switch {
	case r.Begun.IsZero() && r.Outcome == catalog.OutcomeAborted:
		return Judgement{Failed, []string{"it was aborted before any traffic moved: " + r.Detail}}
	case r.Begun.IsZero() && r.Outcome != "":
		return Judgement{Unproven, []string{"it did not run: " + cmp.Or(r.Detail, string(r.Outcome))}}
	case len(why[Failed]) > 0:
		return Judgement{Failed, why[Failed]}
	case r.Outcome == catalog.OutcomeAborted || r.Outcome == catalog.OutcomeFailed:
		return Judgement{Failed, []string{fmt.Sprintf("it was %s: %s", OutcomeText(r.Outcome), r.Detail)}}
	case len(why[Open]) > 0:
		return Judgement{Open, []string{"the drill has not ended yet"}}
	case len(why[Unproven]) > 0 && r.Outcome == catalog.OutcomeStopped:
		return Judgement{Unproven, append([]string{"an operator stopped the drill"}, why[Unproven]...)}
	case len(why[Unproven]) > 0:
		return Judgement{Unproven, why[Unproven]}
	}
	i := slices.IndexFunc(r.Regions, func(g RegionReport) bool { return g.Region == r.Region })
	if i < 0 {
		return Judgement{Unproven, []string{r.Region + " has not reported its answers"}}
	}
	if e := r.Regions[i].Calls; e != nil && e.Ledger != nil && r.Kind == catalog.DrillEvacuate {
		return Judgement{Passed, arrivalsOf(e.Ledger, Place(s.Drill.Scope))}
	}
	withClients := slices.DeleteFunc(slices.Clone(r.Regions), func(g RegionReport) bool { return !g.hasClients() })
	if r.Kind == catalog.DrillFault || len(withClients) == 0 {
		return Judgement{Passed, r.Regions[i].Why}
	}
	return Judgement{Passed, []string{withClients[0].Why[0] + ", in " + brief.Count(len(withClients), "region")}}
}

// arrivalsOf describes a ledger in which all callers have arrived.
func arrivalsOf(l *ledger.Result, place string) []string {
	var services, late []string
	for _, e := range l.Entries {
		services = lists.AppendNew(services, e.Service)
		if e.IsLate {
			late = append(late, e.Describe(place))
		}
	}
	if len(services) == 0 {
		return []string{"no caller used " + place + ", and the calls elsewhere continued"}
	}
	return append([]string{"the real traffic of " + brief.List(services, 5) + " left, and arrived elsewhere"}, brief.Most(late, 3)...)
}

// isFinal reports whether the verdict can no longer change, because all evidence has arrived or is overdue.
func (s *Story) isFinal(r *Report) bool {
	isAwaited := func(g RegionReport) bool { return g.Samples == nil }
	isOverdue := s.Now.Sub(r.Ended) > s.Drill.WatchTime()+EvidenceWithin
	return s.over() && (r.Begun.IsZero() || isOverdue || !slices.ContainsFunc(r.Regions, isAwaited))
}
