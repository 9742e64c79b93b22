package state

import (
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/raftprotocol"
)

// The size limits of drill texts, in bytes.
const (
	maxDrillReason = 1024
	maxDrillDetail = 2048
)

// startGrace is how long after [catalog.VoteWindow] the command that starts a drill may still
// arrive. Regions hold their vote at least that long.
const startGrace = 15 * time.Second

// StartDrill creates a drill that this region coordinates, together with this region's vote.
// It fails with [ErrConflict] if the drill exists, or if the region has granted an overlapping
// drill. As an exception, an operator's drill ends an overlapping scheduled drill.
type StartDrill struct {
	// Drill must pass [catalog.ValidateDrill]. Its State and the fields after it are ignored.
	Drill catalog.Drill `json:"drill"`
	// Failed, if set, records why the drill could not start. The drill is then stored as ended, without a vote.
	Failed string `json:"failed,omitempty"`
}

func (*StartDrill) kind() Type { return TypeStartDrill }

func (s *StartDrill) requiredProtocol() int {
	if s.Drill.CloseAllAfter != 0 {
		return raftprotocol.Draining
	}
	if s.Drill.CloseConnections {
		return raftprotocol.KeptConnections
	}
	if s.Drill.WatchAfter != 0 {
		return raftprotocol.Handover
	}
	if s.Drill.Calls != (catalog.CallBudget{}) {
		return raftprotocol.Failover
	}
	if s.Drill.Fault != nil {
		return raftprotocol.Traffic
	}
	return raftprotocol.Drills
}

func (s *StartDrill) audit() (target, detail string) {
	d := s.Drill
	detail = string(d.Kind) + " " + d.Scope.String() + " for " + d.Shape.Length().String()
	addIf := func(applies bool, text string) {
		if applies {
			detail += text
		}
	}
	addIf(d.Fault != nil, ", "+d.Fault.Describe())
	addIf(d.Forced, ", forced")
	addIf(d.Calls.RecordOnly, ", only recording calls")
	addIf(d.Schedule != "", ", by schedule "+d.Schedule)
	addIf(d.Reason != "", ": "+d.Reason)
	addIf(s.Failed != "", "; failed: "+s.Failed)
	return drillKey(d.ID).String(), detail
}

func (s *StartDrill) validate() error {
	if err := catalog.ValidateDrill(s.Drill); err != nil {
		return ErrInvalid.withf("%v", err)
	}
	if len(s.Drill.Actor) > maxActorBytes || len(s.Failed) > maxDrillDetail {
		return ErrInvalid.withf("drill %s: actor and failure are bounded to %d and %d bytes", s.Drill.ID, maxActorBytes, maxDrillDetail)
	}
	return nil
}

func (s *StartDrill) apply(c *change) (any, error) {
	d := s.Drill
	if d.Region != c.about.Region {
		return nil, ErrInvalid.withf("drill %s is coordinated by region %s, this is region %s", d.ID, d.Region, c.about.Region)
	}
	if err := c.checkMayVote(); err != nil {
		return nil, err
	}
	if _, tombstoneDropped := c.droppedTombstones.get(drillKey(d.ID)); tombstoneDropped || c.Object(drillKey(d.ID)) != nil {
		return nil, ErrConflict.withf("a drill %s exists already; choose another id", d.ID)
	}
	d.Created, d.Begun, d.Ended = c.meta.Time, time.Time{}, time.Time{}
	d.State, d.Outcome, d.Detail = catalog.DrillPending, "", ""
	if d.Actor == "" {
		d.Actor = c.meta.Actor
	}
	if s.Failed != "" {
		d.State, d.Ended = catalog.DrillEnded, c.meta.Time
		d.Outcome, d.Detail = catalog.OutcomeFailed, s.Failed
		c.putRegionalObject(drillKey(d.ID), d)
		return d, nil
	}
	if err := c.preemptScheduledDrills(d); err != nil {
		return nil, err
	}
	c.putRegionalObject(drillKey(d.ID), d)
	c.putRegionalObject(c.ballotKey(d.ID), catalog.Ballot{Drill: d.ID, Region: c.about.Region, Granted: true, Scope: d.Scope})
	return d, nil
}

