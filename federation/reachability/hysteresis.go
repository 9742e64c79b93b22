package reachability

import (
	"cmp"
	"slices"
	"strings"
	"time"
)

// Regions are ranked by round-trip time, which varies. Two regions at the same distance would swap ranks
// with every measurement, which would move spillover traffic and change DNS answers and EndpointSlices. So
// a region moves ahead only when it is nearer by more than noise, which exceeds the variation within one location.
// A wider margin would preserve a wrong order for ever. Larger variations must last instead; see [DistanceFilter].
const noise = 2 * time.Millisecond

// isClearlyNearer reports whether one round-trip time is shorter than another by more than noise.
func isClearlyNearer(a, b time.Duration) bool { return b-a > noise }

// stabilize adjusts measured round-trip times so that they keep the previous order, unless a change is clear. A
// region that keeps its rank behind a slightly more distant region gets that region's time. A new region is
// ranked by its measurement.
func stabilize(previous, measured map[string]time.Duration) map[string]time.Duration {
	type distance struct {
		region             string
		reported, measured time.Duration // the previously reported latency, or the measured one for a new region
	}
	unranked := make([]distance, 0, len(measured))
	for region, d := range measured {
		reported, ok := previous[region]
		if !ok {
			reported = d
		}
		unranked = append(unranked, distance{region, reported, d})
	}
	slices.SortFunc(unranked, func(a, b distance) int {
		return cmp.Or(cmp.Compare(a.reported, b.reported), strings.Compare(a.region, b.region))
	})
	out := make(map[string]time.Duration, len(unranked))
	last := time.Duration(-1)
	for len(unranked) > 0 {
		nearest := unranked[0].measured
		for i := range unranked {
			nearest = min(nearest, unranked[i].measured)
		}
		// Take the first region, in the previous order, that is within noise of the nearest remaining one.
		next := slices.IndexFunc(unranked, func(d distance) bool { return !isClearlyNearer(nearest, d.measured) })
		last = max(unranked[next].measured, last+1) // one nanosecond more keeps the order strict
		out[unranked[next].region] = last
		unranked = slices.Delete(unranked, next, next+1)
	}
	return out
}
