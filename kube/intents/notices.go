package intents

import (
	"cmp"
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/kube/api/v1alpha1"
)

// maxNotice bounds the message of an Event, in bytes, as the API does.
const maxNotice = 1000

// Notice is an Event for an object. It is recorded together with the status update that it
// describes, so it appears once even if the writer changes.
type Notice struct {
	Warning bool
	// Reason is one word in CamelCase, Message a sentence.
	Reason, Message string
}

// policyNotice returns the Event for a change of a policy's Ready condition, if there is one.
func policyNotice(old, next *v1alpha1.ResolutionPolicy) (Notice, bool) {
	now, changed := conditionChanged(v1alpha1.PolicyReady, old.Status.Conditions, next.Status.Conditions)
	if !changed || now.Reason == v1alpha1.ReasonPending {
		return Notice{}, false
	}
	n := Notice{Warning: now.Status != metav1.ConditionTrue, Reason: now.Reason, Message: brief.Clip(now.Message, maxNotice, "...")}
	if conflict := meta.FindStatusCondition(next.Status.Conditions, v1alpha1.PolicyConflict); conflict != nil && conflict.Status == metav1.ConditionTrue {
		n.Reason = v1alpha1.PolicyConflict
	}
	return n, true
}

// The reasons of Events on Drills. A drill that cannot start uses the reason of its Started
// condition.
const (
	DrillStarted = "DrillStarted"
	DrillEnded   = "DrillEnded"
	DrillRefused = "DrillRefused" // the regions have voted against the drill
)

// drillNotice returns the Event for a change of a drill's status: it started, ended or cannot
// start.
func drillNotice(old, next *v1alpha1.Drill) (Notice, bool) {
	s, was := &next.Status, &old.Status
	started := meta.FindStatusCondition(s.Conditions, v1alpha1.DrillStarted)
	switch {
	case s.Phase == v1alpha1.PhaseOver && s.Outcome != "" && was.Outcome == "":
		return endNotice(s, started), true
	case started != nil && started.Status == metav1.ConditionTrue && !meta.IsStatusConditionTrue(was.Conditions, v1alpha1.DrillStarted):
		return Notice{Reason: DrillStarted, Message: brief.Clip(fmt.Sprintf("drill %s moves the traffic of %s away from %s: %s", s.ID, next.Spec.Service, scopeText(&next.Spec.Scope), cmp.Or(next.Spec.Reason, "no reason given")), maxNotice, "...")}, true
	}
	return Notice{}, false
}

// endNotice returns the Event for a drill that has ended or cannot start.
func endNotice(s *v1alpha1.DrillStatus, started *metav1.Condition) Notice {
	startFailures := []string{v1alpha1.ReasonUnsafe, v1alpha1.ReasonTaken, v1alpha1.ReasonExportRules, v1alpha1.ReasonMissed, v1alpha1.ReasonInvalid}
	if started != nil && slices.Contains(startFailures, started.Reason) {
		return Notice{Warning: true, Reason: started.Reason, Message: brief.Clip("the drill cannot start: "+s.Detail, maxNotice, "...")}
	}
	outcome := catalog.DrillOutcome(s.Outcome)
	n := Notice{Reason: DrillEnded, Message: "the drill has ended: " + s.Outcome}
	n.Warning = outcome != catalog.OutcomeSucceeded && outcome != catalog.OutcomeStopped
	if outcome == catalog.OutcomeRefused {
		n.Reason = DrillRefused
	}
	if s.Detail != "" {
		n.Message += ", " + s.Detail
	}
	n.Message = brief.Clip(n.Message, maxNotice, "...")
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

// conditionChanged returns the current condition of a kind, or nil, and whether its status or reason
// changed.
func conditionChanged(kind string, old, now []metav1.Condition) (*metav1.Condition, bool) {
	before, after := meta.FindStatusCondition(old, kind), meta.FindStatusCondition(now, kind)
	return after, after != nil && (before == nil || before.Status != after.Status || before.Reason != after.Reason)
}
