package intents

import (
	"errors"

	"github.com/prometheus/client_golang/prometheus"
)

// registrarMetrics are the metrics of a Registrar.
type registrarMetrics struct {
	statuses, records *prometheus.CounterVec
	standing          prometheus.Collector
}

func newRegistrarMetrics(r *Registrar) *registrarMetrics {
	return &registrarMetrics{
		statuses: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "federator_kube_intent_statuses_total", Help: "Writes of the status of ResolutionPolicies and Drills to the API server, by kind and result.",
		}, []string{"kind", "result"}),
		records: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "federator_kube_intent_records_total",
			Help: "Writes of ResolutionPolicies and Drills to the federation: ok or failed (will be retried).",
		}, []string{"kind", "result"}),
		standing: policyCollector{r, prometheus.NewDesc("federator_kube_resolution_policies", "ResolutionPolicies of the cluster by the reason of their condition Ready; none on replicas that do not write.", []string{"reason"}, nil)},
	}
}

func (m *registrarMetrics) register(reg prometheus.Registerer) error {
	var errs []error
	for _, c := range []prometheus.Collector{m.statuses, m.records, m.standing} {
		errs = append(errs, reg.Register(c))
	}
	return errors.Join(errs...)
}

func (m *registrarMetrics) wrote(kind string, err error) {
	m.statuses.WithLabelValues(kind, result(err)).Inc()
}
func (m *registrarMetrics) recorded(kind string, err error) {
	m.records.WithLabelValues(kind, result(err)).Inc()
}

func result(err error) string {
	if err != nil {
		return "failed"
	}
	return "ok"
}

// policyCollector counts the policies by the reason of their Ready condition.
type policyCollector struct {
	r    *Registrar
	desc *prometheus.Desc
}

// Describe implements [prometheus.Collector].
func (s policyCollector) Describe(out chan<- *prometheus.Desc) { out <- s.desc }

// Collect implements [prometheus.Collector].
func (s policyCollector) Collect(out chan<- prometheus.Metric) {
	counts := s.r.standing.Load()
	if counts == nil {
		return
	}
	for reason, n := range *counts {
		out <- prometheus.MustNewConstMetric(s.desc, prometheus.GaugeValue, float64(n), reason)
	}
}
