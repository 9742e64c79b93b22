package signals

import (
	"iter"
	"math"
	"math/bits"
	"slices"
	"time"
)

// Each bucket ends 7.2 % above the previous one. Every tenth ends at 200 ms times a power of two, so
// [Histogram.Above] is exact for 25 ms, 50 ms, 100 ms, 200 ms, 400 ms and so on. The first bucket
// has everything up to 49 µs, and the last one everything above 12.7 minutes.
const (
	bucketsPerDoubling = 10
	buckets            = 24*bucketsPerDoubling + 1
	pivot              = 200 * time.Millisecond
	pivotBucket        = 12 * bucketsPerDoubling
)

// upperBounds has the greatest duration of each bucket.
var upperBounds = func() (bounds [buckets]time.Duration) {
	for i := range bounds {
		bounds[i] = durationAt(float64(i))
	}
	return bounds
}()

// durationAt returns the duration at a position, where bucket i reaches from i-1 to i.
func durationAt(position float64) time.Duration {
	return time.Duration(math.Round(float64(pivot) * math.Exp2((position-pivotBucket)/bucketsPerDoubling)))
}

func lowerBound(bucket int) time.Duration {
	if bucket == 0 {
		return 0
	}
	return upperBounds[bucket-1]
}

// slotOf divides each doubling of a duration into 16 slots, which are narrower than buckets. The duration must be at least 16 ns.
func slotOf(d time.Duration) int {
	shift := bits.Len64(uint64(d)) - 5
	return 16*shift + int(d>>shift)
}

// firstBuckets has the bucket of the shortest duration in each slot.
var firstBuckets = func() (first []uint8) {
	for bucket, bound := range upperBounds {
		for len(first) <= slotOf(bound) {
			first = append(first, uint8(bucket))
		}
	}
	return first
}()

// bucketOf runs hundreds of times for each report, and so avoids a binary search.
func bucketOf(d time.Duration) int {
	d = max(upperBounds[0], min(d, upperBounds[buckets-1]))
	bucket := int(firstBuckets[slotOf(d)])
	if d > upperBounds[bucket] {
		bucket++
	}
	return bucket
}

// Histogram counts durations in logarithmic buckets. The zero value is empty. A copy shares memory
// with the original, so change only one that you made, or a [Histogram.Clone].
type Histogram struct {
	// counts begins with the bucket first. Neither its first nor its last element is zero.
	first  int
	counts []uint64
}

// cover extends the counts to the buckets from first to last.
func (h *Histogram) cover(first, last int) {
	if len(h.counts) == 0 {
		h.first = first
	}
	if first < h.first {
		h.counts = append(make([]uint64, h.first-first, h.first-first+len(h.counts)), h.counts...)
		h.first = first
	}
	if missing := last + 1 - h.first - len(h.counts); missing > 0 {
		had := len(h.counts)
		h.counts = slices.Grow(h.counts, missing)[:had+missing]
		clear(h.counts[had:])
	}
}

// Add counts a duration n times.
func (h *Histogram) Add(d time.Duration, n uint64) { h.addToBucket(bucketOf(d), n) }

func (h *Histogram) addToBucket(bucket int, n uint64) {
	switch {
	case n == 0:
	case bucket == h.first+len(h.counts): // as is usual for ascending durations
		h.counts = append(h.counts, n)
	default:
		h.cover(bucket, bucket)
		h.counts[bucket-h.first] += n
	}
}

// Merge adds the counts of another histogram.
func (h *Histogram) Merge(o Histogram) { h.MergeWeighted(o, 1) }

// MergeWeighted adds the counts of another histogram, each multiplied by a weight of at least 1.
func (h *Histogram) MergeWeighted(o Histogram, weight uint64) {
	if len(o.counts) == 0 {
		return
	}
	h.cover(o.first, o.first+len(o.counts)-1)
	counts := h.counts[o.first-h.first:]
	for i, n := range o.counts {
		counts[i] += n * weight
	}
}

// Equal reports whether two histograms have the same counts.
func (h Histogram) Equal(o Histogram) bool {
	return slices.Equal(h.counts, o.counts) && (len(h.counts) == 0 || h.first == o.first)
}

// Count returns the number of durations.
func (h Histogram) Count() (total uint64) {
	for _, n := range h.counts {
		total += n
	}
	return total
}

// Quantile returns the least duration that is not exceeded by the share q of the durations, where q
// is from 0 to 1. The result is within 5 % for durations from 50 µs to 10 minutes. It is 0 for an
// empty histogram.
func (h Histogram) Quantile(q float64) time.Duration {
	total := h.Count()
	rank := min(total, uint64(max(1, math.Ceil(q*float64(total)))))
	for i, n := range h.counts {
		if rank > n {
			rank -= n
			continue
		}
		// All durations of the bucket may be at one of its ends. The estimate stays within 5 % of both.
		within := min(0.7, max(0.3, (float64(rank)-0.5)/float64(n)))
		return durationAt(float64(h.first+i-1) + within)
	}
	return 0
}

// Above returns how many durations are greater than d. The bucket that has d counts in proportion.
func (h Histogram) Above(d time.Duration) (total uint64) {
	for b := range h.Buckets() {
		switch {
		case b.Low >= d:
			total += b.Count
		case b.High > d:
			total += uint64(math.Round(float64(b.Count) * float64(b.High-d) / float64(b.High-b.Low)))
		}
	}
	return total
}

// Sum estimates the sum of the durations, in seconds.
func (h Histogram) Sum() (seconds float64) {
	for b := range h.Buckets() {
		seconds += float64(b.Count) * (b.Low + b.High).Seconds() / 2
	}
	return seconds
}

// Bucket counts the durations above Low and up to High.
type Bucket struct {
	Low, High time.Duration
	Count     uint64
}

// Buckets returns the buckets that are not empty, in ascending order.
func (h Histogram) Buckets() iter.Seq[Bucket] {
	return func(yield func(Bucket) bool) {
		for i, n := range h.counts {
			if n > 0 && !yield(Bucket{lowerBound(h.first + i), upperBounds[h.first+i], n}) {
				return
			}
		}
	}
}
