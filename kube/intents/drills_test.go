package intents

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/kube/api/v1alpha1"
)

// testDrill returns a Drill of shop/checkout that was created at t0.
func testDrill(name string) *v1alpha1.Drill {
	return &v1alpha1.Drill{
		ObjectMeta: metav1.ObjectMeta{
			Namespace:         "shop",
			Name:              name,
			UID:               types.UID(name + "-uid"),
			Generation:        1,
			CreationTimestamp: metav1.NewTime(t0),
		},
		Spec: v1alpha1.DrillSpec{
			Service: "checkout", Scope: v1alpha1.DrillScope{Region: "west"}, Shape: v1alpha1.DrillShape{Ramp: "10s", Hold: "1m", Return: "0s"},
			Objective: new(v1alpha1.Duration("5s")), Reason: "practice",
		},
	}
}

// drillFixture holds the Drills of cluster w1 in region west, and the federation's drills.
type drillFixture struct {
	*testing.T
	in      Drills
	started map[string]int // the number of start requests for each drill ID
	refusal *Refusal
	stuck   bool
	rules   []string
}

func newDrillFixture(t *testing.T, objects ...*v1alpha1.Drill) *drillFixture {
	s := &drillFixture{T: t, started: map[string]int{}}
	s.in = Drills{Cluster: "w1", Region: "west", Objects: objects, Whole: true, Now: t0.Add(time.Second),
		Refusals: map[types.UID]*Refusal{}, Stuck: map[types.UID]string{}, Missing: map[types.UID]time.Time{},
		Refuses: func(catalog.ServiceName) []string { return s.rules },
		Report: func(v *catalog.DrillView) DrillReport {
			return DrillReport{
				Outcome: string(v.Outcome),
				Detail:  v.Detail,
				Verdict: "open",
				Begun:   v.Begun,
				Ended:   v.Ended,
				Regions: []v1alpha1.DrillRegion{{Region: "west", Vote: "granted"}},
			}
		}}
	return s
}

// The values for the argument of step.
const (
	sameWriter        = false
	afterWriterChange = true
)

// step plans once and executes the plan. With newWriter, the previous attempts are forgotten, as by a new Lease holder.
func (s *drillFixture) step(newWriter bool) DrillPlan {
	s.Helper()
	if newWriter {
		s.in.Refusals, s.in.Stuck, s.in.Missing = map[types.UID]*Refusal{}, map[types.UID]string{}, map[types.UID]time.Time{}
	}
	plan := s.in.Plan()
	s.in.Missing = plan.Missing
	for _, start := range plan.Starts {
		s.started[start.Drill.ID]++
		switch {
		case s.refusal != nil:
			s.in.Refusals[start.UID] = s.refusal
		case s.stuck:
			s.in.Stuck[start.UID] = "no majority"
		case s.view(start.Drill.ID) == nil:
			s.in.Known = append(s.in.Known, catalog.DrillView{Drill: start.Drill, Recorded: catalog.DrillPending, Phase: catalog.PhasePending})
		}
	}
	for _, stop := range plan.Stops {
		v := s.view(stop.ID)
		v.State, v.Recorded, v.Outcome, v.Detail, v.Phase = catalog.DrillEnded, catalog.DrillEnded, catalog.OutcomeStopped, stop.Reason, catalog.PhaseOver
		v.End, v.Ended = &catalog.DrillEnd{}, s.in.Now
	}
	for _, next := range plan.Statuses {
		at := slices.IndexFunc(s.in.Objects, func(o *v1alpha1.Drill) bool { return o.UID == next.UID })
		s.in.Objects[at] = next
	}
	return plan
}

func (s *drillFixture) view(id string) *catalog.DrillView {
	for i := range s.in.Known {
		if s.in.Known[i].ID == id {
			return &s.in.Known[i]
		}
	}
	return nil
}

// drillSummary holds the fields of a Drill's status that tests compare.
type drillSummary struct {
	Phase, Outcome string
	Conditions     []conditionSummary
}

// expectStatus checks the status of the only Drill.
func (s *drillFixture) expectStatus(want drillSummary) {
	s.Helper()
	status := s.in.Objects[0].Status
	got := drillSummary{Phase: string(status.Phase), Outcome: status.Outcome}
	for _, c := range status.Conditions {
		got.Conditions = append(got.Conditions, conditionSummary{Type: c.Type, Status: c.Status, Reason: c.Reason})
	}
	if diff := cmp.Diff(want, got); diff != "" {
		s.Errorf("status with the detail %q (-want +got):\n%s", status.Detail, diff)
	}
}

