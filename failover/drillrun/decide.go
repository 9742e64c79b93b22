package drillrun

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/failover/drill"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/brief"
)

// elapsedEvery is how often a region stores a drill's elapsed time.
const elapsedEvery = 10 * time.Second

// refuseAfter is how long a region withholds its refusal of a pending drill. A vote is final, but the coordinator has found the
// drill safe, so a different view is often only behind: a region was silent for a moment, or a service, a gate or the end of the
// last drill has not arrived. The rest of [catalog.VoteWindow] lets the refusal reach the coordinator with its reason.
const refuseAfter = 10 * time.Second

// world is the input of a leader's decisions about drills.
type world struct {
	now    time.Time
	region string
	// Members are the voting regions, including the local one.
	Members []string
	drills  []catalog.DrillView
	// seen is since when this leader knows each drill.
	seen map[string]time.Time
	// isolated is true if the local region is cut off, by a fault or by a drill.
	isolated bool
	// probing is true while the probes have yet to show whether it is; see [awaitsProbes].
	probing     bool
	evacuations []string
	// judge returns the current findings against a drill.
	judge func(catalog.Drill) []drill.Finding
	// failing returns the failing alarm of a drill, or "". blocked reports whether the schedule's windows
	// forbid a drill now.
	failing func(id string) string
	blocked func(schedule string) bool
	// standbys has the tests of the drills that this leader has seen pending.
	standbys map[string]standbyResult
}

// action is a command that the leader should propose, with its log message.
type action struct {
	drill string
	cmd   state.Command
	says  string
	// mayWait is set for a vote that is tried again if it fails, instead of becoming a refusal.
	mayWait bool
}

// decide returns all of a leader's actions for drills. Ends and releases come first, so that votes are free
// for new drills.
func (w *world) decide() []action {
	var out []action
	for _, role := range []func(*catalog.DrillView) *action{w.guard, w.follow, w.coordinate, w.vote} {
		for i := range w.drills {
			if a := role(&w.drills[i]); a != nil {
				a.drill = w.drills[i].ID
				out = append(out, *a)
			}
		}
	}
	return out
}

// coordinate advances the drills that this region coordinates.
func (w *world) coordinate(v *catalog.DrillView) *action {
	switch {
	case v.Region != w.region || v.Recorded == catalog.DrillEnded:
		return nil
	case v.End != nil:
		return w.end(v, v.End.Outcome, v.End.Reason)
	case v.Recorded == catalog.DrillPending:
		return w.count(v)
	case v.State == catalog.DrillEnded:
		return w.end(v, catalog.OutcomeSucceeded, "")
	}
	return nil
}

func (w *world) end(v *catalog.DrillView, o catalog.DrillOutcome, detail string) *action {
	return &action{says: "a drill has ended", cmd: &state.AdvanceDrill{ID: v.ID, State: catalog.DrillEnded, Ended: w.now, Outcome: o, Detail: brief.Clip(detail, 2000, "...")}}
}

// count counts the votes on a pending drill. A majority of the members starts the drill. It is refused when a
// majority is no longer possible, or when the vote times out.
func (w *world) count(v *catalog.DrillView) *action {
	granted := 0
	var refused, undecided []string
	for _, region := range w.Members {
		switch b := v.Ballot(region); {
		case b != nil && b.Granted && !b.Released:
			granted++
		case b != nil && b.Reason != "":
			refused = append(refused, "region "+region+" refuses: "+b.Reason)
		default:
			undecided = append(undecided, region)
		}
	}
	majority := len(w.Members)/2 + 1
	late := w.now.Sub(v.Created) > catalog.VoteWindow || w.now.Sub(w.seen[v.ID]) > catalog.VoteWindow
	switch {
	case granted >= majority && !late && w.awaitsStandby(v):
		return nil
	case granted >= majority && !late:
		return &action{says: "a drill begins", cmd: &state.AdvanceDrill{ID: v.ID, State: catalog.DrillRunning, Begun: w.now}}
	case len(w.Members)-len(refused) >= majority && !late:
		return nil
	}
	reasons := append([]string{fmt.Sprintf("%d of %d regions granted it, %d are needed", granted, len(w.Members), majority)}, refused...)
	if len(undecided) > 0 {
		reasons = append(reasons, "no word from "+strings.Join(undecided, ", "))
	}
	return w.end(v, catalog.OutcomeRefused, strings.Join(reasons, "; "))
}

