package locality

import (
	"slices"

	"github.com/federator/federator/catalog"
)

// choose excludes the endpoints that must not serve. If the exclusions
// together would leave no endpoint, the later ones are ignored. Add any new cause to [excludesNothing] too.
func (p *plan) choose() {
	p.excludeForbidden()
	p.excludeReplaced()
	p.excludeUnreachable()
	p.excludeOutRegions()
	p.dropOthersIfIsolated()
	p.reachesAvailable = p.anyAvailable()
	p.panicBefore = p.plainPanic()
	unavoidable := len(p.omitted)
	p.exclude(p.evacuations())
	p.dropZeroWeights()
	p.exclude(slices.Concat(p.breakers(), p.holds(), p.drills()))
	p.takeDetour()
	p.excludesOnPurpose = len(p.omitted) > unavoidable || p.hasLastResort
}

// excludeForbidden applies the exclusions that are never ignored: a pinned region and failoverRegions.
func (p *plan) excludeForbidden() {
	for i := range p.regions {
		r := &p.regions[i]
		switch {
		case p.in.Pin != "" && r.name != p.in.Pin:
			p.omit(r, NotPinned)
		case !p.policy.Allows(r.name):
			p.omit(r, NotAllowed)
		}
	}
}

// excludeOutRegions leaves out the regions that are out (neither replicas nor endpoints answer) or whose gateway path is
// down, unless no other region is left.
func (p *plan) excludeOutRegions() {
	anyReachable := p.anyIncludedRegion(func(r *region) bool { return !p.isOut(r) && !p.pathDown(r) })
	for i := range p.regions {
		switch r := &p.regions[i]; {
		case r.excluded:
		case p.isOut(r):
			p.omitIf(anyReachable, r, RegionOut)
		case p.pathDown(r):
			p.omitIf(anyReachable, r, NoPath)
		}
	}
}

// isOut reports whether a region counts as out for this service. It never does for a host name in the public DNS zone whose endpoints
// (ingress gateways) this replica probes itself, because the probes show which of them still work.
func (p *plan) isOut(r *region) bool {
	return p.in.Conditions.Reach[r.name] == catalog.Out && !probesGateways(p.in.Service, r.name)
}

// dropOthersIfIsolated excludes all other regions while this region is isolated, if it has usable endpoints. Isolated means that no other
// region's replicas answer. Ingress gateways that this replica probes itself stay included, as in [plan.isOut].
func (p *plan) dropOthersIfIsolated() {
	if !p.in.Conditions.Isolated {
		return
	}
	localRegion := p.in.Conditions.Region
	usableLocally := p.anyIncludedRegion(func(r *region) bool { return r.name == localRegion && r.alive > 0 })
	for i := range p.regions {
		if r := &p.regions[i]; !r.excluded && r.name != localRegion && !probesGateways(p.in.Service, r.name) {
			p.omitIf(usableLocally, r, WeIsolated)
		}
	}
}

// dropZeroWeights excludes the zones that have weight 0 in the policy. If that would leave no usable endpoint, it ignores
// all of the policy's weights.
func (p *plan) dropZeroWeights() {
	if len(p.policy.Weights) == 0 {
		return
	}
	applies := p.canApplyZeroWeights()
	for i := range p.zones {
		zone := &p.zones[i]
		if !p.isIncluded(zone) || zone.weight > 0 {
			continue
		}
		o := Omission{Locality: zone.Locality, Cause: ZeroWeight}
		if applies {
			zone.level = dropped
			p.omitted = append(p.omitted, o)
		} else {
			p.ignored = append(p.ignored, o)
		}
	}
	if !applies {
		p.policy.Weights = nil
		p.weigh()
	}
}

// canApplyZeroWeights reports whether the zones with weight 0 can be excluded, in addition to some scopes.
func (p *plan) canApplyZeroWeights(without ...catalog.Scope) bool {
	var weighted endpointCounts
	for i := range p.zones {
		if zone := &p.zones[i]; zone.weight > 0 {
			weighted.add(p.remaining(zone, without...))
		}
	}
	return leavesEnough(ZeroWeight, p.countRemaining(without...), weighted)
}

func (p *plan) anyIncludedRegion(ok func(*region) bool) bool {
	for i := range p.regions {
		if r := &p.regions[i]; !r.excluded && ok(r) {
			return true
		}
	}
	return false
}

// omitIf excludes a region if applies is true. Otherwise it records that the exclusion was ignored.
func (p *plan) omitIf(applies bool, r *region, why Cause) {
	if applies {
		p.omit(r, why)
		return
	}
	p.ignored = append(p.ignored, Omission{Locality: catalog.Locality{Region: r.name}, Cause: why})
}

func (p *plan) omit(r *region, why Cause) {
	r.excluded = true
	p.omitted = append(p.omitted, Omission{Locality: catalog.Locality{Region: r.name}, Cause: why})
}
