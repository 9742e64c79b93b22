package leases

import (
	"maps"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/federator/federator/internal/scrape"
)

// counts outlast the tenures.
type counts struct {
	ended   map[string]uint64 // by reason
	refused uint64
}

// Collector returns the metrics of the keeper.
func (k *Keeper) Collector() prometheus.Collector {
	var descs scrape.Descs
	connected := descs.NewDesc("federator_lease_machines", "Machines that are connected to this replica.", nil)
	endpoints := descs.NewDesc("federator_lease_endpoints", "Registered endpoints: renewed by their machines, or held and probed.", []string{"state"})
	ended := descs.NewDesc("federator_lease_ended_total",
		"Leases that have ended: withdrawn, expired, abandoned after being held, revoked, or in conflict with another source.", []string{"reason"})
	refused := descs.NewDesc("federator_lease_refused_total", "Registrations that were refused.", nil)
	return descs.Collector(func(out chan<- prometheus.Metric) {
		var machines, all, held int
		var counted counts
		k.change(func(time.Time) {
			counted = counts{ended: maps.Clone(k.counts.ended), refused: k.counts.refused}
			if t := k.table; t != nil {
				machines = len(t.machines)
				all = t.size
				for _, s := range t.services {
					held += len(s.held())
				}
			}
		})
		out <- prometheus.MustNewConstMetric(connected, prometheus.GaugeValue, float64(machines))
		out <- prometheus.MustNewConstMetric(endpoints, prometheus.GaugeValue, float64(all-held), "renewed")
		out <- prometheus.MustNewConstMetric(endpoints, prometheus.GaugeValue, float64(held), "held")
		for _, reason := range []string{withdrawn, expired, abandoned, revoked, conflicted} {
			out <- prometheus.MustNewConstMetric(ended, prometheus.CounterValue, float64(counted.ended[reason]), reason)
		}
		out <- prometheus.MustNewConstMetric(refused, prometheus.CounterValue, float64(counted.refused))
	})
}
