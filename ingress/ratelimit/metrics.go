package ratelimit

import "github.com/prometheus/client_golang/prometheus"

type metrics struct {
	allowed, limited, unknown, ownerFailures prometheus.Counter
}

func newMetrics(r prometheus.Registerer, c *counters) *metrics {
	requests := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "federator_ratelimit_requests_total",
		Help: "Requests about which Envoys asked this replica: allowed, limited, or unknown if no named limit applies to the " +
			"caller. Those pass.",
	}, []string{"result"})
	ownerFailures := prometheus.NewCounter(prometheus.CounterOpts{
		Name: "federator_ratelimit_owner_failures_total",
		Help: "Failed calls to the replica that owns a counter. The next replica then counts the request.",
	})
	size := prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "federator_ratelimit_counters",
		Help: "Counts that this replica keeps, of at most 250,000.",
	}, func() float64 {
		n, _ := c.statistics()
		return float64(n)
	})
	evicted := prometheus.NewCounterFunc(prometheus.CounterOpts{
		Name: "federator_ratelimit_evicted_counters_total",
		Help: "Counters that were dropped early, because this replica had too many.",
	}, func() float64 {
		_, n := c.statistics()
		return float64(n)
	})
	r.MustRegister(requests, ownerFailures, size, evicted)
	return &metrics{
		allowed:       requests.WithLabelValues("allowed"),
		limited:       requests.WithLabelValues("limited"),
		unknown:       requests.WithLabelValues("unknown"),
		ownerFailures: ownerFailures,
	}
}
