package locality

import (
	"slices"
	"sort"

	"github.com/federator/federator/catalog"
)

// This file moves traffic away from zones that would get more requests than the policy's capacity.
// Capacity is counted in pools: each zone has one of its healthy endpoints, and one of its degraded endpoints. The clients of
// all localities compete for the pools, so the ranking is repeated for each locality with demand, which gives its [claim].
// Exclusions need no code here, because an evacuated, drilled or failing zone is not ranked and so has no pools.

const (
	// rateUnit is one request per second in [divider.divide], which counts in thousandths.
	rateUnit = 1000
	// maxPoolRate limits the capacity of a pool, so that sums cannot overflow.
	maxPoolRate = 1_000_000_000_000
)

// limitToCapacity changes the shares of the zones if the shares computed from health alone would overload a zone.
func (p *plan) limitToCapacity(levels []level) {
	// Capacity does not apply in panic mode, where health is not trusted.
	if !p.followsCapacity() || slices.ContainsFunc(levels, func(l level) bool { return l.panic }) {
		return
	}
	demand := p.withArrivals(p.demand())
	if len(demand) == 0 {
		return
	}
	// A client follows the claim of its own zone. If that is unknown, it follows those of its region, weighted by their demand.
	follows := func(d catalog.Demand) bool { return d.Client == p.client }
	if p.client.Zone == "" && !slices.ContainsFunc(demand, follows) {
		follows = func(d catalog.Demand) bool { return d.Client.Region == p.client.Region }
	}
	if !slices.ContainsFunc(demand, follows) { // this locality has no known demand, but still needs a claim to follow
		demand = append(demand, catalog.Demand{Client: p.client})
	}
	zones, capacity := p.pools(levels)
	claims := p.sharedClaims(demand, zones, capacity)
	claimWeight := func(i int) uint64 {
		if !follows(demand[i]) {
			return 0
		}
		return uint64(max(1, demand[i].RequestsPerSecond))
	}
	p.applyClaims(claims, claimWeight, levels)
}

// followsCapacity is false for a name pinned to a region, for mirrored requests, and where another resolution has applied the capacity.
func (p *plan) followsCapacity() bool { return p.in.Pin == "" && !p.in.Mirror && p.outer == nil }

// applyClaims gives the zones the weighted mean of the claims' shares, unless the capacity has changed none of them.
func (p *plan) applyClaims(claims []claim, claimWeight func(int) uint64, levels []level) {
	zones := p.zones[p.firstRanked():]
	mean, moved := make([]uint64, 2*len(zones)), false
	prorate(Unit, len(claims), claimWeight, func(i int, weight uint64) {
		if weight == 0 {
			return
		}
		moved = moved || claims[i].isMoved()
		for j, pool := range claims[i].pools {
			mean[claims[i].first+j] += weight * uint64(pool.share)
		}
	})
	if !moved {
		return
	}
	// Scale the weighted sums so that they add up to Unit, which is all of the traffic.
	prorate(Unit, len(mean), func(j int) uint64 { return mean[j] }, func(j int, part uint64) { mean[j] = part })
	sums := make([]shares, len(levels))
	for i := range zones {
		zone := &zones[i]
		zone.share = shares{mean[zone.pool], mean[zone.pool+1]}
		sums[zone.level].healthy += zone.share.healthy
		sums[zone.level].degraded += zone.share.degraded
	}
	roundToLoads(sums, func(i int, load, degraded uint64) {
		levels[i].load = load
		levels[i].degradedLoad = degraded
	})
}

// divideDemand returns the divided claim of each demand on the result of [plan.pools]. Without any capacity, there are no claims.
func (p *plan) divideDemand(demand []catalog.Demand, zones []*zonePlan, capacity []uint64) []claim {
	if !slices.ContainsFunc(capacity, func(c uint64) bool { return c > 0 }) {
		return nil
	}
	regions := p.regions
	other := *p // ranks the zones again for other clients
	defer other.release(other.borrow())
	other.preferred = "" // demand is not known by cluster
	claims := make([]claim, len(demand))
	for i := range demand {
		c, client := &claims[i], demand[i].Client
		c.demand = uint64(demand[i].RequestsPerSecond) * rateUnit
		if home := zonesIn(zones, client.Region); len(home) > 0 && p.takesOwnClients(home, client) {
			c.first = home[0].pool
			c.pools = other.claimOn(client, regions[home[0].region:][:1], home)
		} else {
			c.pools = other.claimOn(client, regions, zones)
		}
	}
	divider{capacity, claims, func(i int) []poolClaim { return other.claimOn(demand[i].Client, regions, zones) }}.divide()
	return claims
}

