package rollout

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/catalog/policy/canary"
	"github.com/federator/federator/internal/brief"
)

const (
	// PrepareFor is how long clients know the new version at weight zero before they use it. It is longer than the
	// interval of load reports, so that clients first report how many streams are open to the stable version.
	PrepareFor = 3 * time.Second
	// progressEvery is how often a ballot is rewritten for new evidence alone. A long hold is
	// rewritten less often. holdEvery limits how often the reason of a hold changes.
	progressEvery = 10 * time.Second
	holdEvery     = time.Second
	// objectionGrace lets an export or a gate arrive that was created just before the rollout.
	objectionGrace = 10 * time.Second
	// recountAfter is when the last reports of an aborted step have arrived.
	recountAfter = 3 * time.Second
)

// Situation is the input of a region's decision about one rollout.
type Situation struct {
	Now     time.Time
	Region  string
	History canary.History
	View    *canary.View
	// Objection says why this region cannot agree to the rollout. It is needed until the vote.
	Objection string
	// Baseline measures the stable version. It is needed until the first step.
	Baseline canary.Measurement
	// Judgement is that of the region's current step, if it has one.
	Judgement Judgement
	// Interrupted is when the step could last not be judged, because of a disruption or because the
	// replicas had lost their clients. The step's timeout counts from then.
	Interrupted time.Time
	// Each of these is empty, or says what is wrong.
	Disruption, ClosedGate, Unhealthy string
	// AlarmFailed ends the rollout. AlarmPending names an alarm whose last poll did not succeed.
	AlarmFailed, AlarmPending string
}

// Decision is a ballot to store.
type Decision struct {
	Ballot canary.Ballot
	// Events describe the change for the audit trail. Progress alone has none.
	Events []string
}

type decider struct {
	Situation
	Decision
}

// Decide returns the region's next ballot, or nil if it does not change.
func Decide(s Situation) *Decision {
	if !slices.Contains(s.View.Members, s.Region) || s.View.State == canary.Finished {
		return nil
	}
	old := s.View.Ballot(s.Region)
	d := &decider{Situation: s, Decision: Decision{Ballot: *old}}
	d.Ballot.Steps = slices.Clone(old.Steps)
	var hold canary.Hold
	switch {
	case old.Abort != nil:
		return d.recount()
	case s.View.Abort != nil:
		d.abort(*s.View.Abort)
	case old.Final != nil:
		hold = d.extendFinalVote()
	case old.Granted.IsZero():
		hold = d.vote()
	default:
		hold = d.advance()
	}
	hold.Since = old.Hold.Since
	if hold.Code != old.Hold.Code {
		hold.Since = s.Now
	}
	if hold.Code == "" {
		hold = canary.Hold{}
	}
	d.Ballot.Hold = hold
	if len(d.Events) == 0 && !d.progressDue(old) {
		return nil
	}
	return &d.Decision
}

// progressDue reports whether a ballot without events is worth a write.
func (d *decider) progressDue(old *canary.Ballot) bool {
	hold := d.Ballot.Hold
	age := d.Now.Sub(old.Hold.Since)
	if hold.Code != old.Hold.Code {
		return age >= holdEvery
	}
	counts := hold.Code == canary.HoldFewRequests || hold.Code == canary.HoldInconclusive || hold.Code == canary.HoldNoLatency
	if hold.Message != old.Hold.Message && !counts {
		return true
	}
	step := old.Current()
	return step != nil && old.Final == nil && d.Now.Sub(cmp.Or(step.Evidence.At, step.Started)) >= max(progressEvery, age/10)
}

func (d *decider) event(format string, args ...any) {
	d.Events = append(d.Events, fmt.Sprintf(format, args...))
}

func (d *decider) recordEvidence() {
	if step := d.Ballot.Current(); step != nil {
		step.Evidence = d.Judgement.Evidence
	}
}

// abort records an abort, also that of another region. With the copy in its ballot, this region
// can never vote to finish, even if an operator later leaves the other region out.
func (d *decider) abort(a canary.Abort) {
	d.recordEvidence()
	d.Ballot.Abort = &a
	d.event("%s in region %s: %s", a.State, a.Region, a.Reason)
}

func (d *decider) abortAlone(state canary.State, reason string) canary.Hold {
	d.abort(canary.Abort{State: state, Region: d.Region, Reason: brief.Clip(reason, canary.MaxText, ""), At: d.Now})
	return canary.Hold{}
}

// NeedsRecount reports whether an aborted ballot lacks its last reports. If the new version has the
// service's own name, later reports cannot be told from the stable version's.
func NeedsRecount(v *canary.View, b *canary.Ballot) bool {
	return b.Abort != nil && !b.Recounted && b.Current() != nil && v.To() != v.Service
}

