package catalog

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/internal/lists"
)

const (
	// clockSkew is the largest tolerated difference between the wall clocks of two regions.
	clockSkew = 5 * time.Minute
	// voteGrace is how long after the vote the news that a drill is running can still arrive.
	voteGrace = 15 * time.Second
)

// drillStore holds all known drills: the objects that the regions wrote, and this replica's timer for each drill.
type drillStore struct {
	drills  []Drill             // oldest first
	ballots map[string][]Ballot // by drill, ordered by region
	timers  map[string]drillTimer
	parsed  map[objectVersionKey]any // a Drill or a Ballot, or nil for an object that cannot be decoded
	shown   []drillMark              // the drills as the current conditions reflect them
}

// drillTimer is this replica's timer for one drill.
type drillTimer struct {
	firstSeen time.Time     // when this replica first saw the drill
	updatedAt time.Time     // when elapsed was last set; zero before the drill runs
	elapsed   time.Duration // how long the drill had run at updatedAt
	over      bool          // the drill's time has run out; never reset
}

// drillMark holds the fields of a drill that affect resolutions. [Catalog.Tick] rebuilds the conditions when a mark changes.
type drillMark struct {
	id    string
	state DrillState
	phase DrillPhase
	share uint32
}

// read loads the drills from the objects. It reuses earlier parse results.
func (b *drillStore) read(objects []*Object) {
	parsed := map[objectVersionKey]any{}
	b.drills, b.ballots = nil, map[string][]Ballot{}
	for _, o := range objects {
		if o.Deleted || (o.Kind != KindDrill && o.Kind != KindBallot) {
			continue
		}
		id := objectVersionKey{o.ObjectKey, o.Version}
		decoded, known := b.parsed[id]
		if !known {
			decoded = parseDrillObject(o)
		}
		parsed[id] = decoded
		switch spec := decoded.(type) {
		case Drill:
			b.drills = append(b.drills, spec)
		case Ballot:
			b.ballots[spec.Drill] = append(b.ballots[spec.Drill], spec)
		}
	}
	b.parsed = parsed
	slices.SortFunc(b.drills, func(x, y Drill) int { return cmp.Or(x.Created.Compare(y.Created), strings.Compare(x.ID, y.ID)) })
	for _, ballots := range b.ballots {
		slices.SortFunc(ballots, func(x, y Ballot) int { return strings.Compare(x.Region, y.Region) })
	}
}

// parseDrillObject returns the object's Drill or Ballot, or nil if that is invalid or its own region did not write it.
func parseDrillObject(o *Object) any {
	if o.Kind == KindDrill {
		var d Drill
		if json.Unmarshal(o.Spec, &d) == nil && d.ID == o.Name && d.Region == o.Version.Region && ValidateDrill(d) == nil {
			return d
		}
		return nil
	}
	var b Ballot
	if json.Unmarshal(o.Spec, &b) == nil && BallotName(b.Drill, b.Region) == o.Name && b.Region == o.Version.Region {
		return b
	}
	return nil
}

// views returns the current view of every drill, and starts the timers of new drills.
func (b *drillStore) views(now, wall time.Time) []DrillView {
	timers := make(map[string]drillTimer, len(b.drills))
	out := make([]DrillView, len(b.drills))
	for i, d := range b.drills {
		timer := b.timers[d.ID]
		out[i] = viewDrill(d, b.ballots[d.ID], &timer, now, wall)
		timers[d.ID] = timer
	}
	b.timers = timers
	return out
}

// viewDrill computes a drill's state at now from the regions' objects and this replica's timer, which it updates.
func viewDrill(d Drill, ballots []Ballot, timer *drillTimer, now, wall time.Time) DrillView {
	v := DrillView{Drill: d, Recorded: d.State, Ballots: ballots, End: firstEnd(ballots), Phase: PhaseOver}
	v.Shape = extended(d, ballots)
	if timer.firstSeen.IsZero() {
		timer.firstSeen = now
	}
	switch d.State {
	case DrillPending:
		v.updatePending(timer, now, wall)
	case DrillRunning:
		v.updateRunning(timer, now, wall)
	default:
		v.Elapsed = min(furthest(ballots), v.Shape.Length())
	}
	return v
}

// updatePending handles a pending drill. If no decision arrives within the longest time that the drill
// could take, it is treated as ended.
func (v *DrillView) updatePending(timer *drillTimer, now, wall time.Time) {
	limit := VoteWindow + voteGrace + v.Shape.Length()
	switch {
	case v.End != nil:
		v.finish(v.End.Outcome, v.End.Reason)
	case timer.over || now.Sub(timer.firstSeen) >= limit || wall.Sub(v.Created) >= limit+clockSkew:
		timer.over = true
		v.finish(OutcomeRefused, "region "+v.Region+" never confirmed that a majority of the regions agreed to the drill")
	default:
		v.Phase = PhasePending
	}
}

// updateRunning times a running drill on this replica's clock. It continues from the furthest progress
// that any region has recorded, so a replica that restarted or was cut off does not start
// over. The wall-clock time since the drill began, less clockSkew, is a further lower bound.
func (v *DrillView) updateRunning(timer *drillTimer, now, wall time.Time) {
	elapsed := furthest(v.Ballots)
	if !timer.updatedAt.IsZero() {
		elapsed = max(elapsed, timer.elapsed+max(0, now.Sub(timer.updatedAt)))
	}
	if !v.Begun.IsZero() {
		elapsed = max(elapsed, wall.Sub(v.Begun)-clockSkew)
	}
	timer.updatedAt, timer.elapsed = now, elapsed
	timer.over = timer.over || v.Shape.Phase(elapsed) == PhaseOver
	v.Elapsed = min(elapsed, v.Shape.Length())
	switch {
	case v.End != nil:
		v.finish(v.End.Outcome, v.End.Reason)
	case timer.over:
		v.finish(OutcomeSucceeded, "this replica counted down the drill's duration; region "+v.Region+" has not recorded its end yet")
	default:
		v.Phase = v.Shape.Phase(elapsed)
	}
}

