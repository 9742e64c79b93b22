package loadreport

import (
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/federator/federator/internal/scrape"
	"github.com/federator/federator/signals"
)

// saturationMetrics exports the sums of this replica's own clients as counters. The gauges are those of the whole
// region, because the reports of one Envoy go to several replicas. A counter appears when it is no longer zero, since
// for many clients it is unknown.
type saturationMetrics struct {
	open, waiting, queued, connections, retries, overflows *prometheus.Desc
	hanging, breaker, ejected                              *prometheus.Desc
	store                                                  *Store

	mu     sync.Mutex
	totals labelSets[Edge, signals.Saturation]
}

func newSaturationMetrics(r prometheus.Registerer, store *Store) *saturationMetrics {
	var descs scrape.Descs
	counter := func(name, help string) *prometheus.Desc {
		return descs.NewDesc(name, help, []string{"caller", "destination_kind", "destination_service"})
	}
	gauge := func(name, help string) *prometheus.Desc {
		const ofRegion = " Each replica has the last 10 seconds of its whole region, so do not sum it."
		return descs.NewDesc(name, help+ofRegion, []string{"destination_kind", "destination_service"})
	}
	m := &saturationMetrics{
		open: counter("federator_saturation_open_request_seconds_total",
			"Time for which requests were open at an endpoint, summed over all of them. Its rate is their mean number."),
		waiting: counter("federator_saturation_waiting_request_seconds_total", "Time for which open requests had no answer."),
		queued: counter("federator_saturation_queued_request_seconds_total",
			"Time for which requests waited for a connection, under a circuit breaker that limits connections or the queue."),
		connections: counter("federator_saturation_connection_seconds_total",
			"Time for which connections were open while they had traffic, under such a circuit breaker."),
		retries:   counter("federator_saturation_retries_total", "Retries of Envoys."),
		overflows: counter("federator_saturation_overflows_total", "Requests and connections that a circuit breaker refused."),
		hanging:   gauge("federator_saturation_hanging_requests", "Requests that wait for a server which has stopped answering."),
		breaker:   gauge("federator_saturation_breaker_ratio", "The highest share of a circuit breaker's limit that one client used."),
		ejected:   gauge("federator_saturation_ejected_endpoints", "The most endpoints that one Envoy had ejected."),
		store:     store,
		totals:    newLabelSets[Edge, signals.Saturation](goldenLabelLimits, saturationLabels),
	}
	r.MustRegister(descs.Collector(m.collect))
	return m
}

// saturationLabels returns the label sets under which an edge may count, the most detailed first.
func saturationLabels(e Edge) (named, unnamed, rest Edge) {
	return e, Edge{Destination: e.Destination, Caller: other}, Edge{Destination: Destination{Kind: other}, Caller: other}
}

func (m *saturationMetrics) count(now time.Time, entries []entry[Key, packed]) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.totals.sweep(now)
	for _, e := range entries {
		edge := Edge{Destination: Destination{e.key.Kind.destination(), e.key.Service}, Caller: e.key.Caller}
		m.totals.of(edge, e.key.Caller, now).Add(e.counts.saturation())
	}
}

func (m *saturationMetrics) collect(out chan<- prometheus.Metric) {
	m.mu.Lock()
	m.totals.sweep(time.Now())
	totals := make(map[Edge]signals.Saturation, len(m.totals.all))
	for edge, set := range m.totals.all {
		totals[edge] = set.value
	}
	m.mu.Unlock()
	for edge, total := range totals {
		service := other
		if edge.Service.Name != "" {
			service = edge.Service.String()
		}
		counter := func(d *prometheus.Desc, value float64) {
			if value > 0 {
				out <- prometheus.MustNewConstMetric(d, prometheus.CounterValue, value, shortCaller(edge.Caller), string(edge.Kind), service)
			}
		}
		counter(m.open, float64(total.Open)/1000)
		counter(m.waiting, float64(total.Waiting)/1000)
		counter(m.queued, float64(total.Queued)/1000)
		counter(m.connections, float64(total.Connections)/1000)
		counter(m.retries, float64(total.Retries))
		counter(m.overflows, float64(total.Overflows))
	}
	m.collectRegion(out)
}

func (m *saturationMetrics) collectRegion(out chan<- prometheus.Metric) {
	from, to, begin, end := m.store.period(m.store.settled(allServices, SummaryWindow))
	recent := map[Destination]signals.Saturation{}
	m.store.eachSaturation(allServices, from, to, func(k Key, one signals.Saturation) {
		d := Destination{k.Kind.destination(), k.Service}
		one.Add(recent[d])
		recent[d] = one
	})
	for d, s := range recent {
		gauge := func(desc *prometheus.Desc, value float64) {
			out <- prometheus.MustNewConstMetric(desc, prometheus.GaugeValue, value, string(d.Kind), d.Service.String())
		}
		if s.Hanging > 0 {
			gauge(m.hanging, meanOf(s.Hanging, end.Sub(begin)))
		}
		if s.Fullest.Allowed > 0 {
			gauge(m.breaker, s.Fullest.Share())
		}
		if s.Ejected > 0 {
			gauge(m.ejected, float64(s.Ejected))
		}
	}
}
