package drillrun

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/failover/drill"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/locality"
)

// isOver reports whether a drill has ended.
func isOver(d *catalog.DrillView) bool {
	return d.State == catalog.DrillEnded || d.Phase == catalog.PhaseOver || d.End != nil
}

// outcomeOf returns how a drill ended, as far as this replica knows, or "" while it runs.
func outcomeOf(d *catalog.DrillView) catalog.DrillOutcome {
	switch {
	case d.Outcome != "":
		return d.Outcome
	case d.End != nil:
		return d.End.Outcome
	case d.State == catalog.DrillRunning && d.Phase == catalog.PhaseOver:
		return catalog.OutcomeSucceeded // by its countdown
	}
	return ""
}

// outcomeDetail returns the reason for the outcome.
func outcomeDetail(d *catalog.DrillView) string {
	if d.Detail == "" && d.End != nil {
		return d.End.Reason
	}
	return d.Detail
}

// drillInfo converts a drill for the operator API.
func drillInfo(facts *feature.Facts, d *catalog.DrillView) *pb.DrillInfo {
	out := &pb.DrillInfo{
		Id: d.ID, Kind: string(d.Kind), Scope: d.Scope.String(), State: string(d.State), Phase: string(d.Phase),
		Outcome: string(outcomeOf(d)), Detail: outcomeDetail(d), Reason: d.Reason, Actor: d.Actor, Forced: d.Forced, Region: d.Region,
		Schedule: d.Schedule,
		Created:  feature.Timestamp(d.Created), Begun: feature.Timestamp(d.Begun), Ended: feature.Timestamp(d.Ended),
		Ramp: durationpb.New(time.Duration(d.Shape.Ramp)), Hold: durationpb.New(time.Duration(d.Shape.Hold)),
		Return:    durationpb.New(time.Duration(d.Shape.Return)),
		Objective: feature.Duration(time.Duration(d.Objective)), Elapsed: durationpb.New(d.Elapsed),
	}
	if !isOver(d) {
		out.Remaining = durationpb.New(max(0, d.Shape.Length()-d.Elapsed))
		out.SharePercent = d.Share() / (locality.Unit / 100)
		if d.Fault != nil {
			out.Detail = "the hold injects " + d.Fault.Describe()
		}
		out.Ignored = describeIgnored(ignoredServices(facts, d.ID))
	}
	for _, region := range facts.Members {
		if d.Ballot(region) == nil && d.State != catalog.DrillEnded {
			out.Ballots = append(out.Ballots, &pb.DrillBallot{Region: region, Vote: "silent"})
		}
	}
	for i := range d.Ballots {
		out.Ballots = append(out.Ballots, ballot(&d.Ballots[i]))
	}
	return out
}

func ballot(b *catalog.Ballot) *pb.DrillBallot {
	out := &pb.DrillBallot{Region: b.Region, Vote: "silent", Reason: b.Reason, Elapsed: feature.Duration(time.Duration(b.Elapsed)),
		Extended: feature.Duration(time.Duration(b.Extended))}
	switch {
	case b.Granted:
		out.Vote = "granted"
	case b.Reason != "":
		out.Vote = "refused"
	}
	for _, a := range b.Acks {
		out.Acks = append(out.Acks, &pb.DrillAck{Phase: string(a.Phase), At: feature.Timestamp(a.At)})
	}
	if b.End != nil {
		out.End = string(b.End.Outcome) + ": " + b.End.Reason
	}
	return out
}

// ignoredServices returns the services for which the safety rules ignore a drill, keyed by the reason.
func ignoredServices(facts *feature.Facts, id string) map[string][]string {
	if !slices.ContainsFunc(facts.Conditions.Drills, func(d catalog.DrillInForce) bool { return d.ID == id }) {
		return nil
	}
	out := map[string][]string{}
	for _, s := range facts.Services {
		if why, aside := locality.Safety(locality.Input{Service: s, Conditions: facts.Conditions}).SetAside(id); aside {
			out[why] = append(out[why], s.Name.String())
		}
	}
	return out
}

// describeIgnored lists the services for which a drill is ignored, with the reasons.
func describeIgnored(spared map[string][]string) string {
	var parts []string
	for _, why := range slices.Sorted(maps.Keys(spared)) {
		slices.Sort(spared[why])
		for _, name := range spared[why] {
			parts = append(parts, fmt.Sprintf("%s (it %s)", name, why))
		}
	}
	if len(parts) == 0 {
		return ""
	}
	return fmt.Sprintf("for %d service(s): %s", len(parts), strings.Join(brief.Most(parts, 5), "; "))
}

// policiesByGate returns the policies that name each gate.
func policiesByGate(c *catalog.Conditions) map[string][]string {
	out := map[string][]string{}
	for name, policy := range c.Policies.All() {
		if policy.Safety != nil {
			for _, gate := range policy.Safety.Gates {
				out[gate] = append(out[gate], name)
			}
		}
	}
	for _, names := range out {
		slices.Sort(names)
	}
	return out
}

// scheduledDrill returns the drill that a schedule starts.
func scheduledDrill(name string, sc catalog.Schedule) catalog.Drill {
	return catalog.Drill{
		ID: name, Kind: sc.Kind, Scope: sc.Scope, Shape: sc.Shape, Objective: sc.Objective, Calls: sc.Calls, Alarms: sc.Alarms,
		Region: sc.Region, Schedule: name, CloseConnections: sc.CloseConnections, State: catalog.DrillPending,
	}
}

// scheduleObstacles returns the reasons why a schedule's drill could not run now. It leaves out
// temporary ones: other drills, unreachable regions and closed gates.
func scheduleObstacles(w drill.World, name string, sc catalog.Schedule) []string {
	findings := slices.DeleteFunc(drill.Check(w, scheduledDrill(name, sc)), func(f drill.Finding) bool {
		return f.Code == drill.OtherDrill || f.Code == drill.RegionUnreachable || f.Code == drill.GateClosed
	})
	return brief.Most(drill.Unsafe(findings), 3)
}

// nextDue returns the next start time of a schedule outside its blocked windows, or zero if there is
// none in the next five weeks.
func nextDue(sc catalog.Schedule, now time.Time) time.Time {
	if sc.Suspend {
		return time.Time{}
	}
	var times []time.Duration
	for _, at := range sc.At {
		if d, err := catalog.ParseTimeOfDay(at); err == nil {
			times = append(times, d)
		}
	}
	slices.Sort(times)
	day := now.UTC().Truncate(24 * time.Hour)
	for range 36 {
		for _, at := range times {
			due := day.Add(at)
			if due.After(now) && catalog.OnDay(sc.Days, due) && !blocked(sc, due) {
				return due
			}
		}
		day = day.AddDate(0, 0, 1)
	}
	return time.Time{}
}
