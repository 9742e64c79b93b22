package locality

import (
	"slices"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/lists"
)

// excludeHeld excludes the held localities: they have failed, and the policy delays the return of their traffic (the failback).
// All holds are ignored if the other localities have no available endpoint, or would be in panic mode. So is a hold that would break
// a safety rule. If the others only lack the capacity, the held localities are ranked last, and get only the excess.
func (p *plan) excludeHeld() {
	held := p.heldLocalities()
	if len(held) == 0 {
		return
	}
	othersServe := p.servesWithout(held)
	othersAreFull := othersServe && !p.hasCapacityWithout(held)
	for _, scope := range held {
		remains := func(zone *zonePlan) endpointCounts {
			if isWithin(zone.Locality, scope) {
				return endpointCounts{}
			}
			return zone.endpointCounts
		}
		hasEndpoints := slices.ContainsFunc(p.zones, func(zone zonePlan) bool { return p.isIncluded(&zone) && isWithin(zone.Locality, scope) })
		o := Omission{Locality: scope, Cause: Held}
		// A cluster's split or a partial evacuation resolves the service once as a whole, and then once for each part of the traffic. If
		// this plan is such a part, ignoreAsBefore makes it ignore the holds that were ignored for the whole.
		if !hasEndpoints {
			continue
		}
		if p.ignoreAsBefore(o) {
			p.keepAsLastResort(p.ignored[len(p.ignored)-1])
			continue
		}
		if othersServe {
			o.Rule = p.brokenRule(o, remains)
		}
		if othersAreFull && o.Rule == "" {
			o.Rule = takesExcess
		}
		if !othersServe || o.Rule != "" {
			p.ignored = append(p.ignored, o)
			p.keepAsLastResort(o)
			continue
		}
		p.removeScope(&catalog.Scope{Region: scope.Region, Zone: scope.Zone})
		p.omitted = append(p.omitted, o)
	}
}

// takesExcess is the [Omission.Rule] of a hold whose locality is a last resort.
const takesExcess = "would leave too little capacity, so it gets only the requests that fit nowhere else"

// keepAsLastResort ranks the zones of an ignored hold last, if only their capacity is needed.
func (p *plan) keepAsLastResort(o Omission) {
	if o.Rule != takesExcess || !p.followsCapacity() {
		return
	}
	for i := range p.zones {
		if zone := &p.zones[i]; isWithin(zone.Locality, o.Locality) {
			zone.lastResort = true
			p.hasLastResort = true
		}
	}
}

// rankLastResort moves the zones that are a last resort to one level behind the given number of levels, and closes the gaps.
// It returns the new number of levels.
func (p *plan) rankLastResort(levels int) int {
	var used []int
	for i := range p.zones {
		zone := &p.zones[i]
		if zone.level < 0 {
			continue
		}
		if zone.lastResort {
			zone.level = levels
		}
		used = lists.AppendNew(used, zone.level)
	}
	slices.Sort(used)
	for i := range p.zones {
		if zone := &p.zones[i]; zone.level >= 0 {
			zone.level = slices.Index(used, zone.level)
		}
	}
	return len(used)
}

// heldLocalities returns the localities that are held for the client, in order. It leaves out those that have a breaker,
// which needs trial requests in order to close.
func (p *plan) heldLocalities() (held []catalog.Locality) {
	for i := range p.in.Service.Holds {
		h := &p.in.Service.Holds[i]
		hasBreaker := slices.ContainsFunc(breakersOf(p.in), func(b catalog.Breaker) bool { return b.Locality == h.Locality })
		// A hold with an empty Service comes from the outage of a whole region. It does not apply to a host name in the public DNS zone,
		// whose endpoints are ingress gateways, if this replica probes those itself during outages. Their health then decides.
		wasProbed := h.Service == (catalog.ServiceName{}) && probesGateways(p.in.Service, h.Region)
		if h.AppliesTo(p.client.Region) && !hasBreaker && !wasProbed {
			held = lists.AppendNew(held, h.Locality)
		}
	}
	slices.SortFunc(held, catalog.Locality.Compare)
	return held
}

// servesWithout reports whether some region can serve without the held localities, and without panic mode.
func (p *plan) servesWithout(held []catalog.Locality) bool {
	for region := range p.regions {
		var rest endpointCounts
		for i := range p.zones {
			zone := &p.zones[i]
			if zone.region == region && p.remainsWithout(zone, held) {
				rest.add(zone.endpointCounts)
			}
		}
		isAboveThreshold := p.policy.PanicThresholdPercent == nil || 100*rest.available() >= p.panicThreshold()*rest.counted()
		if rest.available() > 0 && isAboveThreshold {
			return true
		}
	}
	return false
}

// hasCapacityWithout reports whether the other localities can serve all demand, as far as that is known.
func (p *plan) hasCapacityWithout(held []catalog.Locality) bool {
	if p.policy.Capacity == nil {
		return true
	}
	var capacity, demand uint64
	for i := range p.zones {
		if zone := &p.zones[i]; p.remainsWithout(zone, held) {
			capacity += capacityOf(p.policy.Capacity, zone.weightHealthy+zone.weightDegraded)
		}
	}
	for _, d := range p.demand() {
		demand += uint64(d.RequestsPerSecond)
	}
	return demand <= capacity
}

func (p *plan) remainsWithout(zone *zonePlan, held []catalog.Locality) bool {
	return p.isIncluded(zone) && !slices.ContainsFunc(held, func(h catalog.Locality) bool { return isWithin(zone.Locality, h) })
}

// isWithin reports whether a zone is in a locality, which may be a whole region.
func isWithin(zone, scope catalog.Locality) bool {
	return zone.Region == scope.Region && (scope.Zone == "" || zone.Zone == scope.Zone)
}
