package readiness

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/federator/federator/federation/catalog"
)

// Collectors returns the metrics that say which replica this is, and whether it is ready. Alerts join
// on them, so that a scrape configuration needs no labels of its own. The label is not called
// "region", because that names the other region in the metrics of links.
func (r *Readiness) Collectors(self catalog.Replica) []prometheus.Collector {
	return []prometheus.Collector{
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "federator_replica_info", Help: "Always 1. The labels identify the replica.",
			ConstLabels: prometheus.Labels{"replica": self.Name, "replica_region": self.Region, "replica_cluster": self.Cluster, "version": self.Build},
		}, func() float64 { return 1 }),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: "federator_replica_ready", Help: "1 while /readyz answers 200."}, func() float64 {
			if len(r.WaitingFor()) > 0 {
				return 0
			}
			return 1
		}),
	}
}
