package objectsync

import (
	"errors"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/federator/federator/internal/scrape"
	"github.com/federator/federator/kube"
	"github.com/federator/federator/replica/v1alpha1"
)

type metrics struct {
	writes, statuses *prometheus.CounterVec
	// ResolutionPolicies and Drills are counted under other names.
	intentWrites, intentStatuses *prometheus.CounterVec
	// resolutionPolicies is from the latest plan. It is empty while another replica is the cluster's writer.
	resolutionPolicies atomic.Pointer[map[string]int]
}

func newMetrics(registerer prometheus.Registerer) (m *metrics, err error) {
	counter := func(name, help string) *prometheus.CounterVec {
		c := prometheus.NewCounterVec(prometheus.CounterOpts{Name: name, Help: help}, []string{"kind", "result"})
		err = errors.Join(err, registerer.Register(c))
		return c
	}
	m = &metrics{
		writes: counter("federator_kube_object_writes_total",
			"Writes of the cluster's routes, grants, policies and rollouts to the federation: ok or failed (will be retried)."),
		statuses: counter("federator_kube_object_statuses_total",
			"Updates of the status of routes, policies and rollouts in the API server, by kind and result."),
		intentWrites: counter("federator_kube_intent_records_total",
			"Writes of ResolutionPolicies and Drills to the federation: ok or failed (will be retried)."),
		intentStatuses: counter("federator_kube_intent_statuses_total",
			"Writes of the status of ResolutionPolicies and Drills to the API server, by kind and result."),
	}
	m.resolutionPolicies.Store(new(map[string]int))
	var descs scrape.Descs
	policies := descs.NewDesc("federator_kube_resolution_policies",
		"ResolutionPolicies of the cluster by the reason of their condition Ready; none on replicas that do not write.", []string{"reason"})
	return m, errors.Join(err, registerer.Register(descs.Collector(func(out chan<- prometheus.Metric) {
		for reason, n := range *m.resolutionPolicies.Load() {
			out <- prometheus.MustNewConstMetric(policies, prometheus.GaugeValue, float64(n), reason)
		}
	})))
}

func (m *metrics) countWrite(k *kind, err error)  { count(m.writes, m.intentWrites, k, err) }
func (m *metrics) countStatus(k *kind, err error) { count(m.statuses, m.intentStatuses, k, err) }

func count(counter, ofIntents *prometheus.CounterVec, k *kind, err error) {
	if k.name == v1alpha1.KindResolutionPolicy || k.name == v1alpha1.KindDrill {
		counter = ofIntents
	}
	counter.WithLabelValues(k.Name, kube.WriteResult(err)).Inc()
}
