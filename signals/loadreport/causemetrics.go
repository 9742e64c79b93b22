package loadreport

import (
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/federator/federator/internal/scrape"
	"github.com/federator/federator/signals"
)

// causeMetrics counts the errors and the refusals of the golden signals by their cause. A label set has one time series.
type causeMetrics struct {
	failures, refusals *prometheus.Desc

	mu     sync.Mutex
	totals labelSets[signals.Key, uint64]
}

func newCauseMetrics(r prometheus.Registerer) *causeMetrics {
	var descs scrape.Descs
	labels := []string{"caller", "destination_kind", "destination_service", "protocol", "cause"}
	m := &causeMetrics{
		failures: descs.NewDesc("federator_traffic_failures_total",
			"Errors of requests, and failures of TCP connections, by their cause.", labels),
		refusals: descs.NewDesc("federator_traffic_refusals_total",
			"Requests and TCP connections that a policy refused. They are not among the errors.", append(labels, "rule")),
		totals: newLabelSets[signals.Key, uint64](loadLabelLimits, causeLabels),
	}
	r.MustRegister(descs.Collector(m.collect))
	return m
}

// causeLabels is like [goldenLabels].
func causeLabels(k signals.Key) (named, unnamed, rest signals.Key) {
	rest = signals.Key{Caller: other, Kind: other, Protocol: k.Protocol, Cause: k.Cause}
	unnamed = rest
	unnamed.Kind = k.Kind
	unnamed.Service = k.Service
	named = unnamed
	named.Caller = loadKeyOf(k).Caller
	if k.Cause.IsRefusal() { // failures have no such label, and what a caller has asked for must not become one
		named.Rule = k.Rule
	}
	return named, unnamed, rest
}

func (m *causeMetrics) count(now time.Time, reporter string, rows []signals.Row) {
	for i := range rows {
		if r := &rows[i]; r.Cause.IsError() || r.Cause.IsRefusal() {
			m.mu.Lock()
			m.totals.sweep(now)
			*m.totals.of(r.Key, reporter, now) += r.Requests() + r.Connections
			m.mu.Unlock()
		}
	}
}

func (m *causeMetrics) collect(out chan<- prometheus.Metric) {
	m.mu.Lock()
	m.totals.sweep(time.Now())
	totals := make(map[signals.Key]uint64, len(m.totals.all))
	for k, set := range m.totals.all {
		totals[k] = set.value
	}
	m.mu.Unlock()
	for k, n := range totals {
		service := other
		if k.Service.Name != "" {
			service = k.Service.String()
		}
		labels := []string{shortCaller(k.Caller), string(k.Kind), service, string(k.Protocol), string(k.Cause)}
		if k.Cause.IsRefusal() {
			out <- prometheus.MustNewConstMetric(m.refusals, prometheus.CounterValue, float64(n), append(labels, k.Rule)...)
		} else {
			out <- prometheus.MustNewConstMetric(m.failures, prometheus.CounterValue, float64(n), labels...)
		}
	}
}
