package objectsync

import (
	"cmp"
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/canary"
	"github.com/federator/federator/replica/v1alpha1"
)

// maxEvent bounds the message of an Event, in bytes, as the API does.
const maxEvent = 1000

// event is a Kubernetes Event for an object. It is recorded together with the status update that it
// describes, so it appears once even if another replica takes over the cluster.
type event struct {
	Warning bool
	// Reason is one word in CamelCase, Message a sentence.
	Reason, Message string
}

// resolutionPolicyEvent returns the Event for a change of a policy's condition Ready, if there is one.
func resolutionPolicyEvent(old, next []metav1.Condition) event {
	before := meta.FindStatusCondition(old, v1alpha1.PolicyReady)
	ready := meta.FindStatusCondition(next, v1alpha1.PolicyReady) // every planned status has it
	unchanged := before != nil && before.Status == ready.Status && before.Reason == ready.Reason
	if unchanged || ready.Reason == v1alpha1.ReasonPending {
		return event{}
	}
	e := event{Warning: ready.Status != metav1.ConditionTrue, Reason: ready.Reason, Message: ready.Message}
	if meta.IsStatusConditionTrue(next, v1alpha1.PolicyConflict) {
		e.Reason = v1alpha1.PolicyConflict
	}
	return e
}

// rolloutEvent returns the Event for a new status of a Rollout, if its phase or its step has changed.
func rolloutEvent(old, next v1alpha1.RolloutStatus) event {
	same := old.ObservedGeneration == next.ObservedGeneration && old.ID == next.ID && old.Phase == next.Phase && old.Step == next.Step
	if same || next.Phase == phaseUnknown {
		return event{}
	}
	e := event{Reason: next.Phase, Message: next.Message}
	switch {
	case hasFailed(next.Phase) || next.Phase == phaseWaiting:
		e.Warning = true
	case next.Phase == canary.Running.Phase() && next.Step > 0:
		e.Message = fmt.Sprintf("rollout %s is at step %d (%d %%)", next.ID, next.Step, next.Percent)
	case next.Message == "":
		e.Message = "rollout " + next.ID
	}
	return e
}

// The reasons of Events on Drills. A drill that cannot start uses the reason of its Started
// condition.
const (
	DrillStarted = "DrillStarted"
	DrillEnded   = "DrillEnded"
	DrillRefused = "DrillRefused" // the regions have voted against the drill
)

// drillEvent returns the Event for a change of a drill's status: it started, ended or cannot
// start.
func drillEvent(old, next *v1alpha1.Drill) (event, bool) {
	hasStarted := func(d *v1alpha1.Drill) bool {
		return meta.IsStatusConditionTrue(d.Status.Conditions, v1alpha1.DrillStarted)
	}
	outcomeIsNew := next.Status.Outcome != "" && old.Status.Outcome == ""
	switch {
	case next.Status.Phase == v1alpha1.PhaseOver && outcomeIsNew:
		return drillEndEvent(&next.Status), true
	case hasStarted(next) && !hasStarted(old):
		message := fmt.Sprintf("drill %s moves the traffic of %s away from %s: %s",
			next.Status.ID, next.Spec.Service, scopeText(&next.Spec.Scope), cmp.Or(next.Spec.Reason, "no reason given"))
		return event{Reason: DrillStarted, Message: message}, true
	}
	return event{}, false
}

// drillEndEvent returns the Event for a drill that has ended or cannot start.
func drillEndEvent(s *v1alpha1.DrillStatus) event {
	started := meta.FindStatusCondition(s.Conditions, v1alpha1.DrillStarted)
	startFailures := []string{
		v1alpha1.ReasonUnsafe, v1alpha1.ReasonTaken, v1alpha1.ReasonExportRules, v1alpha1.ReasonMissed, v1alpha1.ReasonInvalid,
	}
	if started != nil && slices.Contains(startFailures, started.Reason) {
		return event{Warning: true, Reason: started.Reason, Message: "the drill cannot start: " + s.Detail}
	}
	outcome := catalog.DrillOutcome(s.Outcome)
	n := event{Reason: DrillEnded, Message: "the drill has ended: " + s.Outcome}
	n.Warning = outcome != catalog.OutcomeSucceeded && outcome != catalog.OutcomeStopped
	if outcome == catalog.OutcomeRefused {
		n.Reason = DrillRefused
	}
	if s.Detail != "" {
		n.Message += ", " + s.Detail
	}
	return n
}

func scopeText(s *v1alpha1.DrillScope) string {
	switch {
	case s.Zone != "":
		return fmt.Sprintf("zone %s of region %s", s.Zone, s.Region)
	case s.Cluster != "":
		return fmt.Sprintf("cluster %s of region %s", s.Cluster, s.Region)
	}
	return fmt.Sprintf("region %s", s.Region)
}