// zonesIn returns the zones of a region from a list that is sorted by locality.
func zonesIn(zones []*zonePlan, region string) []*zonePlan {
	first := sort.Search(len(zones), func(i int) bool { return zones[i].Region >= region })
	end := first
	for end < len(zones) && zones[end].Region == region {
		end++
	}
	return zones[first:end]
}

// takesOwnClients reports whether the zones of a client's region rank before all others, and are healthy enough for all its traffic.
func (p *plan) takesOwnClients(home []*zonePlan, client catalog.Locality) bool {
	if p.policy.HasFixedOrder() || p.hasLastResort || p.regions[home[0].region].weighted {
		return false
	}
	var ownZone, rest level
	for _, zone := range home {
		switch {
		case zone.degraded > 0: // that pool ranks behind other regions
			return false
		case zone.Locality == client && zone.Zone != "":
			ownZone.add(zone)
		default:
			rest.add(zone)
		}
	}
	health := func(l *level) uint64 { return availability(p.overprovisioning(), l.admitted, l.total, Unit) }
	return health(&ownZone)+health(&rest) >= 100
}

// pools returns the ranked zones and their capacities, and sets their pool fields. Each zone has a pool of its healthy
// endpoints, followed by one of its degraded ones. The order does not depend on the client, because it affects rounding.
func (p *plan) pools(levels []level) ([]*zonePlan, []uint64) {
	zones := make([]*zonePlan, 0, len(p.zones))
	for i := p.firstRanked(); i < len(p.zones); i++ {
		zones = append(zones, &p.zones[i])
	}
	slices.SortStableFunc(zones, func(a, b *zonePlan) int { return a.Locality.Compare(b.Locality) })
	capacity := make([]uint64, 2*len(zones))
	for i, zone := range zones {
		zone.pool = 2 * i
		// factor is below Unit while a recovered zone ramps up, and reduces its capacity in proportion.
		capacity[zone.pool] = mulDiv(capacityOf(p.policy.Capacity, zone.weightHealthy)*rateUnit, zone.factor, Unit)
		if levels[zone.level].degraded > 0 { // 0 also if preferWorkingGateways has ruled them out; their pool then stays empty
			capacity[zone.pool+1] = capacityOf(p.policy.Capacity, zone.weightDegraded) * rateUnit
		}
	}
	return zones, capacity
}

// capacityOf returns the requests per second that endpoints with a given sum of weights can serve.
func capacityOf(c *catalog.Capacity, weight uint64) uint64 {
	return min(uint64(min(c.RequestsPerEndpoint, maxRequestsPerEndpoint))*weight, maxPoolRate)
}

// claimOn ranks the zones of all regions, or those of one, for a client. It returns the client's claims on their pools, and
// overwrites p, which must be a copy.
func (p *plan) claimOn(client catalog.Locality, regions []region, zones []*zonePlan) []poolClaim {
	p.client = client
	p.regions = append(p.regions[:0], regions...)
	p.zones = slices.Grow(p.zones[:0], len(zones))[:len(zones)]
	for i := range zones {
		zone := &p.zones[i]
		*zone = *zones[i]
		zone.ownCluster, zone.share = false, shares{}
		if len(regions) == 1 {
			zone.region = 0
		}
	}
	levels := p.levels(p.rank())
	setLevelLoads(levels, p.overprovisioning(), 0) // the threshold 0 turns panic mode off
	loaded := len(levels)
	for levels[loaded-1].load == 0 {
		loaded--
	}
	p.loadByHealth(levels[:loaded])
	pools := make([]poolClaim, 2*len(zones))
	for i := range p.zones {
		zone := &p.zones[i]
		near := inOtherRegion
		if zone.Locality == client && zone.Zone != "" {
			near = inOwnZone
		} else if zone.Region == client.Region {
			near = inOwnRegion
		}
		order := zone.level
		if zone.lastResort { // after the degraded pools of all other zones
			order += 2 * len(levels)
		}
		healthy := zone.pool - zones[0].pool
		pools[healthy] = poolClaim{usual: uint32(zone.share.healthy), level: int32(order), closeness: near}
		order += len(levels) // after all healthy pools
		pools[healthy+1] = poolClaim{usual: uint32(zone.share.degraded), level: int32(order), closeness: near}
	}
	return pools
}
