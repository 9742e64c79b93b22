package diagnose

import (
	"slices"

	"github.com/federator/federator/internal/feature"
	"github.com/federator/federator/internal/problem"
)

var codeRegionUnregistered = problem.Declare("region-unregistered", problem.Error|problem.Warning, "Authority does not know a region",
	"The authority region was [restored](operations.md#restore-a-region) from a backup that is older than this region, or [has "+
		"taken over](ca.md#a-takeover-during-a-partition) without learning of it.")

// checkUnregistered reports the regions that a restored authority region does not know. The authority region
// learns of them from their reports, and the other regions from the trust list.
func (v *View) checkUnregistered() (out []feature.Problem) {
	regions := slices.Clone(v.UnregisteredRegions)
	// The authority region publishes a region's record before the trust list that has its CA.
	hasRegistry := slices.ContainsFunc(v.Regions, func(r *RegionView) bool { return r.Authority && r.Record != nil })
	registryIsCurrent := hasRegistry && v.PublishedTrustSequence >= v.Trust.Sequence
	for _, listed := range v.Trust.Intermediates {
		registered := func(r *RegionView) bool { return r.Name == listed.Region && r.Record != nil }
		if registryIsCurrent && !slices.ContainsFunc(v.Regions, registered) {
			regions = append(regions, listed.Region)
		}
	}
	for _, r := range v.Regions {
		if registryIsCurrent && r.Record == nil && r.Name != v.Self.Region && !slices.Contains(regions, r.Name) {
			out = append(out, feature.Problem{
				Severity: warning,
				Code:     codeRegionUnregistered,
				Subject:  "region " + r.Name,
				Affects:  feature.OfRegion(r.Name),
				Expected: "the authority region has it in its registry",
				Found:    "it joined through a former authority region, and the current one has not repeated that",
				Action: "wait for a minute after a partition has ended, and run the check again. Only if this persists, stop its agents, " +
					"run federator region delete " + r.Name + " here, and join it again with empty data directories",
			})
		}
	}
	slices.Sort(regions)
	for _, region := range slices.Compact(regions) {
		out = append(out, feature.Problem{
			Severity: severe, Code: codeRegionUnregistered, Subject: "region " + region,
			Affects:  feature.OfRegion(region),
			Expected: "the authority region has it in its registry",
			Found:    "the authority region was restored from a backup that is older than this region, so it has none of its services",
			Action: "check that the two regions reach each other's peer ports; the region is then registered again within a minute. " +
				"If federator check there reports trust-list, restore a newer backup of the authority region. " +
				"Only if there is none, empty the data directories of region " + region + " and join it again",
		})
	}
	return out
}
