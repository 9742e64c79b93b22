package loadreport

import (
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/scrape"
)

// Beyond these numbers of label sets, requests are counted under the caller "other". Beyond
// twice maxLabelSets, all their labels are "other".
const maxLabelSets, maxLabelSetsPerCaller = 2_000, 500

var loadLabelLimits = labelLimits{
	named:         maxLabelSets,
	namedPerOwner: maxLabelSetsPerCaller,
	all:           2 * maxLabelSets,
	allPerOwner:   2 * maxLabelSets,
}

// metrics exports the reports of this replica's own clients, so that a sum over all replicas counts
// each request once.
type metrics struct {
	requests, errors, latency *prometheus.Desc
	invalid, overLimit        prometheus.Counter

	mu     sync.Mutex
	totals labelSets[Key, Counts]
}

func newMetrics(r prometheus.Registerer, store *Store) *metrics {
	var descs scrape.Descs
	labels := []string{"caller", "client_kind", "destination_service", "destination_version", "destination_region", "destination_cluster"}
	ignored := prometheus.NewCounterVec(prometheus.CounterOpts{Name: "federator_load_ignored_entries_total",
		Help: "Entries of reports that were invalid, or over a limit."}, []string{"reason"})
	m := &metrics{
		requests: descs.NewDesc("federator_load_requests_total", "Finished requests that the xDS clients of this replica reported.", labels),
		errors:   descs.NewDesc("federator_load_errors_total", "Failed requests that the xDS clients of this replica reported.", labels),
		latency: descs.NewDesc("federator_load_latency_seconds",
			"Sum and count of the handling times that servers sent through ORCA.", labels),
		invalid: ignored.WithLabelValues("invalid"), overLimit: ignored.WithLabelValues("limit"),
		totals: newLabelSets[Key, Counts](loadLabelLimits, loadLabels),
	}
	r.MustRegister(descs.Collector(m.collect), ignored, prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: "federator_load_series",
		Help: "Series in memory, of at most 10,000."}, func() float64 {
		store.loads.mu.RLock()
		defer store.loads.mu.RUnlock()
		return float64(store.loads.size)
	}))
	return m
}

func (m *metrics) count(now time.Time, rows Rows, invalid, overLimit int) {
	if invalid+overLimit > 0 {
		m.invalid.Add(float64(invalid))
		m.overLimit.Add(float64(overLimit))
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.totals.sweep(now)
	for _, r := range rows {
		m.totals.of(r.Key, r.Caller, now).Add(r.Counts)
	}
}

// loadLabels returns the label sets under which a row may count, the most detailed first.
func loadLabels(k Key) (named, unnamed, rest Key) {
	k.ClientRegion, k.Locality.Zone = "", ""
	unnamed = k
	unnamed.Caller = other
	return k, unnamed, Key{Caller: other, Kind: other, Locality: catalog.Locality{Region: other}, Cluster: other}
}

func (m *metrics) collect(out chan<- prometheus.Metric) {
	m.mu.Lock()
	m.totals.sweep(time.Now())
	rows := make(Rows, 0, len(m.totals.all))
	for k, t := range m.totals.all {
		rows = append(rows, Row{k, t.value})
	}
	m.mu.Unlock()
	for _, r := range rows {
		service, version := other, other
		if r.Service.Name != "" {
			service, version = r.Service.String(), r.Version.String()
		}
		labels := []string{shortCaller(r.Caller), string(r.Kind), service, version, r.Locality.Region, r.Cluster}
		out <- prometheus.MustNewConstMetric(m.requests, prometheus.CounterValue, float64(r.Requests), labels...)
		out <- prometheus.MustNewConstMetric(m.errors, prometheus.CounterValue, float64(r.Errors), labels...)
		if r.Timed > 0 {
			out <- prometheus.MustNewConstSummary(m.latency, r.Timed, r.Seconds, nil, labels...)
		}
	}
}

// shortCaller returns NAMESPACE/SERVICEACCOUNT for the SPIFFE ID of a workload, and any other
// text as it is.
func shortCaller(id string) string {
	_, path, _ := strings.Cut(id, "/ns/")
	if namespace, account, ok := strings.Cut(path, "/sa/"); ok {
		return namespace + "/" + account
	}
	return id
}
