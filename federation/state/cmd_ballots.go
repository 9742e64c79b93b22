package state

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/catalog"
)

// MarkBallot updates the local region's ballot for a drill: the object with its vote, its progress and any request to end. If there
// is no ballot and End is set, it creates one without a vote, so that any region can abort a drill.
type MarkBallot struct {
	Drill string `json:"drill"`
	// Ack is a phase that took effect. Each phase is recorded once.
	Ack *catalog.PhaseAck `json:"ack,omitempty"`
	// Elapsed is how long the drill has run. The stored value never decreases.
	Elapsed catalog.Duration `json:"elapsed,omitempty"`
	// Extend lengthens the hold phase, up to the maximum duration for the kind of drill.
	Extend catalog.Duration `json:"extend,omitempty"`
	// End ends the drill everywhere. Only the first End is kept.
	End *catalog.DrillEnd `json:"end,omitempty"`
	// Release frees the region's vote for other drills.
	Release bool `json:"release,omitempty"`
}

func (*MarkBallot) kind() Type { return TypeMarkBallot }

func (m *MarkBallot) audit() (target, detail string) {
	var details []string
	if m.Extend > 0 {
		details = append(details, "extended by "+time.Duration(m.Extend).String())
	}
	if m.End != nil {
		details = append(details, fmt.Sprintf("to end, %s: %s", m.End.Outcome, m.End.Reason))
	}
	if len(details) == 0 {
		return "", "" // mere progress is not audited
	}
	return drillKey(m.Drill).String(), strings.Join(details, ", ")
}

func (m *MarkBallot) validate() error {
	if err := catalog.ValidateDrillID(m.Drill); err != nil {
		return ErrInvalid.withf("%v", err)
	}
	phases := []catalog.DrillPhase{catalog.PhaseRamp, catalog.PhaseHold, catalog.PhaseReturn, catalog.PhaseOver}
	hasValidEnd := m.End != nil && validOutcome(m.End.Outcome) &&
		m.End.Reason != "" && len(m.End.Reason) <= maxDrillReason && len(m.End.Actor) <= maxActorBytes
	switch {
	case m.Ack != nil && !slices.Contains(phases, m.Ack.Phase):
		return ErrInvalid.withf("drill %s: expected a phase of a running drill, found %.40q", m.Drill, m.Ack.Phase)
	case m.Elapsed < 0 || time.Duration(m.Elapsed) > catalog.MaxDrill:
		return ErrInvalid.withf("drill %s: expected 0 to %s elapsed, found %s", m.Drill, catalog.MaxDrill, time.Duration(m.Elapsed))
	case m.Extend < 0 || time.Duration(m.Extend) > catalog.MaxDrill:
		return ErrInvalid.withf("drill %s: expected an extension of 0 to %s, found %s", m.Drill, catalog.MaxDrill, time.Duration(m.Extend))
	case m.End != nil && !hasValidEnd:
		return ErrInvalid.withf("drill %s: expected an outcome and a reason of at most %d bytes for its end", m.Drill, maxDrillReason)
	}
	return nil
}

func (m *MarkBallot) apply(c *change) (any, error) {
	ballot := catalog.Ballot{Drill: m.Drill, Region: c.about.Region}
	var drill catalog.Drill
	hasDrill := c.readSpec(drillKey(m.Drill), &drill) // drill stays zero if this region has not stored it yet
	if !c.readSpec(c.ballotKey(m.Drill), &ballot) {
		if m.End == nil {
			return nil, ErrNotFound.withf("region %s has no ballot for drill %s", c.about.Region, m.Drill)
		}
		ballot.Scope = drill.Scope
	}
	if hasDrill && drill.State == catalog.DrillEnded && (m.End != nil || m.Extend > 0) {
		return nil, ErrConflict.withf("drill %s has ended already", m.Drill)
	}
	if m.Extend > 0 {
		if err := c.extend(&ballot, drill, m.Extend); err != nil {
			return nil, err
		}
	}
	if a := m.Ack; a != nil && !slices.ContainsFunc(ballot.Acks, func(old catalog.PhaseAck) bool { return old.Phase == a.Phase }) {
		ballot.Acks = append(slices.Clone(ballot.Acks), *a)
	}
	if ballot.End == nil {
		ballot.End = m.End
	}
	ballot.Elapsed = max(ballot.Elapsed, m.Elapsed)
	ballot.Released = ballot.Released || m.Release
	if !c.alreadyRecorded(ballot) {
		c.putRegionalObject(c.ballotKey(m.Drill), ballot)
	}
	return ballot, nil
}

func (c *change) alreadyRecorded(b catalog.Ballot) bool {
	r, ok := c.get(objectKey(c.ballotKey(b.Drill)))
	return ok && !r.Object.Deleted && string(r.Object.Spec) == string(encodeValue(b))
}

// extend lengthens the hold of a running drill, within the limit for its kind. If the drill
// has not been replicated to this region yet, the catalog applies the limit instead.
func (c *change) extend(b *catalog.Ballot, d catalog.Drill, by catalog.Duration) error {
	totalLength := d.Shape.Length() + time.Duration(by)
	for _, o := range c.Objects() {
		var other catalog.Ballot
		if o.Kind != catalog.KindBallot || !c.readSpec(o.ObjectKey, &other) || other.Drill != b.Drill {
			continue
		}
		if other.End != nil {
			return ErrConflict.withf("drill %s is ending: region %s wants it to (%s)", b.Drill, other.Region, other.End.Reason)
		}
		totalLength += time.Duration(other.Extended)
	}
	if totalLength > d.Kind.Longest() {
		return ErrInvalid.withf("drill %s would take %s in all; the bound is %s", b.Drill, totalLength, d.Kind.Longest())
	}
	b.Extended += by
	return nil
}

// PutSamples stores the local region's answer counts for a drill.
type PutSamples struct {
	Samples catalog.DrillSamples `json:"samples"`
}

func (*PutSamples) kind() Type { return TypePutSamples }

func (*PutSamples) audit() (target, detail string) { return "", "" }

func (p *PutSamples) validate() error {
	s := &p.Samples
	if err := catalog.ValidateDrillID(s.Drill); err != nil {
		return ErrInvalid.withf("%v", err)
	}
	if n := len(s.Buckets); n == 0 || n > catalog.MaxSampleBuckets || s.Step <= 0 {
		return ErrInvalid.withf("samples of drill %s: expected 1 to %d buckets of some length, found %d of %s", s.Drill, catalog.MaxSampleBuckets, n, time.Duration(s.Step))
	}
	if n := len(encodeValue(s)); n > maxSpec {
		return ErrInvalid.withf("samples of drill %s: %d bytes exceed the bound of %d; merge buckets", s.Drill, n, maxSpec)
	}
	return nil
}

func (p *PutSamples) spec() (string, int) {
	return "samples of drill " + p.Samples.Drill, len(encodeValue(&p.Samples))
}

func (p *PutSamples) apply(c *change) (any, error) {
	s := p.Samples
	if s.Region != c.about.Region {
		return nil, ErrInvalid.withf("samples of drill %s are of region %s, this is region %s", s.Drill, s.Region, c.about.Region)
	}
	c.putRegionalObject(catalog.ObjectKey{Kind: catalog.KindDrillSamples, Name: catalog.BallotName(s.Drill, s.Region)}, s)
	return nil, nil
}
