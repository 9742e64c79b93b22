package loadreport

import (
	"math"
	"slices"
	"sync"
	"time"

	"github.com/federator/federator/federation/catalog"
)

// The limits of a store. A series holds the counts of one [Key], and takes at most about 9 KiB.
const (
	MaxSeries          = 10_000
	MaxSeriesPerCaller = 2_500
)

// Store holds the load reports and golden signals of a region, and the summaries of the other regions.
// It is safe for concurrent use. Its times are those of [time.Now].
type Store struct {
	epoch    time.Time
	arrivals arrivals
	// signals holds the rows of the kinds [Quiet] and [Waiting].
	signals *Store

	golden *goldenStore
	lost   *losses
	totals cached[map[Destination]*Rates]

	mu sync.RWMutex
	table[Key, *series]
	summaries map[string]*Summary
	// interrupted is when reports were last lost; see [Store.Interrupt].
	interrupted time.Time
}

// NewStore returns an empty store.
func NewStore() *Store {
	s := newStore()
	s.signals = newStore()
	s.golden = newGoldenStore(s.lost)
	return s
}

func newStore() *Store {
	s := &Store{epoch: time.Now(), lost: &losses{}, summaries: map[string]*Summary{}}
	s.table = newTable[Key](MaxSeries, func() *series { return &series{} }, s.lose)
	return s
}

func (s *Store) second(t time.Time) second {
	return second(max(0, min(math.MaxInt32, t.Sub(s.epoch)/time.Second)))
}

func (s *Store) roundUp(t time.Time) second { return s.second(t.Add(time.Second - 1)) }

func (s *Store) time(at second) time.Time { return s.epoch.Add(time.Duration(at) * time.Second) }

// Add counts rows that were reported at a time. It returns how many of them exceeded a limit.
func (s *Store) Add(at time.Time, rows ...Row) (dropped int) {
	counts := s.admit(at, Rows(rows).Where(func(k Key) bool { return !k.Kind.isSignal() }))
	signals := s.signals.admit(at, Rows(rows).Where(func(k Key) bool { return k.Kind.isSignal() }))
	return len(rows) - len(counts) - len(signals)
}

// admit is like Add, but removes the rows that exceeded a limit from the slice.
func (s *Store) admit(at time.Time, rows Rows) Rows {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.sweep(s.second(time.Now()))
	if len(rows) > 0 {
		s.arrivals.announce()
	}
	when := s.second(at)
	return slices.DeleteFunc(rows, func(r Row) bool {
		if r.Requests == 0 {
			return false
		}
		one, fits := s.seriesOf(r.Key)
		if fits {
			one.add(when, r.Counts)
		} else {
			s.lost.add(when, r.uncovered().Requests)
		}
		return !fits
	})
}

// lose notes the requests of a series that is dropped early.
func (s *Store) lose(one *series) {
	for _, b := range one.buckets {
		s.lost.add(b.start, b.counts().uncovered().Requests)
	}
}

// Query selects counts by service and by the time at which they were reported. A report also
// has requests that finished up to a second earlier, or 2.5 seconds if no decision depends on it.
type Query struct {
	// Service is zero for all services.
	Service catalog.ServiceName
	// Since is rounded up, so that nothing older is included: to a second within the last minute,
	// to 10 seconds within 15 minutes, and to a minute within the [Retention].
	Since time.Time
	// Until is zero for now. It is rounded up like Since, so adjacent queries count nothing twice.
	Until time.Time
}

// RoundDown returns the latest time up to t that a query does not round. A query until then has no report from after t.
func (s *Store) RoundDown(t time.Time) time.Time { return s.time(s.second(t)) }

// Last returns the query for the most recent counts of a service, or of all with a zero name.
func Last(service catalog.ServiceName, window time.Duration) Query {
	return Query{Service: service, Since: time.Now().Add(-window)}
}

// Usage is the result of a query.
type Usage struct {
	// Rows are in the order of their keys. They include every client that reports to this region,
	// even one that is in another region; see [Key.ClientRegion].
	Rows Rows
	// From and To are the period that the rows cover. From is never before the replica started.
	From, To time.Time
}

// PerSecond converts a count of the period to a rate.
func (u Usage) PerSecond(count uint64) float64 {
	return float64(count) / max(1, u.To.Sub(u.From).Seconds())
}

// Read returns the counts of the whole region. Those that other replicas received arrive up to a
// second late.
func (s *Store) Read(q Query) Usage {
	u := s.read(q)
	slices.SortFunc(u.Rows, func(a, b Row) int { return a.Key.Compare(b.Key) })
	return u
}

// period returns the seconds that a query selects, and the times that they cover.
func (s *Store) period(q Query) (from, to second, begin, end time.Time) {
	now := time.Now()
	from = max(s.roundUp(q.Since), s.second(now.Add(-Retention)))
	if q.Until.IsZero() || !q.Until.Before(now) {
		return from, math.MaxInt32, s.time(from), now
	}
	to = s.roundUp(q.Until)
	return from, to, s.time(from), s.time(to)
}

// settled returns the query for the latest whole seconds of which the other replicas' reports have
// arrived. Whole seconds keep rates steady: any five have the same number of reports of each client.
func (s *Store) settled(service catalog.ServiceName, window time.Duration) Query {
	until := s.time(s.second(time.Now().Add(-reportsEvery)))
	return Query{Service: service, Since: until.Add(-window), Until: until}
}

func (s *Store) read(q Query) Usage {
	from, to, begin, end := s.period(q)
	u := Usage{From: begin, To: end}
	s.each(q.Service, func(k Key, one *series) {
		if c := one.sum(from, to); c.Requests > 0 {
			u.Rows = append(u.Rows, Row{k, c})
		}
	})
	return u
}

// each visits the series of a service, or all series if the name is zero.
func (s *Store) each(service catalog.ServiceName, visit func(Key, *series)) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	s.visit(service, visit)
}

// Point holds the counts of the [HistoryStep] that begins at Time.
type Point struct {
	Time time.Time
	Counts
}

// History returns a time series of the region's requests to a service, oldest first. It has a point
// for every complete step within length, which is at most [HistoryLength]. accept may be nil.
func (s *Store) History(service catalog.ServiceName, length time.Duration, accept func(Key) bool) []Point {
	step := seconds(HistoryStep)
	end := s.second(time.Now()) / step * step
	start := max(0, end-seconds(max(0, min(length, HistoryLength)))/step*step)
	points := make([]Point, (end-start)/step)
	for i := range points {
		points[i].Time = s.time(start + second(i)*step)
	}
	s.each(service, func(k Key, one *series) {
		if accept != nil && !accept(k) {
			return
		}
		for _, b := range one.buckets {
			if start <= b.start && b.start < end {
				points[(b.start-start)/step].Add(b.counts())
			}
		}
	})
	return points
}
