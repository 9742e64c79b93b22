package intents

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/kube/api/v1alpha1"
)

func TestPolicyEvents(t *testing.T) {
	elsewhere := PolicyPut{
		Origin: catalog.PolicyOrigin{Cluster: "e1", Namespace: "shop", Name: "theirs"},
		Policy: catalog.ClusterPolicy{Service: "checkout", CreatedAt: t0},
	}
	p := testPolicy("mine", "checkout", 5, "west")
	w := newWorld(t, p)
	// reconcile executes the pending plans, and returns their Events.
	reconcile := func() (events []Notice) {
		for range 3 {
			w.refresh()
			plan := w.in.Plan()
			for _, put := range plan.Puts {
				w.write("west", put, false)
			}
			for _, s := range plan.Statuses {
				events = append(events, plan.Notices[s.UID])
				w.in.Objects = []*v1alpha1.ResolutionPolicy{s}
			}
		}
		return events
	}
	for _, step := range []struct {
		what   string
		change func()
		want   []Notice // each message may be only the beginning
	}{
		{
			what:   "the policy is accepted",
			change: func() {},
			want:   []Notice{{Reason: "InForce", Message: "the policy is in effect for shop/checkout in every region"}},
		},
		{what: "nothing changes", change: func() {}, want: nil},
		{
			what:   "an older one comes",
			change: func() { w.write("east", elsewhere, false) },
			want: []Notice{{
				Warning: true,
				Reason:  "Conflict",
				Message: "ResolutionPolicy shop/theirs of cluster e1 is older and takes precedence for shop/checkout",
			}},
		},
		{
			what: "an export rule refuses it",
			change: func() {
				w.rules.Refuses = func(_, cluster string, _ catalog.ServiceName) []string {
					return map[string][]string{"w1": {"payments"}}[cluster]
				}
			},
			want: []Notice{{
				Warning: true,
				Reason:  "ExportRules",
				Message: "no export rule of the federation lets cluster w1 export shop/checkout, so the cluster cannot set its policy; rules that match the service: payments",
			}},
		},
		{
			what: "both obstacles are removed",
			change: func() {
				w.rules.Refuses = func(string, string, catalog.ServiceName) []string { return nil }
				w.write("east", elsewhere, true)
			},
			want: []Notice{{Reason: "InForce", Message: "the policy is in effect for shop/checkout in every region"}},
		},
		{
			what: "the policy becomes invalid",
			change: func() {
				next := w.in.Objects[0].DeepCopy()
				next.Generation, next.Spec.RegionOrder = 2, v1alpha1.Labels{"West"}
				w.in.Objects = []*v1alpha1.ResolutionPolicy{next}
			},
			want: []Notice{{Warning: true, Reason: "Invalid", Message: `regionOrder[0]: region "West": expected a DNS label`}},
		},
	} {
		step.change()
		matches := func(got, want Notice) bool {
			return got.Warning == want.Warning && got.Reason == want.Reason && strings.HasPrefix(got.Message, want.Message)
		}
		if got := reconcile(); !slices.EqualFunc(got, step.want, matches) {
			t.Errorf("%s: expected %+v, found %+v", step.what, step.want, got)
		}
	}
}

func TestDrillEvents(t *testing.T) {
	over := func(s *drillFixture, outcome catalog.DrillOutcome, detail string) {
		v := s.view("kube-a-uid")
		v.State, v.Recorded, v.Phase, v.Outcome, v.Detail, v.Ended = catalog.DrillEnded, catalog.DrillEnded, catalog.PhaseOver, outcome, detail, t0.Add(2*time.Minute)
	}
	run := func(s *drillFixture) {
		v := s.view("kube-a-uid")
		v.State, v.Recorded, v.Phase, v.Begun = catalog.DrillRunning, catalog.DrillRunning, catalog.PhaseHold, t0.Add(3*time.Second)
	}
	started := Notice{Reason: "DrillStarted", Message: "drill kube-a-uid moves the traffic of checkout away from region west: practice"}
	for name, c := range map[string]struct {
		first func(*drillFixture)
		then  []func(*drillFixture)
		want  []Notice
	}{
		"it runs to its end": {
			then: []func(*drillFixture){run, func(s *drillFixture) { over(s, catalog.OutcomeSucceeded, "") }},
			want: []Notice{started, {Reason: "DrillEnded", Message: "the drill has ended: succeeded"}},
		},
		"an alarm ends it": {
			then: []func(*drillFixture){run, func(s *drillFixture) { over(s, catalog.OutcomeAborted, "errors") }},
			want: []Notice{started, {Warning: true, Reason: "DrillEnded", Message: "the drill has ended: aborted, errors"}},
		},
		"the regions refuse it": {
			then: []func(*drillFixture){func(s *drillFixture) { over(s, catalog.OutcomeRefused, "0 of 2 regions") }},
			want: []Notice{{Warning: true, Reason: "DrillRefused", Message: "the drill has ended: refused, 0 of 2 regions"}},
		},
		"its plan is unsafe": {
			first: func(s *drillFixture) { s.refusal = &Refusal{v1alpha1.ReasonUnsafe, "nothing left"} },
			want:  []Notice{{Warning: true, Reason: "Unsafe", Message: "the drill cannot start: nothing left"}},
		},
		"an export rule": {
			first: func(s *drillFixture) { s.rules = []string{"payments"} },
			want: []Notice{{
				Warning: true,
				Reason:  "ExportRules",
				Message: "the drill cannot start: no export rule of the federation lets cluster w1 export shop/checkout, so the cluster cannot run drills for it; rules that match the service: payments",
			}},
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newDrillFixture(t, testDrill("a"))
			if c.first != nil {
				c.first(s)
			}
			var events []Notice
			step := func() {
				for range 4 {
					plan := s.step(afterWriterChange)
					if s.refusal != nil && len(plan.Starts) > 0 { // only the writer that was refused can report it
						plan = s.step(sameWriter)
					}
					if n, ok := plan.Notices["a-uid"]; ok {
						events = append(events, n)
					}
				}
			}
			step()
			for _, then := range c.then {
				then(s)
				step()
			}
			if diff := cmp.Diff(c.want, events); diff != "" {
				t.Errorf("Events (-want +got):\n%s", diff)
			}
		})
	}
}
