package locality

import (
	"slices"

	"github.com/federator/federator/federation/catalog"
)

// choose excludes the regions and localities that must not serve, and decides which drill applies.
// The order matters for safety: if the exclusions together would
// leave nothing, the later ones are ignored. [excludesNothing] must know every cause.
func (p *plan) choose() {
	p.excludeForbidden()
	p.excludeUnreachable()
	p.excludeOutRegions()
	p.dropOthersIfIsolated()
	p.evacuate()
	p.dropZeroWeights()
	p.excludeFailing()
	p.excludeHeld()
	p.admitDrill()
}

// excludeForbidden applies the exclusions that are never ignored: a pinned region and failoverRegions.
func (p *plan) excludeForbidden() {
	for i := range p.regions {
		r := &p.regions[i]
		switch {
		case p.in.Pin != "" && r.name != p.in.Pin:
			p.omit(r, NotPinned)
		case len(p.policy.FailoverRegions) > 0 && !slices.Contains(p.policy.FailoverRegions, r.name):
			p.omit(r, NotAllowed)
		}
	}
}

// excludeOutRegions leaves out the regions that are out or whose path is down, unless nothing else exists.
func (p *plan) excludeOutRegions() {
	elsewhere := p.any(func(r *region) bool { return !p.isOut(r) && !p.pathDown(r) })
	for i := range p.regions {
		switch r := &p.regions[i]; {
		case r.out:
		case p.isOut(r):
			p.omitIf(elsewhere, r, RegionOut)
		case p.pathDown(r):
			p.omitIf(elsewhere, r, NoPath)
		}
	}
}

func (p *plan) isOut(r *region) bool {
	return p.in.Conditions.Reach[r.name] == catalog.Out && !probesGateways(p.in.Service, r.name)
}

// dropOthersIfIsolated excludes all other regions while this region is isolated, if it has usable
// endpoints.
func (p *plan) dropOthersIfIsolated() {
	if !p.in.Conditions.Isolated {
		return
	}
	own := p.in.Conditions.Region
	home := p.any(func(r *region) bool { return r.name == own && r.serving > 0 })
	for i := range p.regions {
		if r := &p.regions[i]; !r.out && r.name != own && !probesGateways(p.in.Service, r.name) {
			p.omitIf(home, r, WeIsolated)
		}
	}
}

// dropZeroWeights excludes the places that have weight 0 in the policy. If that would leave no usable endpoint, it ignores
// all of the policy's weights.
func (p *plan) dropZeroWeights() {
	if len(p.policy.Weights) == 0 {
		return
	}
	keep := p.weightsCount(func(at *place) endpointCounts { return at.endpointCounts })
	for i := range p.places {
		at := &p.places[i]
		if !p.isIncluded(at) || at.weight > 0 {
			continue
		}
		o := (Omission{Locality: at.Locality, Cause: ZeroWeight})
		if keep {
			at.level = dropped
			p.omitted = append(p.omitted, o)
		} else {
			p.ignored = append(p.ignored, o)
		}
	}
	if !keep {
		p.policy.Weights = nil
		p.weigh()
	}
}

// weightsCount reports whether the weights of 0 can be applied to the remaining endpoints. That
// requires a locality with a positive weight, which must have a usable endpoint if any locality has
// one.
func (p *plan) weightsCount(remains func(*place) endpointCounts) bool {
	left, serving, lost := false, false, false
	for i := range p.places {
		at := &p.places[i]
		t := remains(at)
		switch {
		case p.regions[at.region].out || at.level == dropped || t.total == 0:
		case at.weight > 0:
			left = true
			serving = serving || t.alive() > 0
		default:
			lost = lost || t.alive() > 0
		}
	}
	return left && (serving || !lost)
}

// any reports whether ok is true for a region that is not excluded.
func (p *plan) any(ok func(*region) bool) bool {
	for i := range p.regions {
		if r := &p.regions[i]; !r.out && ok(r) {
			return true
		}
	}
	return false
}

// omitIf excludes a region if left is true. Otherwise it records that the exclusion was ignored.
func (p *plan) omitIf(left bool, r *region, why Cause) {
	if left {
		p.omit(r, why)
		return
	}
	p.ignored = append(p.ignored, Omission{Locality: catalog.Locality{Region: r.name}, Cause: why})
}

func (p *plan) omit(r *region, why Cause) {
	r.out = true
	p.omitted = append(p.omitted, Omission{Locality: catalog.Locality{Region: r.name}, Cause: why})
}
