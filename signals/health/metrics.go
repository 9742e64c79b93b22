package health

import (
	"cmp"
	"maps"
	"slices"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/internal/scrape"
)

// maxNamedSeries limits the series of one metric that name a service or an object.
const maxNamedSeries = 1000

// Collector exports the health and the problems. A scrape never waits for the checks.
func (m *Monitor) Collector() prometheus.Collector {
	var descs scrape.Descs
	current := descs.NewDesc("federator_health_current",
		"1 while the checks have a result from the last 30 s. Otherwise the only problems are lost regions, and nothing is healthy.", nil)
	federation := descs.NewDesc("federator_health",
		"1 for the health of the federation, and 0 for the other levels: healthy, unknown, degraded or unhealthy.",
		[]string{"level"})
	byLevel := descs.NewDesc("federator_health_services", "Exported services by their health.", []string{"level"})
	service := descs.NewDesc("federator_health_service",
		"1 for each service that is not healthy, up to the worst 1,000.", []string{"service", "level"})
	object := descs.NewDesc("federator_health_object",
		"1 for each Gateway, route, external service or workload that is not healthy, up to the worst 1,000.",
		[]string{"object", "level"})
	problems := descs.NewDesc("federator_problems",
		"Problems that check reports. The impact is users if calls fail or are slow, and otherwise none. "+
			"Beyond 1,000 series, they name no service or object.",
		[]string{"code", "severity", "impact", "service", "object"})
	return descs.Collector(func(out chan<- prometheus.Metric) {
		gauge := func(d *prometheus.Desc, value int, labels ...string) {
			if m, err := prometheus.NewConstMetric(d, prometheus.GaugeValue, float64(value), labels...); err == nil {
				out <- m
			}
		}
		r := m.scrape()
		gauge(current, oneIf(r.unchecked.Level == Healthy))
		for level := range Unhealthy + 1 {
			gauge(federation, oneIf(r.Federation.Level == level), level.String())
			gauge(byLevel, r.ServicesByLevel[level], level.String())
		}
		var services, objects []part
		for name, h := range r.services {
			if h.Level > Healthy {
				services = append(services, part{name.String(), h.Level})
			}
		}
		for name, h := range r.objects {
			objects = append(objects, part{name, h.Level})
		}
		for _, p := range worst(services) {
			gauge(service, 1, p.name, p.level.String())
		}
		for _, p := range worst(objects) {
			gauge(object, 1, p.name, p.level.String())
		}
		for s, count := range countProblems(r.Examination) {
			gauge(problems, count, s.code, s.severity, s.impact, s.service, s.object)
		}
	})
}

func oneIf(condition bool) int {
	if condition {
		return 1
	}
	return 0
}

// part is a service or an object that is not healthy.
type part struct {
	name  string
	level Level
}

func worst(parts []part) []part {
	slices.SortFunc(parts, func(a, b part) int { return cmp.Or(cmp.Compare(b.level, a.level), cmp.Compare(a.name, b.name)) })
	return parts[:min(len(parts), maxNamedSeries)]
}

type problemSeries struct{ code, severity, impact, service, object string }

// countProblems counts a problem once for each service and object that it affects.
func countProblems(e *Examination) map[problemSeries]int {
	counts := map[problemSeries]int{}
	for _, p := range e.distinctProblems() {
		unnamed := problemSeries{code: p.GetCode(), severity: p.GetSeverity(), impact: "none"}
		if HurtsUsers(p) {
			unnamed.impact = "users"
		}
		count := func(service, object string) {
			s := unnamed
			s.service, s.object = service, object
			if counts[s] == 0 && len(counts) >= maxNamedSeries {
				s = unnamed
			}
			counts[s]++
		}
		for _, service := range p.GetServices() {
			count(service, "")
		}
		for _, object := range p.GetObjects() {
			count("", object)
		}
		if len(p.GetServices())+len(p.GetObjects()) == 0 {
			counts[unnamed]++
		}
	}
	return counts
}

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
