package locality

import (
	"cmp"
	"slices"
	"strings"
	"time"
)

// Levels of places that are not in the priority order.
const (
	unranked = -1
	dropped  = -2 // the place is excluded, although its region may not be
)

// rank assigns a priority level to every locality, without gaps. It sorts the localities by level,
// region rank and zone, and returns the number of levels.
func (p *plan) rank() int {
	p.distances, p.measuredIn = p.in.Conditions.DistancesFrom(p.client.Region)
	for i := range p.regions {
		p.classify(&p.regions[i])
	}
	var buffer [8]*region
	order := buffer[:0]
	for i := range p.regions {
		order = append(order, &p.regions[i])
	}
	slices.SortFunc(order, compareRegions)
	levels, shared := 0, -1
	for rank, r := range order {
		r.rank = rank
		r.level = unranked
		switch {
		case r.out:
		case r.weighted && shared >= 0:
			p.assignLevel(r, shared)
		case r.weighted:
			if p.assignLevel(r, levels) {
				shared, levels = levels, levels+1
			}
		case r.why == SameRegion:
			levels = p.assignLocalLevels(r, levels)
		default:
			if level, ok := p.groupLevel(r, order[:rank]); ok {
				p.assignLevel(r, level)
			} else if p.assignLevel(r, levels) {
				r.level = levels
				levels++
			}
		}
	}
	slices.SortFunc(p.places, func(a, b place) int {
		return cmp.Or(cmp.Compare(a.level, b.level),
			cmp.Compare(p.regions[a.region].rank, p.regions[b.region].rank), strings.Compare(a.Zone, b.Zone))
	})
	return levels
}

// groupLevel returns the level of a better region that r shares a priority with. Only the best region of a group has a
// level, so distances are measured from it. A region that the policy's groups list is not grouped by distance.
func (p *plan) groupLevel(r *region, better []*region) (level int, ok bool) {
	if len(p.policy.RegionGroups) == 0 && p.policy.SpreadWithin == nil {
		return 0, false
	}
	groupOf := func(r *region) int {
		return slices.IndexFunc(p.policy.RegionGroups, func(group []string) bool { return slices.Contains(group, r.name) })
	}
	group := groupOf(r)
	for _, best := range better {
		if best.level == unranked || groupOf(best) != group {
			continue
		}
		measured := r.why == ByMeasurement && best.why == ByMeasurement
		if group >= 0 || measured && p.policy.SpreadWithin != nil && r.rtt-best.rtt <= time.Duration(*p.policy.SpreadWithin) {
			return best.level, true
		}
	}
	return 0, false
}

// classify determines the reason for a region's rank.
func (p *plan) classify(r *region) {
	order, ok := p.policy.RegionOrderFrom[p.client.Region]
	if !ok {
		order = p.policy.RegionOrder
	}
	rtt, measured := p.distances[r.name]
	r.position = slices.Index(order, r.name)
	r.fixed = p.policy.FixedOrder && r.position >= 0
	switch {
	case r.name == p.client.Region:
		r.why = SameRegion
	case r.position >= 0:
		r.why = ByPolicy
	case measured || r.name == p.measuredIn:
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
	if c := cmp.Compare(a.why, b.why); c != 0 {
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

// assignLocalLevels gives the places of the client's region their levels, and returns the next free level.
// The order is: the preferred cluster in the client's zone, that cluster in other zones, the
// client's zone, and the rest.
func (p *plan) assignLocalLevels(r *region, level int) int {
	for _, tier := range [...]struct{ own, zone bool }{{true, true}, {true, false}, {false, true}, {false, false}} {
		if tier.own && p.preferred == "" {
			continue
		}
		next := level
		for i := range p.places {
			at := &p.places[i]
			inZone := at.Zone != "" && at.Zone == p.client.Zone
			if &p.regions[at.region] == r && at.level != dropped && at.own == tier.own && inZone == tier.zone {
				at.level, next = level, level+1
			}
		}
		level = next
	}
	return level
}

// assignLevel assigns a level to the places of r that are not excluded, and reports whether there are any.
func (p *plan) assignLevel(r *region, level int) bool {
	any := false
	for i := range p.places {
		if at := &p.places[i]; &p.regions[at.region] == r && at.level != dropped {
			at.level, any = level, true
		}
	}
	return any
}
