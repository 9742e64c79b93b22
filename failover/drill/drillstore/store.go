// Package drillstore reads the drills that the regions have written, and times each on this replica's own clock. A catalog asks it
// for their effects, so that those change in the same step as the objects.
package drillstore

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/traffic"
)

const (
	// clockSkew is the largest tolerated difference between the wall clocks of two regions.
	clockSkew = 5 * time.Minute
	// voteGrace is how long after the vote the news that a drill is running can still arrive.
	voteGrace = 15 * time.Second
)

// NewCatalog returns an empty catalog whose conditions follow the drills.
func NewCatalog(region, authority string) *catalog.Catalog {
	return catalog.NewWithDrills(region, authority, &store{})
}

// store holds all known drills: the objects that the regions wrote, and this replica's timer for each drill.
type store struct {
	drills  []catalog.Drill             // oldest first
	ballots map[string][]catalog.Ballot // by drill, ordered by region
	timers  map[string]drillTimer
	parsed  map[version]any // a Drill or a Ballot, or nil for an object that cannot be decoded
	shown   []drillMark     // the drills as the current conditions reflect them
}

// version is one version of an object.
type version struct {
	catalog.ObjectKey
	catalog.ObjectVersion
}

// drillTimer is this replica's timer for one drill.
type drillTimer struct {
	firstSeen time.Time     // when this replica first saw the drill
	updatedAt time.Time     // when elapsed was last set; zero before the drill runs
	elapsed   time.Duration // how long the drill had run at updatedAt
	over      bool          // the drill's time has run out; never reset
}

// drillMark holds the fields of a drill that affect resolutions. [catalog.Catalog.Tick] rebuilds the conditions when a mark changes.
type drillMark struct {
	id    string
	state catalog.DrillState
	phase catalog.DrillPhase
	share uint32
}

// read loads the drills from the objects. It reuses earlier parse results.
func (b *store) read(objects []*catalog.Object) {
	parsed := map[version]any{}
	b.drills = nil
	b.ballots = map[string][]catalog.Ballot{}
	for _, o := range objects {
		if o.Deleted || (o.Kind != catalog.KindDrill && o.Kind != catalog.KindBallot) {
			continue
		}
		id := version{o.ObjectKey, o.Version}
		decoded, known := b.parsed[id]
		if !known {
			decoded = parseDrillObject(o)
		}
		parsed[id] = decoded
		switch spec := decoded.(type) {
		case catalog.Drill:
			b.drills = append(b.drills, spec)
		case catalog.Ballot:
			b.ballots[spec.Drill] = append(b.ballots[spec.Drill], spec)
		}
	}
	b.parsed = parsed
	slices.SortFunc(b.drills, func(x, y catalog.Drill) int { return cmp.Or(x.Created.Compare(y.Created), strings.Compare(x.ID, y.ID)) })
	for _, ballots := range b.ballots {
		slices.SortFunc(ballots, func(x, y catalog.Ballot) int { return strings.Compare(x.Region, y.Region) })
	}
}

// parseDrillObject returns the object's Drill or Ballot, or nil if that is invalid or its own region did not write it.
func parseDrillObject(o *catalog.Object) any {
	if o.Kind == catalog.KindDrill {
		var d catalog.Drill
		if json.Unmarshal(o.Spec, &d) == nil && d.ID == o.Name && d.Region == o.Version.Region && catalog.ValidateDrill(d) == nil {
			return d
		}
		return nil
	}
	var b catalog.Ballot
	if json.Unmarshal(o.Spec, &b) == nil && catalog.BallotName(b.Drill, b.Region) == o.Name && b.Region == o.Version.Region {
		return b
	}
	return nil
}

// Views implements [catalog.DrillStore]. It starts the timers of new drills.
func (b *store) Views(now, wall time.Time) []catalog.DrillView {
	timers := make(map[string]drillTimer, len(b.drills))
	out := make([]catalog.DrillView, len(b.drills))
	for i, d := range b.drills {
		timer := b.timers[d.ID]
		out[i] = viewDrill(d, b.ballots[d.ID], &timer, now, wall)
		timers[d.ID] = timer
	}
	b.timers = timers
	return out
}

// viewDrill computes a drill's state at now from the regions' objects and this replica's timer, which it updates.
func viewDrill(d catalog.Drill, ballots []catalog.Ballot, timer *drillTimer, now, wall time.Time) catalog.DrillView {
	v := catalog.DrillView{Drill: d, Recorded: d.State, Ballots: ballots, End: firstEnd(ballots), Phase: catalog.PhaseOver}
	v.Shape = extended(d, ballots)
	if timer.firstSeen.IsZero() {
		timer.firstSeen = now
	}
	switch d.State {
	case catalog.DrillPending:
		updatePending(&v, timer, now, wall)
	case catalog.DrillRunning:
		updateRunning(&v, timer, now, wall)
	default:
		v.Elapsed = min(furthest(ballots), v.Shape.Length())
	}
	return v
}

