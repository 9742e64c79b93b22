package loadreport

import (
	"maps"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/signals"
)

// goldenInterval is how often an Envoy sends golden signals. Only its multiples give steady rates.
const goldenInterval = 5 * time.Second

// selection says which traffic a reader wants.
type selection struct {
	// service is zero for all services. It only saves work, so accept must test it too.
	service catalog.ServiceName
	accept  func(Key) bool
	// plaintext selects only what an Envoy has sent without encryption.
	plaintext bool
	// loadOnly selects all load reports, and no golden signals. Only load reports know the zone of an endpoint.
	loadOnly bool
	// routes selects the figures of routes, in place of everything else.
	routes bool
	// newest includes the seconds whose reports are still arriving. No known caller is then missing, but rates are less steady.
	newest bool
	// others is what the other regions contribute. If it is nil, that is their summaries.
	others *otherRegions
	// saturation selects that too. byEndpoint is true if traffic is told apart by its endpoints, which
	// retries, ejections and circuit breakers do not have.
	saturation, byEndpoint bool
}

func (s selection) acceptsGolden(k *signals.Key) bool {
	return !s.loadOnly && s.routes == (k.Route != "") && (!s.plaintext || k.Encryption == signals.Plaintext) && s.accept(loadKeyOf(*k))
}

// query returns the query for the selected traffic within a window.
func (s selection) query(store *Store, window time.Duration) Query {
	q := store.settled(s.service, window)
	if s.newest {
		q.Until = time.Time{}
	}
	return q
}

// counted returns the part of load reports that no selected golden signal has too.
func (s selection) counted(c Counts) Counts {
	if s.loadOnly {
		return c
	}
	return c.uncovered()
}

// groupRates returns the selected traffic of all regions by a property of its keys. No group is empty.
func groupRates[G comparable](s *Store, selected selection, window time.Duration, groupOf func(Key) G) map[G]*Rates {
	groups := map[G]*Rates{}
	s.collect(selected, window, func(k Key) *Rates {
		g := groupOf(k)
		r := groups[g]
		if r == nil {
			r = &Rates{}
			groups[g] = r
		}
		return r
	})
	maps.DeleteFunc(groups, func(_ G, r *Rates) bool { return r.isZero() })
	return groups
}

// collect adds the selected traffic of all regions to the rates that into returns for its key. This
// region contributes the window.
func (s *Store) collect(selected selection, window time.Duration, into func(Key) *Rates) {
	if selected.others == nil {
		selected.others = s.summarized()
	}
	if selected.saturation {
		s.collectSaturation(selected, window, into)
	}
	into = selected.notingClients(into)
	s.collectLoad(selected, window, into)
	from, to, begin, end := s.period(selected.query(s, goldenWindow(window)))
	var counts signals.Counts
	s.golden.tableFor(selected).each(selected.service, func(k goldenKey, one *series) {
		if one.last() < from || !selected.acceptsGolden(&k.Key) {
			return
		}
		counts.Reset()
		one.sumInto(&counts, one.steadyStart(from, to), to)
		if !counts.IsZero() {
			into(loadKeyOf(k.Key)).addGolden(&k.Key, &counts, end.Sub(begin))
		}
	})
	for _, summary := range selected.others.golden {
		summary.collect(selected, into)
	}
}

func (s *Store) collectLoad(selected selection, window time.Duration, into func(Key) *Rates) {
	if selected.plaintext || selected.routes {
		return
	}
	add := func(k Key, c Counts, period time.Duration) {
		if c = selected.counted(c); (c.Requests > 0 || c.Timed > 0) && selected.accept(k) {
			into(k).addLoad(k.Kind, c, period)
		}
	}
	from, to, begin, end := s.period(selected.query(s, window))
	s.loads.each(selected.service, func(k Key, one *series) { add(k, one.sum(from, to), end.Sub(begin)) })
	for _, summary := range selected.others.loads {
		for _, row := range summary.Rows {
			add(row.Key, row.Total, summary.Window)
		}
	}
}

func (s *goldenSummary) collect(selected selection, into func(Key) *Rates) {
	var counts signals.Counts
	for i := range s.rows {
		r := &s.rows[i]
		if selected.acceptsGolden(&r.key) {
			counts.Reset()
			r.counts.addTo(&counts)
			into(loadKeyOf(r.key)).addGolden(&r.key, &counts, s.window)
		}
	}
}

// goldenHistory returns the rates of this region's golden signals for each of the points.
func (s *Store) goldenHistory(selected selection, points []Point) []Rates {
	rates := make([]Rates, len(points))
	if len(points) == 0 {
		return rates
	}
	step, from := seconds(HistoryStep), s.second(points[0].Time)
	// Only the protocol, the encryption and the cause of a key affect rates, so the series are added up by those first.
	sums := map[signals.Key][]signals.Counts{}
	s.golden.tableFor(selected).each(selected.service, func(k goldenKey, one *series) {
		if !selected.acceptsGolden(&k.Key) {
			return
		}
		class := signals.Key{Protocol: k.Protocol, Encryption: k.Encryption, Cause: k.Cause}
		if sums[class] == nil {
			sums[class] = make([]signals.Counts, len(points))
		}
		steps := sums[class]
		one.each(from, from+second(len(points))*step, func(start second, counts packed) { counts.addTo(&steps[(start-from)/step]) })
	})
	for class, steps := range sums {
		for i := range steps {
			if !steps[i].IsZero() {
				rates[i].addGolden(&class, &steps[i], HistoryStep)
			}
		}
	}
	return rates
}

// Destination is a service that clients call. Those of different kinds may share a name.
type Destination struct {
	Kind    signals.Kind
	Service catalog.ServiceName
}

const (
	// TotalsWindow is the period of this region's part in [Store.Totals] and [Store.Plaintext]. Other
	// regions contribute the rates of their last [SummaryWindow].
	TotalsWindow = time.Minute
	totalsReuse  = 2 * time.Second
)

// Totals returns the traffic to each service that had any, from the clients of all regions. Mirrored
// requests are left out. The result is computed at most every two seconds and is shared, so it must not be changed.
func (s *Store) Totals() map[Destination]*Rates {
	return s.totals.get(totalsReuse, func() map[Destination]*Rates {
		selected := selection{accept: func(k Key) bool { return k.Kind != Mirror }}
		return groupRates(s, selected, TotalsWindow, func(k Key) Destination { return Destination{k.Kind.destination(), k.Service} })
	})
}

// Edge is the traffic of one caller to one service. The callers of other regions are empty.
type Edge struct {
	Destination
	Caller, ClientRegion string
}

// Plaintext returns the traffic that the Envoys of all regions have sent without encryption.
func (s *Store) Plaintext() map[Edge]*Rates {
	selected := selection{accept: func(Key) bool { return true }, plaintext: true}
	return groupRates(s, selected, TotalsWindow, func(k Key) Edge {
		return Edge{Destination{k.Kind.destination(), k.Service}, k.Caller, k.ClientRegion}
	})
}
