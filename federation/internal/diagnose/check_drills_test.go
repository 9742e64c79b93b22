package diagnose

import (
	"slices"
	"testing"
	"time"

	"github.com/federator/federator/federation/catalog"
)

func evacuating(region string) catalog.Drill {
	return catalog.Drill{
		Kind: catalog.DrillEvacuate, Scope: catalog.Scope{Region: region}, Objective: catalog.Duration(5 * time.Second), Reason: "practice",
		Shape: catalog.Shape{Ramp: catalog.Duration(time.Second), Hold: catalog.Duration(time.Minute), Return: catalog.Duration(time.Second)},
	}
}

func TestCheckReportsDrills(t *testing.T) {
	drillOf := func(change func(*catalog.DrillView)) []catalog.DrillView {
		d := catalog.DrillView{Drill: evacuating("us-west"), Phase: catalog.PhaseHold}
		d.ID, d.State, d.Begun, d.Actor = "d1", catalog.DrillRunning, noon.Add(-time.Minute), "ada"
		change(&d)
		return []catalog.DrillView{d}
	}
	end := &catalog.DrillEnd{Outcome: catalog.OutcomeAborted, Reason: "alarm door", At: noon.Add(-time.Minute)}
	aside := func(v *View) {
		v.Services = []*catalog.Service{serviceOf("checkout", catalog.Healthy)}
		v.Conditions.Drills = []catalog.DrillInForce{{ID: "d1", Scope: catalog.Scope{Region: "us-west"}, Share: 1_000_000}}
	}
	for name, tt := range map[string]struct {
		drills []catalog.DrillView
		change func(*View)
		want   []string
	}{
		"none":                {nil, nil, nil},
		"one that runs":       {drillOf(func(*catalog.DrillView) {}), nil, []string{"info drill-running"}},
		"one that is ignored": {drillOf(func(*catalog.DrillView) {}), aside, []string{"info drill-running", "warning drill-set-aside"}},
		"one that went well": {drillOf(func(d *catalog.DrillView) {
			d.State, d.Outcome, d.Ended = catalog.DrillEnded, catalog.OutcomeSucceeded, noon
		}), nil, nil},
		"an abort that the coordinator has yet to see": {drillOf(func(d *catalog.DrillView) { d.End = end }), nil, []string{"warning drill-aborted"}},
		"an old abort": {drillOf(func(d *catalog.DrillView) {
			d.State, d.Outcome, d.Ended = catalog.DrillEnded, catalog.OutcomeAborted, noon.Add(-2*time.Hour)
		}), nil, nil},
	} {
		v := healthyView()
		v.drills().Drills = tt.drills
		if tt.change != nil {
			tt.change(v)
		}
		var got []string
		for _, p := range v.drills().Examine(v.Facts())[0].Problems {
			got = append(got, p.Severity+" "+p.Code.String())
			if p.Action == "" || p.Found == "" {
				t.Errorf("%s: %s says not what is found or what to do", name, p.Code)
			}
		}
		if !slices.Equal(got, tt.want) {
			t.Errorf("%s: expected %v, found %v", name, tt.want, got)
		}
	}
}
