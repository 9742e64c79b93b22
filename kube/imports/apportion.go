package imports

import "slices"

// kube-proxy spreads connections evenly over the endpoints in a Service's EndpointSlices, and has no weights. To send 70% of
// the traffic to one locality and 30% to another, the slices list 7 and 3 endpoints. This file chooses those counts for
// each bin: a locality, or those of its endpoints that are degraded or drained by a drill.
//
// The error is the fraction of all traffic that is misplaced: ½·Σ|achieved−wanted|. The result
// has these properties:
//
//   - It has the largest total whose error is at most tolerance, or else the total with the
//     smallest error. Endpoints are omitted only to improve the shares. If every bin has enough
//     endpoints for a total of n, the error is at most (bins-1)/(2·n), from rounding.
//   - A bin whose share is at least minimum keeps an endpoint, even at the cost of accuracy:
//     90% and 10% with one endpoint each become 50% and 50%. It can lose that endpoint once its
//     share is below minimum by hysteresis.
//   - The total does not exceed the limit, unless more bins than that have a share of at least
//     minimum.
//   - A total change of the shares by up to hysteresis/2 moves nothing, except that a bin that
//     reaches minimum gets its first endpoint. The current counts are kept while their error is
//     within hysteresis of the best one, unless new endpoints would stay unused (see
//     leavesEndpointsUnused). A larger change only adds or removes the difference between the counts,
//     because a bin always lists the first endpoints of a fixed order.
const (
	unit       = 1_000_000 // shares are parts per million
	tolerance  = unit / 50 // 2 %
	minimum    = unit / 10 // 10 %
	hysteresis = unit / 50 // 2 %
	// maxEndpoints limits the endpoints of one import, because kube-proxy on every node must
	// process them.
	maxEndpoints = 1000
)

// bin is one group of endpoints with a share of the traffic.
type bin struct {
	share uint64 // parts per million of all traffic; the sum over all bins is unit
	size  int    // the number of endpoints that can serve
	held  int    // how many of them are listed now
	count int    // how many to list; set by apportion
	// optional is true if the bin may have no endpoint, whatever its share.
	optional bool
}

// least returns the fewest endpoints that the bin may have. A bin that is listed now keeps one down to a lower share.
func (b *bin) least() int {
	keepsEndpoint := b.held > 0 && b.share >= minimum-hysteresis
	if !b.optional && (b.share >= minimum || keepsEndpoint) {
		return 1
	}
	return 0
}

// apportion sets the counts of the bins, at most limit in all, and returns the
// error in parts per million of all traffic. Every bin has a size of at least 1.
func apportion(bins []bin, limit int) uint64 {
	limit = max(limit, sum(bins, (*bin).least))
	currentError, canKeep := errorOfCurrent(bins, limit)
	tooFew := canKeep && leavesEndpointsUnused(bins, limit, currentError)
	bestError := best(bins, limit, tolerance)
	nearlyAsAccurate := currentError <= max(bestError, tolerance)+hysteresis
	if canKeep && !tooFew && nearlyAsAccurate {
		for i := range bins {
			bins[i].count = bins[i].keep()
		}
		return deviation(bins, sum(bins, (*bin).counted), (*bin).counted)
	}
	return bestError
}

// used is the current count, limited to the bin's size. keep is the count if nothing moves: used, raised to the minimum.
func (b *bin) used() int { return min(b.size, b.held) }
func (b *bin) keep() int { return min(b.size, max(b.held, b.least())) }

// errorOfCurrent returns the error of the current counts. It returns false if there are none, or if they
// exceed the limit.
func errorOfCurrent(bins []bin, limit int) (uint64, bool) {
	used, keep := sum(bins, (*bin).used), sum(bins, (*bin).keep)
	if used == 0 || keep > limit {
		return 0, false
	}
	return deviation(bins, used, (*bin).used), true
}

func sum(bins []bin, count func(*bin) int) (n int) {
	for i := range bins {
		n += count(&bins[i])
	}
	return n
}

