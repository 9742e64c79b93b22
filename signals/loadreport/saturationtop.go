package loadreport

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/federator/federator/internal/api/loadpb"
	"github.com/federator/federator/signals"
)

const maxSaturatedRows = 5

// selectSaturation adds the saturation to a selection, unless the request asks for what only finished requests have.
func (x *Service) selectSaturation(selected *selection, r *loadpb.TopRequest) {
	by := func(fields ...string) bool {
		return slices.ContainsFunc(r.GetBy(), func(field string) bool { return slices.Contains(fields, field) })
	}
	f := r.GetFilter()
	selected.saturation = !by("cause", "rule", "route") && f.GetRoute() == ""
	selected.byEndpoint = len(r.GetBy()) == 0 || by("version", "region", "zone", "cluster") ||
		f.GetVersion()+f.GetRegion()+f.GetZone()+f.GetCluster() != ""
}

// notingClients returns a function like into, which also records which kinds of clients there are.
func (s selection) notingClients(into func(Key) *Rates) func(Key) *Rates {
	if !s.saturation {
		return into
	}
	return func(k Key) *Rates {
		r := into(k)
		r.saturation.noteClient(k, s)
		return r
	}
}

// collectSaturation is the part of [Store.collect] for saturation.
func (s *Store) collectSaturation(selected selection, window time.Duration, into func(Key) *Rates) {
	into = selected.notingClients(into)
	from, to, begin, end := s.period(s.settled(selected.service, goldenWindow(window)))
	s.eachSaturation(selected.service, from, to, func(k Key, one signals.Saturation) {
		if selected.accept(k) {
			into(k).saturation.count(one, end.Sub(begin))
		}
	})
	for _, summary := range selected.others.golden {
		for _, row := range summary.saturation {
			if selected.accept(row.key) {
				into(row.key).saturation.count(row.counts.saturation(), summary.window)
			}
		}
	}
}

// saturated returns the selected services whose saturation needs attention, the worst first.
func (s *Store) saturated(selected selection, window time.Duration) []*loadpb.TopRow {
	groupOf, _ := groupingOf([]string{"service"})
	services := map[group]*Rates{}
	s.collectSaturation(selected, window, func(k Key) *Rates {
		g := groupOf(k)
		if services[g] == nil {
			services[g] = &Rates{}
		}
		return services[g]
	})
	maps.DeleteFunc(services, func(_ group, r *Rates) bool {
		sum := &r.saturation.sum
		return sum.MostHanging+sum.Overflows+sum.Saturated+sum.Ejected == 0
	})
	rows, _ := topRows(services, maxSaturatedRows, fullestFirst)
	return rows
}

// isWorthARow reports whether Top shows some rates although nobody has asked for the saturation.
func (r *Rates) isWorthARow() bool {
	return r.hasTraffic() || r.saturation.longestWait() >= noticeableWait
}

func fullestFirst(a, b *Rates) int {
	return cmp.Or(worstFirst(&a.saturation.sum, &b.saturation.sum), busiestFirst(a, b))
}
