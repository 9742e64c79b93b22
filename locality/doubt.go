package locality

import (
	"slices"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/lists"
)

// An endpoint is doubted if it is paused after one refusal, or if no replica has ever reached it. It may well work, so avoiding it must
// cost little. It gets no traffic while others can serve, and otherwise counts as healthy. It starts no ramp, and a pause does not move a
// service that has one active region.

func isDoubted(b *catalog.Backend, i int) bool { return b.IsPaused(i) || b.IsUnproven(i) }

// hasOneActiveRegion reports whether a move of the service is costly, because it has a primary or does not return at once.
func (p *plan) hasOneActiveRegion() bool { return p.policy.HasFixedOrder() || p.policy.Failback != nil }

// doubtedState is [plan.stateOf] for a doubted endpoint.
func (p *plan) doubtedState(b *catalog.Backend, i int) endpointState {
	switch {
	case p.trustsDoubted:
		return endpointState{health: catalog.Healthy}
	case !p.hasOneActiveRegion():
	case slices.Contains(p.servingRegions(), b.Region): // it is not missed, so nothing spills over
		return endpointState{health: b.HealthOf(i), closed: true, uncounted: true}
	case b.IsPaused(i), p.policy.HasFixedOrder() && slices.Index(p.policy.OrderFrom(p.client.Region), b.Region) == 0:
		return endpointState{health: catalog.Healthy}
	}
	return endpointState{health: b.HealthOf(i), closed: b.IsPaused(i) && !p.usesUnreached}
}

// servingRegions returns those with an available endpoint.
func (p *plan) servingRegions() []string {
	if p.serving == nil {
		p.serving = []string{}
		for _, b := range p.in.Service.Backends {
			if slices.ContainsFunc(b.Health, catalog.Health.Available) {
				p.serving = lists.AppendNew(p.serving, b.Region)
			}
		}
	}
	return p.serving
}

// needsDoubted reports whether the plan must be made again, with its doubted endpoints as healthy ones.
func (p *plan) needsDoubted() bool {
	return !p.trustsDoubted && !p.checksWork && !p.anyAvailable() && p.anyEndpoint(isDoubted)
}

// needsUnreached reports whether the plan must be made again with the endpoints that accept no connection, because it has no others.
func (p *plan) needsUnreached() bool {
	isOpen := func(zone *zonePlan) bool { return zone.open() > 0 }
	return !p.usesUnreached && !p.anyIncludedZone(isOpen) && p.anyEndpoint((*catalog.Backend).IsUnreached)
}

func (p *plan) anyEndpoint(is func(*catalog.Backend, int) bool) bool {
	for i := range p.in.Service.Backends {
		b := &p.in.Service.Backends[i]
		for j := 0; b.Set != nil && j < len(b.Set.Endpoints); j++ {
			if is(b, j) {
				return true
			}
		}
	}
	return false
}
