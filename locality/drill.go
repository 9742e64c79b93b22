package locality

import (
	"slices"

	"github.com/federator/federator/federation/catalog"
)

// actingDrill returns the drill that applies to a service, or nil. It is the first drill whose scope includes the service's name.
// Endpoints are not considered, so that every replica chooses the same drill.
func actingDrill(drills []catalog.DrillInForce, service catalog.ServiceName) *catalog.DrillInForce {
	var first *catalog.DrillInForce
	for i := range drills {
		d := &drills[i]
		if d.Share > 0 && d.Scope.Concerns(service) && (first == nil || d.Compare(*first) < 0) {
			first = d
		}
	}
	return first
}

// inScope reports whether an endpoint is in the region, zone and cluster of a scope.
func inScope(s *catalog.Scope, b *catalog.Backend, ep *catalog.Endpoint) bool {
	return s.Region == b.Region && (s.Zone == "" || s.Zone == ep.Zone) &&
		(s.Cluster == "" || s.Cluster == b.Set.Cluster)
}

// admitDrill decides whether the drill applies. It assumes that the drill removes its whole scope,
// so the decision does not depend on its share. The drill is ignored if
//
//   - it would leave no endpoint, or no available one although the scope has some,
//   - a safety rule would be or is already broken, and the drill was not forced, or
//   - the queried name is pinned to a region.
func (p *plan) admitDrill() {
	p.noteOtherDrills()
	if p.drill == nil {
		return
	}
	var rest, scope endpointCounts
	for i := range p.places {
		if at := &p.places[i]; p.isIncluded(at) {
			rest.add(p.undrilled(at))
			scope.add(at.drilled)
		}
	}
	takesLastAvailable := rest.available() == 0 && scope.available() > 0
	takesLastAlive := rest.alive() == 0 && scope.alive() > 0
	leavesEnough := rest.total > 0 && !takesLastAvailable && !takesLastAlive
	rule := ""
	switch {
	case scope.total == 0:
		p.ignoreDrill()
		return
	case p.in.Pin != "":
		rule = "does not apply to a name that asks for region " + p.in.Pin
	case leavesEnough && !p.drill.Forced:
		rule = p.brokenRule(drilled(p.drill, ""), p.undrilled)
	}
	if !leavesEnough || rule != "" {
		p.ignored = append(p.ignored, drilled(p.drill, rule))
		p.ignoreDrill()
	}
}

// noteOtherDrills records the drills that are ignored because another one has precedence.
func (p *plan) noteOtherDrills() {
	drills := p.in.Conditions.Drills
	if p.drill == nil || len(drills) < 2 { // Availability sets p.drill to nil even if drills exist
		return
	}
	var others []*catalog.DrillInForce
	for i := range drills {
		d := &drills[i]
		if d != p.drill && d.Share > 0 && d.Scope.Concerns(p.in.Service.Name) && p.touches(&d.Scope) {
			others = append(others, d)
		}
	}
	slices.SortFunc(others, func(a, b *catalog.DrillInForce) int { return a.Compare(*b) })
	for _, d := range others {
		p.ignored = append(p.ignored, drilled(d, "would be the second drill on the service, beside "+p.drill.ID))
	}
}

// touches reports whether the scope contains an endpoint that is not excluded yet.
func (p *plan) touches(s *catalog.Scope) bool {
	for i := range p.in.Service.Backends {
		b := &p.in.Service.Backends[i]
		if b.Set == nil || b.Region != s.Region {
			continue
		}
		for j := range b.Set.Endpoints {
			ep := &b.Set.Endpoints[j]
			if inScope(s, b, ep) && slices.ContainsFunc(p.places, func(at place) bool {
				return at.Region == b.Region && at.Zone == ep.Zone && p.isIncluded(&at)
			}) {
				return true
			}
		}
	}
	return false
}

// isIncluded reports whether a place (one zone of a region) is still in the plan.
func (p *plan) isIncluded(at *place) bool { return !p.regions[at.region].out && at.level != dropped }

// undrilled counts the endpoints of a place that are outside the drill's scope.
func (p *plan) undrilled(at *place) endpointCounts { return at.endpointCounts.minus(at.drilled) }

func (p *plan) ignoreDrill() {
	p.drill = nil
	for i := range p.places {
		p.places[i].drilled = endpointCounts{}
	}
}

// removeDrilledScope removes the drill's whole scope from the plan.
func (p *plan) removeDrilledScope() {
	for i := range p.places {
		at := &p.places[i]
		switch {
		case at.drilled.total == 0 || !p.isIncluded(at):
		case at.drilled.total == at.total:
			at.level = dropped
		default:
			at.endpointCounts, at.gone = p.undrilled(at), at.drilled.total
		}
	}
	p.weigh()
	p.omitted = append(p.omitted, drilled(p.drill, ""))
}

// effect returns the drill that applies to the service, or nil.
func (p *plan) effect() *Drill {
	if p.drill == nil {
		return nil
	}
	return &Drill{ID: p.drill.ID, Scope: p.drill.Scope, Share: min(p.drill.Share, Unit)}
}

func drilled(d *catalog.DrillInForce, rule string) Omission {
	at := catalog.Locality{Region: d.Scope.Region, Zone: d.Scope.Zone}
	return Omission{Locality: at, Cluster: d.Scope.Cluster, Cause: Drilled, Drill: d.ID, Rule: rule}
}
