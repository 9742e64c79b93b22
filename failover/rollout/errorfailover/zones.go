package errorfailover

import (
	"slices"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/signals/loadreport"
)

func regionOf(at catalog.Locality) catalog.Locality { return catalog.Locality{Region: at.Region} }

// suspectedSince returns when the suspicion of a failing locality begins, which is usually now.
//
// Clients prefer their own zone, so the other zones of a failing region may get their first
// requests only when the breaker of that zone opens. If those requests fail from the start, they
// show the fault that was just confirmed, and need no second confirmation.
func (e *evidence) suspectedSince(at catalog.Locality, others []catalog.Breaker) time.Time {
	for _, b := range others {
		if b.Region != at.Region || b.State != catalog.BreakerOpen || b.Since.Before(e.windowStart()) {
			continue
		}
		// A query's start is rounded up to a second.
		moved := e.since(b.Since.Add(-time.Second)).Where(func(k loadreport.Key) bool { return covers(at, k.Locality) })
		if e.failing(moved) {
			return b.Since.Add(-confirmAfter)
		}
	}
	return e.Now
}

// regionsToProbe returns the regions in which all of several zones fail, while nothing is known
// about any other region. Their zones look alike, and the trial of one zone reaches only the
// others, so the region needs a breaker as a whole.
func (e *evidence) regionsToProbe(withErrors map[catalog.Locality]bool) (regions []catalog.Locality) {
	zonesOf := map[catalog.Locality][]catalog.Locality{}
	for at := range e.Serving {
		zonesOf[regionOf(at)] = append(zonesOf[regionOf(at)], at)
	}
	works := func(at catalog.Locality) bool { return !withErrors[at] || !e.failing(e.latest(at, e.windowStart())) }
	for region, zones := range zonesOf {
		if len(zones) < 2 || slices.ContainsFunc(zones, works) {
			continue
		}
		if _, known := e.best(region, e.latest(region, e.windowStart()), e.own(e.windowStart()), e.summarized(time.Time{})); !known {
			regions = append(regions, region)
		}
	}
	return regions
}
