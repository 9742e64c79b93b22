package objectsync

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/replica/v1alpha1"
)

// A drill causes one Event when it starts, and one when it ends or cannot start, even if another replica makes each plan.
func TestDrillEvents(t *testing.T) {
	end := func(f *drillFixture, outcome catalog.DrillOutcome, detail string) {
		v := f.view(drillA)
		markEnded(v, outcome, testTime.Add(2*time.Minute))
		v.Detail = detail
	}
	run := func(f *drillFixture) {
		v := f.view(drillA)
		markRunning(v, testTime.Add(3*time.Second))
	}
	// testDrill("a") has the UID a-uid, and drills checkout in region west with the reason "practice". The local cluster is w1.
	started := event{Reason: "DrillStarted", Message: "drill kube-a-uid moves the traffic of checkout away from region west: practice"}
	for name, c := range map[string]struct {
		beforeStart func(*drillFixture)
		afterStart  []func(*drillFixture)
		want        []event
	}{
		"it runs to its end": {
			afterStart: []func(*drillFixture){run, func(f *drillFixture) { end(f, catalog.OutcomeSucceeded, "") }},
			want:       []event{started, {Reason: "DrillEnded", Message: "the drill has ended: succeeded"}},
		},
		"an alarm ends it": {
			afterStart: []func(*drillFixture){run, func(f *drillFixture) { end(f, catalog.OutcomeAborted, "errors") }},
			want:       []event{started, {Warning: true, Reason: "DrillEnded", Message: "the drill has ended: aborted, errors"}},
		},
		"the regions refuse it": {
			afterStart: []func(*drillFixture){func(f *drillFixture) { end(f, catalog.OutcomeRefused, "0 of 2 regions") }},
			want:       []event{{Warning: true, Reason: "DrillRefused", Message: "the drill has ended: refused, 0 of 2 regions"}},
		},
		"its plan is unsafe": {
			beforeStart: func(f *drillFixture) { f.refusal = &Refusal{v1alpha1.ReasonUnsafe, "nothing left"} },
			want:        []event{{Warning: true, Reason: "Unsafe", Message: "the drill cannot start: nothing left"}},
		},
		"an export rule refuses the service": {
			beforeStart: func(f *drillFixture) { f.refusingRules = []string{"payments"} },
			want: []event{{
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
			var events []event
			settle := func() {
				for range 4 { // a change can take several plans, and the extra ones must not repeat an Event
					plan := f.step(afterWriterChange)
					if f.refusal != nil && len(plan.Starts) > 0 { // only the writer that was refused can report it
						plan = f.step(sameWriter)
					}
					if n, ok := plan.Events["a-uid"]; ok {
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
