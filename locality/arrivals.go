package locality

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/federator/federator/catalog"
)

// This file reserves capacity for the users of a lost locality.
//
// If the clients are lost together with the endpoints, their users arrive at the clients of another locality. Those then send
// more than their known demand, and overload their own endpoints beside spare capacity. Load reports show that after ten seconds,
// a query after a minute, and a declared demand never. Nor is it known whether the clients are lost, or where the users go. So the
// demand stays where it was, and counts once more in each likely destination. Too high a demand only spreads traffic further,
// and overloads nothing; see [divider.divide].

// arrivalRegions is in how many of the nearest regions the users of a lost region are expected.
const arrivalRegions = 2

// withArrivals returns the plan's demand, plus that of the users who may have come from a lost region or zone.
func (p *plan) withArrivals(demand []catalog.Demand) []catalog.Demand {
	if len(demand) == 0 {
		return nil
	}
	var arrivals []catalog.Demand
	lost := map[string]uint64{}
	for _, d := range demand {
		if p.in.Conditions.Reach[d.Client.Region] == catalog.Out {
			lost[d.Client.Region] += uint64(d.RequestsPerSecond)
		}
	}
	for region, rate := range lost {
		for _, next := range p.nearestRegions(region, demand) {
			_, available := zoneWeights(p.in.Service.Backends, next)
			arrivals = append(arrivals, divideAmongZones(next, rate, available)...)
		}
	}
	// Endpoints fail far more often than their whole zone does. Reported demand therefore stays, until the reports move it.
	if slices.ContainsFunc(p.zones, func(zone zonePlan) bool { return zone.available() == 0 }) {
		for _, d := range p.unreportedDemand() {
			all, available := zoneWeights(p.in.Service.Backends, d.Client.Region)
			isLost := all[d.Client.Zone] > 0 && available[d.Client.Zone] == 0
			if isLost && len(available) > 0 && lost[d.Client.Region] == 0 {
				arrivals = append(arrivals, divideAmongZones(d.Client.Region, uint64(d.RequestsPerSecond), available)...)
			}
		}
	}
	if len(arrivals) == 0 {
		return demand
	}
	return p.competing(append(arrivals, demand...))
}

// nearestRegions returns where the users of a lost region are expected: in the nearest regions that have endpoints or clients.
// Only the published round-trip times count, so that all replicas agree.
func (p *plan) nearestRegions(lost string, demand []catalog.Demand) (regions []string) {
	for i := range p.regions {
		regions = append(regions, p.regions[i].name)
	}
	for _, d := range demand {
		regions = append(regions, d.Client.Region)
	}
	slices.Sort(regions)
	regions = slices.DeleteFunc(slices.Compact(regions), func(region string) bool { return p.in.Conditions.Reach[region] == catalog.Out })
	distances := p.in.Conditions.Distances[lost]
	distance := func(region string) time.Duration {
		if rtt, known := distances[region]; known {
			return rtt
		}
		return math.MaxInt64
	}
	slices.SortFunc(regions, func(a, b string) int { return cmp.Or(cmp.Compare(distance(a), distance(b)), cmp.Compare(a, b)) })
	return regions[:min(len(regions), arrivalRegions)]
}