// updatePending handles a pending drill. If no decision arrives within the longest time that the drill
// could take, it is treated as ended.
func updatePending(v *catalog.DrillView, timer *drillTimer, now, wall time.Time) {
	limit := catalog.VoteWindow + voteGrace + v.Shape.Length()
	switch {
	case v.End != nil:
		finish(v, v.End.Outcome, v.End.Reason)
	case timer.over || now.Sub(timer.firstSeen) >= limit || wall.Sub(v.Created) >= limit+clockSkew:
		timer.over = true
		finish(v, catalog.OutcomeRefused, "region "+v.Region+" never confirmed that a majority of the regions agreed to the drill")
	default:
		v.Phase = catalog.PhasePending
	}
}

// updateRunning times a running drill on this replica's clock. It continues from the furthest progress
// that any region has recorded, so a replica that restarted or was cut off does not start
// over. The wall-clock time since the drill began, less clockSkew, is a further lower bound.
func updateRunning(v *catalog.DrillView, timer *drillTimer, now, wall time.Time) {
	elapsed := furthest(v.Ballots)
	if !timer.updatedAt.IsZero() {
		elapsed = max(elapsed, timer.elapsed+max(0, now.Sub(timer.updatedAt)))
	}
	if !v.Begun.IsZero() {
		elapsed = max(elapsed, wall.Sub(v.Begun)-clockSkew)
	}
	timer.updatedAt = now
	timer.elapsed = elapsed
	timer.over = timer.over || v.Shape.Phase(elapsed) == catalog.PhaseOver
	v.Elapsed = min(elapsed, v.Shape.Length())
	switch {
	case v.End != nil:
		finish(v, v.End.Outcome, v.End.Reason)
	case timer.over:
		finish(v, catalog.OutcomeSucceeded, "this replica counted down the drill's duration; region "+v.Region+" has not recorded its end yet")
	default:
		v.Phase = v.Shape.Phase(elapsed)
	}
}

func finish(v *catalog.DrillView, outcome catalog.DrillOutcome, detail string) {
	v.State = catalog.DrillEnded
	v.Outcome = outcome
	v.Detail = detail
	v.Phase = catalog.PhaseOver
}

// furthest returns the longest elapsed time that any region has recorded.
func furthest(ballots []catalog.Ballot) (most time.Duration) {
	for i := range ballots {
		most = max(most, time.Duration(ballots[i].Elapsed))
	}
	return most
}

// extended returns the shape with all regions' extensions of the hold. It applies the limit
// for the drill's kind, because two regions can extend at once.
func extended(d catalog.Drill, ballots []catalog.Ballot) catalog.Shape {
	s := d.Shape
	for i := range ballots {
		room := d.Kind.Longest() - s.Length()
		s.Hold += catalog.Duration(max(0, min(time.Duration(ballots[i].Extended), room)))
	}
	return s
}

// firstEnd returns the earliest request to end the drill, or nil.
func firstEnd(ballots []catalog.Ballot) (first *catalog.DrillEnd) {
	for i := range ballots {
		if e := ballots[i].End; e != nil && (first == nil || e.At.Before(first.At)) {
			first = e
		}
	}
	return first
}

func markOf(v *catalog.DrillView) drillMark {
	return drillMark{v.ID, v.State, v.Phase, max(v.Share(), faultShare(v))}
}

// Apply implements [catalog.DrillStore].
func (b *store) Apply(objects []*catalog.Object, cond *catalog.Conditions, now, wall time.Time) {
	b.read(objects)
	b.shown = nil
	for _, v := range b.Views(now, wall) {
		b.shown = append(b.shown, markOf(&v))
		if share := v.Share(); share > 0 {
			cond.Drills = append(cond.Drills, catalog.DrillInForce{ID: v.ID, Scope: v.Scope, Share: share, Begun: v.Begun, Forced: v.Forced})
		}
		if v.State == catalog.DrillRunning && v.Kind == catalog.DrillIsolate && v.Scope.Region == cond.Region {
			cond.CutOff = v.ID
		}
		noteFault(&v, cond)
	}
	slices.SortFunc(cond.Drills, catalog.DrillInForce.Compare)
}

// HasAdvanced implements [catalog.DrillStore].
func (b *store) HasAdvanced(now, wall time.Time) bool {
	if !slices.ContainsFunc(b.shown, func(m drillMark) bool { return m.state != catalog.DrillEnded }) {
		return false
	}
	return !slices.EqualFunc(b.Views(now, wall), b.shown, func(v catalog.DrillView, m drillMark) bool { return markOf(&v) == m })
}

// faultShare returns how much of its fault a drill injects now, in parts per million.
func faultShare(v *catalog.DrillView) uint32 {
	if v.State != catalog.DrillRunning || v.Kind != catalog.DrillFault {
		return 0
	}
	return v.Shape.Share(v.Elapsed)
}

// noteFault adds the fault of a running drill to the conditions of the drilled region.
func noteFault(v *catalog.DrillView, cond *catalog.Conditions) {
	share := faultShare(v)
	if share == 0 || v.Scope.Region != cond.Region {
		return
	}
	if cond.Faults == nil {
		cond.Faults = map[catalog.ServiceName]*traffic.Fault{}
	}
	cond.Faults[v.Scope.Service] = v.Fault.Scaled(float64(share) / 1_000_000)
}
