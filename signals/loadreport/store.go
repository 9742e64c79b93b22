package loadreport

import (
	"maps"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/wait"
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

	loads *table[Key]
	// signals holds the rows of the kinds [Quiet] and [Waiting].
	signals    *table[Key]
	golden     *goldenStore
	saturation *table[Key]
	lost       *losses
	totals     cached[map[Destination]*Rates]
	strained   cached[[]Strain]
	wantsFresh atomic.Bool // see [Store.WantFreshSummaries]

	mu        sync.RWMutex
	summaries map[string]*Summary
	// interrupted is when reports were last lost; see [Store.Interrupt].
	interrupted time.Time
}

// NewStore returns an empty store.
func NewStore() *Store {
	lost := newLosses()
	return &Store{
		epoch:      time.Now(),
		loads:      newTable[Key](MaxSeries, math.MaxInt, &loadFormat{}, lost),
		signals:    newTable[Key](MaxSeries, math.MaxInt, &loadFormat{}, newLosses()),
		golden:     newGoldenStore(lost),
		saturation: newTable[Key](MaxSeries, maxSaturationBytes, &saturationFormat{}, newLosses()),
		lost:       lost,
		summaries:  map[string]*Summary{},
	}
}

func (s *Store) second(t time.Time) second {
	if t == t.Round(0) { // a stored time has no monotonic reading, and the wall clock may have been set since the epoch
		now := time.Now()
		t = now.Add(t.Sub(now))
	}
	return second(max(0, min(math.MaxInt32, t.Sub(s.epoch)/time.Second)))
}

func (s *Store) roundUp(t time.Time) second { return s.second(t.Add(time.Second - 1)) }

func (s *Store) time(at second) time.Time { return s.epoch.Add(time.Duration(at) * time.Second) }

// Add counts rows that were reported at a time. It returns how many of them exceeded a limit.
func (s *Store) Add(at time.Time, rows ...Row) (dropped int) {
	counts := s.admit(s.loads, at, Rows(rows).Where(func(k Key) bool { return !k.Kind.isSignal() }))
	signals := s.admit(s.signals, at, Rows(rows).Where(func(k Key) bool { return k.Kind.isSignal() }))
	return len(rows) - len(counts) - len(signals)
}

// admit is like Add for one table, but removes the rows that exceeded a limit from the slice.
func (s *Store) admit(t *table[Key], at time.Time, rows Rows) Rows {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.sweep(s.second(time.Now()))
	if len(rows) > 0 && t == s.loads {
		s.arrivals.announce()
	}
	when := s.second(at)
	var packer loadFormat
	return slices.DeleteFunc(rows, func(r Row) bool {
		return r.Requests > 0 && r.fitsBucket() && !t.add(r.Key, when, packer.pack(r.Counts))
	})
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

// Read returns the counts of the whole region. Those that other replicas received arrive up to a
// second late.
func (s *Store) Read(q Query) Usage { return s.readSorted(s.loads, q) }

func (s *Store) readSorted(t *table[Key], q Query) Usage {
	u := s.read(t, q)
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
	// The period begins with a bucket. Otherwise a rate would lack the first one, but not its time.
	now := s.second(time.Now())
	since := s.second(until.Add(-window))
	width := widthAt(since, now)
	since -= since % width
	if now-since > seconds(Retention) {
		since += width
	}
	return Query{Service: service, Since: s.time(since), Until: until}
}

func (s *Store) read(t *table[Key], q Query) Usage {
	from, to, begin, end := s.period(q)
	u := Usage{From: begin, To: end}
	t.each(q.Service, func(k Key, one *series) {
		if c := one.sum(from, to); c.Requests > 0 {
			u.Rows = append(u.Rows, Row{k, c})
		}
	})
	return u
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
	s.loads.each(service, func(k Key, one *series) {
		if accept != nil && !accept(k) {
			return
		}
		one.each(start, end, func(at second, counts packed) { points[(at-start)/step].Add(counts.load()) })
	})
	return points
}

// Services returns the services that have load reports, in no particular order.
func (s *Store) Services() []catalog.ServiceName {
	s.loads.mu.RLock()
	defer s.loads.mu.RUnlock()
	return slices.Collect(maps.Keys(s.loads.byService))
}

// ReconnectWithin is how long clients may take to report again after they have lost their replica.
// gRPC waits up to 144 seconds before it reconnects, and as long again before it opens a new stream.
const ReconnectWithin = 5 * time.Minute

// Interrupt records that reports were lost at a time, because another replica of the region stopped
// answering or restarted, or because this one was paused.
func (s *Store) Interrupt(at time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.interrupted = wait.Latest(s.interrupted, at)
}

// Restarted reports whether the store lacks reports from before its start, given when the region was founded.
func (s *Store) Restarted(founded time.Time) bool { return founded.Before(s.epoch) }

// Began returns the time before which the store has no reports.
func (s *Store) Began() time.Time { return s.epoch }

// Recovering reports whether clients may be missing from the reports through a fault of the replicas.
// The absence of reports then says nothing about a service. founded is when the region was founded.
func (s *Store) Recovering(founded, now time.Time) bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return now.Sub(s.interrupted) < ReconnectWithin || s.Restarted(founded) && now.Sub(s.epoch) < ReconnectWithin
}