func (d *decider) recount() *Decision {
	step := d.Ballot.Current()
	if !NeedsRecount(d.View, &d.Ballot) || min(d.Now.Sub(step.Evidence.At), d.Now.Sub(d.Ballot.Abort.At).Abs()) < recountAfter {
		return nil
	}
	isLatest := d.History.Rollouts[len(d.History.Rollouts)-1].ID == d.View.ID
	if m := d.Judgement.Evidence.Canary; isLatest && m.Requests > step.Evidence.Canary.Requests {
		if step.Verdict == canary.Failed {
			step.Evidence.Canary = m // the stable version's figures stay those that the verdict rests on
		} else {
			d.recordEvidence()
		}
	}
	d.Ballot.Recounted = true
	return &d.Decision
}

// vote agrees to the rollout or refuses it. It waits if this region has yet to learn how an
// earlier rollout ended.
func (d *decider) vote() canary.Hold {
	v := d.View
	if v.Base > d.History.Active.Sequence {
		return canary.Hold{Code: canary.HoldRegions, Message: "waiting for the result of the previous rollout"}
	}
	for _, other := range d.History.Rollouts {
		switch {
		case other.ID == v.ID || other.State.Ended():
		case other.Sequence < v.Sequence:
			return canary.Hold{Code: canary.HoldRegions, Message: "waiting for the end of rollout " + other.ID}
		case !other.Ballot(d.Region).Granted.IsZero():
			return d.abortAlone(canary.Refused, "the region has agreed to rollout "+other.ID+" of the same service")
		}
	}
	switch hold := d.Ballot.Hold; {
	case d.AlarmFailed != "":
		return d.abortAlone(canary.Refused, d.AlarmFailed)
	case d.Objection != "" && hold.Code == canary.HoldObjection && d.Now.Sub(hold.Since) >= objectionGrace:
		return d.abortAlone(canary.Refused, d.Objection)
	case d.Objection != "":
		return canary.Hold{Code: canary.HoldObjection, Message: brief.Clip(d.Objection, canary.MaxText, "")}
	case d.AlarmPending != "":
		return canary.Hold{Code: canary.HoldAlarm, Message: d.AlarmPending}
	}
	d.Ballot.Granted = d.Now
	d.event("agreed to the rollout")
	return canary.Hold{}
}

// advance judges the current step, and then enters the next one or votes to finish.
func (d *decider) advance() canary.Hold {
	step := d.Ballot.Current()
	spec := d.View.Spec
	d.recordEvidence()
	if step != nil && d.Judgement.Verdict == canary.Failed {
		step.Verdict, step.Decided = canary.Failed, d.Now
		return d.abortAlone(canary.RolledBack, fmt.Sprintf("step %d (%d %%) failed: %s", step.Number, step.Percent, d.Judgement.Reason))
	}
	switch {
	case d.AlarmFailed != "":
		return d.abortAlone(canary.RolledBack, d.AlarmFailed)
	case d.View.Pause.Paused:
		return canary.Hold{Code: canary.HoldPaused, Message: "paused by " + d.View.Pause.Actor + prefixed(": ", d.View.Pause.Reason)}
	case d.Disruption != "":
		if d.Ballot.Hold.Code != canary.HoldDisrupted {
			d.event("paused: %s", d.Disruption)
		}
		return canary.Hold{Code: canary.HoldDisrupted, Message: d.Disruption}
	case d.AlarmPending != "":
		return canary.Hold{Code: canary.HoldAlarm, Message: d.AlarmPending}
	case slices.Contains(d.View.Without, d.Region):
		return canary.Hold{Code: canary.HoldRegions, Message: "an operator has left this region out; its clients switch when the rollout finishes"}
	case step != nil && step.Verdict == canary.Passed && d.Judgement.Unanswered && d.View.Position(d.Region, step.Number) > d.View.Promoted:
		return canary.Hold{Code: d.Judgement.Code, Message: d.Judgement.Reason}
	case step == nil || step.Verdict != "":
		return d.proceed()
	case d.View.Position(d.Region, step.Number) <= d.View.Promoted:
		step.Verdict, step.Decided = canary.Promoted, d.Now
	case d.Judgement.Verdict == canary.Passed:
		step.Verdict, step.Decided = canary.Passed, d.Now
	case spec.StepTimeout > 0 && min(d.Now.Sub(step.Started), d.Now.Sub(d.Interrupted)) >= time.Duration(spec.StepTimeout):
		step.Verdict, step.Decided = canary.Failed, d.Now
		return d.abortAlone(canary.RolledBack, fmt.Sprintf("step %d (%d %%) did not pass within %s: %s", step.Number, step.Percent, spec.StepTimeout, d.Judgement.Reason))
	case d.Judgement.Code == canary.HoldNoClients:
		return canary.Hold{Code: canary.HoldNoClients, Message: fmt.Sprintf("%s; to go on without it, run \"federator rollout promote %s --without %s\"", d.Judgement.Reason, d.View.ID, d.Region)}
	default:
		return canary.Hold{Code: d.Judgement.Code, Message: brief.Clip(d.Judgement.Reason, canary.MaxText, "")}
	}
	d.event("step %d (%d %%) %s with %d requests and %d errors", step.Number, step.Percent, step.Verdict, step.Evidence.Canary.Requests, step.Evidence.Canary.Errors)
	return canary.Hold{}
}

