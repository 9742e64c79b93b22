package imports

import (
	"fmt"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

// kube-proxy has no weights, so apportion expresses each locality's share as a number of listed endpoints. It lists as many endpoints
// as it can while at most 2 % of the traffic is misplaced: 5 of 102 is 4.9 %, which still passes for 3 %. If no counts are that
// accurate, the closest win. A share of 10 % or more always gets an endpoint, whatever the error.
func TestApportionConvertsSharesToEndpointCounts(t *testing.T) {
	const pct = unit / 100
	for name, tt := range map[string]struct {
		// For each locality: its percentage of the traffic, its endpoints, and how many of them are listed already.
		shares, sizes, listed []int
		limit                 int   // maxEndpoints by default
		want                  []int // the endpoints to list in each locality
		maxError              int   // the misplaced traffic, in percent
	}{
		"one locality lists all":                     {shares: []int{100}, sizes: []int{7}, want: []int{7}},
		"up to the limit":                            {shares: []int{100}, sizes: []int{5000}, limit: 1000, want: []int{1000}},
		"shares proportional to the sizes list all":  {shares: []int{25, 75}, sizes: []int{3, 9}, want: []int{3, 9}},
		"half and half lists as many of both":        {shares: []int{50, 50}, sizes: []int{3, 100}, want: []int{3, 3}, maxError: 2},
		"a spill of 30 %":                            {shares: []int{70, 30}, sizes: []int{7, 10}, want: []int{7, 3}},
		"a canary of 10 % keeps an endpoint":         {shares: []int{90, 10}, sizes: []int{1, 1}, want: []int{1, 1}, maxError: 40},
		"3 % of one endpoint each is left out":       {shares: []int{97, 3}, sizes: []int{1, 1}, want: []int{1, 0}, maxError: 3},
		"3 % of many endpoints is listed":            {shares: []int{97, 3}, sizes: []int{97, 9}, want: []int{97, 5}, maxError: 2},
		"shares that cannot be met are approximated": {shares: []int{40, 60}, sizes: []int{1, 2}, want: []int{1, 2}, maxError: 7},
		"current counts stay while they are near the shares": {
			shares:   []int{52, 48},
			sizes:    []int{100, 100},
			listed:   []int{100, 100},
			want:     []int{100, 100},
			maxError: 2,
		},
		"counts change if a new endpoint would be idle": {shares: []int{100}, sizes: []int{11}, listed: []int{10}, want: []int{11}},
		"counts change if they are far from the shares": {
			shares:   []int{70, 30},
			sizes:    []int{100, 100},
			listed:   []int{100, 100},
			want:     []int{100, 47}, // 47 of 147 is just under 32 %
			maxError: 2,
		},
		"counts change if twice as many are as accurate": {
			shares:   []int{97, 3},
			sizes:    []int{10, 1},
			listed:   []int{1, 0},
			want:     []int{10, 0}, // both 1 and 10 endpoints misplace 3 %
			maxError: 3,
		},
		"counts change if they are far from the limit": {shares: []int{100}, sizes: []int{5000}, listed: []int{600}, want: []int{1000}},
		// 8 and 1 misplace 4 %. Listed counts stay unless others are better by more than 2 points (hysteresis).
		"counts stay if more are as accurate only by chance": {
			shares:   []int{86, 3, 10, 1},
			sizes:    []int{13, 2, 1, 1},
			listed:   []int{8, 0, 1, 0},
			want:     []int{8, 0, 1, 0},
			maxError: 5,
		},
		"a locality that comes to 10 % is not left out": {
			shares:   []int{90, 10},
			sizes:    []int{5, 5},
			listed:   []int{5, 0},
			want:     []int{5, 1}, // 1 of 6 is 17 %
			maxError: 7,
		},
	} {
		bins := make([]bin, len(tt.shares))
		for i := range bins {
			bins[i] = bin{share: uint64(tt.shares[i]) * pct, size: tt.sizes[i]}
			if tt.listed != nil {
				bins[i].held = tt.listed[i]
			}
		}
		if tt.limit == 0 {
			tt.limit = maxEndpoints
		}
		err := apportion(bins, tt.limit)
		var got []int
		for i := range bins {
			got = append(got, bins[i].count)
		}
		if !slices.Equal(got, tt.want) {
			t.Errorf("%s: expected %v, found %v", name, tt.want, got)
		}
		if err > uint64(tt.maxError)*pct {
			t.Errorf("%s: expected an error up to %d %%, found %.2f %%", name, tt.maxError, float64(err)/pct)
		}
	}
}

// drawBins draws up to 8 localities whose shares add up to unit.
func drawBins(t *rapid.T) []bin {
	n := rapid.IntRange(1, 8).Draw(t, "localities")
	weights := make([]uint64, n)
	var sum uint64
	for i := range weights {
		weights[i] = uint64(rapid.IntRange(1, 1000).Draw(t, "weight"))
		sum += weights[i]
	}
	bins := make([]bin, n)
	left := uint64(unit)
	for i := range bins {
		bins[i] = bin{share: weights[i] * unit / sum, size: rapid.IntRange(1, 300).Draw(t, "size")}
		left -= bins[i].share
	}
	bins[0].share += left
	return bins
}

func counts(bins []bin) (out []int, sum int) {
	for i := range bins {
		out = append(out, bins[i].count)
		sum += bins[i].count
	}
	return out, sum
}

// kube-proxy has no weights, so apportion turns each locality's share of the traffic into a number of endpoints in the
// EndpointSlices.
//
// For random localities (bins), the endpoint counts respect each bin's size and minimum, and the limit. If there are enough
// endpoints, the misplaced traffic exceeds the tolerance only by rounding.
func TestApportionErrorIsBounded(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		bins, limit := drawBins(t), rapid.IntRange(1, 400).Draw(t, "limit")
		misplaced := apportion(bins, limit)
		got, sum := counts(bins)
		minTotal, feasibleTotal := 0, 0
		for i := range bins {
			b := &bins[i]
			minTotal += b.least()
			if b.count > b.size || b.count < b.least() {
				t.Fatalf("locality %d with a share of %d has %d of %d endpoints: %v", i, b.share, b.count, b.size, got)
			}
			// Find the largest total for which every locality has enough endpoints.
			if fits := b.size * unit / int(max(1, b.share)); feasibleTotal == 0 || fits < feasibleTotal {
				feasibleTotal = fits
			}
		}
		if sum > max(limit, minTotal) || sum == 0 {
			t.Fatalf("%d endpoints, expected 1 to %d: %v", sum, max(limit, minTotal), got)
		}
		if actual := deviation(bins, sum, (*bin).counted); actual != misplaced {
			t.Fatalf("claims an error of %d, it is %d", misplaced, actual)
		}
		// Rounding and the minimum of one endpoint leave each locality less than two endpoints off. The error is half the sum of those
		// differences, so it is below len(bins) of n endpoints. unit converts that to parts per million.
		if n := min(feasibleTotal, limit); n >= 10*len(bins) {
			if bound := uint64(tolerance) + uint64(len(bins)*unit/n); misplaced > bound {
				t.Fatalf("error %d with room for %d endpoints, expected at most %d: %v", misplaced, n, bound, got)
			}
		}
	})
}

