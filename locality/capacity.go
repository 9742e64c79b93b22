package locality

import (
	"slices"

	"github.com/federator/federator/federation/catalog"
)

// This file moves traffic away from places (zones of a region) that would get more requests than the policy's capacity.
// Capacity is counted in pools: each place has one of its healthy endpoints, and one of its degraded endpoints. The clients of
// all localities compete for the pools, so the ranking is repeated for each locality with demand, which gives its [claim].
// Exclusions need no code here, because an evacuated, drilled or failing place is not ranked and so has no pools.

const (
	// rateUnit is one request per second in [divide].
	rateUnit = 1000
	// maxPoolRate limits the capacity of a pool, so that sums cannot overflow.
	maxPoolRate = 1_000_000_000_000
)

// limitToCapacity changes the shares of the places if the client's usual ones would overload any of them.
func (p *plan) limitToCapacity(levels []level) {
	// In panic mode, health says nothing about capacity.
	if p.in.Pin != "" || p.in.Mirror || slices.ContainsFunc(levels, func(l level) bool { return l.panic }) {
		return
	}
	demand := p.demand()
	capacity := p.pools(levels)
	if len(demand) == 0 || !slices.ContainsFunc(capacity, func(c uint64) bool { return c > 0 }) {
		return
	}
	own := slices.IndexFunc(demand, func(d catalog.Demand) bool { return d.Client == p.client })
	if own < 0 {
		own = len(demand)
		demand = append(demand, catalog.Demand{Client: p.client})
	}
	claims := make([]claim, len(demand))
	other := *p
	other.places, other.regions = nil, slices.Clone(p.regions)
	for i, d := range demand {
		other.places = append(other.places[:0], p.places...)
		claims[i] = other.claim(d, len(capacity))
	}
	divide(capacity, claims)

	// A client follows the claim of its own zone. If that is unknown, it follows those of its region, weighted by their demand.
	demandInClientRegion := func(i int) uint64 {
		if demand[i].Client.Region == p.client.Region {
			return uint64(demand[i].RequestsPerSecond)
		}
		return 0
	}
	parts := make([]uint64, len(claims))
	if p.client.Zone == "" && demand[own].RequestsPerSecond == 0 {
		split(Unit, len(claims), demandInClientRegion, func(i int, part uint64) { parts[i] = part })
	}
	if slices.Max(parts) == 0 {
		parts[own] = Unit
	}
	p.applyClaims(claims, parts, levels)
}

// applyClaims gives the places the weighted mean of the claims' shares, unless the capacity has changed none of them.
func (p *plan) applyClaims(claims []claim, parts []uint64, levels []level) {
	places := p.places[p.ranked():]
	mean, moved := make([]uint64, 2*len(places)), false
	for i := range claims {
		if parts[i] == 0 {
			continue
		}
		moved = moved || !slices.Equal(claims[i].shares, claims[i].usual)
		for j, share := range claims[i].shares {
			mean[j] += parts[i] * share
		}
	}
	if !moved {
		return
	}
	split(Unit, len(mean), func(j int) uint64 { return mean[j] }, func(j int, part uint64) { mean[j] = part })
	for i := range places {
		at := &places[i]
		at.share = shares{mean[at.pool], mean[at.pool+1]}
	}
	recomputeLoads(levels, places)
}

// pools returns the capacities of the ranked places, and sets their indexes. Each place has a pool of its healthy
// endpoints, followed by one of its degraded ones. The order does not depend on the client, because it affects rounding.
func (p *plan) pools(levels []level) []uint64 {
	var places []*place
	for i := p.ranked(); i < len(p.places); i++ {
		places = append(places, &p.places[i])
	}
	slices.SortStableFunc(places, func(a, b *place) int { return a.Locality.Compare(b.Locality) })
	capacity := make([]uint64, 2*len(places))
	for i, at := range places {
		at.pool = 2 * i
		capacity[at.pool] = mulDiv(capacityOf(p.policy.Capacity, at.weightHealthy)*rateUnit, at.factor, Unit)
		if levels[at.level].degraded > 0 { // preferWorkingGateways may have excluded the degraded endpoints
			capacity[at.pool+1] = capacityOf(p.policy.Capacity, at.weightDegraded) * rateUnit
		}
	}
	return capacity
}

// capacityOf returns the requests per second that endpoints with a given sum of weights can serve.
func capacityOf(c *catalog.Capacity, weight uint64) uint64 {
	return min(uint64(min(c.RequestsPerEndpoint, maxRequestsPerEndpoint))*weight, maxPoolRate)
}

// claim returns the claim of the clients in d.Client on each pool. It overwrites p, which must be a copy.
func (p *plan) claim(d catalog.Demand, pools int) claim {
	p.client = d.Client
	p.preferred = "" // demand is not known by cluster
	for i := range p.places {
		at := &p.places[i]
		at.own, at.share = false, shares{}
	}
	levels := p.levels(p.rank())
	spread(levels, p.overprovisioning(), 0)
	p.loadByHealth(levels)
	c := claim{
		demand:    uint64(d.RequestsPerSecond) * rateUnit,
		usual:     make([]uint64, pools),
		level:     make([]int, pools),
		closeness: make([]closeness, pools),
	}
	for i := p.ranked(); i < len(p.places); i++ {
		at := &p.places[i]
		near := inOtherRegion
		if at.Locality == d.Client && at.Zone != "" {
			near = inOwnZone
		} else if at.Region == d.Client.Region {
			near = inOwnRegion
		}
		healthy, degraded := at.pool, at.pool+1
		c.usual[healthy], c.usual[degraded] = at.share.healthy, at.share.degraded
		c.level[healthy], c.level[degraded] = at.level, len(levels)+at.level
		c.closeness[healthy], c.closeness[degraded] = near, near
	}
	return c
}
