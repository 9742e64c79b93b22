package loadreport

import (
	"math"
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

// bucket holds the counts from its start until the start of the next possible bucket.
type bucket struct {
	start                   second
	requests, errors, timed uint32
	seconds                 float32
	covered, coveredErrors  uint32
}

func (b *bucket) counts() Counts {
	return Counts{uint64(b.requests), uint64(b.errors), uint64(b.timed), float64(b.seconds), uint64(b.covered), uint64(b.coveredErrors)}
}

// add ignores counts that would overflow the bucket, which keeps its error rate meaningful.
func (b *bucket) add(c Counts) {
	if c.Add(b.counts()); max(c.Requests, c.Timed) <= math.MaxUint32 {
		*b = bucket{
			b.start, uint32(c.Requests), uint32(c.Errors), uint32(c.Timed), float32(c.Seconds), uint32(c.Covered), uint32(c.CoveredErrors),
		}
	}
}

// series holds the buckets of one key, oldest first. There is at least one, and none for a time
// without requests.
type series struct {
	buckets []bucket
}

func (s *series) empty() bool { return len(s.buckets) == 0 }

func (s *series) last() second { return s.buckets[len(s.buckets)-1].start }

func (s *series) add(at second, c Counts) {
	i := len(s.buckets)
	for i > 0 && s.buckets[i-1].start >= at {
		i--
	}
	if i == len(s.buckets) || s.buckets[i].start != at {
		s.buckets = slices.Insert(s.buckets, i, bucket{start: at})
	}
	s.buckets[i].add(c)
}

// sum adds the buckets that start in [from, to).
func (s *series) sum(from, to second) (c Counts) {
	for i := len(s.buckets) - 1; i >= 0 && s.buckets[i].start >= from; i-- {
		if s.buckets[i].start < to {
			c.Add(s.buckets[i].counts())
		}
	}
	return c
}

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

// compact merges old buckets into wider ones, and drops those beyond the retention.
func (s *series) compact(now second) {
	kept := s.buckets[:0]
	for _, b := range s.buckets {
		b.start -= b.start % widthAt(b.start, now)
		switch n := len(kept); {
		case expired(b.start, now):
		case n > 0 && kept[n-1].start == b.start:
			kept[n-1].add(b.counts())
		default:
			kept = append(kept, b)
		}
	}
	s.buckets = kept
}
