package drill

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/failover/drill/drillstore"
)

// Story is the recorded data of one drill, from which [MakeReport] makes its report.
type Story struct {
	Drill catalog.DrillView
	// Samples counts the regions' DNS answers and xDS requests over time, with at most one entry per region.
	Samples []catalog.DrillSamples
	// Evidence has what each region has found out about the calls.
	Evidence map[string]*Evidence
	// Regions are those that had a vote, in order.
	Regions []string
	// Now is the time of the report.
	Now time.Time
}

// StoryOf returns all that some regions have recorded of a drill.
func StoryOf(c *catalog.Catalog, d catalog.DrillView, regions []string, now time.Time) Story {
	s := Story{Drill: d, Samples: drillstore.Samples(c, d.ID), Evidence: map[string]*Evidence{}, Regions: regions, Now: now}
	for _, region := range s.regions() {
		if e := StoredEvidence(c, d.ID, region); e != nil {
			s.Evidence[region] = e
		}
	}
	return s
}

// times holds the phase boundaries of a drill, by the coordinating region's clock. A boundary that was
// not reached is zero.
type times struct {
	begun    time.Time
	shifted  time.Time // the end of the ramp
	deadline time.Time // shifted plus the objective; no later answer may point to the scope
	restored time.Time // when traffic began to return
	ended    time.Time
}

// hasDeadlineInHold is false if no answer could have been late.
func (t times) hasDeadlineInHold() bool { return !t.deadline.IsZero() && t.deadline.Before(t.restored) }

func (s *Story) phaseTimes() times {
	d := &s.Drill
	if d.Begun.IsZero() {
		return times{ended: d.Ended}
	}
	t := times{begun: d.Begun}
	t.ended = d.Begun.Add(d.Shape.Length())
	for _, early := range []time.Time{d.Ended, s.endRequestedAt()} {
		if !early.IsZero() && early.Before(t.ended) {
			t.ended = early
		}
	}
	ifReached := func(at time.Time) time.Time {
		if at.After(t.ended) {
			return time.Time{}
		}
		return at
	}
	t.shifted = ifReached(d.Begun.Add(time.Duration(d.Shape.Ramp)))
	if !t.shifted.IsZero() {
		t.deadline = ifReached(t.shifted.Add(time.Duration(d.Objective)))
	}
	t.restored = t.ended
	if at := d.Begun.Add(time.Duration(d.Shape.Ramp) + time.Duration(d.Shape.Hold)); at.Before(t.ended) {
		t.restored = at
	}
	return t
}

// endRequestedAt returns when a region first asked to end the drill, or zero.
func (s *Story) endRequestedAt() time.Time {
	if s.Drill.End == nil {
		return time.Time{}
	}
	return s.Drill.End.At
}

// over reports whether the drill is over, so that its report does not change.
func (s *Story) over() bool {
	return s.Drill.State == catalog.DrillEnded || s.Drill.Phase == catalog.PhaseOver
}

// outcome returns how the drill ended, or "" while it runs. The coordinator's result takes precedence
// over that of a region that ended the drill, and both over the elapsed time.
func (s *Story) outcome() (catalog.DrillOutcome, string) {
	d := &s.Drill
	switch {
	case d.Outcome != "":
		return d.Outcome, d.Detail
	case d.End != nil:
		return d.End.Outcome, d.End.Reason
	case s.over() && d.State == catalog.DrillRunning:
		return catalog.OutcomeSucceeded, "its time has elapsed; region " + d.Region + " has not confirmed the end yet"
	}
	return "", ""
}

func (s *Story) samplesOf(region string) *catalog.DrillSamples {
	for i := range s.Samples {
		if s.Samples[i].Region == region && s.Samples[i].Step > 0 {
			return &s.Samples[i]
		}
	}
	return nil
}

// regions returns every region that had a vote or reported data, in order.
func (s *Story) regions() []string {
	names := slices.Clone(s.Regions)
	for _, b := range s.Drill.Ballots {
		names = append(names, b.Region)
	}
	for i := range s.Samples {
		names = append(names, s.Samples[i].Region)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// Event is something that happened, at a time by its region's clock.
type Event struct {
	At     time.Time `json:"at"`
	Region string    `json:"region"`
	What   string    `json:"what"`
}

// describePhase describes the start of a phase in a region.
func describePhase(kind catalog.DrillKind, p catalog.DrillPhase) string {
	if kind == catalog.DrillFault && p != catalog.PhaseOver {
		return "the fault entered its " + string(p) + " phase"
	}
	switch p {
	case catalog.PhaseRamp:
		return "traffic started to shift"
	case catalog.PhaseHold:
		return "traffic has shifted"
	case catalog.PhaseReturn:
		return "traffic started to return"
	case catalog.PhaseOver:
		return "traffic is back to normal"
	}
	return string(p)
}

func (s *Story) events() []Event {
	d := &s.Drill
	by := "started by " + d.Actor
	if d.Schedule != "" {
		by = "started by schedule " + d.Schedule
	}
	out := []Event{{d.Created, d.Region, by}}
	if !d.Begun.IsZero() {
		out = append(out, Event{d.Begun, d.Region, "a majority of the regions granted it; the drill is running"})
	}
	for _, b := range d.Ballots {
		for _, a := range b.Acks {
			out = append(out, Event{a.At, b.Region, describePhase(d.Kind, a.Phase)})
		}
		if b.End != nil {
			what := string(b.End.Outcome) + ": " + b.End.Reason
			if b.End.Actor != "" {
				what += " (" + b.End.Actor + ")"
			}
			out = append(out, Event{b.End.At, b.Region, what})
		}
	}
	if !d.Ended.IsZero() {
		what := "ended, " + OutcomeText(d.Outcome)
		if d.Detail != "" {
			what += ": " + d.Detail
		}
		out = append(out, Event{d.Ended, d.Region, what})
	}
	slices.SortStableFunc(out, func(a, b Event) int {
		return cmp.Or(a.At.Compare(b.At), strings.Compare(a.Region, b.Region))
	})
	return out
}
