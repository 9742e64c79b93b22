package drillrun

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/failover/drill"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/problem"
)

var (
	codeDrillAborted = problem.Failover.Declare("drill-aborted", problem.Warning, "Drill failed or was aborted",
		problem.EndsAfter(time.Hour))
	codeDrillSetAside = problem.Failover.Declare("drill-set-aside", problem.Warning, "Services ignore a drill")
	codeGateMissing   = problem.Failover.Declare("gate-missing", problem.Warning, "Drill gate does not exist",
		problem.See("../failover/schedule-drills.md#gates"))
	codeScheduleCannotRun = problem.Failover.Declare("schedule-cannot-run", problem.Warning, "Scheduled drill cannot start",
		problem.See("../failover/schedule-drills.md#schedule-drills"))
)

// Snapshot has the drills and gates of one moment. Schedules are among the objects of the facts.
type Snapshot struct {
	Drills []catalog.DrillView // oldest first
	Gates  map[string]catalog.Gate
}

// Examine implements [feature.Snapshot].
func (s *Snapshot) Examine(facts *feature.Facts) []feature.Problem {
	return slices.Concat(s.checkDrills(facts), s.checkGates(facts), s.checkSchedules(facts))
}

// WriteStatus implements [feature.StatusWriter].
func (s *Snapshot) WriteStatus(facts *feature.Facts, out *pb.StatusResponse) {
	for i := range s.Drills {
		if !isOver(&s.Drills[i]) {
			out.Drills = append(out.Drills, drillInfo(facts, &s.Drills[i]))
		}
	}
}

// checkDrills reports the drills that services ignore, and those that failed or were aborted.
func (s *Snapshot) checkDrills(facts *feature.Facts) (out []feature.Problem) {
	for i := range s.Drills {
		d := &s.Drills[i]
		if !isOver(d) {
			out = append(out, checkIgnoredServices(facts, d)...)
			continue
		}
		ended := d.Ended
		if ended.IsZero() && d.End != nil {
			ended = d.End.At
		}
		outcome := outcomeOf(d)
		if outcome == catalog.OutcomeAborted || outcome == catalog.OutcomeFailed {
			out = append(out, feature.Problem{Code: codeDrillAborted, Subject: "drill " + d.ID,
				Expected: "a drill that completes",
				Found:    fmt.Sprintf("%s: %s", outcome, outcomeDetail(d)),
				Action:   "read the report: federator drill report " + d.ID,
				Since:    ended})
		}
	}
	return out
}

// checkIgnoredServices reports the services for which a running drill is ignored.
func checkIgnoredServices(facts *feature.Facts, d *catalog.DrillView) (out []feature.Problem) {
	spared := ignoredServices(facts, d.ID)
	for _, why := range slices.Sorted(maps.Keys(spared)) {
		out = append(out, feature.Problem{Code: codeDrillSetAside, Subject: "drill " + d.ID,
			Expected: "the drill moves the traffic of every service",
			Found: fmt.Sprintf("the drill is ignored for %d service(s), because it %s: %s",
				len(spared[why]), why, strings.Join(brief.Most(spared[why], 5), ", ")),
			Action: "run these services in another region too, or change the safety rules in their policy"})
	}
	return out
}

// checkGates reports gates that a policy requires and that do not exist.
func (s *Snapshot) checkGates(facts *feature.Facts) []feature.Problem {
	wanted := policiesByGate(facts.Conditions)
	for name := range s.Gates {
		delete(wanted, name)
	}
	var out []feature.Problem
	for _, name := range slices.Sorted(maps.Keys(wanted)) {
		out = append(out, feature.Problem{Code: codeGateMissing, Subject: "gate " + name,
			Expected: "the gate exists",
			Found: "it does not exist, but is required by policy " + strings.Join(brief.Most(wanted[name], 5), ", ") +
				" (drills of these services cannot start)",
			Action: "write a DrillGate named " + name + ", and run federator apply -f FILE; or remove it from the policy"})
	}
	return out
}

// checkSchedules reports schedules that cannot start their drill.
func (s *Snapshot) checkSchedules(facts *feature.Facts) (out []feature.Problem) {
	w := drill.World{Services: facts.Services, Conditions: facts.Conditions, Gates: s.Gates, Drills: s.Drills, Now: facts.Now}
	for _, o := range facts.Living(catalog.KindSchedule) {
		var sc catalog.Schedule
		p := feature.Problem{Code: codeScheduleCannotRun, Subject: "schedule " + o.Name,
			Expected: "the drill can start when it is due"}
		if err := json.Unmarshal(o.Spec, &sc); err != nil {
			p.Found = err.Error()
			p.Action = "upgrade this replica, or apply the schedule again"
			out = append(out, p)
			continue
		}
		if sc.Suspend {
			continue
		}
		reasons := scheduleObstacles(w, o.Name, sc)
		if !slices.ContainsFunc(facts.Regions, func(r *catalog.Region) bool { return r.Name == sc.Region }) {
			reasons = append(reasons, "region "+sc.Region+", which should start the drill, is not a member of the federation")
		}
		if nextDue(sc, facts.Now).IsZero() {
			reasons = append(reasons, "blocked windows cover all of its start times in the next five weeks")
		}
		if len(reasons) > 0 {
			p.Found = strings.Join(reasons, "; ")
			p.Action = "fix the cause; or change or suspend the schedule with federator apply -f FILE"
			out = append(out, p)
		}
	}
	return out
}
