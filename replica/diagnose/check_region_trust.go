package diagnose

import (
	"slices"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/problem"
)

var (
	codeTrustWider = problem.Trust.Declare("trust-wider", problem.Warning, "Region trust can be bypassed",
		problem.See("security.md#choose-which-regions-to-trust"))
	codeTrustRemoved = problem.Trust.Declare("trust-removed", problem.Warning, "A removed region is still trusted",
		problem.See("security.md#choose-which-regions-to-trust"))
	codeRootOpen = problem.Trust.Declare("root-open", problem.Warning, "Every region can obtain the root",
		problem.See("security.md#who-can-reach-the-roots-keys"))
	codeObjectUnsigned = problem.Trust.Declare("object-unsigned", problem.Warning, "Object is not signed",
		problem.See("security.md#signed-objects"), problem.Follows(problem.PausedReplica)) // a signature follows its write
)

// maxNamed is how many regions or objects a message names.
const maxNamed = 10

// checkRegionTrust reports ways to bypass this region's list of trusted regions: through a trusted
// region that trusts more, through the authority region, which holds the root, or by creating a region
// with a removed name that is still on the list.
func (v *View) checkRegionTrust() (out []feature.Problem) {
	authority := ""
	for _, r := range v.Regions {
		if r.Authority {
			authority = r.Name
		}
	}
	root := catalog.RootAccess{Authority: authority, Trust: v.RegionTrust[authority]}
	if root.Trust.All && !root.Trust.Unset {
		out = append(out, feature.Problem{Code: codeRootOpen, Affects: feature.OfRegion(authority),
			Expected: "only regions that the authority region names can reach the root's keys",
			Found:    "it was set to trust all regions, including those that join later",
			Action:   "name the regions in region " + authority + ": federator region trust set REGION..."})
	}
	trustedHere, known := v.RegionTrust[v.Self.Region]
	if !known || trustedHere.All {
		return out
	}
	reliedOn := func(region string) bool {
		return region == v.Self.Region || region == authority || trustedHere.Has(region)
	}
	for _, region := range v.KnownRegions {
		trustedOnlyThere := slices.DeleteFunc(slices.Clone(v.KnownRegions), reliedOn)
		trustedOnlyThere = slices.DeleteFunc(trustedOnlyThere, func(other string) bool {
			return !v.RegionTrust[region].Has(other) || !root.Admits(region, other)
		})
		if reliedOn(region) && len(trustedOnlyThere) > 0 {
			out = append(out, feature.Problem{Code: codeTrustWider, Affects: feature.OfRegion(region),
				Expected: "it trusts only regions that " + v.Self.Region + " also trusts",
				Found:    "it trusts " + brief.List(trustedOnlyThere, maxNamed) + ", from where replicas can be added to it",
				Action:   "set a shorter list in region " + region + ": federator region trust set REGION..."})
		}
	}
	removed := slices.DeleteFunc(slices.Clone(trustedHere.Regions), func(region string) bool { return slices.Contains(v.KnownRegions, region) })
	if len(removed) > 0 {
		out = append(out, feature.Problem{Code: codeTrustRemoved, Affects: feature.OfRegion(v.Self.Region),
			Expected: "the list of trusted regions contains only members",
			Found:    "it would trust any new region that joins as " + brief.List(removed, maxNamed),
			Action:   "in this region, set the list without the removed regions: federator region trust set REGION..."})
	}
	return out
}

// checkSignatures reports regions that replicate objects without a valid signature of the region that wrote them.
func (v *View) checkSignatures() (out []feature.Problem) {
	unsignedByHolder := map[string][]string{}
	for _, c := range v.UnsignedCopies {
		unsignedByHolder[c.Holder] = append(unsignedByHolder[c.Holder], c.ObjectKey.String()+" of "+c.Version.Region)
	}
	for holder, names := range unsignedByHolder {
		out = append(out, feature.Problem{Code: codeObjectUnsigned, Affects: feature.OfRegion(holder),
			Expected: "it replicates only objects that their regions have signed",
			Found:    "these objects are not signed, and are ignored here: " + brief.List(names, maxNamed),
			Action:   "run the check again: a signature arrives about a second after its write, and forged copies disappear after a taint. If the problem persists, write the object again. If none of your operators wrote it, check whether " + holder + " was compromised"})
	}
	return out
}
