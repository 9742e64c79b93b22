package loadreport

import (
	"cmp"
	"slices"

	"github.com/federator/federator/internal/signals"
)

// packed is the packed form of [signals.Counts]. It is known to be well formed.
type packed []byte

func (p packed) addTo(c *signals.Counts) { _ = c.AddPacked(p) }

func (p packed) plus(o packed) packed {
	var sum signals.Counts
	p.addTo(&sum)
	o.addTo(&sum)
	return sum.AppendPacked(nil)
}

// volume returns the requests and connections of counts. Those of a connection that only
// stays open count as one.
func volume(c *signals.Counts) uint64 { return max(1, c.Requests()+c.Connections) }

// goldenBucket is like [bucket]. Its counts are size bytes of the series' data.
type goldenBucket struct {
	start second
	size  int32
}

const goldenBucketBytes = 8

// goldenSeries is like [series]. It keeps the packed counts of all buckets in one slice, because a
// histogram for each bucket would take several times the memory, and work for the garbage collector.
type goldenSeries struct {
	buckets []goldenBucket
	data    packed
	pool    *goldenPool
}

// goldenPool is what the series of a store share. Only the holder of the store's write lock changes it.
type goldenPool struct {
	// bytes is the sum of the sizes of all series.
	bytes int
	// sum and buffer are working memory.
	sum    signals.Counts
	buffer packed
}

// merge returns the sum of two counts, which is valid until the next call. It is never longer than both together.
func (p *goldenPool) merge(a, b packed) packed {
	p.sum.Reset()
	a.addTo(&p.sum)
	b.addTo(&p.sum)
	p.buffer = p.sum.AppendPacked(p.buffer[:0])
	return p.buffer
}

func (s *goldenSeries) empty() bool  { return len(s.buckets) == 0 }
func (s *goldenSeries) last() second { return s.buckets[len(s.buckets)-1].start }
func (s *goldenSeries) bytes() int   { return len(s.data) + goldenBucketBytes*len(s.buckets) }

func (s *goldenSeries) add(at second, counts packed) {
	before := s.bytes()
	i, offset := len(s.buckets), len(s.data)
	for i > 0 && s.buckets[i-1].start >= at {
		i--
		offset -= int(s.buckets[i].size)
	}
	if i == len(s.buckets) || s.buckets[i].start != at {
		s.buckets = slices.Insert(s.buckets, i, goldenBucket{start: at})
	}
	end := offset + int(s.buckets[i].size)
	if end > offset {
		counts = s.pool.merge(s.data[offset:end], counts)
	}
	if len(s.data)+len(counts) > cap(s.data) {
		s.reallocate(len(counts))
	}
	s.data = slices.Replace(s.data, offset, end, counts...)
	s.buckets[i].size = int32(len(counts))
	s.pool.bytes += s.bytes() - before
}

// reallocate leaves less spare room than append would.
func (s *goldenSeries) reallocate(more int) {
	s.data = append(make(packed, 0, len(s.data)+len(s.data)/8+more), s.data...)
}

// each visits the buckets that start in [from, to), newest first.
func (s *goldenSeries) each(from, to second, visit func(start second, counts packed)) {
	end := len(s.data)
	for i := len(s.buckets) - 1; i >= 0 && s.buckets[i].start >= from; i-- {
		b := s.buckets[i]
		if b.start < to {
			visit(b.start, s.data[end-int(b.size):end])
		}
		end -= int(b.size)
	}
}

// sumInto adds the buckets that start in [from, to).
func (s *goldenSeries) sumInto(c *signals.Counts, from, to second) {
	s.each(from, to, func(_ second, counts packed) { counts.addTo(c) })
}

// steadyStart returns where to begin the sum for a rate over [from, to). An Envoy's reports drift and jitter, so a short
// window sometimes has one too few or too many. That shows in the time since the last report before the window.
func (s *goldenSeries) steadyStart(from, to second) second {
	search := func(at second) int {
		i, _ := slices.BinarySearchFunc(s.buckets, at, func(b goldenBucket, at second) int { return cmp.Compare(b.start, at) })
		return i
	}
	first, end := search(from), search(to)
	if to-from > seconds(fineFor) || first == 0 || first == end {
		return from
	}
	interval := seconds(goldenInterval)
	before, last := s.buckets[first-1].start, s.buckets[end-1].start
	switch excess := (last - before) - (to - from); {
	case before < from-interval-1 || last < to-interval-1: // the traffic has paused
	case excess < -interval/2:
		return before
	case excess > interval/2:
		return s.buckets[first].start + 1
	}
	return from
}

// compact merges old buckets into wider ones, and drops those beyond the retention.
func (s *goldenSeries) compact(now second) {
	before := s.bytes()
	kept, data, rest := s.buckets[:0], s.data[:0], s.data
	for _, b := range s.buckets {
		counts := rest[:b.size]
		rest = rest[b.size:]
		b.start -= b.start % widthAt(b.start, now)
		switch n := len(kept); {
		case expired(b.start, now):
		case n > 0 && kept[n-1].start == b.start:
			offset := len(data) - int(kept[n-1].size)
			data = append(data[:offset], s.pool.merge(data[offset:], counts)...)
			kept[n-1].size = int32(len(data) - offset)
		default:
			kept, data = append(kept, b), append(data, counts...)
		}
	}
	s.shrink(kept, data, before)
}

// dropBefore removes the buckets that start before a time.
func (s *goldenSeries) dropBefore(cutoff second) {
	before, old, offset := s.bytes(), 0, 0
	for ; old < len(s.buckets) && s.buckets[old].start < cutoff; old++ {
		offset += int(s.buckets[old].size)
	}
	s.shrink(slices.Delete(s.buckets, 0, old), slices.Delete(s.data, 0, offset), before)
}

func (s *goldenSeries) shrink(buckets []goldenBucket, data packed, bytesBefore int) {
	s.buckets, s.data = buckets, data
	s.pool.bytes += s.bytes() - bytesBefore
	if cap(data) > len(data)+len(data)/4+256 {
		s.reallocate(0)
	}
}