// preemptScheduledDrills ends the scheduled drills that overlap an operator's drill. It fails
// if any other drill overlaps.
func (c *change) preemptScheduledDrills(d catalog.Drill) error {
	for _, b := range c.overlappingVotes(d.Scope, d.ID) {
		var other catalog.Drill
		otherIsScheduled := c.readSpec(drillKey(b.Drill), &other) && other.Schedule != ""
		if d.Schedule != "" || !otherIsScheduled { // only an unscheduled drill preempts, and only a scheduled one gives way
			return c.overlapError(b)
		}
		b.Released = true
		if b.End == nil {
			reason := "drill " + d.ID + " of an operator takes its place"
			b.End = &catalog.DrillEnd{Outcome: catalog.OutcomeInterrupted, Reason: reason, Actor: c.meta.Actor, At: c.meta.Time}
		}
		c.putRegionalObject(c.ballotKey(b.Drill), b)
	}
	return nil
}

func (c *change) overlapError(b catalog.Ballot) *Error {
	return ErrConflict.withf("region %s has granted drill %s of %s, which overlaps and is not over; wait for its end, or stop it", c.about.Region, b.Drill, b.Scope)
}

// AdvanceDrill moves a drill that this region coordinates to a later state. Repeating an
// earlier state changes nothing.
type AdvanceDrill struct {
	ID      string               `json:"id"`
	State   catalog.DrillState   `json:"state"`
	Begun   time.Time            `json:"begun,omitzero"`
	Ended   time.Time            `json:"ended,omitzero"`
	Outcome catalog.DrillOutcome `json:"outcome,omitempty"`
	Detail  string               `json:"detail,omitempty"`
}

func (*AdvanceDrill) kind() Type { return TypeAdvanceDrill }

func (a *AdvanceDrill) audit() (target, detail string) {
	parts := slices.DeleteFunc([]string{string(a.State), string(a.Outcome), a.Detail}, func(s string) bool { return s == "" })
	return drillKey(a.ID).String(), strings.Join(parts, ": ")
}

func (a *AdvanceDrill) validate() error {
	if err := catalog.ValidateDrillID(a.ID); err != nil {
		return ErrInvalid.withf("%v", err)
	}
	isEnding := a.State == catalog.DrillEnded
	switch {
	case !isEnding && a.State != catalog.DrillRunning:
		return ErrInvalid.withf("drill %s: expected state %s or %s, found %.40q", a.ID, catalog.DrillRunning, catalog.DrillEnded, a.State)
	case isEnding != validOutcome(a.Outcome):
		return ErrInvalid.withf("drill %s: expected an outcome exactly when it ends, found %.40q", a.ID, a.Outcome)
	case len(a.Detail) > maxDrillDetail:
		return ErrInvalid.withf("drill %s: %d bytes of detail exceed the bound of %d", a.ID, len(a.Detail), maxDrillDetail)
	}
	return nil
}

func validOutcome(o catalog.DrillOutcome) bool {
	return slices.Contains([]catalog.DrillOutcome{catalog.OutcomeSucceeded, catalog.OutcomeStopped, catalog.OutcomeAborted,
		catalog.OutcomeInterrupted, catalog.OutcomeRefused, catalog.OutcomeFailed}, o)
}

func (a *AdvanceDrill) apply(c *change) (any, error) {
	var d catalog.Drill
	if !c.readSpec(drillKey(a.ID), &d) {
		return nil, ErrNotFound.withf("there is no drill %s", a.ID)
	}
	if d.Region != c.about.Region {
		return nil, ErrInvalid.withf("drill %s is coordinated by region %s, this is region %s", a.ID, d.Region, c.about.Region)
	}
	stateOrder := []catalog.DrillState{catalog.DrillPending, catalog.DrillRunning, catalog.DrillEnded}
	if slices.Index(stateOrder, a.State) <= slices.Index(stateOrder, d.State) {
		return d, nil
	}
	if age := c.meta.Time.Sub(d.Created); a.State == catalog.DrillRunning && age > catalog.VoteWindow+startGrace {
		return nil, ErrConflict.withf("drill %s was started %s ago; the votes for it may not count any more", a.ID, age.Round(time.Second))
	}
	d.State, d.Detail = a.State, a.Detail
	if a.State == catalog.DrillRunning {
		d.Begun = a.Begun
	} else {
		d.Ended, d.Outcome = a.Ended, a.Outcome
	}
	c.putRegionalObject(drillKey(a.ID), d)
	return d, nil
}

// CastBallot records the local region's vote on a drill. A region votes once. Granting fails
// with [ErrConflict] while the region has granted an overlapping drill.
type CastBallot struct {
	Drill   string        `json:"drill"`
	Scope   catalog.Scope `json:"scope"`
	Granted bool          `json:"granted"`
	// Reason says why the vote was not granted.
	Reason string `json:"reason,omitempty"`
}

