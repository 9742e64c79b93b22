package drill

import (
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/brief"
)

// Verdict says whether a drill met its objective.
type Verdict string

// The verdicts.
const (
	Passed Verdict = "passed"
	Failed Verdict = "failed"
	// Open means that the drill is still running, and has no verdict yet.
	Open Verdict = "open"
	// Unproven means that no harm was found, but that some evidence is missing.
	Unproven Verdict = "unproven"
	// Judging is only shown, and never stored or sent as a report's verdict. See [Report.Standing].
	Judging Verdict = "judging"
)

// Text returns the verdict as people read it.
func (v Verdict) Text() string {
	if v == Open {
		return "running"
	}
	return string(v)
}

// OutcomeText says how a drill ended. It avoids the words of verdicts, because a drill that completes may still fail.
func OutcomeText(o catalog.DrillOutcome) string {
	switch o {
	case catalog.OutcomeSucceeded:
		return "completed"
	case catalog.OutcomeFailed:
		return "not started"
	}
	return string(o)
}

// Report is the result of a drill. Each time comes from the clock of the region that recorded it.
// Durations are strings such as "1m30s".
//
// An evacuation shifts traffic out of its scope (the ramp), keeps it away (the hold), and returns it. Its objective is how long
// after the ramp answers may still point to the scope.
type Report struct {
	ID          string            `json:"id"`
	Kind        catalog.DrillKind `json:"kind"`
	Scope       string            `json:"scope"`
	Region      string            `json:"region"` // the region of the scope
	Fault       string            `json:"fault,omitempty"`
	Reason      string            `json:"reason,omitempty"`
	Actor       string            `json:"actor"`
	Schedule    string            `json:"schedule,omitempty"`
	Forced      bool              `json:"forced,omitempty"`
	Coordinator string            `json:"coordinator"`
	// Shape includes all extensions.
	Shape     catalog.Shape    `json:"shape"`
	Objective catalog.Duration `json:"objective,omitempty"`
	// WatchAfter is set if calls were not judged for the default time after the return.
	WatchAfter catalog.Duration     `json:"watchAfter,omitempty"`
	State      catalog.DrillState   `json:"state"`
	Phase      catalog.DrillPhase   `json:"phase"`
	Outcome    catalog.DrillOutcome `json:"outcome,omitempty"`
	Detail     string               `json:"detail,omitempty"`
	Created    time.Time            `json:"created"`
	Begun      time.Time            `json:"begun,omitzero"`
	// Shifted is the end of the ramp, and Deadline is Shifted plus the objective. Restored is when
	// traffic began to return, and Ended when the drill stopped affecting traffic.
	Shifted  time.Time `json:"shifted,omitzero"`
	Deadline time.Time `json:"deadline,omitzero"`
	Restored time.Time `json:"restored,omitzero"`
	Ended    time.Time `json:"ended,omitzero"`

	Verdict Verdict `json:"verdict"`
	// Final is false while the verdict may still change, because some regions are judging the calls.
	Final bool `json:"final"`
	// Why explains the verdict, one sentence each.
	Why     []string       `json:"why"`
	Totals  Tally          `json:"totals"`
	Regions []RegionReport `json:"regions"`
	Events  []Event        `json:"events"`
	// Made is when the report was generated.
	Made time.Time `json:"made"`
}

// Standing returns the verdict for a web page. A drill is not called unproven while its evidence may still arrive.
func (r *Report) Standing() Verdict {
	if r.Verdict == Unproven && !r.Final {
		return Judging
	}
	return r.Verdict
}

// Tally counts DNS answers and xDS requests while the drill ran.
type Tally struct {
	Lookups uint64 `json:"lookups"`
	Failed  uint64 `json:"failed"`
	// Scope counts the answers that pointed to the scope. Late counts those after the deadline and
	// before traffic began to return.
	Scope uint64 `json:"scope"`
	Late  uint64 `json:"late"`
	// Requests are those that xDS clients reported for the drilled services.
	Requests catalog.RequestCounts `json:"requests,omitzero"`
	// TimedRequests counts the requests after the deadline and before traffic began to return.
	// LateRequests counts those of them that went to the scope.
	TimedRequests uint64 `json:"timedRequests,omitempty"`
	LateRequests  uint64 `json:"lateRequests,omitempty"`
}

