package diagnose

import (
	"slices"

	"github.com/federator/federator/internal/feature"
)

// Problem region-unregistered (error): The authority region was [restored](operations.md#restore-a-region) from a backup that is older
// than this region.

// checkUnregistered reports the regions that a restored authority region does not know. The authority region
// learns of them from their reports, and the other regions from the trust list.
func (v *View) checkUnregistered() (out []feature.Problem) {
	regions := slices.Clone(v.Strangers)
	// The authority region publishes a region's record before the trust list that has its CA.
	hasRegistry := slices.ContainsFunc(v.Regions, func(r *RegionView) bool { return r.Authority && r.Record != nil })
	current := hasRegistry && v.PublishedTrustSequence >= v.Trust.Sequence
	for _, listed := range v.Trust.Intermediates {
		registered := func(r *RegionView) bool { return r.Name == listed.Region && r.Record != nil }
		if current && !slices.ContainsFunc(v.Regions, registered) {
			regions = append(regions, listed.Region)
		}
	}
	slices.Sort(regions)
	for _, region := range slices.Compact(regions) {
		out = append(out, feature.Problem{
			Severity: severe, Code: "region-unregistered", Subject: "region " + region,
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