// leavesEndpointsUnused reports whether the current counts, whose error is currentError, leave new endpoints unused.
//
// The earlier sizes of the bins are not known, so it infers that they have grown from one of two signs:
//   - Twice the counts would fit, such as 14 and 6 for 7 and 3. They have the same error, so best would have chosen them.
//   - A larger total is clearly accurate. When the counts were chosen, every larger total had an error above both tolerance and
//     the chosen error. A drift of the shares by hysteresis/2 must move nothing, and changes any error by at most that much.
//     So threshold subtracts it twice: once for the current counts, and once for the larger total.
//
// The function overwrites the bins' counts.
func leavesEndpointsUnused(bins []bin, limit int, currentError uint64) bool {
	currentTotal := sum(bins, (*bin).used)
	canDouble := 2*currentTotal <= limit
	for i := range bins {
		canDouble = canDouble && 2*bins[i].used() <= bins[i].size
	}
	if canDouble {
		return true
	}
	leastErrorWhenChosen := currentError - min(currentError, hysteresis/2)
	threshold := max(tolerance, leastErrorWhenChosen) - hysteresis/2 - 1 // errors are rounded
	if best(bins, limit, threshold) > threshold {
		return false
	}
	betterTotal := sum(bins, (*bin).counted)
	completesBin := slices.ContainsFunc(bins, func(b bin) bool { return b.keep() < b.size && b.count == b.size })
	// A larger total is worth a change if it completes a partly listed bin, or if the current total is below 7/8 of it.
	return (betterTotal > currentTotal && completesBin) || currentTotal < betterTotal*7/8
}

// best sets the counts for the best total up to limit, and returns their error. The best total is the largest one whose
// error is at most maxError. If there is none, it is the one with the smallest error.
func best(bins []bin, limit int, maxError uint64) uint64 {
	maxTotal, maxAccurateTotal := 0, limit
	for i := range bins {
		b := &bins[i]
		maxTotal += b.size
		// Above this total, the bin's lack of endpoints alone would cause an error greater than maxError.
		if b.share > maxError {
			maxAccurateTotal = min(maxAccurateTotal, b.size*unit/int(b.share-maxError))
		}
	}
	maxTotal = min(maxTotal, limit)
	maxAccurateTotal = min(maxAccurateTotal, maxTotal)
	bestError, bestTotal := uint64(2*unit), 0 // worse than any real error
	try := func(total int) (accurate bool) {
		reached := fill(bins, total)
		if reached == 0 || reached > limit {
			return false
		}
		e := deviation(bins, reached, (*bin).counted)
		if e < bestError || e == bestError && total > bestTotal {
			bestError, bestTotal = e, total
		}
		return e <= maxError
	}
	for total := maxAccurateTotal; total > 0; total-- {
		if try(total) {
			return deviation(bins, fill(bins, total), (*bin).counted)
		}
	}
	// No total is accurate enough. A larger total may still have the smallest error.
	for total := maxAccurateTotal + 1; total <= maxTotal && shortage(bins, total) <= bestError; total++ {
		try(total)
	}
	if bestTotal == 0 {
		return 0
	}
	return deviation(bins, fill(bins, bestTotal), (*bin).counted)
}

func (b *bin) counted() int { return b.count }

// shortage returns the largest shortfall of any bin at a total, in parts per million of all
// traffic. It is a lower bound on the error, and grows with the total.
func shortage(bins []bin, total int) uint64 {
	most := uint64(0)
	for i := range bins {
		b := &bins[i]
		wanted := b.share * uint64(total) // in millionths of an endpoint
		most = max(most, wanted-min(wanted, uint64(b.size)*unit))
	}
	return most / uint64(total)
}

// fill sets the counts that best match the shares of a total, and returns their sum. The sum
// differs from the total if the bins' sizes or minimums require it. It rounds down first, and
// then adds endpoints to the bins with the largest remainder.
func fill(bins []bin, total int) int {
	reached := 0
	for i := range bins {
		b := &bins[i]
		b.count = min(b.size, max(b.least(), int(uint64(total)*b.share/unit)))
		reached += b.count
	}
	for reached < total {
		next, largestRemainder := -1, 0
		for i := range bins {
			b := &bins[i]
			if lacks := total*int(b.share) - b.count*unit; b.count < b.size && (next < 0 || lacks > largestRemainder) {
				next, largestRemainder = i, lacks
			}
		}
		if next < 0 {
			break
		}
		bins[next].count++
		reached++
	}
	return reached
}

// deviation is the error of the counts, whose sum is total.
func deviation(bins []bin, total int, count func(*bin) int) uint64 {
	var off uint64
	for i := range bins {
		b := &bins[i]
		off += distance(uint64(count(b))*unit, b.share*uint64(total))
	}
	return off / 2 / uint64(total) // off counts misplaced traffic twice: as an excess and as a shortfall
}

func distance(a, b uint64) uint64 { return max(a, b) - min(a, b) }
