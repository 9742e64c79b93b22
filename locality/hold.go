package locality

import (
	"slices"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/lists"
)

// excludeReplaced excludes the former primaries of a service that fails over in one direction. Unlike other held localities, they are
// no last resort. A name that is pinned to their region still leads there.
func (p *plan) excludeReplaced() {
	for i := range p.in.Service.Holds {
		h := &p.in.Service.Holds[i]
		o := Omission{Locality: h.Locality, Cause: Held, Share: Unit}
		applies := h.Replaced && h.AppliesTo(p.client.Region) && p.policy.FailsOverOneWay() && p.in.Pin == ""
		if applies && p.countRemaining(o.scope()).total < p.countRemaining().total {
			p.remove(o)
		}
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
		if zone := &p.zones[i]; o.scope().Contains(zone.Region, "", zone.Zone) {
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

// panicsWithout reports whether plain failover would be in panic mode without the held localities.
func (p *plan) panicsWithout(held []catalog.Scope) bool {
	rest := *p
	rest.zones = slices.DeleteFunc(slices.Clone(p.zones), func(zone zonePlan) bool { return p.remaining(&zone, held...).total == 0 })
	return rest.plainPanic() != panicNowhere
}

// hasCapacityWithout reports whether the other localities can serve all demand, as far as that is known.
func (p *plan) hasCapacityWithout(held []catalog.Scope) bool {
	if p.policy.Capacity == nil {
		return true
	}
	var capacity, demand uint64
	for i := range p.zones {
		rest := p.remaining(&p.zones[i], held...)
		capacity += capacityOf(p.policy.Capacity, rest.weightHealthy+rest.weightDegraded)
	}
	for _, d := range p.demand() {
		demand += uint64(d.RequestsPerSecond)
	}
	return demand <= capacity
}
