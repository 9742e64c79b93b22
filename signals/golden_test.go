package signals

import (
	"bytes"
	"math"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"
)

// samples draws durations from 50 µs to 10 minutes, some of them at the ends of buckets.
func samples(t *rapid.T) []time.Duration {
	anywhere := rapid.Map(rapid.Float64Range(math.Log(50e3), math.Log(600e9)), func(x float64) time.Duration {
		return time.Duration(math.Exp(x))
	})
	atBound := rapid.Map(rapid.IntRange(2, 470), func(i int) time.Duration { return upperBounds[i/2] + time.Duration(i%2) })
	return rapid.SliceOfN(rapid.OneOf(anywhere, atBound), 1, 300).Draw(t, "samples")
}

func histogramOf(all []time.Duration) (h Histogram) {
	for _, d := range all {
		h.Add(d, 1)
	}
	return h
}

func TestMergedHistogramsEqualTheHistogramOfAllSamples(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		all := samples(t)
		var merged Histogram
		for part := range slices.Chunk(all, rapid.IntRange(1, len(all)).Draw(t, "size")) {
			one := histogramOf(part)
			merged.Merge(one)
			merged.Merge(Histogram{})
			one.Add(part[0], 1) // must not change the merged histogram
		}
		if !merged.Equal(histogramOf(all)) || merged.Count() != uint64(len(all)) {
			t.Fatalf("expected %v, found %v", histogramOf(all), merged)
		}
	})
}

func TestQuantilesAreWithinFivePercent(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		all := slices.Sorted(slices.Values(samples(t)))
		q := rapid.Float64Range(0, 1).Draw(t, "q")
		exact := all[max(1, int(math.Ceil(q*float64(len(all)))))-1]
		if found := histogramOf(all).Quantile(q); math.Abs(float64(found)/float64(exact)-1) > 0.05 {
			t.Fatalf("expected about %s, found %s", exact, found)
		}
	})
	if found := (Histogram{}).Quantile(0.5); found != 0 {
		t.Errorf("expected 0 for an empty histogram, found %s", found)
	}
}

func TestAboveIsExactAtDoublingsOf200Milliseconds(t *testing.T) {
	for _, limit := range []time.Duration{25 * time.Millisecond, 200 * time.Millisecond, 3200 * time.Millisecond} {
		if n := histogramOf([]time.Duration{-1, limit - 1, limit, limit + 1, math.MaxInt64}).Above(limit); n != 2 {
			t.Errorf("expected 2 durations above %s, found %d", limit, n)
		}
	}
}

func TestPackingKeepsEveryCount(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c := Counts{Latency: histogramOf(append(samples(t), 0, time.Hour))}
		for _, n := range c.numbers() {
			*n = rapid.Uint64Range(0, 1<<40).Draw(t, "count")
		}
		var twice, unpacked Counts
		for range 2 {
			twice.Add(c)
			if err := unpacked.AddPacked(c.AppendPacked(nil)); err != nil {
				t.Fatal(err)
			}
		}
		if !unpacked.Latency.Equal(twice.Latency) || unpacked.Requests() != 2*c.Requests() || unpacked.BytesReceived != 2*c.BytesReceived {
			t.Fatalf("expected %v, found %v", twice, unpacked)
		}
		if unpacked.Reset(); !unpacked.IsZero() {
			t.Fatalf("expected zero after a reset, found %v", unpacked)
		}
	})
}

func FuzzPackedCounts(f *testing.F) {
	seed := Counts{Status2xx: 300, Errors: 1, Latency: histogramOf([]time.Duration{time.Millisecond, time.Second})}
	f.Add(seed.AppendPacked(nil))
	f.Fuzz(func(t *testing.T, data []byte) {
		var c, again Counts
		if c.AddPacked(data) != nil {
			return
		}
		packed := c.AppendPacked(nil)
		if len(data) > MaxPackedBytes || again.AddPacked(packed) != nil || !bytes.Equal(again.AppendPacked(nil), packed) {
			t.Fatalf("%x does not survive packing", data)
		}
		if c.Latency.Quantile(0.5) > c.Latency.Quantile(0.99) {
			t.Fatalf("the percentiles of %v are out of order", c.Latency)
		}
	})
}
