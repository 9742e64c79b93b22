package loadreport

import (
	"time"

	"github.com/federator/federator/internal/api/loadpb"
	"github.com/federator/federator/signals"
)

// The figures of routes count requests a second time, by the rule that matched. They have a table of their own, which gets
// only the room that the figures of services leave. So no number of rules can displace those.

// The limits of that table, and of its part of a summary.
const (
	maxRouteSeries       = 5_000
	maxRouteBytes        = 16 << 20
	maxRouteSummaryRows  = 1_000
	maxRouteSummaryBytes = 256 << 10
)

// droppedRoutes is like [droppedByEnvoy], for [signals.Report.DroppedRoutes].
var droppedRoutes = goldenKey{signals.Key{Route: "dropped"}}

// crowdedGateway is the number of a gateway's series here from which its Envoys may lack series for services too. They have
// four times as many, but also tell the classes of statuses apart.
const crowdedGateway = 500

// tableFor returns the table of services, or that of routes.
func (g *goldenStore) tableFor(selected selection) *table[goldenKey] {
	if selected.routes {
		return g.routes
	}
	return g.table
}

// prepareRoutes returns the entries for the routes of a report. It adds to the report's Dropped what may be missing from its services.
func (g *goldenStore) prepareRoutes(report *signals.Report) []entry[goldenKey, packed] {
	_, entries := prepare(signals.Report{Caller: report.Caller, ClientRegion: report.ClientRegion, Rows: report.Routes}, nil)
	if report.DroppedRoutes == 0 {
		return entries
	}
	g.mu.RLock()
	if len(g.byCaller[report.Caller]) >= crowdedGateway {
		report.Dropped += report.DroppedRoutes
	}
	g.mu.RUnlock()
	dropped := signals.Counts{Connections: min(report.DroppedRoutes, maxReportedCount)}
	return append(entries, entry[goldenKey, packed]{droppedRoutes, dropped.AppendPacked(nil)})
}

func isOfRoute(e entry[goldenKey, packed]) bool { return e.key.Route != "" }

// admitRoutes adds those entries that have a route. The caller holds the lock of the table of services.
func (g *goldenStore) admitRoutes(now, when second, entries []entry[goldenKey, packed]) {
	t := g.routes
	t.mu.Lock()
	defer t.mu.Unlock()
	t.sweep(now)
	t.shrinkTo(min(maxRouteSeries, g.limit-g.size), min(maxRouteBytes, g.maxBytes-g.pool.bytes))
	for _, e := range entries {
		switch {
		case e.key == droppedRoutes:
			t.lose(when, e.counts)
		case isOfRoute(e):
			t.add(e.key, when, e.counts)
		}
	}
}

// shrinkTo changes the limits of a table, and drops what exceeds them.
func (t *table[K]) shrinkTo(limit, maxBytes int) {
	t.limit = max(0, limit)
	t.maxBytes = max(0, maxBytes)
	for t.size > t.limit {
		t.evict()
	}
	if t.size > 0 && t.pool.bytes > t.maxBytes {
		t.trim()
	}
}

// droppedOfRoutes says what this region has dropped from the figures of routes within a window.
func (s *Store) droppedOfRoutes(region string, window time.Duration) []*loadpb.Dropped {
	from, to, begin, end := s.period(s.settled(allServices, window))
	if n := s.golden.routes.lost.sum(from, to); n > 0 {
		return []*loadpb.Dropped{{Region: region, PerSecond: float64(n) * perSecond(end.Sub(begin))}}
	}
	return nil
}
