package locality

import "strings"

// MaxWeight is the largest weight that a policy can give a locality.
const MaxWeight = 1_000_000

// weigh sets the weights of the regions and zones from the policy.
func (p *plan) weigh() {
	for i := range p.regions {
		r := &p.regions[i]
		w, ok := p.policy.Weights[r.name]
		r.weight, r.hasRegionWeight = uint64(min(w, MaxWeight)), ok
		r.zoned = p.hasZoneWeights(r.name)
		r.weighted = r.hasRegionWeight || r.zoned
	}
	for i := range p.zones {
		p.zones[i].weight = p.zoneWeight(&p.zones[i])
	}
}

// hasWeights reports whether the policy's weights name a region or one of its zones.
func (p *plan) hasWeights(region string) bool {
	_, ok := p.policy.Weights[region]
	return ok || p.hasZoneWeights(region)
}

func (p *plan) hasZoneWeights(name string) bool {
	for key := range p.policy.Weights {
		if region, _, hasZone := strings.Cut(key, "/"); hasZone && region == name {
			return true
		}
	}
	return false
}

// zoneWeight returns the weight of a zone within its region. That is the policy's weight for the zone, or 1 if the policy
// lists only other zones of the region. If it lists none, the result is the sum of the endpoints' weights.
func (p *plan) zoneWeight(zone *zonePlan) uint64 {
	r := &p.regions[zone.region]
	switch {
	case r.hasRegionWeight && r.weight == 0:
		return 0
	case !r.zoned:
		return max(1, zone.weightCounted) // only the policy gives the weight 0
	}
	if w, ok := p.policy.Weights[zone.String()]; ok && zone.Zone != "" {
		return uint64(min(w, MaxWeight))
	}
	return 1
}

// setConfigured sets the configured weight of the zones of one level, in parts per million of the level. A region's weight is
// divided among its zones. If the region has no weight, the weights of its zones are used directly.
func (p *plan) setConfigured(level []zonePlan) {
	raw := func(i int) uint64 {
		zone := &level[i]
		r := &p.regions[zone.region]
		if !r.hasRegionWeight {
			return zone.weight * Unit
		}
		var sum uint64
		for j := range level {
			if level[j].region == zone.region {
				sum += level[j].weight
			}
		}
		return mulDiv(r.weight*Unit, zone.weight, sum)
	}
	// prorate divides Unit in proportion to raw. The minimum of 1 keeps a tiny weight from being rounded down to nothing.
	prorate(Unit, len(level), raw, func(i int, part uint64) { level[i].configured = max(1, part) })
}
