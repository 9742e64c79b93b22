package locality

import "slices"

// This file implements drills that remove only part of their scope's traffic.
//
// Removing part of the capacity would not work: with the default overprovisioning of 140 %, a
// healthy zone keeps all traffic until it has lost 29 % of its capacity. The service is therefore
// resolved twice, without the drill and with the whole scope removed, and the shares are blended.
// If s is the drill's share from 0 to 1, and an endpoint's shares in the two resolutions are a and
// b, it gets
//
//	(1-s) * a + s * b
//
// Inside the scope b is 0, so the scope keeps exactly (1-s) of its traffic, rounded down to a
// millionth. The rest goes where it will go when the drill is complete. Priorities, health and
// configured weights are those without the drill.

func (p *plan) withoutDrilledScope() *plan {
	rest := *p
	rest.zones, rest.regions = slices.Clone(p.zones), slices.Clone(p.regions)
	rest.omitted, rest.ignored = nil, nil
	rest.removeDrilledScope()
	return &rest
}

// blend mixes the shares of p, which ignore the drill, with those of rest, which lack the drill's whole scope.
func (p *plan) blend(rest *plan, levels []level, threshold uint64) {
	levelsAfter := rest.levels(rest.rank())
	setLevelLoads(levelsAfter, p.overprovisioning(), threshold)
	rest.load(levelsAfter)
	zones, zonesAfter := p.zones[p.firstRanked():], rest.zones[rest.firstRanked():]
	drillShare := min(uint64(p.drill.Share), Unit)
	var total, keptInScope uint64
	// parts holds the shares of the endpoints outside the scope, in units of 1/Unit². Each zone has two entries, for its
	// healthy and its degraded endpoints.
	parts := make([]uint64, 2*len(zones))
	for i := range zones {
		zone := &zones[i]
		total += zone.share.sum()
		inDrill := zone.drilledShare()
		var afterDrill shares                                                              // stays zero if the drill removes the whole zone
		if j := findZone(zonesAfter, 0, zone.Region, zone.Zone, zone.ownCluster); j >= 0 { // searches from index 0
			afterDrill = zonesAfter[j].share
			zone.panic = zone.panic || (zonesAfter[j].panic && afterDrill.sum() > 0)
		}
		if zone.panic { // in panic mode every endpoint serves, whatever its health
			zone.share, inDrill, afterDrill = zone.share.allAsHealthy(), inDrill.allAsHealthy(), afterDrill.allAsHealthy()
		}
		parts[2*i] = (zone.share.healthy-inDrill.healthy)*(Unit-drillShare) + afterDrill.healthy*drillShare
		parts[2*i+1] = (zone.share.degraded-inDrill.degraded)*(Unit-drillShare) + afterDrill.degraded*drillShare
		zone.keptInDrill = shares{inDrill.healthy * (Unit - drillShare) / Unit, inDrill.degraded * (Unit - drillShare) / Unit}
		zone.share = zone.keptInDrill
		keptInScope += zone.keptInDrill.sum()
	}
	// The endpoints outside the scope divide all remaining traffic in proportion to parts, so rounding loses none.
	prorate(total-keptInScope, len(parts), func(i int) uint64 { return parts[i] }, func(i int, part uint64) {
		zone := &zones[i/2]
		if i%2 == 0 {
			zone.share.healthy += part
		} else {
			zone.share.degraded += part
		}
	})
	recomputeLoads(levels, zones)
}

// allAsHealthy merges the degraded share into the healthy one, as panic mode requires.
func (s shares) allAsHealthy() shares { return shares{healthy: s.sum()} }

// drilledShare returns the part of the zone's share that goes to endpoints in the drill's scope.
func (zone *zonePlan) drilledShare() shares {
	part := func(whole, weight, all uint64) uint64 {
		if weight == 0 {
			return 0
		}
		return mulDiv(whole, weight, all)
	}
	if zone.panic {
		return shares{healthy: part(zone.share.healthy, zone.drilled.weightOpen, zone.weightOpen)}
	}
	return shares{
		part(zone.share.healthy, zone.drilled.weightHealthy, zone.weightHealthy),
		part(zone.share.degraded, zone.drilled.weightDegraded, zone.weightDegraded),
	}
}

// recomputeLoads sets the loads of the levels from the shares of their zones, in percent.
func recomputeLoads(levels []level, zones []zonePlan) {
	sums := make([]shares, len(levels))
	for i := range zones {
		zone := &zones[i]
		sums[zone.level].healthy += zone.share.healthy
		sums[zone.level].degraded += zone.share.degraded
		levels[zone.level].panic = levels[zone.level].panic || (zone.panic && zone.share.sum() > 0)
	}
	prorate(100, len(levels), func(i int) uint64 { return sums[i].sum() }, func(i int, load uint64) {
		l := &levels[i]
		l.load, l.degradedLoad = load, 0
		if all := sums[i].sum(); all > 0 {
			l.degradedLoad = (load*sums[i].degraded + all/2) / all
		}
		l.healthyLoad = load - l.degradedLoad
	})
}