func (v *DrillView) finish(outcome DrillOutcome, detail string) {
	v.State, v.Outcome, v.Detail, v.Phase = DrillEnded, outcome, detail, PhaseOver
}

// furthest returns the longest elapsed time that any region has recorded.
func furthest(ballots []Ballot) (most time.Duration) {
	for i := range ballots {
		most = max(most, time.Duration(ballots[i].Elapsed))
	}
	return most
}

// extended returns the shape with all regions' extensions of the hold. It applies the limit
// for the drill's kind, because two regions can extend at once.
func extended(d Drill, ballots []Ballot) Shape {
	s := d.Shape
	for i := range ballots {
		room := d.Kind.Longest() - s.Length()
		s.Hold += Duration(max(0, min(time.Duration(ballots[i].Extended), room)))
	}
	return s
}

// firstEnd returns the earliest request to end the drill, or nil.
func firstEnd(ballots []Ballot) (first *DrillEnd) {
	for i := range ballots {
		if e := ballots[i].End; e != nil && (first == nil || e.At.Before(first.At)) {
			first = e
		}
	}
	return first
}

// Share returns the fraction of its traffic that the scope has currently lost, in parts per million.
func (v *DrillView) Share() uint32 {
	if v.State != DrillRunning || v.Kind != DrillEvacuate {
		return 0
	}
	return v.Shape.Share(v.Elapsed)
}

func (v *DrillView) mark() drillMark {
	return drillMark{v.ID, v.State, v.Phase, max(v.Share(), v.faultShare())}
}

// noteDrills adds the effects of the running drills to cond, and remembers them in c.drills.shown for [Catalog.Tick].
func (c *Catalog) noteDrills(objects []*Object, cond *Conditions) {
	c.drills.read(objects)
	c.drills.shown = nil
	for _, v := range c.drills.views(c.now, c.wall()) {
		c.drills.shown = append(c.drills.shown, v.mark())
		if share := v.Share(); share > 0 {
			cond.Drills = append(cond.Drills, DrillInForce{ID: v.ID, Scope: v.Scope, Share: share, Begun: v.Begun, Forced: v.Forced})
		}
		if v.State == DrillRunning && v.Kind == DrillIsolate && v.Scope.Region == c.region {
			cond.CutOff = v.ID
		}
		v.noteFault(cond)
	}
	slices.SortFunc(cond.Drills, DrillInForce.Compare)
}

// Tick advances running drills, so that the conditions follow their shape. It is cheap when no
// drill runs. Call it about every 100 ms.
func (c *Catalog) Tick(now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !slices.ContainsFunc(c.drills.shown, func(m drillMark) bool { return m.state != DrillEnded }) {
		return
	}
	c.advanceTime(now)
	for i, v := range c.drills.views(c.now, c.wall()) {
		if v.mark() != c.drills.shown[i] {
			dirty := newDirty()
			dirty.conditions = true
			c.settle(dirty)
			return
		}
	}
}

// Drills returns all known drills as of the catalog's current time, oldest first.
func (c *Catalog) Drills() []DrillView {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.drills.views(c.now, c.wall())
}

// Drill returns the drill with the id; false if there is none.
func (c *Catalog) Drill(id string) (DrillView, bool) {
	drills := c.Drills()
	return lists.Find(drills, func(v DrillView) bool { return v.ID == id })
}

// Samples returns each region's samples of its answers during the drill, ordered by region.
func (c *Catalog) Samples(drill string) []DrillSamples {
	all := specsOf(c, KindDrillSamples, func(o *Object, s *DrillSamples) bool {
		return s.Drill == drill && o.Name == BallotName(s.Drill, s.Region) && s.Region == o.Version.Region
	})
	for i := range all {
		c.joinRequests(&all[i])
	}
	return all
}

// Gates returns the gates by name.
func (c *Catalog) Gates() map[string]Gate {
	out := map[string]Gate{}
	specsOf(c, KindGate, func(o *Object, g *Gate) bool {
		out[o.Name] = *g
		return false // only the map is needed, not the list that specsOf returns
	})
	return out
}

// Schedules returns the schedules by name.
func (c *Catalog) Schedules() map[string]Schedule {
	out := map[string]Schedule{}
	specsOf(c, KindSchedule, func(o *Object, s *Schedule) bool {
		out[o.Name] = *s
		return false // as in Gates
	})
	return out
}

// specsOf decodes the objects of a kind that are not deleted, and returns the specs that keep accepts, ordered by name.
func specsOf[T any](c *Catalog, kind ObjectKind, keep func(*Object, *T) bool) (out []T) {
	c.mu.RLock()
	objects := c.objects.ofKind(kind)
	c.mu.RUnlock()
	for _, o := range objects {
		var spec T
		if !o.Deleted && json.Unmarshal(o.Spec, &spec) == nil && keep(o, &spec) {
			out = append(out, spec)
		}
	}
	return out
}
