package rotator

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/scrape"
)

// Metrics returns the collector of the rotation metrics.
func (r *Rotator) Metrics() prometheus.Collector {
	left := prometheus.NewDesc("federator_ca_seconds_left",
		"Time until each certificate in this replica's chain expires: leaf, intermediate and root.", []string{"level"}, nil)
	keys := prometheus.NewDesc("federator_ca_keys", "Keys of the federation's CAs in each phase.", []string{"level", "phase"}, nil)
	waits := prometheus.NewDesc("federator_ca_waiting",
		"What rotations are waiting for, by reason: silent, behind, files, caches, unsigned, "+
			"paused, window, clock or crowded.", []string{"level", "region", "reason"}, nil)
	return scrape.Descs{left, keys, waits}.Collector(func(out chan<- prometheus.Metric) {
		chain, _ := identity.ParseCertificates(r.Certs.Source.Chain())
		for i, c := range chain {
			out <- prometheus.MustNewConstMetric(left, prometheus.GaugeValue, time.Until(c.NotAfter).Seconds(), string(chainLevels[i]))
		}
		phases, waiting := map[[2]string]float64{}, map[[3]string]float64{}
		for _, l := range r.Certs.Plan().All() {
			for _, k := range l.Listed() {
				phases[[2]string{string(l.Level), string(k.DisplayPhase())}]++
			}
		}
		for _, w := range r.progress.Load().GetWaits() {
			waiting[[3]string{w.GetLevel(), w.GetRegion(), w.GetWhy()}]++
		}
		for labels, n := range phases {
			out <- prometheus.MustNewConstMetric(keys, prometheus.GaugeValue, n, labels[:]...)
		}
		for labels, n := range waiting {
			out <- prometheus.MustNewConstMetric(waits, prometheus.GaugeValue, n, labels[:]...)
		}
	})
}
