package health

import (
	"maps"
	"slices"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/policy/traffic"
	"github.com/federator/federator/internal/scrape"
)

// maxObjectives is the number of services that a federation supports.
const maxObjectives = 10_000

// ObjectivesCollector exports the objectives that policies set, for the shipped alerts.
func ObjectivesCollector(objectives func() map[catalog.ServiceName]*traffic.Objective) prometheus.Collector {
	var descs scrape.Descs
	errorRatio := descs.NewDesc("federator_objective_error_ratio",
		"The share of a service's calls that may fail, if a TrafficPolicy sets it.", []string{"destination_service"})
	latency := descs.NewDesc("federator_objective_latency_seconds",
		"The limit of the 99th percentile of a service's latency, if a TrafficPolicy sets it.", []string{"destination_service"})
	return descs.Collector(func(out chan<- prometheus.Metric) {
		all := objectives()
		names := slices.SortedFunc(maps.Keys(all), catalog.ServiceName.Compare)
		for _, name := range names[:min(len(names), maxObjectives)] {
			o := all[name]
			if o.MaxErrorPercent != nil {
				out <- prometheus.MustNewConstMetric(errorRatio, prometheus.GaugeValue, o.ErrorPercent()/100, name.String())
			}
			if o.MaxLatency != nil {
				out <- prometheus.MustNewConstMetric(latency, prometheus.GaugeValue, o.Latency().Seconds(), name.String())
			}
		}
	})
}
