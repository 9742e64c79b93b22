package leases

import (
	"maps"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// counts outlast the terms.
type counts struct {
	ended   map[string]uint64 // by reason
	refused uint64
}

// Collector returns the metrics of the keeper.
func (k *Keeper) Collector() prometheus.Collector {
	return &collector{
		keeper:    k,
		machines:  prometheus.NewDesc("federator_lease_machines", "Machines that are connected to this replica.", nil, nil),
		endpoints: prometheus.NewDesc("federator_lease_endpoints", "Registered endpoints: renewed by their machines, or held and probed.", []string{"state"}, nil),
		ended: prometheus.NewDesc("federator_lease_ended_total",
			"Leases that have ended: withdrawn, expired, abandoned after being held, revoked, or in conflict with another source.", []string{"reason"}, nil),
		refused: prometheus.NewDesc("federator_lease_refused_total", "Registrations that were refused.", nil, nil),
	}
}

type collector struct {
	keeper                              *Keeper
	machines, endpoints, ended, refused *prometheus.Desc
}

func (c *collector) Describe(out chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{c.machines, c.endpoints, c.ended, c.refused} {
		out <- d
	}
}

func (c *collector) Collect(out chan<- prometheus.Metric) {
	var machines, all, held int
	var counted counts
	c.keeper.change(func(time.Time) {
		counted = counts{ended: maps.Clone(c.keeper.counts.ended), refused: c.keeper.counts.refused}
		if t := c.keeper.table; t != nil {
			machines = len(t.machines)
			all = t.size
			for _, s := range t.services {
				held += len(s.held())
			}
		}
	})
	out <- prometheus.MustNewConstMetric(c.machines, prometheus.GaugeValue, float64(machines))
	out <- prometheus.MustNewConstMetric(c.endpoints, prometheus.GaugeValue, float64(all-held), "renewed")
	out <- prometheus.MustNewConstMetric(c.endpoints, prometheus.GaugeValue, float64(held), "held")
	for _, reason := range []string{withdrawn, expired, abandoned, revoked, conflicted} {
		out <- prometheus.MustNewConstMetric(c.ended, prometheus.CounterValue, float64(counted.ended[reason]), reason)
	}
	out <- prometheus.MustNewConstMetric(c.refused, prometheus.CounterValue, float64(counted.refused))
}
