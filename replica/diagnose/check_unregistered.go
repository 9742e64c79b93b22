package diagnose

import (
	"slices"

	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/problem"
)

var codeRegionUnregistered = problem.Regions.Declare("region-unregistered", problem.Error|problem.Warning,
	"Authority does not know a region", problem.See("../operate/backup.md#restore-a-region"))

// checkUnregistered reports regions that the authority region's registry lacks after a restore or a takeover. The authority
// region notices them because they still report to it. Other regions notice them because the trust list has their CA.
func (v *View) checkUnregistered() (out []feature.Problem) {
	lostInRestore := slices.Clone(v.UnregisteredRegions)
	// A region's record is published before the trust list with its CA, so a registry as new as the list must have the record.
	hasRegistry := slices.ContainsFunc(v.Regions, func(r *RegionView) bool { return r.Authority && r.Record != nil })
	registryIsCurrent := hasRegistry && v.PublishedTrustSequence >= v.Trust.Sequence
	for _, listed := range v.Trust.Intermediates {
		registered := func(r *RegionView) bool { return r.Name == listed.Region && r.Record != nil }
		if registryIsCurrent && !slices.ContainsFunc(v.Regions, registered) {
			lostInRestore = append(lostInRestore, listed.Region)
		}
	}
	for _, r := range v.Regions { // any other region without a record was missed by a takeover
		if registryIsCurrent && r.Record == nil && r.Name != v.Self.Region && !slices.Contains(lostInRestore, r.Name) {
			out = append(out, feature.Problem{
				Severity: warning,
				Code:     codeRegionUnregistered,
				Affects:  feature.OfRegion(r.Name),
				Expected: "the authority region has it in its registry",
				Found:    "it joined through a former authority region, and the current one has not repeated that",
				Action: "wait for a minute after a partition has ended, and run the check again. Only if this persists, stop its agents, " +
					"run federator region delete " + r.Name + " here, and join it again with empty data directories",
			})
		}
	}
	slices.Sort(lostInRestore)
	for _, region := range slices.Compact(lostInRestore) {
		out = append(out, feature.Problem{
			Code: codeRegionUnregistered, Affects: feature.OfRegion(region),
			Expected: "the authority region has it in its registry",
			Found:    "the authority region was restored from a backup that is older than this region, so it has none of its services",
			Action: "check that the two regions reach each other's peer ports; the region is then registered again within a minute. " +
				"If federator check there reports trust-list, restore a newer backup of the authority region. " +
				"Only if there is none, empty the data directories of region " + region + " and join it again",
		})
	}
	return out
}
