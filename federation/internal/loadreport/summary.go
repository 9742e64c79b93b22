package loadreport

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/federation/catalog"
)

const (
	// SummaryWindow is the period of a summary, and RecentWindow that of [SummaryRow.Recent].
	SummaryWindow = 10 * time.Second
	RecentWindow  = 2 * time.Second
	// MaxSummaryRows limits a summary. The rows with the most callers are kept.
	MaxSummaryRows = 4_000
	// summaryLifetime is how long the summary of an unreachable region is used.
	summaryLifetime = 10 * time.Second
)

// Summary is what one region tells the others about its clients' requests. It is never changed.
type Summary struct {
	// Region received the reports.
	Region string
	// Time is when this replica asked for the summary. The counts are at least that recent.
	Time time.Time
	// Window is the period that the rows cover. It is about [SummaryWindow].
	Window time.Duration
	Rows   []SummaryRow
}

// SummaryRow combines all callers of a key with [EqualWeight]. Its Caller is empty.
type SummaryRow struct {
	Key
	Weighted
	// Recent is the error rate of the last [RecentWindow], which shows a change sooner.
	Recent float64
}

// PerSecond converts a count of the summary to a rate.
func (s *Summary) PerSecond(count uint64) float64 { return float64(count) / max(1, s.Window.Seconds()) }

// Summarize returns the summary of this region's reports.
func (s *Store) Summarize(region string) *Summary {
	withoutCaller := func(k Key) Key { k.Caller = ""; return k }
	usage := s.read(Last(catalog.ServiceName{}, SummaryWindow))
	recent := GroupBy(s.read(Last(catalog.ServiceName{}, RecentWindow)).Rows, withoutCaller)
	out := &Summary{Region: region, Time: usage.To, Window: usage.To.Sub(usage.From)}
	for k, rows := range GroupBy(usage.Rows, withoutCaller) {
		out.Rows = append(out.Rows, SummaryRow{k, EqualWeight(rows, 1), EqualWeight(recent[k], 1).ErrorRate})
	}
	if len(out.Rows) > MaxSummaryRows {
		slices.SortFunc(out.Rows, func(a, b SummaryRow) int { return cmp.Or(cmp.Compare(b.Callers, a.Callers), a.Key.Compare(b.Key)) })
		out.Rows = out.Rows[:MaxSummaryRows]
	}
	return out
}

// SetSummary stores the latest summary of another region.
func (s *Store) SetSummary(summary *Summary) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for region, old := range s.summaries {
		if time.Since(old.Time) > summaryLifetime {
			delete(s.summaries, region)
		}
	}
	s.summaries[summary.Region] = summary
}

// Summaries returns the current summaries of the other regions, in the order of their names. A
// region that is unreachable, or runs a release without load reports, has none.
func (s *Store) Summaries() (out []*Summary) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	for _, summary := range s.summaries {
		if time.Since(summary.Time) <= summaryLifetime {
			out = append(out, summary)
		}
	}
	slices.SortFunc(out, func(a, b *Summary) int { return strings.Compare(a.Region, b.Region) })
	return out
}
