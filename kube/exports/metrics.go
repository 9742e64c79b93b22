package exports

import (
	"errors"

	"github.com/prometheus/client_golang/prometheus"
)

type metrics struct {
	endpoints prometheus.Gauge
}

func newMetrics(reg prometheus.Registerer, v *verdicts) (*metrics, error) {
	m := &metrics{endpoints: prometheus.NewGauge(prometheus.GaugeOpts{
		Name: "federator_kube_export_endpoints", Help: "Endpoints that the ServiceExports of this cluster select.",
	})}
	if reg == nil {
		return m, nil
	}
	desc := prometheus.NewDesc("federator_kube_exports",
		"This cluster's ServiceExports, by the reason of their Valid condition: Valid, NoService, InvalidServiceType "+
			"or TooManyPorts.", []string{"reason"}, nil)
	return m, errors.Join(reg.Register(m.endpoints), reg.Register(&exportsCollector{verdicts: v, desc: desc}))
}

// exportsCollector counts the exports at each scrape.
type exportsCollector struct {
	verdicts *verdicts
	desc     *prometheus.Desc
}

// Describe implements [prometheus.Collector].
func (c *exportsCollector) Describe(out chan<- *prometheus.Desc) { out <- c.desc }

// Collect implements [prometheus.Collector].
func (c *exportsCollector) Collect(out chan<- prometheus.Metric) {
	for reason, n := range c.verdicts.counts() {
		out <- prometheus.MustNewConstMetric(c.desc, prometheus.GaugeValue, float64(n), reason)
	}
}
