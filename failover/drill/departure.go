package drill

import (
	"slices"
	"strings"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/failover/calljudge"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/lists"
)

// departure returns what the region has seen of the real traffic. It is empty if the region has not said.
func (r *RegionReport) departure() calljudge.Departure {
	if r.Calls == nil || r.Calls.Departure == nil {
		return calljudge.Departure{}
	}
	return *r.Calls.Departure
}

// stayed returns the reasons why a region fails because of traffic that did not leave, with the advice.
func (r *RegionReport) stayed() []string {
	return printable(slices.Concat(brief.Most(r.departure().Stayed, 10), r.departure().Advice))
}

func printable(texts []string) []string { return lists.Map(texts, stripControls) }

// unknownDeparture returns why it is unknown whether the real traffic left, one sentence each. A drill that only earlier releases
// have run keeps the verdict that those gave it.
func (r *Report) unknownDeparture() []string {
	watches := func(g RegionReport) bool { return g.Calls != nil && g.Calls.Departure != nil }
	if r.Kind != catalog.DrillEvacuate || !slices.ContainsFunc(r.Regions, watches) {
		return nil
	}
	for _, region := range r.Regions {
		if region.Region == r.Region && watches(region) {
			return printable(region.departure().Unknown)
		}
	}
	return []string{r.Region + " has not said whether the real traffic left, perhaps because it runs an earlier release"}
}

// describeDeparture returns what is known about the real traffic that did leave, one sentence each.
func (r *Report) describeDeparture() (out []string) {
	for _, region := range r.Regions {
		if d := region.departure(); len(d.Left) > 0 {
			out = append(out, "the real traffic of "+strings.Join(brief.Most(d.Left, 5), ", ")+" left")
		}
		out = append(out, brief.Most(region.departure().Late, 3)...)
	}
	return printable(out)
}

// proven returns what a drill has shown although its verdict is unproven.
func (r *Report) proven(answers string) string {
	facts := append([]string{answers}, r.describeDeparture()...)
	var succeeded uint64
	for _, region := range r.Regions {
		if region.hasProof() {
			succeeded += region.Calls.Proof.Succeeded
		}
	}
	if succeeded > 0 {
		facts = append(facts, brief.Count(int(succeeded), "call")+" succeeded while the traffic was away")
	}
	return "it did prove: " + strings.Join(facts, "; ")
}
