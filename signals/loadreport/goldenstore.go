package loadreport

import (
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/api/loadpb"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/signals"
)

// The limits of golden signals. [MaxSeriesPerCaller] applies too.
const (
	MaxGoldenSeries = 30_000
	// MaxGoldenBytes limits the counts of all series. Beyond it, the identities that use the most lose their oldest counts.
	MaxGoldenBytes = 96 << 20
	// Greater values in one row of a report cannot be true.
	maxReportedCount = 100_000_000
	maxReportedBytes = 1 << 42
)

// allServices is the name that selects every service.
var allServices catalog.ServiceName

// goldenKey identifies a series.
type goldenKey struct{ signals.Key }

// droppedByEnvoy is the key under which [signals.Report.Dropped] reaches the stores of the region, as connections.
var droppedByEnvoy goldenKey

func (k goldenKey) owner() string                { return k.Caller }
func (k goldenKey) service() catalog.ServiceName { return k.Service }

// goldenStore is the table of golden signals, with the summaries of other regions. Its own lock keeps its longer reads
// from delaying the decisions that rest on load reports.
type goldenStore struct {
	*table[goldenKey]
	routes *table[goldenKey]
	run    uint64
	own    cached[*loadpb.GoldenSummary]

	// The table's lock guards these. unreported counts the requests and connections that found no room in their Envoy.
	arrivedAt  time.Time
	unreported uint64

	summariesMu sync.Mutex
	summaries   map[string]goldenSummary
}

func newGoldenStore(lost *losses) *goldenStore {
	return &goldenStore{
		table:     newTable[goldenKey](MaxGoldenSeries, MaxGoldenBytes, &goldenFormat{}, lost),
		routes:    newTable[goldenKey](maxRouteSeries, maxRouteBytes, &goldenFormat{}, newLosses()),
		run:       rand.Uint64(),
		summaries: map[string]goldenSummary{},
	}
}

// prepare returns the valid rows of a report, and appends the same to some entries. It reuses the report's rows.
func prepare(report signals.Report, entries []entry[goldenKey, packed]) ([]signals.Row, []entry[goldenKey, packed]) {
	rows := report.Rows[:0]
	buffer := make(packed, 0, 256)
	for _, r := range report.Rows {
		r.Caller = report.Caller
		r.ClientRegion = report.ClientRegion
		key := goldenKey{r.Key}
		if !key.valid() || !plausible(&r.Counts) {
			continue
		}
		r.Errors, r.GRPCErrors = min(r.Errors, r.Requests()), min(r.GRPCErrors, r.Requests())
		r.Connections = max(r.Connections, r.Failures)
		rows = append(rows, r)
		if buffer = r.AppendPacked(buffer[:0]); len(buffer) > 0 {
			entries = append(entries, entry[goldenKey, packed]{key, slices.Clone(buffer)})
		}
	}
	if report.Dropped > 0 {
		dropped := signals.Counts{Connections: min(report.Dropped, maxReportedCount)}
		entries = append(entries, entry[goldenKey, packed]{droppedByEnvoy, dropped.AppendPacked(nil)})
	}
	return rows, entries
}

func plausible(c *signals.Counts) bool {
	most := max(c.Status2xx, c.Status3xx, c.Status4xx, c.Status5xx, c.NoResponse, c.Connections, c.Failures, c.OpenSeconds)
	for b := range c.Latency.Buckets() {
		most = max(most, b.Count)
	}
	return most <= maxReportedCount && max(c.BytesSent, c.BytesReceived) <= maxReportedBytes
}

func (s *Store) admitGolden(at time.Time, entries []entry[goldenKey, packed]) {
	if len(entries) == 0 {
		return
	}
	g := s.golden
	now := time.Now()
	when := s.second(at)
	g.mu.Lock()
	defer g.mu.Unlock()
	g.sweep(s.second(now))
	g.arrivedAt = now
	s.arrivals.announce()
	for _, e := range entries {
		if e.key == droppedByEnvoy {
			g.unreported += g.lose(when, e.counts)
		} else if !isOfRoute(e) {
			g.add(e.key, when, e.counts)
		}
	}
	g.admitRoutes(s.second(now), when, entries)
}

// GoldenUsage is like [Usage].
type GoldenUsage struct {
	// Rows are in the order of their keys. They have all kinds of destinations and both protocols.
	Rows     []signals.Row
	From, To time.Time
	// Dropped is the number of the period's requests and connections, to any service, that were dropped at a limit.
	Dropped uint64
}

// ReadGolden returns the golden signals that the clients of the whole region have counted, with their
// callers. The rows belong to the caller.
func (s *Store) ReadGolden(q Query) GoldenUsage {
	from, to, begin, end := s.period(q)
	u := GoldenUsage{From: begin, To: end, Dropped: s.lost.sum(from, to)}
	s.golden.each(q.Service, func(k goldenKey, one *series) {
		row := signals.Row{Key: k.Key}
		one.sumInto(&row.Counts, from, to)
		if !row.IsZero() {
			u.Rows = append(u.Rows, row)
		}
	})
	slices.SortFunc(u.Rows, func(a, b signals.Row) int { return a.Key.Compare(b.Key) })
	return u
}

// UnknownEncryption returns a line if Envoys without golden signals have recently called a service, or any if it is zero.
func (s *Store) UnknownEncryption(service catalog.ServiceName) (gaps []string) {
	var names []string
	for to, rates := range s.Totals() {
		if rates.counts.withoutSignals > 0 && (service == allServices || service == to.Service) {
			names = append(names, to.Service.String())
		}
	}
	if len(names) == 0 {
		return nil
	}
	slices.Sort(names)
	return []string{"the plaintext calls to " + brief.List(slices.Compact(names), feature.MaxListed) + " are unknown, " +
		"because Envoys with a bootstrap that sends no golden signals do not report their encryption"}
}
