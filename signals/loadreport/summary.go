package loadreport

import (
	"cmp"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/catalog"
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

// expired reports whether the summary is too old to use. An idle region answers less often.
func (s *Summary) expired() bool {
	if len(s.Rows) == 0 {
		return time.Since(s.Time) > summaryLifetime+holdFor
	}
	return time.Since(s.Time) > summaryLifetime
}

// callerSums adds up the callers of one summary row. Each caller has exactly one series there.
type callerSums struct {
	total                          Counts
	callers, recent, timed         int
	errorRate, recentRate, seconds float64
}

func (sums *callerSums) add(all, recent Counts) {
	sums.total.Add(all)
	sums.callers++
	sums.errorRate += all.ErrorRate()
	if recent.Requests > 0 {
		sums.recent++
		sums.recentRate += recent.ErrorRate()
	}
	if all.Timed > 0 {
		sums.timed++
		sums.seconds += all.Seconds / float64(all.Timed)
	}
}

func (sums *callerSums) row(k Key) SummaryRow {
	latency := time.Duration(sums.seconds / float64(max(1, sums.timed)) * float64(time.Second))
	return SummaryRow{k, Weighted{sums.total, sums.callers, sums.errorRate / float64(sums.callers), latency}, sums.recentRate / float64(max(1, sums.recent))}
}

// Summarize returns the summary of this region's reports. It runs several times a second, so it
// does not copy the series as [Store.Read] does.
func (s *Store) Summarize(region string) *Summary {
	now := time.Now()
	current := s.second(now)
	recentFrom := s.roundUp(now.Add(-RecentWindow))
	from := current - seconds(SummaryWindow)
	groups := map[Key]*callerSums{}
	s.loads.each(catalog.ServiceName{}, func(k Key, one *series) {
		if one.last() < from {
			return
		}
		k.Caller = ""
		sums := groups[k]
		if sums == nil {
			sums = &callerSums{}
			groups[k] = sums
		}
		// The period is of whole seconds, so that it has the same number of reports of each client.
		// It includes the current second once that is as full as the oldest one.
		all := one.sum(from, current)
		if newer := one.sum(from+1, math.MaxInt32); newer.Requests >= all.Requests {
			all = newer
		}
		sums.add(all, one.sum(recentFrom, math.MaxInt32))
	})
	out := &Summary{Region: region, Time: now, Window: min(SummaryWindow, now.Sub(s.epoch)), Rows: make([]SummaryRow, 0, len(groups))}
	for k, sums := range groups {
		out.Rows = append(out.Rows, sums.row(k))
	}
	if len(out.Rows) > MaxSummaryRows {
		slices.SortFunc(out.Rows, func(a, b SummaryRow) int { return cmp.Or(cmp.Compare(b.Callers, a.Callers), a.Key.Compare(b.Key)) })
		out.Rows = out.Rows[:MaxSummaryRows]
	}
	slices.SortFunc(out.Rows, func(a, b SummaryRow) int { return a.Key.Compare(b.Key) }) // sorted rows compress better
	return out
}

// SetSummary stores the latest summary of another region.
func (s *Store) SetSummary(summary *Summary) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for region, old := range s.summaries {
		if old.expired() {
			delete(s.summaries, region)
		}
	}
	s.summaries[summary.Region] = summary
}

// WantFreshSummaries says whether this replica needs the summaries of other regions twice a second, instead of every two seconds.
func (s *Store) WantFreshSummaries(wanted bool) { s.wantsFresh.Store(wanted) }

// dropEmptySummary forgets that a region was idle, because it no longer answers.
func (s *Store) dropEmptySummary(region string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if old := s.summaries[region]; old != nil && len(old.Rows) == 0 {
		delete(s.summaries, region)
	}
}

// Summaries returns the current summaries of the other regions, in the order of their names. A
// region that is unreachable has none.
func (s *Store) Summaries() (out []*Summary) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	for _, summary := range s.summaries {
		if !summary.expired() {
			out = append(out, summary)
		}
	}
	slices.SortFunc(out, func(a, b *Summary) int { return strings.Compare(a.Region, b.Region) })
	return out
}