// vote casts this region's vote on another region's drill. A region that missed the vote on a running drill
// votes late, so that it cannot grant an overlapping drill.
func (w *world) vote(v *catalog.DrillView) *action {
	missed := v.State == catalog.DrillPending && w.now.Sub(w.seen[v.ID]) > catalog.VoteWindow
	if v.Region == w.region || v.State == catalog.DrillEnded || v.Ballot(w.region) != nil || missed || w.awaitsStandby(v) {
		return nil
	}
	mayWait := v.State == catalog.DrillPending && w.now.Sub(v.Created) < refuseAfter && w.now.Sub(w.seen[v.ID]) < refuseAfter
	reason, hasRival := w.refusalReason(v)
	ballot := &state.CastBallot{Drill: v.ID, Scope: v.Scope, Granted: reason == "", Reason: brief.Clip(reason, 2000, "...")}
	switch {
	case ballot.Granted:
		return &action{says: "this region grants a drill", cmd: ballot, mayWait: mayWait}
	case mayWait && !hasRival:
		return nil
	}
	return &action{says: "this region refuses a drill", cmd: ballot}
}

// awaitsStandby reports whether a standby has yet to pass its test. If it fails, [world.guard] aborts the drill.
func (w *world) awaitsStandby(v *catalog.DrillView) bool {
	result, isTested := w.standbys[v.ID]
	return isTested && (!result.done || result.failure != "")
}

// refusalReason returns why this region refuses a drill, or "". hasRival is true if the region has granted an overlapping drill
// that has not ended in the coordinating region either. Waiting for that one would only queue the drills.
func (w *world) refusalReason(v *catalog.DrillView) (reason string, hasRival bool) {
	if w.isolated {
		return "it is cut off from the other regions", false
	}
	for i := range w.drills {
		o := &w.drills[i]
		if b := o.Ballot(w.region); o.ID != v.ID && o.State != catalog.DrillEnded && b != nil && b.Granted && !b.Released && b.Scope.Overlaps(v.Scope) {
			there := o.Ballot(v.Region)
			endedThere := there != nil && there.Released
			return fmt.Sprintf("it has granted drill %s of %s, which is %s and overlaps", o.ID, b.Scope, o.State), !endedThere
		}
	}
	return w.findings(v.Drill, nil, drill.OtherDrill), false // the votes see to other drills
}

// breaking lists the findings that abort a running drill.
func breaking() []string {
	return []string{drill.NothingLeft, drill.UnderMinRegions, drill.UnderMinEndpoints, drill.GateClosed}
}

// findings describes the findings that block a drill. only lists the codes to consider (nil means all), apart
// from the exceptions. A forced drill still requires open gates.
func (w *world) findings(d catalog.Drill, only []string, except ...string) string {
	var reasons []string
	for _, f := range w.judge(d) {
		counts := f.Severity == drill.Blocks && (only == nil || slices.Contains(only, f.Code)) && !slices.Contains(except, f.Code)
		if counts && (!d.Forced || f.Code == drill.GateClosed) {
			reasons = append(reasons, f.String())
		}
	}
	return strings.Join(reasons, "; ")
}

// guard aborts a drill when a real failure occurs, or something with higher precedence. A region that is cut
// off cannot observe those, and only counts down.
func (w *world) guard(v *catalog.DrillView) *action {
	if v.State == catalog.DrillEnded || w.isolated {
		return nil
	}
	if v.Schedule != "" {
		if len(w.evacuations) > 0 {
			return w.abort(v, catalog.OutcomeInterrupted, "region "+w.evacuations[0]+" is evacuated by an operator")
		}
		if v.Region == w.region && w.blocked(v.Schedule) {
			return w.abort(v, catalog.OutcomeInterrupted, "schedule "+v.Schedule+" blocks practice from now on")
		}
	}
	if why := w.standbys[v.ID].failure; why != "" {
		return w.abort(v, catalog.OutcomeAborted, why)
	}
	if v.State != catalog.DrillRunning {
		return nil
	}
	if v.Region == w.region {
		if why := w.failing(v.ID); why != "" {
			return w.abort(v, catalog.OutcomeAborted, why)
		}
	}
	codes := breaking()
	if w.probing { // the other rules count the endpoints that are being probed
		codes = []string{drill.GateClosed}
	}
	if why := w.findings(v.Drill, codes); why != "" {
		return w.abort(v, catalog.OutcomeAborted, why)
	}
	return nil
}