// A small shift of the traffic shares must not change how many endpoints each locality lists, or the slices would be rewritten
// constantly. The exception is a locality that reaches the minimum share and gets its first endpoint.
func TestApportionIgnoresSmallShareChanges(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		bins := drawBins(t)
		apportion(bins, maxEndpoints)
		before, _ := counts(bins)
		// Up to 1 % of all traffic goes from one locality to another.
		from, to := rapid.IntRange(0, len(bins)-1).Draw(t, "from"), rapid.IntRange(0, len(bins)-1).Draw(t, "to")
		moved := min(bins[from].share-1, uint64(rapid.IntRange(0, hysteresis/2).Draw(t, "moved")))
		bins[from].share -= moved
		bins[to].share += moved
		for i := range bins {
			// The first result becomes the number of endpoints that the slices already have.
			bins[i].held = bins[i].count
		}
		apportion(bins, maxEndpoints)
		after, _ := counts(bins)
		for i := range bins {
			gotFirstEndpoint := before[i] == 0 && after[i] == 1 && bins[i].share >= minimum
			if before[i] != after[i] && !gotFirstEndpoint {
				t.Fatalf("a change by %d moved endpoints: %v before, %v after, of %+v", moved, before, after, bins)
			}
		}
	})
}

// kube-proxy has no weights, so apportion turns each locality's share of the traffic into a number of endpoints in the
// EndpointSlices.
//
// Once the chosen endpoint counts are the listed ones (held), apportion chooses the same counts again.
func TestApportionIsIdempotent(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		bins := drawBins(t)
		limit := rapid.IntRange(1, 400).Draw(t, "limit")
		apportion(bins, limit)
		before := fmt.Sprint(counts(bins))
		for i := range bins {
			bins[i].held = bins[i].count
		}
		apportion(bins, limit)
		if after := fmt.Sprint(counts(bins)); after != before {
			t.Fatalf("the counts changed from %s to %s, want no change", before, after)
		}
	})
}

func BenchmarkApportion(b *testing.B) {
	bins := []bin{{share: 700_000, size: 400}, {share: 200_000, size: 30}, {share: 100_000, size: 900}}
	for b.Loop() {
		apportion(bins, maxEndpoints)
	}
}
