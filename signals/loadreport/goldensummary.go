package loadreport

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/loadpb"
	"github.com/federator/federator/signals"
)

const (
	// goldenSummaryReuse is how long one summary of golden signals answers all readers. No decision rests on it.
	goldenSummaryReuse = 2 * time.Second
	// maxGoldenSummaryBytes limits the counts in a summary. [MaxSummaryRows] applies too.
	maxGoldenSummaryBytes = 1 << 20
)

// goldenSummary has the golden signals of a region's last [SummaryWindow], without callers.
type goldenSummary struct {
	region  string
	version uint64
	// at is when the region last confirmed this version.
	at         time.Time
	window     time.Duration
	rows       []entry[signals.Key, packed]
	dropped    uint64
	saturation []entry[Key, packed]
}

// summarizeGolden returns the summary of this region.
func (s *Store) summarizeGolden(service catalog.ServiceName, window time.Duration) *loadpb.GoldenSummary {
	from, to, begin, end := s.period(s.settled(service, window))
	out := &loadpb.GoldenSummary{Version: s.golden.run + uint64(to), Window: durationpb.New(end.Sub(begin))}
	out.Saturation = s.summarizeSaturation(service, from, to)
	out.Rows, out.Dropped = summaryRows(s.golden.table, service, from, to, MaxSummaryRows, maxGoldenSummaryBytes)
	out.Dropped += s.lost.sum(from, to)
	out.RouteRows, _ = summaryRows(s.golden.routes, service, from, to, maxRouteSummaryRows, maxRouteSummaryBytes)
	return out
}

// summaryRows sums a table without its callers. At a limit it keeps the rows with the most callers, and counts the others as dropped.
func summaryRows(t *table[goldenKey], service catalog.ServiceName, from, to second, maxRows, maxBytes int) ([]*loadpb.GoldenRow, uint64) {
	type sum struct {
		signals.Row
		callers int
	}
	sums := map[signals.Key]*sum{}
	t.each(service, func(k goldenKey, one *series) {
		if one.last() < from {
			return
		}
		k.Caller = ""
		all := sums[k.Key]
		if all == nil {
			all = &sum{Row: signals.Row{Key: k.Key}}
			sums[k.Key] = all
		}
		one.sumInto(&all.Counts, one.steadyStart(from, to), to)
		all.callers++
	})
	mostCallers := func(a, b *sum) int {
		if a.callers != b.callers {
			return cmp.Compare(b.callers, a.callers)
		}
		return cmp.Or(cmp.Compare(volume(&b.Counts), volume(&a.Counts)), a.Service.Compare(b.Service))
	}
	var rows []*loadpb.GoldenRow
	var dropped uint64
	bytes := 0
	for _, all := range slices.SortedFunc(maps.Values(sums), mostCallers) {
		switch {
		case all.IsZero():
		case len(rows) >= maxRows || bytes+signals.MaxPackedBytes > maxBytes:
			dropped += volume(&all.Counts)
		default:
			row := encodeGoldenRow(goldenKey{all.Key}, all.AppendPacked(nil))
			rows = append(rows, row)
			bytes += len(row.GetCounts())
		}
	}
	return rows, dropped
}

// goldenSummarySince answers another region that has a version of the summary.
func (s *Store) goldenSummarySince(version uint64) *loadpb.GoldenSummary {
	own := s.golden.own.get(goldenSummaryReuse, func() *loadpb.GoldenSummary { return s.summarizeGolden(allServices, SummaryWindow) })
	out := &loadpb.GoldenSummary{Version: own.GetVersion(), Idle: s.golden.idle()}
	if version != own.GetVersion() {
		out.Window, out.Rows, out.Dropped = own.GetWindow(), own.GetRows(), own.GetDropped()
		out.Saturation = own.GetSaturation()
		out.RouteRows = own.GetRouteRows()
	}
	return out
}

// idle reports whether every summary is empty until further signals arrive.
func (g *goldenStore) idle() bool {
	g.mu.RLock()
	defer g.mu.RUnlock()
	return time.Since(g.arrivedAt) > 2*SummaryWindow
}

// versionOf returns the version of another region's summary, or 0.
func (g *goldenStore) versionOf(region string) uint64 {
	g.summariesMu.Lock()
	defer g.summariesMu.Unlock()
	return g.summaries[region].version
}

// setSummary stores the answer of another region.
func (g *goldenStore) setSummary(region string, encoded *loadpb.GoldenSummary) {
	fresh := decodeGoldenSummary(encoded, region)
	g.summariesMu.Lock()
	defer g.summariesMu.Unlock()
	if encoded.GetWindow() == nil { // unchanged
		fresh = g.summaries[region]
	}
	fresh.at = time.Now()
	g.summaries[region] = fresh
	maps.DeleteFunc(g.summaries, func(_ string, s goldenSummary) bool { return time.Since(s.at) > Retention })
}

// otherRegions returns the current summaries of the other regions, in the order of their names.
func (g *goldenStore) otherRegions() (out []goldenSummary) {
	g.summariesMu.Lock()
	defer g.summariesMu.Unlock()
	for _, s := range g.summaries {
		if time.Since(s.at) <= summaryLifetime {
			out = append(out, s)
		}
	}
	slices.SortFunc(out, func(a, b goldenSummary) int { return strings.Compare(a.region, b.region) })
	return out
}