func (w *world) abort(v *catalog.DrillView, o catalog.DrillOutcome, why string) *action {
	if b := v.Ballot(w.region); b != nil && b.End != nil {
		return nil
	}
	return &action{says: "this region ends a drill", cmd: &state.MarkBallot{
		Drill: v.ID, End: &catalog.DrillEnd{Outcome: o, Reason: brief.Clip("region "+w.region+": "+why, 1000, "..."), At: w.now},
	}}
}

// follow records the phases that took effect here and the elapsed time. It releases the vote when the drill
// has ended.
func (w *world) follow(v *catalog.DrillView) *action {
	b := v.Ballot(w.region)
	if b == nil {
		return nil
	}
	elapsed := max(catalog.Duration(v.Elapsed), b.Elapsed)
	acked := slices.ContainsFunc(b.Acks, func(a catalog.PhaseAck) bool { return a.Phase == v.Phase })
	var ack *catalog.PhaseAck
	if !acked && !v.Begun.IsZero() {
		ack = &catalog.PhaseAck{Phase: v.Phase, At: w.now}
	}
	switch {
	case v.State == catalog.DrillPending:
	case v.State == catalog.DrillEnded && (ack != nil || b.Granted && !b.Released):
		return &action{says: "a drill has ended in this region", cmd: &state.MarkBallot{Drill: v.ID, Ack: ack, Elapsed: elapsed, Release: true}}
	case v.State == catalog.DrillEnded:
	case ack != nil:
		return &action{says: "a phase of a drill took effect in this region", cmd: &state.MarkBallot{Drill: v.ID, Ack: ack, Elapsed: elapsed}}
	case elapsed-b.Elapsed >= catalog.Duration(elapsedEvery):
		return &action{cmd: &state.MarkBallot{Drill: v.ID, Elapsed: elapsed}}
	}
	return nil
}

// keptDrills is how many ended drills of operators and schedules the coordinating region
// keeps. It keeps as many again for users of Kubernetes namespaces, so that they cannot
// push out the operators' records.
const keptDrills = 50

// forgetAfter is how long a region keeps its vote on an unknown drill, whose record may still arrive.
const forgetAfter = time.Hour

// regionalKinds are those of the objects that each region writes about a drill.
var regionalKinds = []catalog.ObjectKind{catalog.KindBallot, catalog.KindDrillSamples, catalog.KindDrillRequests, drill.EvidenceKind}

// retired returns the objects that this region must delete: its oldest ended drills, and its votes on deleted
// drills. In the authority region it adds the drills of removed regions.
func retired(objects []*catalog.Object, w *world, authority bool) []catalog.ObjectKey {
	var out []catalog.ObjectKey
	own := map[bool]int{}
	gone := map[string]bool{}
	for i := len(w.drills) - 1; i >= 0; i-- { // newest first
		v := &w.drills[i]
		orphan := authority && !slices.Contains(w.Members, v.Region)
		if v.State != catalog.DrillEnded || v.Region != w.region && !orphan {
			continue
		}
		if v.Region == w.region && v.Recorded == catalog.DrillEnded {
			own[v.ByUser()]++
		}
		if own[v.ByUser()] > keptDrills || orphan {
			gone[v.ID] = true
		}
	}
	for _, o := range objects {
		id, region, _ := strings.Cut(o.Name, "@")
		known := slices.ContainsFunc(w.drills, func(v catalog.DrillView) bool { return v.ID == id && !gone[id] })
		switch {
		case o.Deleted:
		case o.Kind == catalog.KindDrill && gone[o.Name]:
			out = append(out, o.ObjectKey)
		case !slices.Contains(regionalKinds, o.Kind) || known:
		case region == w.region && (deletedDrill(objects, id) || w.now.Sub(time.Unix(0, o.Version.HLC)) > forgetAfter),
			authority && !slices.Contains(w.Members, region):
			out = append(out, o.ObjectKey)
		}
	}
	return out
}

// deletedDrill reports whether the drill was deleted, as opposed to being unknown.
func deletedDrill(objects []*catalog.Object, id string) bool {
	return slices.ContainsFunc(objects, func(o *catalog.Object) bool {
		return o.Kind == catalog.KindDrill && o.Name == id && o.Deleted
	})
}
