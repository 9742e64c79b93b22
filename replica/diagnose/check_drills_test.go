package diagnose

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature"
)

func evacuating(region string) catalog.Drill {
	return catalog.Drill{
		Kind: catalog.DrillEvacuate, Scope: catalog.Scope{Region: region}, Objective: catalog.Duration(5 * time.Second), Reason: "practice",
		Shape: catalog.Shape{
			Ramp:   catalog.Duration(time.Second),
			Hold:   catalog.Duration(time.Minute),
			Return: catalog.Duration(time.Second),
		},
	}
}

// Check mentions a running drill, and warns if a service ignores it or if it was aborted recently. The drill of each case began
// to evacuate us-west a minute ago.
func TestCheckReportsDrills(t *testing.T) {
	drillOf := func(change func(*catalog.DrillView)) []catalog.DrillView {
		d := catalog.DrillView{Drill: evacuating("us-west"), Phase: catalog.PhaseHold}
		d.ID = "d1"
		d.State = catalog.DrillRunning
		d.Begun = noon.Add(-time.Minute)
		d.Actor = "ada"
		change(&d)
		return []catalog.DrillView{d}
	}
	end := &catalog.DrillEnd{Outcome: catalog.OutcomeAborted, Reason: "alarm door", At: noon.Add(-time.Minute)}
	// A drill is ignored for a service that it would leave without endpoints. Share is in millionths.
	onlyEndpointEvacuated := func(v *View) {
		v.Services = []*catalog.Service{serviceOf("checkout", catalog.Healthy)}
		v.Conditions.Drills = []catalog.DrillInForce{{ID: "d1", Scope: catalog.Scope{Region: "us-west"}, Share: 1_000_000}}
	}
	for name, tt := range map[string]struct {
		drills []catalog.DrillView
		change func(*View)
		want   []finding
	}{
		"none": {},
		"a running drill": {
			drills: drillOf(func(*catalog.DrillView) {}),
		},
		"an ignored drill": {
			drills: drillOf(func(*catalog.DrillView) {}),
			change: onlyEndpointEvacuated,
			want:   []finding{{Severity: "warning", Code: "drill-set-aside"}},
		},
		"a successful drill": {
			drills: drillOf(func(d *catalog.DrillView) {
				d.State = catalog.DrillEnded
				d.Outcome = catalog.OutcomeSucceeded
				d.Ended = noon
			}),
		},
		"an abort that the coordinator has yet to see": {
			drills: drillOf(func(d *catalog.DrillView) { d.End = end }),
			want:   []finding{{Severity: "warning", Code: "drill-aborted"}},
		},
		"an old abort": { // an abort is reported for one hour
			drills: drillOf(func(d *catalog.DrillView) {
				d.State = catalog.DrillEnded
				d.Outcome = catalog.OutcomeAborted
				d.Ended = noon.Add(-2 * time.Hour)
			}),
		},
	} {
		v := healthyView()
		v.drills().Drills = tt.drills
		if tt.change != nil {
			tt.change(v)
		}
		var got []finding
		for _, p := range feature.Visible(v.drills().Examine(v.Facts()), noon) {
			got = append(got, finding{Severity: p.Severity, Code: p.Code})
			if p.Action == "" || p.Found == "" {
				t.Errorf("%s: %s lacks a finding or advice", name, p.Code)
			}
		}
		if diff := cmp.Diff(tt.want, got); diff != "" {
			t.Errorf("%s: problems (-want +got):\n%s", name, diff)
		}
	}
}
