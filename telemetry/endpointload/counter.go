package endpointload

import (
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/telemetry/endpointload/outlier"
	"github.com/federator/federator/xds/ir"
)

const (
	// Window is the period of the counts. It is that of the findings about failing requests.
	Window = 20 * time.Second
	// WatchFor is how long a service stays watched after its last error, or the last request for its counts.
	WatchFor = time.Minute
	// step is the period of one bucket.
	step = 2 * time.Second
	// maxWatched limits the services that a replica watches. Their endpoints are limited by the catalog.
	maxWatched = 500
)

// Counts are those of one endpoint. Each retry counts.
type Counts struct {
	// Sent are the requests that were begun, and Successes and Errors those that have had an outcome.
	Sent, Successes, Errors uint64
}

// Sample is one entry of a load report.
type Sample struct {
	// Cluster is the federation's cluster of the endpoint, and At is the address to which Envoy connects.
	Cluster     string
	ServicePort uint16
	At          netip.AddrPort
	Counts
}

// Counter has the counts of one replica's Envoys. It is safe for concurrent use.
type Counter struct {
	view *ir.View

	mu      sync.Mutex
	watched map[catalog.ServiceName]*watch
}

type watch struct {
	since, until time.Time
	// failed is when a report last had an error.
	failed time.Time
	// A Service of the replica's cluster and a federated service can have the same name.
	local, federated *Index
	buckets          []bucket // the oldest first
}

type bucket struct {
	start  time.Time
	counts map[outlier.Endpoint]Counts
}

// NewCounter returns a counter that watches nothing.
func NewCounter(v *ir.View) *Counter {
	return &Counter{view: v, watched: map[catalog.ServiceName]*watch{}}
}

// Add takes what a report says about a service, and reports whether the service is watched. It ignores the addresses that the
// service does not have, so a client cannot invent endpoints.
func (c *Counter) Add(s *ir.Service, failed bool, samples []Sample, now time.Time) (watched bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	w := c.watched[s.Name]
	if failed {
		w = c.watch(s.Name, now)
	}
	if w == nil || now.After(w.until) {
		delete(c.watched, s.Name)
		return false
	}
	if failed {
		w.failed = now
	}
	w.dropOld(now)
	if len(w.buckets) == 0 || now.Sub(w.buckets[len(w.buckets)-1].start) >= step {
		w.buckets = append(w.buckets, bucket{now, map[outlier.Endpoint]Counts{}})
	}
	c.refresh(w, s.Name)
	index := w.federated
	if s.IsLocal() {
		index = w.local
	}
	for _, sample := range samples {
		if e, found := index.Find(sample.Cluster, sample.ServicePort, sample.At); found {
			counts := w.buckets[len(w.buckets)-1].counts
			counts[e] = counts[e].plus(sample.Counts)
		}
	}
	return true
}

func (c Counts) plus(o Counts) Counts {
	return Counts{c.Sent + o.Sent, c.Successes + o.Successes, c.Errors + o.Errors}
}

// watch begins or extends a watch. It returns nil if there are too many.
func (c *Counter) watch(name catalog.ServiceName, now time.Time) *watch {
	w := c.watched[name]
	if w == nil || now.After(w.until) {
		if c.sweep(now); len(c.watched) >= maxWatched {
			return nil
		}
		w = &watch{since: now}
		c.watched[name] = w
	}
	w.until = now.Add(WatchFor)
	return w
}

func (c *Counter) sweep(now time.Time) {
	maps.DeleteFunc(c.watched, func(_ catalog.ServiceName, w *watch) bool { return now.After(w.until) })
}

func (c *Counter) refresh(w *watch, name catalog.ServiceName) {
	w.local = w.local.Of(c.view.Local.Service(name, ""))
	w.federated = w.federated.Of(c.view.Service(name))
}

func (w *watch) dropOld(now time.Time) {
	w.buckets = slices.DeleteFunc(w.buckets, func(b bucket) bool { return now.Sub(b.start) > Window })
}

// Read returns the counts of a service, and watches it from now on. covered is less than the [Window] if the watch has begun
// since. ok is false if too many other services are watched.
func (c *Counter) Read(name catalog.ServiceName, now time.Time) (rows []outlier.Row, covered time.Duration, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.view.Service(name) == nil && c.view.Local.Service(name, "") == nil {
		return nil, Window, true
	}
	w := c.watch(name, now)
	if w == nil {
		return nil, Window, false
	}
	c.refresh(w, name)
	w.dropOld(now)
	sums := map[outlier.Endpoint]Counts{}
	for _, b := range w.buckets {
		for e, counts := range b.counts {
			sums[e] = sums[e].plus(counts)
		}
	}
	for e, sum := range sums {
		// A connection that fails is an error without a request that was sent.
		answered := sum.Successes + sum.Errors
		row := outlier.Row{Service: name, Endpoint: e, Requests: max(sum.Sent, answered), Errors: sum.Errors}
		row.Unanswered = row.Requests - answered
		row.Available = w.local.available[e] || w.federated.available[e]
		rows = append(rows, row)
	}
	return rows, min(Window, now.Sub(w.since)), true
}

// failing returns the services for which a report within the [Window] had an error.
func (c *Counter) failing(now time.Time) (names []catalog.ServiceName) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.sweep(now)
	for name, w := range c.watched {
		if now.Sub(w.failed) <= Window {
			names = append(names, name)
		}
	}
	return names
}
