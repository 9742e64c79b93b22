package loadreport

import (
	"cmp"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/scrape"
	"github.com/federator/federator/signals"
)

// A label set of HTTP has 25 time series, so these limits are lower than those of load reports.
var goldenLabelLimits = labelLimits{named: 1_000, namedPerOwner: 250, all: 2_500, allPerOwner: 1_250}

// latencyBounds are the buckets of the exported histogram, in milliseconds.
var latencyBounds = []float64{1, 2.5, 5, 10, 25, 50, 100, 150, 200, 300, 500, 1000, 2500, 5000, 10000}

// goldenMetrics is like [metrics], for golden signals. It also counts what the store has no room for.
type goldenMetrics struct {
	requests, errors, grpcErrors, duration *prometheus.Desc
	connections, failures, bytes, open     *prometheus.Desc
	dropped, series, memory                *prometheus.Desc
	ignored                                prometheus.Counter
	store                                  *goldenStore
	causes                                 *causeMetrics

	mu     sync.Mutex
	totals labelSets[signals.Key, signals.Counts]
}

func newGoldenMetrics(r prometheus.Registerer, store *Store) *goldenMetrics {
	var descs scrape.Descs
	traffic := func(name, help string, more ...string) *prometheus.Desc {
		labels := []string{"caller", "destination_kind", "destination_service", "destination_version", "destination_region", "encryption"}
		return descs.NewDesc(name, help, append(labels, more...))
	}
	m := &goldenMetrics{
		requests:    traffic("federator_traffic_requests_total", "Finished requests: 2xx, 3xx, 4xx, 5xx, or none without a response.", "status_class"),
		errors:      traffic("federator_traffic_errors_total", "Requests that failed. Refusals and callers that leave early are not errors."),
		grpcErrors:  traffic("federator_traffic_grpc_errors_total", "Requests whose gRPC status is a failure of the server."),
		duration:    traffic("federator_traffic_request_duration_seconds", "Latency, in buckets from 1 ms to 10 s. One ends at 0.2 s."),
		connections: traffic("federator_traffic_tcp_connections_total", "TCP connections, including the failed ones."),
		failures:    traffic("federator_traffic_tcp_failures_total", "TCP connections that could not be established, or were closed without a byte."),
		bytes:       traffic("federator_traffic_tcp_bytes_total", "Bytes that the clients of TCP connections sent and received.", "direction"),
		open:        traffic("federator_traffic_tcp_open_seconds_total", "Time for which TCP connections were open, summed over all of them."),
		dropped: descs.NewDesc("federator_traffic_dropped_total",
			"Requests and connections that were dropped at a limit: in an envoy, refused by the replica, or evicted early. "+
				"Each replica counts those of its whole region, so do not sum it.", []string{"reason"}),
		series: descs.NewDesc("federator_traffic_series", "Series in memory, of at most 30,000.", nil),
		memory: descs.NewDesc("federator_traffic_stored_bytes", "Size of their counts, of at most 96 MiB.", nil),
		ignored: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "federator_traffic_ignored_entries_total",
			Help: "Entries of golden signals with an unknown destination or an impossible value.",
		}),
		store:  store.golden,
		causes: newCauseMetrics(r),
		totals: newLabelSets[signals.Key, signals.Counts](goldenLabelLimits, goldenLabels),
	}
	r.MustRegister(descs.Collector(m.collect), m.ignored)
	return m
}

// goldenLabels returns the label sets under which a row may count, the most detailed first.
func goldenLabels(k signals.Key) (named, unnamed, rest signals.Key) {
	k.ClientRegion = ""
	k.Locality.Zone = ""
	k.Cluster = ""
	k.Proxyless = false
	k.Cause = ""
	k.Rule = ""
	unnamed = k
	unnamed.Caller = other
	rest = signals.Key{Caller: other, Kind: other, Locality: catalog.Locality{Region: other}}
	rest.Protocol, rest.Encryption = k.Protocol, k.Encryption
	return k, unnamed, rest
}

func (m *goldenMetrics) count(now time.Time, reporter string, rows []signals.Row, ignored int) {
	if ignored > 0 {
		m.ignored.Add(float64(ignored))
	}
	m.causes.count(now, reporter, rows)
	m.mu.Lock()
	defer m.mu.Unlock()
	m.totals.sweep(now)
	for i := range rows {
		if !rows[i].IsZero() && rows[i].Cause != signals.PlaintextRefused { // these metrics are those of callers
			m.totals.of(rows[i].Key, reporter, now).Add(rows[i].Counts)
		}
	}
}

func (m *goldenMetrics) collect(out chan<- prometheus.Metric) {
	m.collectStore(out)
	m.mu.Lock()
	m.totals.sweep(time.Now())
	rows := make([]signals.Row, 0, len(m.totals.all))
	for k, set := range m.totals.all {
		row := signals.Row{Key: k}
		row.Add(set.value)
		rows = append(rows, row)
	}
	m.mu.Unlock()
	for i := range rows {
		m.collectRow(out, &rows[i])
	}
}

func (m *goldenMetrics) collectStore(out chan<- prometheus.Metric) {
	m.store.mu.RLock()
	unreported := m.store.unreported
	refused := m.store.refused
	forgotten := m.store.forgotten
	series, bytes := m.store.size, m.store.pool.bytes
	m.store.mu.RUnlock()
	out <- prometheus.MustNewConstMetric(m.dropped, prometheus.CounterValue, float64(unreported), "envoy")
	out <- prometheus.MustNewConstMetric(m.dropped, prometheus.CounterValue, float64(refused), "refused")
	out <- prometheus.MustNewConstMetric(m.dropped, prometheus.CounterValue, float64(forgotten), "evicted")
	out <- prometheus.MustNewConstMetric(m.series, prometheus.GaugeValue, float64(series))
	out <- prometheus.MustNewConstMetric(m.memory, prometheus.GaugeValue, float64(bytes))
}

// collectRow exports zeros too, because rate() misses the first increase of a counter that appears late.
func (m *goldenMetrics) collectRow(out chan<- prometheus.Metric, r *signals.Row) {
	service, version := other, other
	if r.Service.Name != "" {
		service, version = r.Service.String(), r.Version.String()
	}
	labels := []string{shortCaller(r.Caller), string(r.Kind), service, version, r.Locality.Region, cmp.Or(string(r.Encryption), "unknown")}
	counter := func(d *prometheus.Desc, n uint64, more ...string) {
		out <- prometheus.MustNewConstMetric(d, prometheus.CounterValue, float64(n), append(labels, more...)...)
	}
	if r.Protocol == signals.TCP {
		counter(m.connections, r.Connections)
		counter(m.failures, r.Failures)
		counter(m.open, r.OpenSeconds)
		counter(m.bytes, r.BytesSent, "sent")
		counter(m.bytes, r.BytesReceived, "received")
		return
	}
	counter(m.requests, r.Status2xx, "2xx")
	counter(m.requests, r.Status3xx, "3xx")
	counter(m.requests, r.Status4xx, "4xx")
	counter(m.requests, r.Status5xx, "5xx")
	counter(m.requests, r.NoResponse, "none")
	counter(m.errors, r.Errors)
	counter(m.grpcErrors, r.GRPCErrors)
	count := r.Latency.Count()
	buckets := make(map[float64]uint64, len(latencyBounds))
	for _, ms := range latencyBounds {
		buckets[ms/1000] = count - r.Latency.Above(time.Duration(ms*float64(time.Millisecond)))
	}
	out <- prometheus.MustNewConstHistogram(m.duration, count, r.Latency.Sum(), buckets, labels...)
}
