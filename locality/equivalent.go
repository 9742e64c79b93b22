package locality

import (
	"cmp"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/catalog"
)

// Equivalent reports whether every service resolves the same under both conditions. It compares round-trip times only by
// their order and the groups that they form, and gateways only by the resulting paths.
func Equivalent(a, b *catalog.Conditions) bool {
	if a == b {
		return true
	}
	if a == nil || b == nil {
		return false
	}
	x, y := *a, *b // copies, from which the fields that need not be exactly equal are cleared
	x.RTT, y.RTT, x.Distances, y.Distances = nil, nil, nil, nil
	x.Prefixes, x.Networks, y.Prefixes, y.Networks = nil, nil, nil, nil // these only locate clients
	x.Topology, y.Topology = nil, nil
	alike := func(x, y map[string]time.Duration) bool { return sameOrder(x, y) && sameGroups(x, y, a.Spreads) }
	return reflect.DeepEqual(&x, &y) && alike(a.RTT, b.RTT) && maps.EqualFunc(a.Distances, b.Distances, alike) &&
		samePaths(a.Topology, b.Topology)
}

// sameGroups reports whether both sets of round-trip times form the same groups of regions. spreads are the sorted spreadWithin
// values of all policies: regions that close to each other share a priority. a and b must order the regions alike.
func sameGroups(a, b map[string]time.Duration, spreads []time.Duration) bool {
	if len(spreads) == 0 || maps.Equal(a, b) {
		return true
	}
	// With spreads of 5ms and 20ms, gaps of 7ms and 12ms both exceed one spread, so no policy can tell them apart.
	spreadsExceeded := func(d time.Duration) int {
		i, _ := slices.BinarySearch(spreads, d)
		return i
	}
	for region := range a {
		if spreadsExceeded(a[region]) != spreadsExceeded(b[region]) { // the measuring region is at distance 0
			return false
		}
		for other := range a {
			if spreadsExceeded(a[region]-a[other]) != spreadsExceeded(b[region]-b[other]) {
				return false
			}
		}
	}
	return true
}

func samePaths(a, b *catalog.Topology) bool {
	if !a.Separate() || !b.Separate() { // a federation with a single network has no paths
		return a.Separate() == b.Separate()
	}
	return maps.Equal(a.Networks, b.Networks) && maps.EqualFunc(a.Paths, b.Paths, func(x, y catalog.Path) bool {
		return x.State == y.State && x.Generation == y.Generation && slices.Equal(x.Gateways, y.Gateways)
	})
}

// sameOrder reports whether the same regions are measured, and rank alike.
func sameOrder(a, b map[string]time.Duration) bool {
	return maps.Equal(a, b) || slices.Equal(byRTT(a), byRTT(b))
}

func byRTT(rtt map[string]time.Duration) []string {
	return slices.SortedFunc(maps.Keys(rtt), func(r, o string) int {
		return cmp.Or(cmp.Compare(rtt[r], rtt[o]), strings.Compare(r, o))
	})
}
