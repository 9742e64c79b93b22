package loadreport

import (
	"cmp"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/api/loadpb"
	"github.com/federator/federator/internal/signals"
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

// goldenStore is the part of a [Store] that holds golden signals. It has its own lock, so that its
// longer reads do not delay the decisions that rest on load reports.
type goldenStore struct {
	lost     *losses
	run      uint64
	own      cached[*loadpb.GoldenSummary]
	maxBytes int

	mu sync.RWMutex
	table[goldenKey, *goldenSeries]
	pool      goldenPool
	arrivedAt time.Time
	// The requests and connections that found no room in their Envoy, that found none here, and that were dropped early.
	unreported, refused, forgotten uint64

	summariesMu sync.Mutex
	summaries   map[string]goldenSummary
}

func newGoldenStore(lost *losses) *goldenStore {
	g := &goldenStore{lost: lost, run: rand.Uint64(), maxBytes: MaxGoldenBytes, summaries: map[string]goldenSummary{}}
	newSeries := func() *goldenSeries { return &goldenSeries{pool: &g.pool} }
	g.table = newTable[goldenKey](MaxGoldenSeries, newSeries, func(one *goldenSeries) { g.forget(one, math.MaxInt32) })
	return g
}

// prepare returns the valid rows of a report, and the same as entries. It reuses the report's rows.
func prepare(report signals.Report) (rows []signals.Row, entries []entry[goldenKey, packed]) {
	rows = report.Rows[:0]
	entries = make([]entry[goldenKey, packed], 0, len(report.Rows))
	buffer := make(packed, 0, 256)
	for _, r := range report.Rows {
		r.Caller, r.ClientRegion = report.Caller, report.ClientRegion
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

// AddGolden counts golden signals that were reported at a time. It may change the report's rows.
// A replica calls [Exchange.ReceiveGolden], which also passes them on.
func (s *Store) AddGolden(at time.Time, report signals.Report) {
	_, entries := prepare(report)
	s.admitGolden(at, entries)
}

func (s *Store) admitGolden(at time.Time, entries []entry[goldenKey, packed]) {
	if len(entries) == 0 {
		return
	}
	g, now, when := s.golden, time.Now(), s.second(at)
	g.mu.Lock()
	defer g.mu.Unlock()
	g.sweep(s.second(now))
	g.arrivedAt = now
	s.arrivals.announce()
	for _, e := range entries {
		if e.key == droppedByEnvoy {
			g.unreported += g.lose(when, e.counts)
		} else if one, fits := g.seriesOf(e.key); fits {
			one.add(when, e.counts)
		} else {
			g.refused += g.lose(when, e.counts)
		}
		if g.pool.bytes > g.maxBytes {
			g.trim()
		}
	}
}

// lose notes counts that are dropped, and returns their volume.
func (g *goldenStore) lose(at second, counts packed) uint64 {
	g.pool.sum.Reset()
	counts.addTo(&g.pool.sum)
	n := volume(&g.pool.sum)
	g.lost.add(at, n)
	return n
}

// forget drops the counts of a series that are older than a time.
func (g *goldenStore) forget(one *goldenSeries, cutoff second) {
	one.each(0, cutoff, func(start second, counts packed) { g.forgotten += g.lose(start, counts) })
	one.dropBefore(cutoff)
}

// trim frees at least a sixteenth of the bytes. It finds the greatest allowance for an identity with
// which all fit, and takes the oldest counts from the identities that exceed it.
func (g *goldenStore) trim() {
	used := make(map[string]int, len(g.byCaller))
	for owner, all := range g.byCaller {
		for _, one := range all {
			used[owner] += one.bytes()
		}
	}
	owners := slices.SortedFunc(maps.Keys(used), func(a, b string) int { return cmp.Compare(used[a], used[b]) })
	left := g.maxBytes - g.maxBytes/16
	for i, owner := range owners {
		allowance := left / (len(owners) - i)
		if used[owner] > allowance {
			g.trimOwner(owner, used[owner]-allowance)
		}
		left -= min(used[owner], allowance)
	}
	g.findLargest()
}

func (g *goldenStore) trimOwner(owner string, excess int) {
	bytesAt := map[second]int{}
	for _, one := range g.byCaller[owner] {
		for _, b := range one.buckets {
			bytesAt[b.start] += int(b.size) + goldenBucketBytes
		}
	}
	var cutoff second
	for _, start := range slices.Sorted(maps.Keys(bytesAt)) {
		if excess <= 0 {
			break
		}
		excess, cutoff = excess-bytesAt[start], start+1
	}
	for k, one := range g.byCaller[owner] {
		g.forget(one, cutoff)
		if one.empty() {
			g.remove(k, one)
		}
	}
}

// each visits the series of a service, or all series if the name is zero.
func (g *goldenStore) each(service catalog.ServiceName, visit func(goldenKey, *goldenSeries)) {
	g.mu.RLock()
	defer g.mu.RUnlock()
	g.visit(service, visit)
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
	s.golden.each(q.Service, func(k goldenKey, one *goldenSeries) {
		row := signals.Row{Key: k.Key}
		one.sumInto(&row.Counts, from, to)
		if !row.IsZero() {
			u.Rows = append(u.Rows, row)
		}
	})
	slices.SortFunc(u.Rows, func(a, b signals.Row) int { return a.Key.Compare(b.Key) })
	return u
}
