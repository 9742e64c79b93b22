package eastwest

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/scrape"
)

// Collector returns the metrics of gateways, paths and lanes. A federation that has only the default
// network and no gateway has none.
func (m *Monitor) Collector() prometheus.Collector {
	var descs scrape.Descs
	instances := descs.NewDesc("federator_gateway_instances",
		"Gateways that this replica's region uses: ready, draining or unreachable.", []string{"state"})
	paths := descs.NewDesc("federator_gateway_path_state",
		"For each region in another network, 1 for the current state of the path and 0 for the others: up, down, "+
			"no-local-gateway or no-remote-gateway.", []string{"region", "state"})
	laneStates := descs.NewDesc("federator_gateway_lanes",
		"Lanes of this region's gateways: opening, open or released. A released lane keeps its ports for a while.", []string{"state"})
	lanesLimit := descs.NewDesc("federator_gateway_lanes_limit", "The number of lanes that a region can have.", nil)
	failedProbes := descs.NewDesc("federator_gateway_probe_failures_total", "Failed probes of gateways and of paths.", []string{"target"})
	return descs.Collector(func(out chan<- prometheus.Metric) {
		t := m.catalog.Conditions().Topology
		if t == nil {
			return
		}
		gauge := func(d *prometheus.Desc, value int, labels ...string) {
			out <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, float64(value), labels...)
		}
		gateways := map[catalog.GatewayState]int{}
		for _, h := range t.Health {
			gateways[h.State]++
		}
		for _, state := range []catalog.GatewayState{catalog.GatewayReady, catalog.GatewayDraining, catalog.GatewayUnreachable} {
			gauge(instances, gateways[state], string(state))
		}
		for region, p := range t.Paths {
			current := map[catalog.PathState]int{p.State: 1}
			for _, state := range []catalog.PathState{catalog.PathUp, catalog.PathDown, catalog.PathNoLocalGateway, catalog.PathNoRemoteGateway} {
				gauge(paths, current[state], region, string(state))
			}
		}
		lanes := map[catalog.LaneState]int{}
		if table := m.catalog.LaneTable(); table != nil {
			for i := range table.Lanes {
				lanes[table.Lanes[i].State]++
			}
		}
		for _, state := range []catalog.LaneState{catalog.LaneOpening, catalog.LaneOpen, catalog.LaneReleased} {
			gauge(laneStates, lanes[state], string(state))
		}
		gauge(lanesLimit, catalog.MaxLanes)

		m.mu.Lock()
		failures := m.failures
		m.mu.Unlock()
		out <- prometheus.MustNewConstMetric(failedProbes, prometheus.CounterValue, float64(failures.gateway), "gateway")
		out <- prometheus.MustNewConstMetric(failedProbes, prometheus.CounterValue, float64(failures.path), "path")
	})
}
