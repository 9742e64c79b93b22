package errorfailover

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/scrape"
)

// NewCollector exports the breakers of a region's clients. It reads the catalog when it is scraped.
func NewCollector(c *catalog.Catalog, region string) prometheus.Collector {
	labels := []string{"destination_service", "destination_region", "state"}
	var descs scrape.Descs
	breakers := descs.NewDesc("federator_error_failover_breakers",
		"Breakers of this region's clients that are probing, open or half-open.", labels)
	return descs.Collector(func(out chan<- prometheus.Metric) {
		counts := map[[3]string]float64{}
		for _, s := range c.Services() {
			if decision := s.Breakers[region]; decision != nil {
				for _, b := range decision.Breakers {
					counts[[3]string{s.Name.String(), b.Region, string(b.State)}]++
				}
			}
		}
		for labels, n := range counts {
			out <- prometheus.MustNewConstMetric(breakers, prometheus.GaugeValue, n, labels[:]...)
		}
	})
}