func (*CastBallot) kind() Type { return TypeCastBallot }

func (b *CastBallot) audit() (target, detail string) {
	if b.Granted {
		return drillKey(b.Drill).String(), "granted: " + b.Scope.String()
	}
	return drillKey(b.Drill).String(), "refused: " + b.Reason
}

func (b *CastBallot) validate() error {
	if err := catalog.ValidateDrillID(b.Drill); err != nil {
		return ErrInvalid.withf("%v", err)
	}
	if err := b.Scope.Validate(); err != nil {
		return ErrInvalid.withf("drill %s: %v", b.Drill, err)
	}
	if hasReason := b.Reason != ""; len(b.Reason) > maxDrillDetail || b.Granted == hasReason {
		return ErrInvalid.withf("drill %s: expected a reason of at most %d bytes exactly when the vote is refused", b.Drill, maxDrillDetail)
	}
	return nil
}

func (b *CastBallot) apply(c *change) (any, error) {
	if err := c.checkMayVote(); err != nil {
		return nil, err
	}
	next := catalog.Ballot{Drill: b.Drill, Region: c.about.Region}
	if c.readSpec(c.ballotKey(b.Drill), &next) && (next.Granted || next.Reason != "" || next.End != nil) {
		return next, nil // the region has already voted, or has asked to end the drill
	}
	if held := c.overlappingVotes(b.Scope, b.Drill); b.Granted && len(held) > 0 {
		return nil, c.overlapError(held[0])
	}
	next.Granted, next.Reason, next.Scope = b.Granted, b.Reason, b.Scope
	c.putRegionalObject(c.ballotKey(b.Drill), next)
	return next, nil
}

// checkMayVote returns an error after a restore, while the region's earlier votes may be missing from its state.
func (c *change) checkMayVote() error {
	if c.about.NeedsEpoch || c.about.ObjectsSuspect {
		return ErrConflict.withf("region %s was restored or recovered and does not know yet how it voted; wait until it has heard from every other region", c.about.Region)
	}
	return nil
}

func drillKey(id string) catalog.ObjectKey {
	return catalog.ObjectKey{Kind: catalog.KindDrill, Name: id}
}

func (c *change) ballotKey(drill string) catalog.ObjectKey {
	return catalog.ObjectKey{Kind: catalog.KindBallot, Name: catalog.BallotName(drill, c.about.Region)}
}

// overlappingVotes returns the region's unreleased votes for overlapping drills other than id, ordered by drill.
func (c *change) overlappingVotes(scope catalog.Scope, id string) []catalog.Ballot {
	var out []catalog.Ballot
	for _, o := range c.Objects() {
		var b catalog.Ballot
		if o.Kind != catalog.KindBallot || !c.readSpec(o.ObjectKey, &b) {
			continue
		}
		holdsVote := b.Region == c.about.Region && b.Granted && !b.Released
		if holdsVote && b.Drill != id && b.Scope.Overlaps(scope) {
			out = append(out, b)
		}
	}
	return out
}

// readSpec decodes the spec of an object that is not deleted, taking the pending writes into account.
func (c *change) readSpec(key catalog.ObjectKey, into any) bool {
	r, ok := c.get(objectKey(key))
	return ok && !r.Object.Deleted && json.Unmarshal(r.Object.Spec, into) == nil
}

// putRegionalObject writes an object that only this region writes, such as its ballot. Unlike [PutObject], it keeps no history,
// because no write can conflict, and does not check for clock skew, because it must always be possible to end a drill.
// The new version must outrank the stored one, and any past deletion whose marker (tombstone) other regions may still hold.
func (c *change) putRegionalObject(key catalog.ObjectKey, spec any) {
	var last catalog.ObjectVersion
	if old, ok := c.get(objectKey(key)); ok {
		last = old.Object.Version
	}
	if deletion, ok := c.droppedTombstones.get(key); ok && deletion.Compare(last) > 0 {
		last = deletion
	}
	c.put(catalog.Record{Object: &catalog.Object{
		ObjectKey: key, Spec: encodeValue(spec), Actor: c.meta.Actor,
		Version: catalog.ObjectVersion{Generation: last.Generation + 1, HLC: max(c.meta.Time.UnixNano(), last.HLC+1), Region: c.about.Region},
	}})
	c.onCommit(func() { delete(c.allAckedAt, key) }) // if this replaces a tombstone, forget that all regions had acknowledged it
}
