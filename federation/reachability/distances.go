package reachability

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"
)

// Regions are ranked for a client by their latency from the client's region, which only that region can
// measure. Its leader therefore publishes its measurements, and all replicas rank by them. Each publication
// is a Raft write in every region, so only significant and lasting changes are published.
//
// Congestion and a slow start only ever add to a latency. A measurement that is longer than the published latency may
// therefore be temporary, but one that is shorter proves that the published latency is wrong. That is corrected at once if it
// matters. Such corrections only lower latencies, so they cannot alternate.
const (
	// A new region is published once its first measurements have settled. A change is published once it has
	// outlasted a brief congestion.
	firstPublishDelay  = 3 * time.Second
	changePublishDelay = 5 * time.Minute
	// minGrossError is the smallest error that is corrected at once although the order of regions is right.
	minGrossError = 10 * time.Millisecond
	// distanceUnit is the precision of published latencies.
	distanceUnit = 100 * time.Microsecond
)

// DistanceFilter decides when a region publishes its latencies again.
type DistanceFilter struct {
	// NewRegionDelay replaces the usual delay before a new region is published, if it is not zero.
	NewRegionDelay time.Duration

	missingSince, changedSince time.Time // since when a region has been unpublished, and a latency has differed; zero otherwise
}

// Due returns the latencies to publish, given the measured and the published ones, and whether to publish them now.
func (n *DistanceFilter) Due(now time.Time, published, measured map[string]time.Duration, regions []string) (map[string]time.Duration, bool) {
	next := rounded(published, measured, regions)
	missing := slices.ContainsFunc(slices.Collect(maps.Keys(next)), func(region string) bool { return published[region] == 0 })
	trackSince(&n.missingSince, missing, now)
	trackSince(&n.changedSince, missing || differsClearly(published, next), now)
	if !n.changedSince.IsZero() && now.Sub(n.changedSince) >= changePublishDelay {
		return next, true
	}
	lowered := map[string]time.Duration{} // until a change has lasted, only decreases and new regions count
	for region, d := range measured {
		lowered[region] = min(d, cmp.Or(published[region], d))
	}
	next = rounded(published, lowered, regions)
	newRegionHasSettled := missing && now.Sub(n.missingSince) >= cmp.Or(n.NewRegionDelay, firstPublishDelay)
	return next, correctsError(published, next) || newRegionHasSettled
}

// correctsError reports whether lowered latencies change the order of the published regions, or take away a third of one latency.
func correctsError(published, lowered map[string]time.Duration) bool {
	for region, was := range published {
		d, ok := lowered[region]
		if !ok || !isClearlyNearer(d, was) {
			continue
		}
		if was-d > max(was/3, minGrossError) {
			return true
		}
		// Look for a region that was at least as near as this one, and is now clearly farther away.
		for other, otherWas := range published {
			if otherNow, ok := lowered[other]; ok && other != region && otherWas <= was && isClearlyNearer(d, otherNow) {
				return true
			}
		}
	}
	return false
}

// trackSince records in at when a condition began to hold, and clears it when it does not.
func trackSince(at *time.Time, holds bool, now time.Time) {
	switch {
	case !holds:
		*at = time.Time{}
	case at.IsZero():
		*at = now
	}
}

// rounded returns the latencies in their published form. They keep the previous order unless a change is
// clear. An unreachable region keeps its previous latency.
//
// To keep the order, an unreachable region may be moved farther away, which can make another region clearly
// nearer. That is resolved here, so that no second publication is needed.
func rounded(published, measured map[string]time.Duration, regions []string) map[string]time.Duration {
	next := roundedOnce(published, measured, regions)
	for range regions {
		again := roundedOnce(next, measured, regions)
		if !differsClearly(next, again) {
			break
		}
		next = again
	}
	return next
}

// roundedOnce rounds the latencies to distanceUnit, and raises them where necessary to keep the order that [stabilize] chose.
// That is the published order, unless a region has become nearer than another by more than the constant noise.
func roundedOnce(published, measured map[string]time.Duration, regions []string) map[string]time.Duration {
	known := map[string]time.Duration{}
	for _, region := range regions {
		if d := cmp.Or(measured[region], published[region]); d > 0 {
			known[region] = d
		}
	}
	order := stabilize(published, known)
	out := make(map[string]time.Duration, len(order))
	prevLatency, prevRegion := time.Duration(0), ""
	for _, region := range nearestFirst(order) {
		d := max(order[region].Round(distanceUnit), distanceUnit, prevLatency)
		if d == prevLatency && region < prevRegion { // a tie is broken by name, which would reverse the order
			d += distanceUnit
		}
		out[region] = d
		prevLatency, prevRegion = d, region
	}
	return out
}

// nearestFirst orders regions as they are ranked by their distances.
func nearestFirst(distances map[string]time.Duration) []string {
	return slices.SortedFunc(maps.Keys(distances), func(a, b string) int {
		return cmp.Or(cmp.Compare(distances[a], distances[b]), strings.Compare(a, b))
	})
}

// differsClearly reports whether latencies differ from the published ones by more than noise, in their order, or by
// more than a fifth in one value.
func differsClearly(published, next map[string]time.Duration) bool {
	if !slices.Equal(nearestFirst(published), nearestFirst(next)) {
		return true
	}
	for region, d := range next {
		if was := published[region]; (d - was).Abs() > max(max(d, was)/5, noise) {
			return true
		}
	}
	return false
}
