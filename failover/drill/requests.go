package drill

import (
	"fmt"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/failover/reportpage"
)

const (
	// requestGrace extends the drill's objective, the time in which traffic must leave its scope. xDS clients report a
	// request up to a second after it ends, and its sample bucket may begin almost another second later.
	requestGrace = 2 * time.Second
	// lateRequestPercent is the share of the requests after the objective that may still be served
	// by the scope. A request is reported when it ends, so a long one may have begun in time.
	lateRequestPercent = 1
)

// tallyRequests counts the requests of the sample bucket between from and to. They are "timed" if the whole bucket lies in the
// period in which the scope should get no traffic, and also "late" if they still went to the scope.
func (t *Tally) tallyRequests(counts catalog.RequestCounts, from, to time.Time, drill times) {
	t.Requests = t.Requests.Plus(counts)
	if !drill.deadline.IsZero() && !from.Before(drill.deadline.Add(requestGrace)) && !to.After(drill.restored) {
		t.TimedRequests += counts.Total
		t.LateRequests += counts.Scope
	}
}

// tooManyLateRequests reports whether xDS clients missed the objective.
func (t *Tally) tooManyLateRequests() bool {
	return t.LateRequests*100 > t.TimedRequests*lateRequestPercent
}

func (r *Report) describeRequests() string {
	t := r.Totals
	text := fmt.Sprintf("%d from xDS clients, %d errors", t.Requests.Total, t.Requests.Errors)
	if r.Kind == catalog.DrillFault {
		return text + "; clients do not report the requests that the fault aborted"
	}
	return fmt.Sprintf("%s, %d went to %s, %d of them late", text, t.Requests.Scope, r.Scope, t.LateRequests)
}

func (r *Report) requestTile() reportpage.Tile {
	t := r.Totals
	return reportpage.Tile{Value: formatNumber(float64(t.Requests.Total)), Label: "xDS requests",
		Note: formatNumber(float64(t.Requests.Errors)) + " errors, " + formatNumber(float64(t.LateRequests)) + " late"}
}

// requestsChart draws the requests of each region's xDS clients.
func (r *Report) requestsChart(a axis, classes map[string]string) *chart {
	c := newChart("requests", "Requests of xDS clients", "Requests per second, by the region of the clients", plotHeight, a)
	rate := func(of func(catalog.RequestCounts) uint64) func(*catalog.SampleBucket, time.Duration) float64 {
		return func(b *catalog.SampleBucket, step time.Duration) float64 {
			return float64(of(b.Requests)) / step.Seconds()
		}
	}
	return r.drawSeries(c, a, classes, formatNumber,
		series{name: " all", of: rate(func(c catalog.RequestCounts) uint64 { return c.Total })},
		series{class: " dashed", name: " to the scope", of: rate(func(c catalog.RequestCounts) uint64 { return c.Scope })})
}
