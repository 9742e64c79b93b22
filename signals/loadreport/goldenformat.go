package loadreport

import (
	"cmp"
	"slices"

	"github.com/federator/federator/signals"
)

// goldenFormat packs [signals.Counts].
type goldenFormat struct {
	sum    signals.Counts
	buffer packed
}

func (p *goldenFormat) merge(a, b packed) packed {
	p.sum.Reset()
	a.addTo(&p.sum)
	b.addTo(&p.sum)
	p.buffer = p.sum.AppendPacked(p.buffer[:0])
	return p.buffer
}

func (p *goldenFormat) volume(counts packed) uint64 {
	p.sum.Reset()
	counts.addTo(&p.sum)
	return volume(&p.sum)
}

func (p packed) addTo(c *signals.Counts) { _ = c.AddPacked(p) }

// volume returns the requests and connections of counts. Those of a connection that only
// stays open count as one.
func volume(c *signals.Counts) uint64 { return max(1, c.Requests()+c.Connections) }

// steadyStart returns where to begin the sum for a rate over [from, to). An Envoy's reports drift and jitter, so a short
// window sometimes has one too few or too many. That shows in the time since the last report before the window.
func (s *series) steadyStart(from, to second) second {
	search := func(at second) int {
		i, _ := slices.BinarySearchFunc(s.buckets, at, func(b bucket, at second) int { return cmp.Compare(b.start, at) })
		return i
	}
	first, end := search(from), search(to)
	if to-from > seconds(fineFor) || first == 0 || first == end {
		return from
	}
	interval := seconds(goldenInterval)
	before := s.buckets[first-1].start
	last := s.buckets[end-1].start
	switch excess := (last - before) - (to - from); {
	case before < from-interval-1 || last < to-interval-1: // the traffic has paused
	case excess < -interval/2:
		return before
	case excess > interval/2:
		return s.buckets[first].start + 1
	}
	return from
}

// sumInto adds the buckets that start in [from, to).
func (s *series) sumInto(c *signals.Counts, from, to second) {
	s.each(from, to, func(_ second, counts packed) { counts.addTo(c) })
}
