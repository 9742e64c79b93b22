package locality

import (
	"cmp"
	"slices"
	"strings"
	"time"
)

// Levels of zones that are not in the priority order.
const (
	unranked = -1
	dropped  = -2 // the zone is excluded, although its region may not be
)

// rank assigns a priority level to every zone, without gaps, and returns the number of levels. It sorts the
// zones by level, region rank and zone. Each region normally gets the next level, with three exceptions: all regions with weights
// share the level of the best of them, the client's region gets several levels, and a group shares one.
func (p *plan) rank() int {
	p.distances, p.measuredIn = p.in.Conditions.DistancesFrom(p.client.Region)
	for i := range p.regions {
		p.setRankReason(&p.regions[i])
		p.regions[i].hasZones = false
	}
	var buffer [8]*region // avoids an allocation for up to 8 regions
	order := buffer[:0]
	for i := range p.regions {
		order = append(order, &p.regions[i])
	}
	slices.SortFunc(order, compareRegions)
	for i := range p.zones {
		if zone := &p.zones[i]; zone.level != dropped {
			p.regions[zone.region].hasZones = true
		}
	}
	levels := 0
	weightedLevel := unranked
	for rank, r := range order {
		r.rank = rank
		r.level, r.zoneLevel = unranked, unranked
		switch {
		case r.excluded || !r.hasZones:
		case r.weighted:
			if weightedLevel == unranked {
				weightedLevel = levels
				levels++
			}
			r.zoneLevel = weightedLevel
		case r.why == SameRegion:
			levels = p.assignLocalLevels(r, levels)
		default:
			if level, ok := p.groupLevel(r, order[:rank]); ok {
				r.zoneLevel = level
			} else {
				r.level, r.zoneLevel = levels, levels
				levels++
			}
		}
	}
	for i := range p.zones {
		if zone := &p.zones[i]; zone.level != dropped && p.regions[zone.region].zoneLevel != unranked {
			zone.level = p.regions[zone.region].zoneLevel
		}
	}
	if p.hasLastResort {
		levels = p.rankLastResort(levels)
	}
	p.sortZones()
	return levels
}

// sortZones sorts indexes and then moves each zone once, because a zone is large and a capacity repeats the ranking many times.
func (p *plan) sortZones() {
	var buffer [32]int // avoids an allocation for up to 32 zones
	order := buffer[:0]
	// Plain numbers sort fastest, and leave only the zones of one region and level to be compared by name.
	zones := len(p.zones)
	for i := range p.zones {
		zone := &p.zones[i]
		order = append(order, ((zone.level-dropped)*len(p.regions)+p.regions[zone.region].rank)*zones+i)
	}
	slices.Sort(order)
	for i := range order {
		order[i] %= zones
	}
	slices.SortFunc(order, func(i, j int) int {
		a, b := &p.zones[i], &p.zones[j]
		if c := cmp.Or(a.level-b.level, p.regions[a.region].rank-p.regions[b.region].rank); c != 0 {
			return c
		}
		return strings.Compare(a.Zone, b.Zone)
	})
	for to, from := range order {
		for from < to { // an earlier swap has moved that zone
			from = order[from]
		}
		if from != to {
			p.zones[to], p.zones[from] = p.zones[from], p.zones[to]
		}
	}
}

// groupLevel returns the level of a better region that r shares a priority with, by regionGroups or else by spreadWithin. Distances
// count from the best region of a group, which is the only one whose level field is set. With a spreadWithin of 30 ms and regions at
// 80, 110 and 130 ms, the second joins the first, and the third does not, although it is near the second.
func (p *plan) groupLevel(r *region, better []*region) (level int, ok bool) {
	if len(p.policy.RegionGroups) == 0 && p.policy.SpreadWithin == nil {
		return 0, false
	}
	groupOf := func(r *region) int {
		return slices.IndexFunc(p.policy.RegionGroups, func(group []string) bool { return slices.Contains(group, r.name) })
	}
	group := groupOf(r) // -1 if regionGroups does not list the region
	for _, best := range better {
		if best.level == unranked || groupOf(best) != group {
			continue
		}
		measured := r.why == ByMeasurement && best.why == ByMeasurement
		near := measured && p.policy.SpreadWithin != nil && r.rtt-best.rtt <= time.Duration(*p.policy.SpreadWithin)
		if group >= 0 || near {
			return best.level, true
		}
	}
	return 0, false
}

func (p *plan) setRankReason(r *region) {
	rtt, measured := p.distances[r.name]
	r.position = slices.Index(p.policy.OrderFrom(p.client.Region), r.name)
	r.fixed = p.policy.HasFixedOrder() && r.position >= 0
	switch {
	case r.name == p.client.Region:
		r.why = SameRegion
	case r.position >= 0:
		r.why = ByPolicy
	case measured || r.name == p.measuredIn: // the region that took the measurements is at distance 0
		r.why, r.rtt = ByMeasurement, rtt
	default:
		r.why = ByName
	}
}

func compareRegions(a, b *region) int {
	switch {
	case a.fixed && b.fixed:
		return cmp.Compare(a.position, b.position)
	case a.fixed:
		return -1
	case b.fixed:
		return 1
	}
	if c := cmp.Compare(a.why, b.why); c != 0 { // the client's region comes first, then ByPolicy, ByMeasurement and ByName
		return c
	}
	switch a.why {
	case ByPolicy:
		return cmp.Compare(a.position, b.position)
	case ByMeasurement:
		return cmp.Or(cmp.Compare(a.rtt, b.rtt), strings.Compare(a.name, b.name))
	}
	return strings.Compare(a.name, b.name)
}

// assignLocalLevels gives the zones of the client's region their levels, and returns the next free level. The order is: the
// preferred cluster in the client's zone, that cluster in other zones, the client's zone, and the rest.
func (p *plan) assignLocalLevels(r *region, level int) int {
	for _, tier := range [...]struct{ ownCluster, ownZone bool }{{true, true}, {true, false}, {false, true}, {false, false}} {
		if tier.ownCluster && p.preferred == "" {
			continue
		}
		next := level
		for i := range p.zones {
			zone := &p.zones[i]
			inZone := zone.Zone != "" && zone.Zone == p.client.Zone
			inTier := zone.ownCluster == tier.ownCluster && inZone == tier.ownZone
			if inTier && &p.regions[zone.region] == r && zone.level != dropped {
				zone.level = level
				next = level + 1 // only a tier that has a zone uses up a level
			}
		}
		level = next
	}
	return level
}