// RegionReport is the result of a drill in one region.
type RegionReport struct {
	Region string `json:"region"`
	// Vote is granted, refused or silent.
	Vote     string             `json:"vote"`
	Reason   string             `json:"reason,omitempty"`
	Extended catalog.Duration   `json:"extended,omitempty"`
	Acks     []catalog.PhaseAck `json:"acks,omitempty"`
	End      *catalog.DrillEnd  `json:"end,omitempty"`

	Verdict Verdict  `json:"verdict"`
	Why     []string `json:"why"`
	Tally   Tally    `json:"tally"`
	// P50 and P99 are the worst of any bucket while the drill ran.
	P50 catalog.Duration `json:"p50,omitempty"`
	P99 catalog.Duration `json:"p99,omitempty"`
	// Calls is nil unless the region has judged the calls of its clients.
	Calls *Evidence `json:"calls,omitempty"`
	// Samples counts the region's answers before, during and after the drill.
	Samples *catalog.DrillSamples `json:"samples,omitempty"`
}

// MakeReport reports what happened in a drill.
func MakeReport(s Story) Report {
	drill, phases := &s.Drill, s.phaseTimes()
	r := Report{
		ID: drill.ID, Kind: drill.Kind, Scope: drill.Scope.String(), Region: drill.Scope.Region, Fault: drill.Fault.Describe(),
		Reason: drill.Reason, Actor: drill.Actor, Schedule: drill.Schedule, Forced: drill.Forced,
		Coordinator: drill.Region, Shape: drill.Shape, Objective: drill.Objective, State: drill.State, Phase: drill.Phase,
		Created: drill.Created, Begun: drill.Begun, Shifted: phases.shifted, Deadline: phases.deadline, Restored: phases.restored,
		WatchAfter: drill.WatchAfter, Events: s.events(), Made: s.Now,
	}
	r.Outcome, r.Detail = s.outcome()
	if s.over() || drill.End != nil { // End is set as soon as any region asks to end the drill
		r.Ended = phases.ended
	}
	for _, region := range s.regions() {
		ofRegion := s.region(region, phases)
		r.Regions = append(r.Regions, ofRegion)
		r.Totals.add(ofRegion.Tally)
	}
	judgement := s.judge(&r)
	r.Final = s.isFinal(&r)
	if e := s.Evidence[drill.Region]; e != nil && e.Final != nil {
		judgement = *e.Final
		r.Final = true
	}
	r.Verdict = judgement.Verdict
	r.Why = printable(brief.Most(judgement.Why, maxReasons))
	return r
}

// maxReasons limits the sentences that explain a verdict.
const maxReasons = 30

func (t *Tally) add(o Tally) {
	t.Lookups += o.Lookups
	t.Failed += o.Failed
	t.Scope += o.Scope
	t.Late += o.Late
	t.Requests = t.Requests.Plus(o.Requests)
	t.TimedRequests += o.TimedRequests
	t.LateRequests += o.LateRequests
}

func (s *Story) region(name string, t times) RegionReport {
	r := RegionReport{Region: name, Vote: "silent", Samples: s.samplesOf(name), Calls: s.Evidence[name]}
	if b := s.Drill.Ballot(name); b != nil {
		r.Reason, r.Extended, r.Acks, r.End = b.Reason, b.Extended, b.Acks, b.End
		switch {
		case b.Granted:
			r.Vote = "granted"
		case b.Reason != "":
			r.Vote = "refused"
		}
	}
	var lastLateAnswer time.Time
	if r.Samples != nil && !t.begun.IsZero() {
		lastLateAnswer = r.tally(t)
		if !s.hasObjective() {
			r.Tally.TimedRequests, r.Tally.LateRequests = 0, 0
		}
		if s.Drill.Kind == catalog.DrillFault {
			r.Tally.Late = 0 // a fault changes no answer
		}
	}
	r.Verdict, r.Why = s.evaluate(&r, t, lastLateAnswer)
	r.Why = printable(r.Why)
	return r
}

// tally counts the answers during the drill, and returns the time of the last late answer.
func (r *RegionReport) tally(t times) (lastLateAnswer time.Time) {
	step := time.Duration(r.Samples.Step)
	for i, b := range r.Samples.Buckets {
		from := r.Samples.Start.Add(time.Duration(i) * step)
		to := from.Add(step)
		if !to.After(t.begun) || !from.Before(t.ended) { // the bucket lies outside the drill
			continue
		}
		r.Tally.add(Tally{Lookups: b.Lookups, Failed: b.Failed, Scope: b.Scope})
		r.Tally.tallyRequests(b.Requests, from, to, t)
		r.P50, r.P99 = max(r.P50, b.P50), max(r.P99, b.P99)
		// Only whole buckets count as late, because the bucket that contains the deadline may hold earlier answers.
		betweenDeadlineAndReturn := !t.deadline.IsZero() && !from.Before(t.deadline) && !to.After(t.restored)
		if b.Scope > 0 && betweenDeadlineAndReturn {
			r.Tally.Late += b.Scope
			lastLateAnswer = to
		}
	}
	return lastLateAnswer
}
