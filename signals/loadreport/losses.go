package loadreport

import (
	"math"
	"sync"
	"time"

	"github.com/federator/federator/internal/api/loadpb"
)

// losses counts the requests and connections that a store has dropped at a limit, by the time at
// which they were reported.
type losses struct {
	mu        sync.Mutex
	series    series
	compacted second
}

func newLosses() *losses { return &losses{series: series{pool: &pool{format: &loadFormat{}}}} }

func (l *losses) add(at second, n uint64) {
	if n == 0 {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	var packer loadFormat
	l.series.add(at, packer.pack(Counts{Requests: min(n, math.MaxUint32)}))
	if at-l.compacted >= seconds(sweepEvery) {
		l.series.compact(at)
		l.compacted = at
	}
}

func (l *losses) sum(from, to second) uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.series.sum(from, to).Requests
}

// dropped lists what this region has dropped within a window, and the others within their summaries.
func (s *Store) dropped(region string, window time.Duration, others *otherRegions) (out []*loadpb.Dropped) {
	from, to, begin, end := s.period(s.settled(allServices, window))
	if n := s.lost.sum(from, to); n > 0 {
		out = append(out, &loadpb.Dropped{Region: region, PerSecond: float64(n) * perSecond(end.Sub(begin))})
	}
	for _, summary := range others.golden {
		if summary.dropped > 0 {
			out = append(out, &loadpb.Dropped{Region: summary.region, PerSecond: float64(summary.dropped) * perSecond(summary.window)})
		}
	}
	return out
}
