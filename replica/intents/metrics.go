package intents

import (
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/federator/federator/internal/scrape"
)

type registrarMetrics struct {
	statuses, records *prometheus.CounterVec
	// policiesByReason is from the latest plan. It is nil while another replica reconciles the cluster.
	policiesByReason atomic.Pointer[map[string]int]
}

func newRegistrarMetrics() *registrarMetrics {
	return &registrarMetrics{
		statuses: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "federator_kube_intent_statuses_total",
			Help: "Writes of the status of ResolutionPolicies and Drills to the API server, by kind and result.",
		}, []string{"kind", "result"}),
		records: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "federator_kube_intent_records_total",
			Help: "Writes of ResolutionPolicies and Drills to the federation: ok or failed (will be retried).",
		}, []string{"kind", "result"}),
	}
}

func (m *registrarMetrics) policyCollector() prometheus.Collector {
	var descs scrape.Descs
	policies := descs.NewDesc("federator_kube_resolution_policies",
		"ResolutionPolicies of the cluster by the reason of their condition Ready; none on replicas that do not write.", []string{"reason"})
	return descs.Collector(func(out chan<- prometheus.Metric) {
		counts := m.policiesByReason.Load()
		if counts == nil {
			return
		}
		for reason, n := range *counts {
			out <- prometheus.MustNewConstMetric(policies, prometheus.GaugeValue, float64(n), reason)
		}
	})
}
