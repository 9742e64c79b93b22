package loadreport

import (
	"slices"
	"time"
)

// Counts are kept by the second at first, and in wider buckets as they age.
const (
	fineFor = time.Minute
	// HistoryStep is the resolution of [Store.History], and HistoryLength is how far back it reaches.
	HistoryStep   = 10 * time.Second
	HistoryLength = 15 * time.Minute
	coarseStep    = time.Minute
	// Retention is how long counts are kept.
	Retention = time.Hour
)

// second is a time in whole seconds on the store's monotonic clock.
type second int32

func seconds(d time.Duration) second { return second(d / time.Second) }

// widthAt returns the width of the buckets that hold a time.
func widthAt(at, now second) second {
	switch age := now - at; {
	case age > seconds(HistoryLength+coarseStep+HistoryStep):
		return seconds(coarseStep)
	case age > seconds(fineFor+HistoryStep):
		return seconds(HistoryStep)
	}
	return 1
}

func expired(start, now second) bool { return now-start > seconds(Retention+coarseStep) }

// packed holds counts in the [format] of their table. It is known to be well formed.
type packed []byte

// format is how one kind of counts is packed. Its methods may use working memory, so they need the table's write lock.
type format interface {
	// merge returns the sum of two counts, which is valid until the next call. It is never longer than both together.
	merge(a, b packed) packed
	// volume returns how many requests and connections are lost if the counts are dropped.
	volume(packed) uint64
}

// pool is what the series of a table share.
type pool struct {
	format
	// bytes is the sum of the sizes of all series.
	bytes int
}

// bucket holds the counts from its start until the start of the next possible bucket. They are size bytes of the
// series' data.
type bucket struct {
	start second
	size  int32
}

const bucketBytes = 8

// series holds the buckets of one key, oldest first, and none for a time without requests. It keeps the counts of all
// buckets in one slice, because a value for each would take several times the memory, and work for the garbage collector.
type series struct {
	buckets []bucket
	data    packed
	pool    *pool
}

func (s *series) empty() bool  { return len(s.buckets) == 0 }
func (s *series) last() second { return s.buckets[len(s.buckets)-1].start }
func (s *series) bytes() int   { return len(s.data) + bucketBytes*len(s.buckets) }

func (s *series) add(at second, counts packed) {
	before := s.bytes()
	i, offset := len(s.buckets), len(s.data)
	for i > 0 && s.buckets[i-1].start >= at {
		i--
		offset -= int(s.buckets[i].size)
	}
	if i == len(s.buckets) || s.buckets[i].start != at {
		s.buckets = slices.Insert(s.buckets, i, bucket{start: at})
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
func (s *series) reallocate(more int) {
	s.data = append(make(packed, 0, len(s.data)+len(s.data)/8+more), s.data...)
}

// each visits the buckets that start in [from, to), newest first.
func (s *series) each(from, to second, visit func(start second, counts packed)) {
	end := len(s.data)
	for i := len(s.buckets) - 1; i >= 0 && s.buckets[i].start >= from; i-- {
		b := s.buckets[i]
		if b.start < to {
			visit(b.start, s.data[end-int(b.size):end])
		}
		end -= int(b.size)
	}
}

// compact merges old buckets into wider ones, and drops those beyond the retention.
func (s *series) compact(now second) {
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
func (s *series) dropBefore(cutoff second) {
	before := s.bytes()
	old := 0
	offset := 0
	for ; old < len(s.buckets) && s.buckets[old].start < cutoff; old++ {
		offset += int(s.buckets[old].size)
	}
	s.shrink(slices.Delete(s.buckets, 0, old), slices.Delete(s.data, 0, offset), before)
}

func (s *series) shrink(buckets []bucket, data packed, bytesBefore int) {
	s.buckets, s.data = buckets, data
	s.pool.bytes += s.bytes() - bytesBefore
	if cap(data) > len(data)+len(data)/4+256 {
		s.reallocate(0)
	}
}
