package signals

import (
	"math"
	"slices"
	"testing"
	"time"
)

func TestBucketOfAgreesWithABinarySearch(t *testing.T) {
	durations := []time.Duration{math.MinInt64, 0, math.MaxInt64}
	for _, bound := range upperBounds {
		durations = append(durations, bound-1, bound, bound+1)
	}
	for d := time.Nanosecond; d < time.Hour; d += 1 + d/200 {
		durations = append(durations, d)
	}
	for _, d := range durations {
		if want, _ := slices.BinarySearch(upperBounds[:buckets-1], d); bucketOf(d) != want {
			t.Fatalf("%v: expected bucket %d, found %d", d, want, bucketOf(d))
		}
	}
}
