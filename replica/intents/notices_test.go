package intents

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/kube/api/v1alpha1"
)

// Each change of a policy's condition Ready causes one Event. The steps build on each other.
func TestPolicyEvents(t *testing.T) {
	olderPolicy := PolicyPut{
		Origin: catalog.PolicyOrigin{Cluster: "e1", Namespace: "shop", Name: "theirs"},
		Policy: catalog.ClusterPolicy{Service: "checkout", CreatedAt: t0},
	}
	p := testPolicy("mine", "checkout", t0.Add(5*time.Minute), "west")
	f := newPolicyFixture(t, p)
	// reconcile executes the pending plans, and returns their Events.
	reconcile := func() (events []Notice) {
		for range 3 { // a change can take several plans, and the extra ones must not repeat an Event
			f.refresh()
			plan := f.in.Plan()
			for _, put := range plan.Puts {
				f.put("west", put)
			}
			for _, s := range plan.Statuses {
				events = append(events, plan.Notices[s.UID])
				f.in.Objects = []*v1alpha1.ResolutionPolicy{s}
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
			what:   "another cluster stores an older policy",
			change: func() { f.put("east", olderPolicy) },
			want: []Notice{{
				Warning: true,
				Reason:  "Conflict",
				Message: "ResolutionPolicy shop/theirs of cluster e1 is older and takes precedence for shop/checkout",
			}},
		},
		{
			what: "an export rule refuses it",
			change: func() {
				f.rules.Refuses = func(_, cluster string, _ catalog.ServiceName) []string {
					return map[string][]string{"w1": {"payments"}}[cluster] // the rule "payments" refuses only the local cluster w1
				}
			},
			want: []Notice{{
				Warning: true,
				Reason:  "ExportRules",
				Message: "no export rule of the federation lets cluster w1 export shop/checkout, " +
					"so the cluster cannot set its policy; rules that match the service: payments",
			}},
		},
		{
			what: "both obstacles are removed",
			change: func() {
				f.rules.Refuses = func(string, string, catalog.ServiceName) []string { return nil }
				f.delete("east", olderPolicy)
			},
			want: []Notice{{Reason: "InForce", Message: "the policy is in effect for shop/checkout in every region"}},
		},
		{
			what: "the policy becomes invalid",
			change: func() {
				next := f.in.Objects[0].DeepCopy()
				next.Generation, next.Spec.RegionOrder = 2, v1alpha1.Labels{"West"}
				f.in.Objects = []*v1alpha1.ResolutionPolicy{next}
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

// A drill causes one Event when it starts, and one when it ends or cannot start, even if another replica makes each plan.
func TestDrillEvents(t *testing.T) {
	end := func(f *drillFixture, outcome catalog.DrillOutcome, detail string) {
		v := f.view(drillA)
		markEnded(v, outcome, t0.Add(2*time.Minute))
		v.Detail = detail
	}
	run := func(f *drillFixture) {
		v := f.view(drillA)
		markRunning(v, t0.Add(3*time.Second))
	}
	// testDrill("a") has the UID a-uid, and drills checkout in region west with the reason "practice". The local cluster is w1.
	started := Notice{Reason: "DrillStarted", Message: "drill kube-a-uid moves the traffic of checkout away from region west: practice"}
	for name, c := range map[string]struct {
		beforeStart func(*drillFixture)
		afterStart  []func(*drillFixture)
		want        []Notice
	}{
		"it runs to its end": {
			afterStart: []func(*drillFixture){run, func(f *drillFixture) { end(f, catalog.OutcomeSucceeded, "") }},
			want:       []Notice{started, {Reason: "DrillEnded", Message: "the drill has ended: succeeded"}},
		},
		"an alarm ends it": {
			afterStart: []func(*drillFixture){run, func(f *drillFixture) { end(f, catalog.OutcomeAborted, "errors") }},
			want:       []Notice{started, {Warning: true, Reason: "DrillEnded", Message: "the drill has ended: aborted, errors"}},
		},
		"the regions refuse it": {
			afterStart: []func(*drillFixture){func(f *drillFixture) { end(f, catalog.OutcomeRefused, "0 of 2 regions") }},
			want:       []Notice{{Warning: true, Reason: "DrillRefused", Message: "the drill has ended: refused, 0 of 2 regions"}},
		},
		"its plan is unsafe": {
			beforeStart: func(f *drillFixture) { f.refusal = &Refusal{v1alpha1.ReasonUnsafe, "nothing left"} },
			want:        []Notice{{Warning: true, Reason: "Unsafe", Message: "the drill cannot start: nothing left"}},
		},
		"an export rule refuses the service": {
			beforeStart: func(f *drillFixture) { f.refusingRules = []string{"payments"} },
			want: []Notice{{
				Warning: true,
				Reason:  "ExportRules",
				Message: "the drill cannot start: no export rule of the federation lets cluster w1 export shop/checkout, " +
					"so the cluster cannot run drills for it; rules that match the service: payments",
			}},
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := newDrillFixture(t, testDrill("a"))
			if c.beforeStart != nil {
				c.beforeStart(f)
			}
			var events []Notice
			settle := func() {
				for range 4 { // a change can take several plans, and the extra ones must not repeat an Event
					plan := f.step(afterWriterChange)
					if f.refusal != nil && len(plan.Starts) > 0 { // only the writer that was refused can report it
						plan = f.step(sameWriter)
					}
					if n, ok := plan.Notices["a-uid"]; ok {
						events = append(events, n)
					}
				}
			}
			settle()
			for _, change := range c.afterStart {
				change(f)
				settle()
			}
			if diff := cmp.Diff(c.want, events); diff != "" {
				t.Errorf("Events (-want +got):\n%s", diff)
			}
		})
	}
}
