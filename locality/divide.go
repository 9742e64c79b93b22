package locality

// This file divides the demand of all clients among limited capacities. It knows nothing about endpoints; capacity.go
// prepares its input. All arithmetic uses integers, so replicas with the same input get the same result.

// closeness says how near a pool, which is a group of endpoints with one capacity, is to a client. Nearer clients are served first.
type closeness uint8

const (
	inOwnZone closeness = iota
	inOwnRegion
	inOtherRegion
)

// claim is the demand of the clients in one locality. Its slices have one entry for each pool.
type claim struct {
	demand uint64
	// usual are the shares that the clients would use without a capacity.
	usual []uint64
	// level is the failover order. Pools with the same level share the overflow.
	level     []int
	closeness []closeness

	// shares is the result, which adds up to [Unit].
	shares []uint64
	// rest is the share that no pool has accepted yet, and offer is what the current round asks of each pool.
	rest  uint64
	offer []uint64
}

// spreadSlope is the 10 in the formula for f at [divide]: at 110 % of all capacity, clients spread all of their traffic.
const spreadSlope = 10

// divide sets the shares of the claims. The capacities have the unit of the demand, and at least one is above 0.
//
// Every client first asks for its usual shares, so a capacity moves only the traffic that would overload a pool. Too
// little reported demand therefore gives the usual result. What a pool refuses follows the client's failover order.
//
// If demand exceeds all capacity, every pool is overloaded by the same factor. It would be enough to spread the excess,
// but the excess may be a false report. The real traffic of its locality would then land on pools that are already
// full with their own clients. So all clients spread the same part f of their traffic in proportion to capacity, and
// the remainder fits if demand is scaled down. If reports claim the utilization r > 1 and the real one is u, a pool gets
// at most (1-f)*r + f*u of its capacity. With f = 10*(r-1), that is at most 1 for any u up to 90 %.
func divide(capacity []uint64, claims []claim) {
	var demand, totalCapacity uint64
	for _, c := range capacity {
		totalCapacity += c
	}
	for i := range claims {
		demand += claims[i].demand
	}
	var spreadShare uint64
	if demand > totalCapacity {
		spreadShare = min(Unit, mulDiv(min(demand-totalCapacity, totalCapacity), spreadSlope*Unit, totalCapacity))
	}
	for i := range claims {
		c := &claims[i]
		c.shares = make([]uint64, len(capacity))
		c.offer = make([]uint64, len(capacity))
		c.rest = Unit
		if demand > totalCapacity {
			c.demand = mulDiv(c.demand, totalCapacity, demand)
		}
	}
	if spreadShare < Unit {
		fill(append([]uint64(nil), capacity...), claims)
	}
	for i := range claims {
		c := &claims[i]
		left := uint64(Unit)
		for j := range c.shares {
			c.shares[j] = c.shares[j] * (Unit - spreadShare) / Unit
			left -= c.shares[j]
		}
		if left > 0 {
			prorate(left, len(capacity), func(j int) uint64 { return capacity[j] }, func(j int, part uint64) { c.shares[j] += part })
		}
	}
}

// fill assigns the claims to pools with spare capacity: first in their own zones, then in their regions, and then anywhere.
func fill(spare []uint64, claims []claim) {
	for reach := inOwnZone; reach <= inOtherRegion; reach++ {
		for i := range claims {
			c := &claims[i]
			for j, share := range c.usual {
				if c.closeness[j] == reach {
					c.offer[j] = share
				}
			}
		}
		accept(spare, claims)
		// Each round fills a pool, or is the last.
		for offerOverflow(spare, claims, reach) {
			accept(spare, claims)
		}
	}
}

// offerOverflow lets each claim offer what was refused to its first level with spare capacity, unless that level lies
// beyond reach. It reports whether there is any offer.
func offerOverflow(spare []uint64, claims []claim, reach closeness) (offered bool) {
	for i := range claims {
		c := &claims[i]
		refused := c.rest
		for j, share := range c.usual {
			if c.closeness[j] > reach { // not offered yet
				refused -= share
			}
		}
		if refused == 0 {
			continue
		}
		bestLevel, withinReach := -1, false // -1 until a pool with spare capacity is found
		for j, level := range c.level {
			switch {
			case spare[j] == 0:
			case bestLevel < 0 || level < bestLevel:
				bestLevel = level
				withinReach = c.closeness[j] <= reach
			case level == bestLevel:
				withinReach = withinReach && c.closeness[j] <= reach
			}
		}
		if !withinReach {
			continue
		}
		offered = true
		spareAtBestLevel := func(j int) uint64 {
			if c.level[j] != bestLevel {
				return 0
			}
			return spare[j]
		}
		prorate(refused, len(spare), spareAtBestLevel, func(j int, part uint64) { c.offer[j] = part })
	}
	return offered
}

// accept lets each pool take the offers that fit, or else the same part of each. It clears the offers.
func accept(spare []uint64, claims []claim) {
	for j := range spare {
		var asked uint64
		for i := range claims {
			if offer := claims[i].offer[j]; offer > 0 { // most are 0, and divisions are slow
				asked += mulDiv(claims[i].demand, offer, Unit)
			}
		}
		for i := range claims {
			c := &claims[i]
			share := c.offer[j]
			if share > 0 && asked >= spare[j] {
				share = mulDiv(share, spare[j], max(1, asked))
			}
			c.shares[j] += share
			c.rest -= share
			c.offer[j] = 0
		}
		spare[j] -= min(asked, spare[j])
	}
}
