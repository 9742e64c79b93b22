package intents

import (
	"cmp"
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/kube/api/v1alpha1"
)

// maxNotice bounds the message of an Event, in bytes, as the API does.
const maxNotice = 1000

// Notice is a Kubernetes Event for an object. It is recorded together with the status update that it
// describes, so it appears once even if another replica takes over the cluster.
type Notice struct {
	Warning bool
	// Reason is one word in CamelCase, Message a sentence.
	Reason, Message string
}

// policyNotice returns the Event for a change of a policy's Ready condition, if there is one.
func policyNotice(old, next *v1alpha1.ResolutionPolicy) (Notice, bool) {
	before := meta.FindStatusCondition(old.Status.Conditions, v1alpha1.PolicyReady)
	ready := meta.FindStatusCondition(next.Status.Conditions, v1alpha1.PolicyReady) // every planned status has it
	unchanged := before != nil && before.Status == ready.Status && before.Reason == ready.Reason
	if unchanged || ready.Reason == v1alpha1.ReasonPending {
		return Notice{}, false
	}
	n := Notice{Warning: ready.Status != metav1.ConditionTrue, Reason: ready.Reason, Message: brief.Clip(ready.Message, maxNotice, "...")}
	if meta.IsStatusConditionTrue(next.Status.Conditions, v1alpha1.PolicyConflict) {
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
	hasStarted := func(d *v1alpha1.Drill) bool {
		return meta.IsStatusConditionTrue(d.Status.Conditions, v1alpha1.DrillStarted)
	}
	outcomeIsNew := next.Status.Outcome != "" && old.Status.Outcome == ""
	switch {
	case next.Status.Phase == v1alpha1.PhaseOver && outcomeIsNew:
		return endNotice(&next.Status), true
	case hasStarted(next) && !hasStarted(old):
		message := fmt.Sprintf("drill %s moves the traffic of %s away from %s: %s",
			next.Status.ID, next.Spec.Service, scopeText(&next.Spec.Scope), cmp.Or(next.Spec.Reason, "no reason given"))
		return Notice{Reason: DrillStarted, Message: brief.Clip(message, maxNotice, "...")}, true
	}
	return Notice{}, false
}

// endNotice returns the Event for a drill that has ended or cannot start.
func endNotice(s *v1alpha1.DrillStatus) Notice {
	started := meta.FindStatusCondition(s.Conditions, v1alpha1.DrillStarted)
	startFailures := []string{
		v1alpha1.ReasonUnsafe, v1alpha1.ReasonTaken, v1alpha1.ReasonExportRules, v1alpha1.ReasonMissed, v1alpha1.ReasonInvalid,
	}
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