func TestDrillStartsOnceAndReportsProgress(t *testing.T) {
	s := newDrillFixture(t, testDrill("a"))
	if plan := s.step(sameWriter); len(plan.Starts) != 0 {
		t.Error("expected its status to say that it is starting before it is started")
	}
	s.expectStatus(drillSummary{Phase: "Starting", Conditions: []conditionSummary{{Type: "Started", Status: "False", Reason: "Starting"}}})
	s.step(afterWriterChange) // the drill has started, and the writer changes before it updates the status
	s.step(afterWriterChange)
	s.expectStatus(drillSummary{Phase: "Voting", Conditions: []conditionSummary{
		{Type: "Started", Status: "False", Reason: "Voting"},
		{Type: "Complete", Status: "False", Reason: "Voting"},
	}})
	if n := s.started["kube-a-uid"]; n != 1 {
		t.Errorf("expected one start, found %d of %v", n, s.started)
	}
	v := s.view("kube-a-uid")
	if v.Actor != "kubernetes:w1/shop/a" || v.Scope.Service.String() != "shop/checkout" ||
		v.Shape.Hold != catalog.Duration(time.Minute) || v.Objective != catalog.Duration(5*time.Second) || v.Forced {
		t.Errorf("expected the actor, scope and times of the Drill object, found %+v", v.Drill)
	}
	v.State, v.Recorded, v.Phase, v.Begun = catalog.DrillRunning, catalog.DrillRunning, catalog.PhaseHold, t0.Add(3*time.Second)
	s.step(sameWriter)
	s.expectStatus(drillSummary{Phase: "Hold", Conditions: []conditionSummary{
		{Type: "Started", Status: "True", Reason: "Hold"},
		{Type: "Complete", Status: "False", Reason: "Hold"},
	}})
	if plan := s.step(afterWriterChange); len(plan.Statuses) != 0 {
		t.Error("expected nothing to be written while nothing changes")
	}
	v.State, v.Recorded, v.Phase, v.Outcome, v.Ended = catalog.DrillEnded, catalog.DrillEnded, catalog.PhaseOver, catalog.OutcomeSucceeded, t0.Add(2*time.Minute)
	s.in.Now = t0.Add(2*time.Minute + time.Second)
	s.step(sameWriter)
	s.expectStatus(drillSummary{Phase: "Over", Outcome: "succeeded", Conditions: []conditionSummary{
		{Type: "Started", Status: "True", Reason: "Over"},
		{Type: "Complete", Status: "False", Reason: "Collecting"},
	}})
	s.in.Now = v.Ended.Add(collectFor + time.Second)
	s.step(sameWriter)
	s.expectStatus(drillSummary{Phase: "Over", Outcome: "succeeded", Conditions: []conditionSummary{
		{Type: "Started", Status: "True", Reason: "Over"},
		{Type: "Complete", Status: "True", Reason: "Over"},
	}})
	s.in.Known = nil
	s.in.Now = s.in.Now.Add(24 * time.Hour)
	if plan := s.step(afterWriterChange); len(plan.Statuses)+len(plan.Starts) != 0 {
		t.Error("expected a drill that is complete to stay as it is when the federation forgets it")
	}
}

func TestDrillThatCannotStartIsNotRetried(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*drillFixture)
		want   drillSummary
	}{
		"its plan is unsafe": {
			change: func(s *drillFixture) { s.refusal = &Refusal{v1alpha1.ReasonUnsafe, "nothing left"} },
			want: drillSummary{Phase: "Over", Outcome: "failed", Conditions: []conditionSummary{
				{Type: "Started", Status: "False", Reason: "Unsafe"},
				{Type: "Complete", Status: "True", Reason: "Over"},
			}},
		},
		"another is in its way": {
			change: func(s *drillFixture) { s.refusal = &Refusal{v1alpha1.ReasonTaken, "held"} },
			want: drillSummary{Phase: "Over", Outcome: "failed", Conditions: []conditionSummary{
				{Type: "Started", Status: "False", Reason: "Taken"},
				{Type: "Complete", Status: "True", Reason: "Over"},
			}},
		},
		"an export rule": {
			change: func(s *drillFixture) { s.rules = []string{"payments"} },
			want: drillSummary{Phase: "Over", Outcome: "refused", Conditions: []conditionSummary{
				{Type: "Started", Status: "False", Reason: "ExportRules"},
				{Type: "Complete", Status: "True", Reason: "Over"},
			}},
		},
		"its shape is too long": {
			change: func(s *drillFixture) { s.in.Objects[0].Spec.Shape.Hold = "25h" },
			want: drillSummary{Phase: "Over", Outcome: "failed", Conditions: []conditionSummary{
				{Type: "Started", Status: "False", Reason: "Invalid"},
				{Type: "Complete", Status: "True", Reason: "Over"},
			}},
		},
		"no replica was available": {
			change: func(s *drillFixture) { s.in.Now = t0.Add(startWithin + time.Second) },
			want: drillSummary{Phase: "Over", Outcome: "failed", Conditions: []conditionSummary{
				{Type: "Started", Status: "False", Reason: "Missed"},
				{Type: "Complete", Status: "True", Reason: "Over"},
			}},
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newDrillFixture(t, testDrill("a"))
			c.change(s)
			for range 4 {
				s.step(sameWriter)
			}
			s.expectStatus(c.want)
			starts := s.started["kube-a-uid"]
			s.refusal, s.rules, s.in.Now = nil, nil, t0.Add(time.Minute) // nothing prevents the start any more
			for range 4 {
				s.step(afterWriterChange)
			}
			s.expectStatus(c.want)
			if s.started["kube-a-uid"] != starts || len(s.in.Known) > 0 {
				t.Error("expected it to stay as it is")
			}
		})
	}
}

