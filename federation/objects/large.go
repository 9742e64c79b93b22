package objects

import (
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/reachability"
)

// Every region's latencies have an entry for every other region. If every region relayed all of them, a
// replica would hold n³ entries for n regions, and receive them again whenever a region joins. A
// large federation therefore sends latencies only on their writer's own stream, and uses
// the measurement of a new region for both directions.

// smallFederation is the largest number of regions that treats latencies like any other object.
const smallFederation = 8

// newRegionDelay is how long a large federation waits for a new region to publish its latencies, before
// each region publishes its own.
const newRegionDelay = 30 * time.Second

func (d *Reconciler) isLarge() bool { return len(d.Members.Regions()) > smallFederation }

func isLatencies(o *catalog.Object) bool { return o.Kind == catalog.KindDistances && !o.Deleted }

// latenciesDue returns the latencies to publish, given the published ones, and whether to publish them now.
func (d *Reconciler) latenciesDue(filter *reachability.DistanceFilter, published map[string]time.Duration) (map[string]time.Duration, bool) {
	filter.NewRegionDelay = 0
	if len(published) > 0 && d.isLarge() { // a region without published latencies is itself new, and must not wait
		filter.NewRegionDelay = newRegionDelay
		published = d.latenciesInEffect(published)
	}
	return filter.Due(time.Now(), published, d.Distances(), d.Members.Others())
}

// latenciesInEffect returns the latencies by which all replicas rank the regions for this region's clients.
// They include what other regions have published in the opposite direction, and leave out removed regions.
func (d *Reconciler) latenciesInEffect(published map[string]time.Duration) map[string]time.Duration {
	self, all := d.Members.Self.Region, d.Members.Catalog.Conditions().Distances
	inEffect := map[string]time.Duration{}
	for _, region := range d.Members.Others() {
		if rtt, ok := published[region]; ok {
			inEffect[region] = rtt
		} else if rtt, ok := all[region][self]; ok {
			inEffect[region] = rtt
		}
	}
	return inEffect
}
