package live

import (
	"cmp"
	"slices"

	"github.com/federator/federator/signals/health"
)

// measure returns the number by which a service is sorted. ok is false if the service has none.
type measure func(health.Level, health.Traffic) (value float64, ok bool)

// measures has one for each value of the request's field sort, whose default is "health".
var measures = map[string]measure{
	"health": func(l health.Level, _ health.Traffic) (float64, bool) { return float64(l), true },
	"name":   func(health.Level, health.Traffic) (float64, bool) { return 0, true },
	"requests": func(_ health.Level, t health.Traffic) (float64, bool) {
		return perSecond(t.Requests+t.Connections, t), t.Requests+t.Connections > 0
	},
	"errors": func(_ health.Level, t health.Traffic) (float64, bool) {
		return max(shareOf(t.Errors, t.Requests), shareOf(t.Failures, t.Connections)), t.Requests+t.Connections > 0
	},
	"p50": func(_ health.Level, t health.Traffic) (float64, bool) { return t.P50.Seconds(), t.P50 > 0 },
	"p95": func(_ health.Level, t health.Traffic) (float64, bool) { return t.P95.Seconds(), t.P95 > 0 },
	"p99": func(_ health.Level, t health.Traffic) (float64, bool) { return t.P99.Seconds(), t.P99 > 0 },
}

// sortEntries sorts services that are in order of their names. Equal ones stay in that order.
func sortEntries(entries []*entry, result *health.Result, order string, reverse bool) {
	if order == "name" && reverse {
		slices.Reverse(entries)
	}
	type ranked struct {
		*entry
		position, missing int
		rank              float64
	}
	m := measures[cmp.Or(order, "health")]
	all := make([]ranked, len(entries))
	for i, e := range entries {
		value, ok := m(result.Service(e.Name).Level, result.Examination.Traffic[health.Destination{Name: e.Name}])
		all[i] = ranked{entry: e, position: i, rank: -value}
		if reverse {
			all[i].rank = value
		}
		if !ok {
			all[i].missing = 1
		}
	}
	slices.SortFunc(all, func(a, b ranked) int {
		return cmp.Or(cmp.Compare(a.missing, b.missing), cmp.Compare(a.rank, b.rank), cmp.Compare(a.position, b.position))
	})
	for i := range all {
		entries[i] = all[i].entry
	}
}
