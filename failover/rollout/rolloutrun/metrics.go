package rolloutrun

import (
	"errors"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/federator/federator/catalog/policy/canary"
	"github.com/federator/federator/internal/scrape"
)

// Register registers the metrics of rollouts. Call it before [Runner.Lead].
func (r *Runner) Register(reg prometheus.Registerer) error {
	r.steps = prometheus.NewCounterVec(prometheus.CounterOpts{Name: "federator_rollout_steps_total",
		Help: "Steps that this replica judged as leader: passed, failed or promoted."}, []string{"verdict"})
	for _, verdict := range []canary.Verdict{canary.Passed, canary.Failed, canary.Promoted} {
		r.steps.WithLabelValues(string(verdict))
	}
	return errors.Join(reg.Register(r.steps), reg.Register(r.collector()))
}

func (r *Runner) collector() prometheus.Collector {
	var descs scrape.Descs
	services := descs.NewDesc("federator_rollout_services", "Services by the state of their latest rollout.", []string{"state"})
	holding := descs.NewDesc("federator_rollout_holding",
		"1 while this region holds the open rollout of a service. The reasons interval, other-regions and paused are routine.", []string{"destination_service", "reason"})
	return descs.Collector(func(out chan<- prometheus.Metric) {
		counts := map[canary.State]float64{}
		for _, h := range r.Catalog.Rollouts() {
			if n := len(h.Rollouts); n > 0 {
				counts[h.Rollouts[n-1].State]++
			}
			if v := h.Open(r.self()); v != nil {
				if code := v.Ballot(r.self()).Hold.Code; code != "" {
					out <- prometheus.MustNewConstMetric(holding, prometheus.GaugeValue, 1, v.Service.String(), string(code))
				}
			}
		}
		for _, s := range []canary.State{canary.Pending, canary.Running, canary.Paused, canary.Finishing, canary.Finished, canary.RolledBack, canary.Aborted, canary.Refused} {
			out <- prometheus.MustNewConstMetric(services, prometheus.GaugeValue, counts[s], string(s))
		}
	})
}
