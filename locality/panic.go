package locality

import (
	"slices"

	"github.com/federator/federator/catalog/policy/publiczone"
)

// This file decides whether a resolution may use panic mode.
//
// Panic mode exists because a health check may be wrong. By default, one available endpoint proves that the check works: the others
// are dead, or fail on purpose, as the standbys of a database do.
//
// A policy that sets a threshold gets Envoy's rule. That rule looks at priorities, so it depends on how a policy arranges the
// endpoints: a group that joins 8 dead endpoints and 4 healthy ones is below the threshold, and so is what an evacuation leaves of a
// service. Either would send traffic to dead endpoints that plain failover avoids. So the rule is first applied to the priorities of
// plain failover, before anything is excluded on purpose.

// panicExtent says how much of a service's traffic is in panic mode.
type panicExtent uint8

const (
	panicNowhere panicExtent = iota
	panicPartly
	panicEverywhere
)

// plainPanic returns the extent of panic mode if the included zones had the priorities of plain failover.
func (p *plan) plainPanic() panicExtent {
	if !p.anyIncludedZone(func(zone *zonePlan) bool { return zone.open() > zone.available() }) {
		return panicNowhere // no endpoint would get traffic only in panic mode
	}
	if p.policy.PanicThresholdPercent == nil && p.anyAvailable() {
		return panicNowhere
	}
	p.panicVaries = true
	levels := make([]level, 1+len(p.regions)) // the client's zone, and then each region; their order does not matter
	for i := range p.zones {
		switch zone := &p.zones[i]; {
		case !p.isIncluded(zone):
		case zone.Locality == p.client && zone.Zone != "":
			levels[0].add(zone)
		default:
			levels[1+zone.region].add(zone)
		}
	}
	setLevelLoads(levels, p.overprovisioning(), p.panicThreshold())
	switch {
	case !slices.ContainsFunc(levels, func(l level) bool { return !l.panic && l.healthy+l.degraded > 0 }):
		return panicEverywhere
	case slices.ContainsFunc(levels, func(l level) bool { return l.panic && l.health+l.degradedHealth > 0 }):
		return panicPartly
	}
	return panicNowhere // a priority without health gets no traffic, even in panic mode
}

// settlePanic returns the panic threshold for the zones that [plan.choose] has left. 0 turns panic mode off. If only some
// priorities are in panic mode, it also resets the settings that could give those more traffic than plain failover does.
func (p *plan) settlePanic() uint64 {
	switch {
	case !p.anyAvailable():
		return p.panicThreshold() // a failed check never empties an answer
	case p.checksWork || p.panicBefore == panicNowhere || publiczone.IsPublic(p.in.Service):
		return 0
	case p.panicBefore == panicEverywhere:
		return p.panicThreshold()
	case p.excludesOnPurpose:
		return 0 // the traffic of an excluded locality must not move to endpoints that fail their check
	}
	p.policy.RegionGroups = nil
	p.policy.SpreadWithin = nil
	p.policy.Weights = nil
	p.weigh()
	for i := range p.zones {
		p.zones[i].factor = Unit
	}
	return p.panicThreshold()
}

// panicsPartly reports whether some traffic goes to endpoints that fail their check, and some avoids them.
func (p *plan) panicsPartly() bool {
	return p.panicBefore == panicPartly && !p.checksWork && !publiczone.IsPublic(p.in.Service)
}

func (p *plan) anyAvailable() bool {
	return p.anyIncludedZone(func(zone *zonePlan) bool { return zone.available() > 0 })
}

func (p *plan) anyIncludedZone(ok func(*zonePlan) bool) bool {
	for i := range p.zones {
		if zone := &p.zones[i]; p.isIncluded(zone) && ok(zone) {
			return true
		}
	}
	return false
}