func TestDrillStartIsRetriedWhileFederationIsUnreachable(t *testing.T) {
	s := newDrillFixture(t, testDrill("a"))
	s.stuck = true
	for range 3 {
		s.step(sameWriter)
	}
	s.expectStatus(drillSummary{Phase: "Starting", Conditions: []conditionSummary{{Type: "Started", Status: "False", Reason: "Starting"}}})
	if got := s.in.Objects[0].Status.Detail; got != "no majority" {
		t.Errorf("expected the reason in the status, found %q", got)
	}
	s.in.Now = t0.Add(startWithin + time.Second)
	s.step(sameWriter)
	s.expectStatus(drillSummary{Phase: "Over", Outcome: "failed", Conditions: []conditionSummary{
		{Type: "Started", Status: "False", Reason: "Missed"},
		{Type: "Complete", Status: "True", Reason: "Over"},
	}})
	if got := s.in.Objects[0].Status.Detail; !strings.Contains(got, "within 10m0s of its creation: no majority") {
		t.Errorf("expected the time limit and the last error, found %q", got)
	}
}

func TestDrillWhoseObjectIsDeletedEnds(t *testing.T) {
	for name, c := range map[string]struct {
		gone func(*drillFixture)
		ends bool
	}{
		"it is gone": {gone: func(s *drillFixture) { s.in.Objects = nil }, ends: true},
		"a finalizer holds it": {
			gone: func(s *drillFixture) { s.in.Objects[0].DeletionTimestamp = new(metav1.NewTime(t0)) },
			ends: true,
		},
		"the API server is not read in full": {gone: func(s *drillFixture) { s.in.Objects, s.in.Whole = nil, false }, ends: false},
		"it was recreated":                   {gone: func(s *drillFixture) { s.in.Objects[0].UID = "other" }, ends: true},
		"it is another cluster's": {
			gone: func(s *drillFixture) { s.in.Objects = nil; s.in.Known[0].Actor = "kubernetes:w10/shop/a" },
			ends: false,
		},
		"it is an operator's": {gone: func(s *drillFixture) { s.in.Objects = nil; s.in.Known[0].Actor = "unix:root" }, ends: false},
	} {
		t.Run(name, func(t *testing.T) {
			s := newDrillFixture(t, testDrill("a"))
			for range 3 { // set Starting, start the drill, and report Voting
				s.step(sameWriter)
			}
			v := s.view("kube-a-uid")
			v.State, v.Recorded, v.Phase, v.Begun = catalog.DrillRunning, catalog.DrillRunning, catalog.PhaseHold, t0.Add(time.Second)
			c.gone(s)
			s.step(afterWriterChange)
			if ended := s.view("kube-a-uid").State == catalog.DrillEnded; ended != c.ends {
				t.Errorf("expected ended=%v, found %+v", c.ends, s.view("kube-a-uid"))
			}
			if plan := s.step(sameWriter); len(plan.Stops) != 0 && c.ends {
				t.Error("expected it to be ended once")
			}
		})
	}
}

func TestDrillOfAServiceThatTheClusterMayNoLongerExportEnds(t *testing.T) {
	s := newDrillFixture(t, testDrill("a"))
	for range 3 { // set Starting, start the drill, and report Voting
		s.step(sameWriter)
	}
	v := s.view("kube-a-uid")
	v.State, v.Recorded, v.Phase, v.Begun = catalog.DrillRunning, catalog.DrillRunning, catalog.PhaseHold, t0.Add(time.Second)
	s.step(sameWriter)
	s.rules = []string{"payments"}
	if plan := s.step(sameWriter); len(plan.Stops) != 1 ||
		!strings.Contains(plan.Stops[0].Reason, "cluster w1 export shop/checkout any more; rules that match the service: payments") {
		t.Errorf("expected it to be ended, found %+v", plan.Stops)
	}
	if plan := s.step(sameWriter); len(plan.Stops) != 0 {
		t.Error("expected it to be ended once")
	}
}

func TestDrillMissingFromFederationIsNotRestarted(t *testing.T) {
	s := newDrillFixture(t, testDrill("a"))
	for range 3 { // set Starting, start the drill, and report Voting
		s.step(sameWriter)
	}
	s.in.Known = nil
	s.step(afterWriterChange)
	// A new writer may lag, so the drill does not count as gone yet.
	s.expectStatus(drillSummary{Phase: "Voting", Conditions: []conditionSummary{
		{Type: "Started", Status: "False", Reason: "Voting"},
		{Type: "Complete", Status: "False", Reason: "Voting"},
	}})
	s.in.Now = s.in.Now.Add(goneAfter)
	s.step(sameWriter)
	s.expectStatus(drillSummary{Phase: "Over", Outcome: "unknown", Conditions: []conditionSummary{
		{Type: "Started", Status: "False", Reason: "Voting"},
		{Type: "Complete", Status: "True", Reason: "Gone"},
	}})
	if s.started["kube-a-uid"] != 1 {
		t.Errorf("expected one start, found %v", s.started)
	}
}
