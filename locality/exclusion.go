package locality

import (
	"slices"

	"github.com/federator/federator/catalog"
)

// exclusion asks a service to take a share of its traffic away from a scope. Evacuations, breakers, holds and drills each produce
// some (causes.go), and [plan.exclude] applies them all by the same rules.
type exclusion struct {
	// Omission has the scope, the share and the cause. If it has a Rule, the exclusion is ignored for that reason.
	Omission
	// forced overrides the safety rules, and no other.
	forced bool
	// together, if set, has the scopes that the service must be able to do without, including this one.
	together []catalog.Scope
}

// exclude applies exclusions in their order. It treats each as complete, whatever its share, so that one that begins can also finish.
// bands.go applies the shares.
//
// Regions start exclusions independently, so two that are each safe may together drain a service. Every replica therefore checks each
// against what the earlier ones have left, in the same order, and ignores the same ones.
func (p *plan) exclude(exclusions []exclusion) {
	for i := range exclusions {
		e := &exclusions[i]
		if e.Share == 0 || e.Share < p.minShare {
			continue
		}
		scope := e.scope()
		if p.countRemaining(scope).total == p.countRemaining().total {
			// If a partial exclusion has taken this scope, this one may still apply to the rest of the traffic.
			if len(p.partial) > 0 && e.Share < Unit && e.Rule == "" && slices.ContainsFunc(p.in.Service.Backends, scope.Touches) {
				p.partial = append(p.partial, e.Omission)
			}
			continue
		}
		o := e.Omission
		var isIgnored bool
		if o.Rule, isIgnored = p.objection(e); isIgnored {
			p.ignored = append(p.ignored, o)
			p.keepAsLastResort(o)
			continue
		}
		p.remove(o)
		if o.Share < Unit {
			p.partial = append(p.partial, o)
		}
		if o.Cause == Drilled {
			p.drill = &Drill{ID: o.Drill, Scope: p.drilled, Share: o.Share, LossPanics: p.plainPanic() != panicNowhere}
		}
	}
}

// objection reports whether the service must ignore an exclusion. rule is the [Omission.Rule].
func (p *plan) objection(e *exclusion) (rule string, objects bool) {
	if i := slices.IndexFunc(p.ignoredBefore, e.sameExclusion); i >= 0 {
		return p.ignoredBefore[i].Rule, true
	}
	scopes := e.together
	if scopes == nil {
		scopes = []catalog.Scope{e.scope()}
	}
	rest := p.countRemaining(scopes...)
	switch {
	case e.Rule != "":
		return e.Rule, true
	case !leavesEnough(e.Cause, p.countRemaining(), rest):
		return "", true
	case e.Cause == Held && rest.open() > rest.available() && p.panicsWithout(scopes):
		return "", true
	case e.Cause == Drilled && p.panicsPartly(): // the drill would turn panic mode off, so that its scope could get more traffic
		return "does not apply while the service is partly in panic mode", true
	case !e.forced:
		rule = p.brokenRule(e.Omission)
	}
	if rule == "" && e.Cause == Held && !p.hasCapacityWithout(scopes) {
		rule = takesExcess
	}
	return rule, rule != ""
}

// leavesEnough reports whether the rest of a service is as likely to answer a request as all of it.
//
// Only an operator's own decision may leave just the endpoints that have no check result. A firewall may keep the replicas from
// probing a standby that works.
func leavesEnough(cause Cause, all, rest endpointCounts) bool {
	takesLastAvailable := rest.available() == 0 && all.available() > 0
	mayLeaveUnchecked := cause == Evacuated || cause == ZeroWeight
	return rest.total > 0 && rest.prospect() >= all.prospect() && (!takesLastAvailable || mayLeaveUnchecked)
}

// prospect ranks a set of endpoints by how likely it is to answer a request.
type prospect uint8

const (
	noneServes      prospect = iota
	onlyFailing              // the endpoints that would serve fail their check
	someFailing              // some of them do, and the others have no result yet
	noneKnownToFail          // some are available, or none has a result yet
)

func (t endpointCounts) prospect() prospect {
	switch {
	case t.open() == 0:
		return noneServes
	case t.alive() == 0:
		return onlyFailing
	case t.available() == 0 && t.open() > t.alive():
		return someFailing
	}
	return noneKnownToFail
}

// countRemaining counts the endpoints that are neither excluded nor in one of the scopes.
func (p *plan) countRemaining(without ...catalog.Scope) (sum endpointCounts) {
	for i := range p.zones {
		sum.add(p.remaining(&p.zones[i], without...))
	}
	return sum
}

// remaining is like [plan.countRemaining] for one zone.
func (p *plan) remaining(zone *zonePlan, without ...catalog.Scope) (rest endpointCounts) {
	isTouched := func(s catalog.Scope) bool { return s.Contains(zone.Region, s.Cluster, zone.Zone) }
	isCovered := func(s catalog.Scope) bool { return s.Cluster == "" && isTouched(s) }
	switch {
	case !p.isIncluded(zone) || slices.ContainsFunc(without, isCovered):
		return rest
	case !slices.ContainsFunc(without, isTouched):
		return zone.endpointCounts
	}
	for i := range p.in.Service.Backends { // the zone may have other clusters than those of the scopes
		b := &p.in.Service.Backends[i]
		// If the client's cluster is preferred, its endpoints have a zonePlan of their own, which is marked ownCluster.
		if b.Set == nil || b.Region != zone.Region || p.isPreferred(b) != zone.ownCluster {
			continue
		}
		if isInAny(p.removedClusters, b, zone.Zone) || isInAny(without, b, zone.Zone) {
			continue
		}
		for j := range b.Set.Endpoints {
			if ep := &b.Set.Endpoints[j]; ep.Zone == zone.Zone && (!p.view.needsLanes(b.Region) || p.hasLane(b, ep)) {
				rest.count(p.stateOf(b, j), weightOf(ep))
			}
		}
	}
	return rest
}

// isInAny reports whether one of the scopes contains the endpoints that a backend has in a zone.
func isInAny(scopes []catalog.Scope, b *catalog.Backend, zone string) bool {
	return slices.ContainsFunc(scopes, func(s catalog.Scope) bool { return s.Contains(b.Region, b.Set.Cluster, zone) })
}

func (p *plan) isIncluded(zone *zonePlan) bool {
	return !p.regions[zone.region].excluded && zone.level != dropped
}

// remove takes the endpoints of an omission out of the plan, and with them a region that has no others.
func (p *plan) remove(o Omission) {
	p.omitted = append(p.omitted, o)
	for i := range p.zones {
		zone := &p.zones[i]
		if rest := p.remaining(zone, o.scope()); rest.total > 0 {
			zone.endpointCounts = rest
		} else if zone.Region == o.Region {
			zone.level = dropped
		}
	}
	for i := range p.regions {
		if p.regions[i].name == o.Region {
			p.regions[i].excluded = !p.anyIncludedZone(func(zone *zonePlan) bool { return zone.region == i })
		}
	}
	if o.Cluster != "" {
		p.removedClusters = append(p.removedClusters, o.scope())
		p.weigh()
	}
}
