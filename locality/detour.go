package locality

import (
	"slices"

	"github.com/federator/federator/catalog/policy/publiczone"
	"github.com/federator/federator/internal/lists"
)

// takeDetour excludes the regions that have fallen silent while they were in use, before there is a verdict on them.
//
// A detour may be wrong, so it must leave no trace. It comes after all other exclusions, and cannot suspend one or break a safety
// rule. [Availability] ignores it, so that its end starts no ramp. It requires an available endpoint in a region that still answers.
func (p *plan) takeDetour() {
	detours := p.in.Conditions.Detours
	if len(detours) == 0 || p.ignoresDetours || !p.takesDetours() {
		return
	}
	isSilent := func(r *region) bool { return detours[r.name].Moves(p.in.Service.Name) }
	isTarget := func(zone *zonePlan) bool {
		_, isAvoided := detours[zone.Region]
		return !isAvoided && !zone.lastResort && zone.available() > 0
	}
	if !p.anyIncludedRegion(isSilent) || !p.anyIncludedZone(isTarget) {
		return
	}
	for i := range p.regions {
		r := &p.regions[i]
		if _, isAvoided := detours[r.name]; isAvoided && !r.excluded {
			p.omit(r, Detour)
		}
	}
}

// takesDetours is false for a service with one primary, because a detour would send it some writes and then take them back.
func (p *plan) takesDetours() bool {
	return !p.policy.HasFixedOrder() && p.policy.Failback == nil && !publiczone.IsPublic(p.in.Service)
}

// TakesDetours reports whether the service may leave a silent region before the verdict.
func (r *Resolution) TakesDetours() bool {
	p := newPlan(r.in)
	return p.takesDetours()
}

// RemoteRegions returns the regions that get traffic, and whose loss another region could make up for. It leaves out the region of the
// client and that of the replica.
func (r *Resolution) RemoteRegions() (regions []string) {
	var available []string
	for i := range r.Priorities {
		for j := range r.Priorities[i].Localities {
			l := &r.Priorities[i].Localities[j]
			if l.Healthy+l.Degraded > 0 {
				available = lists.AppendNew(available, l.Region)
			}
			if l.Weight > 0 && l.Region != r.Client.Region && l.Region != r.in.Conditions.Region {
				regions = lists.AppendNew(regions, l.Region)
			}
		}
	}
	return slices.DeleteFunc(regions, func(region string) bool {
		return !slices.ContainsFunc(available, func(other string) bool { return other != region })
	})
}