// proceed acts for a region that has no undecided step.
func (d *decider) proceed() canary.Hold {
	v := d.View
	if d.Now.Sub(d.Ballot.Granted).Abs() < PrepareFor {
		return canary.Hold{} // the other votes usually arrive meanwhile, and a hold would cost a write
	}
	if missing := v.Missing(func(b *canary.Ballot) bool { return !b.Granted.IsZero() }); len(missing) > 0 {
		return canary.Hold{Code: canary.HoldRegions, Message: "waiting for the vote of " + strings.Join(missing, ", ")}
	}
	frontier, waitingFor := Frontier(v)
	next := d.nextStep(frontier)
	switch {
	case frontier > 0 && len(waitingFor) == 0:
		return canary.Hold{Code: canary.HoldNoClients, Message: "operators have left out every region that could provide evidence"}
	case frontier > 0 && next == 0:
		return canary.Hold{Code: canary.HoldRegions, Message: "waiting for " + strings.Join(waitingFor, ", ")}
	case d.ClosedGate != "":
		return canary.Hold{Code: canary.HoldGate, Message: d.ClosedGate}
	case d.Unhealthy != "":
		return canary.Hold{Code: canary.HoldUnhealthy, Message: d.Unhealthy}
	case frontier == 0:
		d.Ballot.Final = &canary.Final{At: d.Now, Without: v.Without}
		d.event("voted to finish%s", prefixed(" without ", strings.Join(v.Without, ", ")))
		return canary.Hold{}
	}
	if step := d.Ballot.Current(); step == nil {
		d.Ballot.Baseline = d.Baseline
	} else if !step.Evidence.FromBaseline {
		d.Ballot.Baseline = pool(d.Ballot.Baseline, step.Evidence.Stable)
	}
	d.Ballot.Steps = append(d.Ballot.Steps, canary.Step{Number: next, Percent: v.Spec.Steps[next-1], Started: d.Now})
	d.event("began step %d (%d %%)", next, v.Spec.Steps[next-1])
	return canary.Hold{}
}

// nextStep returns the step that this region may enter, or zero.
func (d *decider) nextStep(frontier int) int {
	if !slices.Contains(d.View.Spec.Regions, d.Region) {
		return 0
	}
	next := min(frontier-d.View.Position(d.Region, 0), len(d.View.Spec.Steps))
	if step := d.Ballot.Current(); next <= 0 || step != nil && next <= step.Number {
		return 0
	}
	return next
}

// Frontier returns the lowest position that has not passed, and the regions that have yet to pass
// it. It is zero when all steps have passed.
func Frontier(v *canary.View) (position int, regions []string) {
	anyRegion := false
	for _, region := range v.Spec.Regions {
		if slices.Contains(v.Without, region) {
			continue
		}
		anyRegion = true
		passed := max(0, v.Promoted-v.Position(region, 0))
		for _, step := range v.Ballot(region).Steps {
			if step.Verdict == canary.Passed {
				passed = max(passed, step.Number)
			}
		}
		switch next := v.Position(region, passed+1); {
		case passed >= len(v.Spec.Steps):
		case position == 0 || next < position:
			position = next
			regions = []string{region}
		case next == position:
			regions = append(regions, region)
		}
	}
	if !anyRegion && v.Promoted < lastPosition(v) {
		return lastPosition(v), nil
	}
	return position, regions
}

func lastPosition(v *canary.View) int {
	return v.Position(v.Spec.Regions[len(v.Spec.Regions)-1], len(v.Spec.Steps))
}

// extendFinalVote stops waiting for the regions that operators have left out since the vote.
func (d *decider) extendFinalVote() canary.Hold {
	final := *d.Ballot.Final
	final.Without = slices.Compact(slices.Sorted(slices.Values(slices.Concat(final.Without, d.View.Without))))
	final.Without = slices.DeleteFunc(final.Without, func(region string) bool { return region == d.Region })
	if len(final.Without) > 0 && !reflect.DeepEqual(final.Without, d.Ballot.Final.Without) {
		d.Ballot.Final = &final
		d.event("voted to finish without %s", strings.Join(final.Without, ", "))
	}
	missing := d.View.Missing(func(b *canary.Ballot) bool { return b.Final != nil })
	return canary.Hold{Code: canary.HoldRegions, Message: "waiting for the final vote of " + cmp.Or(strings.Join(missing, ", "), "the other regions")}
}

// prefixed returns prefix and text, or "" if the text is empty.
func prefixed(prefix, text string) string {
	if text == "" {
		return ""
	}
	return prefix + text
}
