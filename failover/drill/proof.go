package drill

import (
	"slices"

	"github.com/federator/federator/internal/brief"
)

func (r *RegionReport) hasClients() bool { return r.Tally.Lookups+r.Tally.Requests.Total > 0 }

// hasProof is false for a fault drill, and for a region of a release that did not count successful calls.
func (r *RegionReport) hasProof() bool { return r.Calls != nil && r.Calls.Proof != nil }

// missingProof returns why it is unknown whether calls continued to succeed, one sentence each. A drill that only earlier releases
// have run keeps the verdict that those gave it.
func (r *Report) missingProof() (why []string) {
	if !slices.ContainsFunc(r.Regions, func(g RegionReport) bool { return g.hasProof() }) {
		return nil
	}
	var succeeded uint64
	var quiet []string
	answered := map[string]bool{}
	for _, region := range r.Regions {
		if !region.hasProof() {
			why = append(why, region.Region+": its calls were not judged, perhaps because it runs an earlier release")
			continue
		}
		if region.Calls.Partial {
			why = append(why, region.Region+": its calls were judged only in part, because its leader changed")
		}
		proof := region.Calls.Proof
		succeeded += proof.Succeeded
		quiet = append(quiet, proof.Quiet...)
		for _, name := range proof.Answered {
			answered[name] = true
		}
		for _, text := range proof.Missing {
			why = append(why, region.Region+": "+stripControls(text))
		}
	}
	slices.Sort(quiet)
	quiet = slices.DeleteFunc(slices.Compact(quiet), func(name string) bool { return answered[name] })
	if len(quiet) > 0 {
		why = append(why, "no call to "+stripControls(brief.List(quiet, 5))+" succeeded in any region while the traffic was away")
	}
	if succeeded == 0 && len(why) == 0 {
		why = append(why, "no call succeeded while the traffic was away; if no client reports its calls, set testRequest in a ResolutionPolicy")
	}
	return why
}
