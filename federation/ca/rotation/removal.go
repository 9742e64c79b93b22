package rotation

import (
	"slices"

	"github.com/federator/federator/identity"
)

// Replicas refuse a removed region at once, because the trust list revokes its CAs. Workloads verify only the root, and would accept
// whatever those CAs sign until they expire. So the removal of a region replaces the root:
//
//  1. [Expel] marks every root that may have certified the region, and begins a rotation.
//  2. The next root becomes active once all workloads have it, as in every rotation.
//  3. [Withdraw] takes the marked roots out of the bundles, and puts the members' CAs there, certified by the new root. The
//     certificates of members stay valid through those, so no call fails, and an operator's certificate of 30 days delays nothing.
//
// Unlike a taint, this assumes no theft. Pins, tokens, operators and the objects that the region wrote all stay valid.
//
// The trust list starts this, and not the command. It therefore also covers a removal by release 0.7, one that a takeover repeats, and
// a leader that fails in between.

// expel returns the step for the removals that the plan lacks, or nil. It ignores those whose CAs have expired.
func (w World) expel() *Step {
	longest := max(defaultIntermediate, w.Plan.Policy.Lifetimes().Intermediate)
	recent := slices.DeleteFunc(slices.Clone(w.Removals), func(r identity.Revocation) bool { return w.Now.Sub(r.At) > longest })
	if !slices.ContainsFunc(recent, w.Plan.lacks) {
		return nil
	}
	return &Step{Action: Expel, Level: Root, Removals: recent}
}

func (p *Plan) lacks(r identity.Revocation) bool { return !slices.Contains(p.Expelled, r.KeyID) }

func (p *Plan) expel(removals []identity.Revocation) {
	var regions []string
	var expelled []identity.KeyID
	for _, r := range removals {
		if p.lacks(r) {
			regions = append(regions, r.Region)
		}
		expelled = append(expelled, r.KeyID)
	}
	p.Expelled = expelled
	for _, k := range p.Root.In(Active, Old) { // a pending root has certified nothing
		k.RemovedRegions = union(k.RemovedRegions, regions)
	}
	if p.Root.Round == 0 {
		p.begin(&p.Root, Order{})
	}
	p.Root.Ordered = true // blocked windows do not delay it
	p.GossipWanted = true // the region's machines know the gossip key
}

// leavesBundles reports whether a root that is no longer active is, or will be, taken out of the bundles early.
func (k *Key) leavesBundles() bool { return k.Tainted || len(k.RemovedRegions) > 0 }
