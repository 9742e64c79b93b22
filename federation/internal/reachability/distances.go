package reachability

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"
)

// Regions rank for a client by how far they are from the client's region, which only
// that region can measure. So its leader publishes what it measures, and every replica
// everywhere ranks by that. Distances change all the time and each publication is a
// write in the Raft of every region, so that only what matters and lasts is published.
const (
	// A region that is not in what is published waits until the first measurements
	// have settled; a change, until it is more than a passing congestion.
	firstDistance   = 3 * time.Second
	changedDistance = 5 * time.Minute
	// distanceUnit is how exactly distances are published.
	distanceUnit = 100 * time.Microsecond
)

// DistanceNews decides when the distances of a region are to be published anew.
type DistanceNews struct {
	missing, changed time.Time // since when a region is, and a distance has; zero if not
}

// Due returns what to publish of the measured distances of the regions that there
// are, after what is published, and whether now is the time.
func (n *DistanceNews) Due(now time.Time, published, measured map[string]time.Duration, regions []string) (map[string]time.Duration, bool) {
	next := rounded(published, measured, regions)
	missing := slices.ContainsFunc(slices.Collect(maps.Keys(next)), func(region string) bool { return published[region] == 0 })
	since(&n.missing, missing, now)
	since(&n.changed, missing || tellsMore(published, next), now)
	return next, missing && now.Sub(n.missing) >= firstDistance || !n.changed.IsZero() && now.Sub(n.changed) >= changedDistance
}

// since records in at when a condition began to hold, and clears it when it does not.
func since(at *time.Time, is bool, now time.Time) {
	switch {
	case !is:
		*at = time.Time{}
	case at.IsZero():
		*at = now
	}
}

// rounded are the distances as they are published: in the order of those that were,
// unless another is clear. A region that is not measured now, as it is silent, stays
// as far as it was.
//
// To keep the order, a silent region may be moved farther away, which can make another one
// clearly nearer. That is settled here, and not by a second publication.
func rounded(published, measured map[string]time.Duration, regions []string) map[string]time.Duration {
	next := roundedOnce(published, measured, regions)
	for range regions {
		again := roundedOnce(next, measured, regions)
		if !tellsMore(next, again) {
			break
		}
		next = again
	}
	return next
}

func roundedOnce(published, measured map[string]time.Duration, regions []string) map[string]time.Duration {
	known := map[string]time.Duration{}
	for _, region := range regions {
		if d := cmp.Or(measured[region], published[region]); d > 0 {
			known[region] = d
		}
	}
	order := steady(published, known)
	out := make(map[string]time.Duration, len(order))
	last, before := time.Duration(0), ""
	for _, region := range nearestFirst(order) {
		d := max(order[region].Round(distanceUnit), distanceUnit, last)
		if d == last && region < before { // the names would turn the two around
			d += distanceUnit
		}
		out[region], last, before = d, d, region
	}
	return out
}

// nearestFirst orders regions as they are ranked by their distances.
func nearestFirst(distances map[string]time.Duration) []string {
	return slices.SortedFunc(maps.Keys(distances), func(a, b string) int {
		return cmp.Or(cmp.Compare(distances[a], distances[b]), strings.Compare(a, b))
	})
}

// tellsMore reports whether distances differ from the published ones by more than
// noise: in their order, or one of them clearly.
func tellsMore(published, next map[string]time.Duration) bool {
	if !slices.Equal(nearestFirst(published), nearestFirst(next)) {
		return true
	}
	for region, d := range next {
		if was := published[region]; isClearlyNearer(d, was) || isClearlyNearer(was, d) {
			return true
		}
	}
	return false
}
