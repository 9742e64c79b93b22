package drill

import (
	"fmt"
	"slices"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/signals"
)

// Releases before 0.9 stored their evidence as sentences, and no verdict. This file gives their drills the verdicts that they had.
// Nothing in it applies to a new drill, so its rules must not change.

// earlierEvidence has the fields that only those releases wrote.
type earlierEvidence struct {
	// Stranded are the calls that still depended on the scope, and Unmoved the traffic that the drill could not move.
	Stranded []strandedCall `json:"stranded,omitempty"`
	Unmoved  []string       `json:"unmoved,omitempty"`
	// Proof says which calls succeeded in the hold. Quiet has the services whose callers stopped calling in this region.
	Proof *struct {
		Succeeded uint64   `json:"succeeded"`
		Answered  []string `json:"answered,omitempty"`
		Missing   []string `json:"missing,omitempty"`
		Quiet     []string `json:"quiet,omitempty"`
	} `json:"proof,omitempty"`
	// Departure says whether the real traffic left.
	Departure *struct {
		Left    []string `json:"left,omitempty"`
		Stayed  []string `json:"stayed,omitempty"`
		Late    []string `json:"late,omitempty"`
		Advice  []string `json:"advice,omitempty"`
		Unknown []string `json:"unknown,omitempty"`
	} `json:"departure,omitempty"`
}

type strandedCall struct {
	Caller  string       `json:"caller"`
	Service string       `json:"service"`
	Kind    signals.Kind `json:"kind"`
	Calls   uint64       `json:"calls"`
	Why     string       `json:"why"`
}

// isEarlier reports whether only releases before 0.9 have run the drill. A later one stores its evidence before its samples.
func (s *Story) isEarlier() bool {
	for _, e := range s.Evidence {
		if e.Ledger != nil {
			return false
		}
	}
	return true
}

// stayed returns the reasons why the region failed because of traffic that did not leave.
func (e *earlierEvidence) stayed() []string {
	if e.Departure == nil {
		return nil
	}
	return slices.Concat(brief.Most(e.Departure.Stayed, 10), e.Departure.Advice)
}

// sentences returns all that the region has recorded about callers.
func (e *earlierEvidence) sentences() []string {
	all := slices.Clone(e.Unmoved)
	if d := e.Departure; d != nil {
		all = slices.Concat(all, d.Stayed, d.Late, d.Unknown)
	}
	for _, s := range e.Stranded {
		all = append(all, fmt.Sprintf("the calls from %s to %s, which %s, would fail in a real loss", s.Caller, s.Service, s.Why))
	}
	return all
}

// missingEarlier returns why a region without a failure left such a drill unproven.
func (s *Story) missingEarlier(r *RegionReport, t times) []string {
	has := func(field func(*Evidence) bool) bool {
		return slices.ContainsFunc(s.regions(), func(region string) bool { return s.Evidence[region] != nil && field(s.Evidence[region]) })
	}
	var own Evidence
	if r.Calls != nil {
		own = *r.Calls
	}
	why := slices.Clone(own.Unmoved)
	switch isMeasured := t.hasDeadlineInHold() && (r.Tally.Lookups+r.Tally.TimedRequests > 0 || !r.hasClients()); {
	case s.Drill.Kind == catalog.DrillFault:
		return append(why, s.missingRequests(r)...)
	case !r.hasClients() && own.Proof == nil:
		why = append(why, "there were no lookups during the drill")
	case s.hasObjective() && !isMeasured:
		why = append(why, objectiveUnmeasured)
	}
	switch {
	case !has(func(e *Evidence) bool { return e.Proof != nil }):
	case own.Proof == nil || own.Partial:
		why = append(why, "its calls were not all judged")
	case !has(func(e *Evidence) bool { return e.Proof != nil && e.Proof.Succeeded > 0 }):
		why = append(slices.Concat(why, own.Proof.Missing), noCallSucceeded)
	default:
		why = append(why, own.Proof.Missing...)
		for _, name := range own.Proof.Quiet {
			if !has(func(e *Evidence) bool { return e.Proof != nil && slices.Contains(e.Proof.Answered, name) }) {
				why = append(why, "no call to "+name+" succeeded in any region while the traffic was away")
			}
		}
	}
	switch {
	case s.Drill.Kind != catalog.DrillEvacuate || r.Region != s.Drill.Scope.Region:
	case own.Departure != nil:
		why = append(why, own.Departure.Unknown...)
	case has(func(e *Evidence) bool { return e.Departure != nil }):
		why = append(why, "it has not said whether the real traffic left")
	}
	return why
}
