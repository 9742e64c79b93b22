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
//
// The endpoints of the scope still exist, so they still count for panic mode. The second resolution
// panics only if the first does, or if almost nothing is available outside the scope.

// withoutDrilledScope returns a copy of the plan from which the drill's whole scope is removed.
func (p *plan) withoutDrilledScope() *plan {
	rest := *p
	rest.places, rest.regions = slices.Clone(p.places), slices.Clone(p.regions)
	rest.omitted, rest.ignored = nil, nil
	rest.removeDrilledScope()
	return &rest
}

// blend mixes the shares of p, which ignore the drill, with those of rest, which lack the drill's whole scope. Each [place] is one
// zone of a region.
func (p *plan) blend(rest *plan, levels []level) {
	after := rest.levels(rest.rank())
	spread(after, p.overprovisioning(), p.thresholdAfter(levels, after))
	rest.load(after)
	places, placesAfter := p.places[p.ranked():], rest.places[rest.ranked():]
	share := min(uint64(p.drill.Share), Unit)
	var whole, kept uint64
	// parts holds the shares of the endpoints outside the scope, in units of 1/Unit². Each place has two entries, for its
	// healthy and its degraded endpoints.
	parts := make([]uint64, 2*len(places))
	for i := range places {
		at := &places[i]
		whole += at.share.sum()
		inDrill, afterDrill := at.drilledShare(), shares{}
		if j := find(placesAfter, 0, at.Region, at.Zone, at.own); j >= 0 {
			afterDrill = placesAfter[j].share
			at.panic = at.panic || placesAfter[j].panic && afterDrill.sum() > 0
		}
		if at.panic { // in panic mode every endpoint serves, whatever its health
			at.share, inDrill, afterDrill = at.share.allAsHealthy(), inDrill.allAsHealthy(), afterDrill.allAsHealthy()
		}
		parts[2*i] = (at.share.healthy-inDrill.healthy)*(Unit-share) + afterDrill.healthy*share
		parts[2*i+1] = (at.share.degraded-inDrill.degraded)*(Unit-share) + afterDrill.degraded*share
		at.kept = shares{inDrill.healthy * (Unit - share) / Unit, inDrill.degraded * (Unit - share) / Unit}
		at.share = at.kept
		kept += at.kept.sum()
	}
	split(whole-kept, len(parts), func(i int) uint64 { return parts[i] }, func(i int, part uint64) {
		at := &places[i/2]
		if i%2 == 0 {
			at.share.healthy += part
		} else {
			at.share.degraded += part
		}
	})
	recomputeLoads(levels, places)
}

// thresholdAfter returns the panic threshold for the resolution without the drill's scope. 0 turns panic mode off.
func (p *plan) thresholdAfter(before, after []level) uint64 {
	available := uint64(0)
	for i := range after {
		available += availability(p.overprovisioning(), after[i].healthy+after[i].degraded, after[i].total, 1)
	}
	if available == 0 || slices.ContainsFunc(before, func(l level) bool { return l.panic }) {
		return p.panicThreshold()
	}
	return 0
}

// allAsHealthy merges the degraded share into the healthy one, as panic mode requires.
func (s shares) allAsHealthy() shares { return shares{healthy: s.sum()} }

// drilledShare returns the part of the place's share that goes to endpoints in the drill's scope.
func (at *place) drilledShare() shares {
	part := func(whole, weight, all uint64) uint64 {
		if weight == 0 {
			return 0
		}
		return mulDiv(whole, weight, all)
	}
	if at.panic {
		return shares{healthy: part(at.share.healthy, at.drilled.weightAll, at.weightAll)}
	}
	return shares{
		part(at.share.healthy, at.drilled.weightHealthy, at.weightHealthy),
		part(at.share.degraded, at.drilled.weightDegraded, at.weightDegraded),
	}
}

// recomputeLoads sets the loads of the levels from the shares of their places, in percent.
func recomputeLoads(levels []level, places []place) {
	sums := make([]shares, len(levels))
	for i := range places {
		at := &places[i]
		sums[at.level].healthy += at.share.healthy
		sums[at.level].degraded += at.share.degraded
		levels[at.level].panic = levels[at.level].panic || at.panic && at.share.sum() > 0
	}
	split(100, len(levels), func(i int) uint64 { return sums[i].sum() }, func(i int, load uint64) {
		l := &levels[i]
		l.load, l.degradedLoad = load, 0
		if all := sums[i].sum(); all > 0 {
			l.degradedLoad = (load*sums[i].degraded + all/2) / all
		}
		l.healthyLoad = load - l.degradedLoad
	})
}
