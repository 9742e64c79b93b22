// Package scrape builds Prometheus collectors whose values are read at each scrape.
package scrape

import "github.com/prometheus/client_golang/prometheus"

// Descs lists the metrics of a collector. The zero value is ready to use.
type Descs []*prometheus.Desc

// NewDesc adds a metric.
func (d *Descs) NewDesc(name, help string, labels []string) *prometheus.Desc {
	desc := prometheus.NewDesc(name, help, labels, nil)
	*d = append(*d, desc)
	return desc
}

// Describe implements [prometheus.Collector].
func (d Descs) Describe(out chan<- *prometheus.Desc) {
	for _, desc := range d {
		out <- desc
	}
}

// Collector returns a collector of the listed metrics. Unlike a [prometheus.CollectorFunc], it does not call collect when
// it is registered, at which time the replica is not complete.
func (d Descs) Collector(collect func(chan<- prometheus.Metric)) prometheus.Collector {
	return collector{d, collect}
}

type collector struct {
	Descs
	collect func(chan<- prometheus.Metric)
}

func (c collector) Collect(out chan<- prometheus.Metric) { c.collect(out) }
