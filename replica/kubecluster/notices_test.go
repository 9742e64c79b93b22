package kubecluster

import (
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/test/support/testcatalog"
)

// Each case gives the state of the federation before and after a change, and the Kubernetes Events (notices) that must result.
func TestNoticesOf(t *testing.T) {
	checkout := catalog.ServiceName{Namespace: "shop", Name: "checkout"}
	drill := func(id string, service catalog.ServiceName, state catalog.DrillState, outcome catalog.DrillOutcome) catalog.DrillView {
		return catalog.DrillView{Drill: catalog.Drill{ID: id, Kind: catalog.DrillEvacuate, Scope: catalog.Scope{Region: "eu", Service: service},
			Shape: catalog.Shape{Hold: catalog.Duration(time.Minute)}, State: state, Outcome: outcome}}
	}
	type notice struct {
		Reason  string
		Service catalog.ServiceName
		Warning bool
	}
	type input struct {
		cond        catalog.Conditions
		drills      []catalog.DrillView
		evacuations []*catalog.ActiveEvacuation
	}
	reach := func(r catalog.Reach) catalog.Conditions {
		return catalog.Conditions{Reach: map[string]catalog.Reach{"us": catalog.Reachable, "eu": r}}
	}
	evacuated := testcatalog.Evacuations("eu")
	evacuated[0].Reason = "flood"
	const noOutcome = ""
	running := input{drills: []catalog.DrillView{drill("d1", checkout, catalog.DrillRunning, noOutcome)}}
	for name, c := range map[string]struct {
		old, now  input
		want      []notice
		inMessage string
	}{
		"nothing changes": {
			old: running,
			now: running,
		},
		"a drill begins": {
			old:       input{drills: []catalog.DrillView{drill("d1", checkout, catalog.DrillPending, noOutcome)}},
			now:       running,
			want:      []notice{{Reason: "DrillStarted", Service: checkout}},
			inMessage: "runs for 1m0s",
		},
		"a drill ends": {
			old:       running,
			now:       input{drills: []catalog.DrillView{drill("d1", checkout, catalog.DrillEnded, catalog.OutcomeSucceeded)}},
			want:      []notice{{Reason: "DrillEnded", Service: checkout}},
			inMessage: "succeeded",
		},
		"a drill is aborted": {
			old:       running,
			now:       input{drills: []catalog.DrillView{drill("d1", checkout, catalog.DrillEnded, catalog.OutcomeAborted)}},
			want:      []notice{{Reason: "DrillEnded", Service: checkout, Warning: true}},
			inMessage: "aborted",
		},
		"a drill is deleted": {
			old:       running,
			want:      []notice{{Reason: "DrillEnded", Service: checkout}},
			inMessage: "is over",
		},
		"a drill of all services": {
			now:       input{drills: []catalog.DrillView{drill("d2", catalog.ServiceName{}, catalog.DrillRunning, noOutcome)}},
			want:      []notice{{Reason: "DrillStarted"}},
			inMessage: "eu",
		},
		"an evacuation": {
			now:       input{evacuations: evacuated},
			want:      []notice{{Reason: "RegionEvacuated", Warning: true}},
			inMessage: "flood",
		},
		"an evacuation ends": {
			old:       input{evacuations: evacuated},
			want:      []notice{{Reason: "EvacuationEnded"}},
			inMessage: "eu",
		},
		// Silent is not reported: the region's replicas are unreachable, but its endpoints are still being probed. It becomes
		// ControlPlaneLost if they answer, and Out if they do not.
		"a region is silent": {
			old: input{cond: reach(catalog.Reachable)},
			now: input{cond: reach(catalog.Silent)},
		},
		"a control plane that is lost": {
			old:       input{cond: reach(catalog.Silent)},
			now:       input{cond: reach(catalog.ControlPlaneLost)},
			want:      []notice{{Reason: "LinkLost", Warning: true}},
			inMessage: "last known",
		},
		"a region is out": {
			old:       input{cond: reach(catalog.ControlPlaneLost)},
			now:       input{cond: reach(catalog.Out)},
			want:      []notice{{Reason: "RegionOut", Warning: true}},
			inMessage: "clients in this cluster are not sent there",
		},
		"a region that is back": {
			old:       input{cond: reach(catalog.Out)},
			now:       input{cond: reach(catalog.Reachable)},
			want:      []notice{{Reason: "LinkRestored"}},
			inMessage: "eu",
		},
		"a region that is removed": {
			old: input{cond: reach(catalog.Out)},
			now: input{cond: catalog.Conditions{Reach: map[string]catalog.Reach{"us": catalog.Reachable}}},
		},
		"isolation": {
			now:       input{cond: catalog.Conditions{Isolated: true}},
			want:      []notice{{Reason: "RegionIsolated", Warning: true}},
			inMessage: "no other region",
		},
		"isolation over": {
			old:       input{cond: catalog.Conditions{Isolated: true}},
			want:      []notice{{Reason: "RegionConnected"}},
			inMessage: "again",
		},
	} {
		t.Run(name, func(t *testing.T) {
			found := noticesOf(snapshotOf(&c.old.cond, c.old.drills, c.old.evacuations), snapshotOf(&c.now.cond, c.now.drills, c.now.evacuations),
				func(id string) (catalog.Drill, bool) { return drillOf(c.now.drills, id) })
			var got []notice
			for _, n := range found {
				got = append(got, notice{Reason: n.Reason, Service: n.Service, Warning: n.Warning})
				if !strings.Contains(n.Message, c.inMessage) {
					t.Errorf("the message %q does not say %q", n.Message, c.inMessage)
				}
			}
			if diff := cmp.Diff(c.want, got); diff != "" {
				t.Errorf("notices (-want +got):\n%s", diff)
			}
		})
	}
}
