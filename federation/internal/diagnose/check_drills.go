package diagnose

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/federation/drill"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/feature"
)

// Problem drill-running (info): A [drill](drills.md) is running.
//
// Problem drill-aborted (warning): A drill failed or was aborted in the last hour.
//
// Problem drill-set-aside (warning): Some services ignore a running drill because of a safety rule.
//
// Problem gate-missing (warning): A policy requires a [gate](drills.md#gates) that does not exist, so drills of its services cannot
// start.
//
// Problem schedule-cannot-run (warning): A [scheduled drill](drills.md#schedule-drills) could not start if it were due now.

// reportAbortsFor is how long check reports an aborted drill.
const reportAbortsFor = time.Hour

// checkDrills reports running drills, and drills that recently failed or were aborted.
func (v *View) checkDrills() []problem {
	var out []problem
	for i := range v.Drills {
		d := &v.Drills[i]
		subject := "drill " + d.ID
		if !IsOver(d) {
			out = append(out, problem{info, "drill-running", subject, "no drill is moving traffic",
				fmt.Sprintf("%s of %s by %s, in phase %s for another %s", d.Kind, d.Scope, d.Actor, d.Phase, brief.About(max(0, d.Shape.Length()-d.Elapsed))),
				"the drill ends automatically; to stop it now, run federator drill stop " + d.ID, d.Begun, feature.Scope{}})
			out = append(out, v.checkIgnoredServices(d)...)
			continue
		}
		ended := d.Ended
		if ended.IsZero() && d.End != nil {
			ended = d.End.At
		}
		if outcome := OutcomeOf(d); (outcome == catalog.OutcomeAborted || outcome == catalog.OutcomeFailed) && v.Now.Sub(ended) < reportAbortsFor {
			out = append(out, problem{warning, "drill-aborted", subject, "a drill that completes", fmt.Sprintf("%s: %s", outcome, detailOf(d)),
				"read the report: federator drill report " + d.ID, ended, feature.Scope{}})
		}
	}
	return out
}

// checkIgnoredServices reports the services for which a running drill is ignored.
func (v *View) checkIgnoredServices(d *catalog.DrillView) []problem {
	var out []problem
	spared := v.ignoredServices(d.ID)
	for _, why := range slices.Sorted(maps.Keys(spared)) {
		out = append(out, problem{severity: warning, code: "drill-set-aside", subject: "drill " + d.ID, expected: "the drill moves the traffic of every service",
			found:  fmt.Sprintf("the drill is ignored for %d service(s), because it %s: %s", len(spared[why]), why, strings.Join(most(spared[why], 5), ", ")),
			action: "run these services in another region too, or change the safety rules in their policy"})
	}
	return out
}

// checkGates reports gates that a policy requires and that do not exist.
func (v *View) checkGates() []problem {
	wanted := PoliciesByGate(v.Conditions)
	for name := range v.Gates {
		delete(wanted, name)
	}
	var out []problem
	for _, name := range slices.Sorted(maps.Keys(wanted)) {
		out = append(out, problem{severity: warning, code: "gate-missing", subject: "gate " + name, expected: "the gate exists",
			found:  "it does not exist, but is required by policy " + strings.Join(most(wanted[name], 5), ", ") + " (drills of these services cannot start)",
			action: "write a DrillGate named " + name + ", and run federator apply -f FILE; or remove it from the policy"})
	}
	return out
}

// checkSchedules reports schedules that cannot start their drill.
func (v *View) checkSchedules() []problem {
	var out []problem
	w := drill.World{Services: v.Services, Conditions: v.Conditions, Gates: v.Gates, Drills: v.Drills, Now: v.Now}
	for _, o := range living(v.Objects, catalog.KindSchedule) {
		var sc catalog.Schedule
		p := problem{severity: warning, code: "schedule-cannot-run", subject: "schedule " + o.Name, expected: "the drill can start when it is due"}
		if err := json.Unmarshal(o.Spec, &sc); err != nil {
			p.found, p.action = err.Error(), "upgrade this replica, or apply the schedule again"
			out = append(out, p)
			continue
		}
		if sc.Suspend {
			continue
		}
		reasons := ScheduleObstacles(w, o.Name, sc)
		if coordinator := v.region(sc.Region); coordinator == nil || coordinator.removed() {
			reasons = append(reasons, "region "+sc.Region+", which should start the drill, is not a member of the federation")
		}
		if NextDue(sc, v.Now).IsZero() {
			reasons = append(reasons, "blocked windows cover all of its start times in the next five weeks")
		}
		if len(reasons) > 0 {
			p.found, p.action = strings.Join(reasons, "; "), "fix the cause; or change or suspend the schedule with federator apply -f FILE"
			out = append(out, p)
		}
	}
	return out
}
