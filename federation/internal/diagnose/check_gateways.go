package diagnose

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/brief"
)

const (
	// restartGrace is how long an unreachable gateway is only information. One that has drained and
	// stopped stays registered for ten seconds.
	restartGrace = 15 * time.Second
	// firstProbeGrace is how long a path may be down without a failed probe, as it is at first.
	firstProbeGrace = 10 * time.Second
)

// checkGateways reports networks and regions whose gateways are missing or do not work.
func (v *View) checkGateways() (out []problem) {
	t := v.Conditions.Topology
	if t == nil {
		return nil
	}
	for network, regions := range regionsByNetwork(t) {
		if t.Separate() && t.PoolOf(regions[0]) == nil {
			out = append(out, problem{severity: severe, code: "network-without-gateway", subject: "network " + network,
				expected: "a gateway in every network",
				found:    "no gateway is registered in " + brief.List(regions, maxSuggested) + ", so no call enters or leaves this network",
				action:   "if its gateways are just starting, wait. Otherwise add one. " + howToAddGateway(network)})
		}
	}
	for _, region := range slices.Sorted(maps.Keys(t.Pools)) {
		out = append(out, v.unadvertisedGateways(t.Pools[region])...)
	}
	if pool := t.PoolOf(t.Region); pool != nil {
		out = append(out, v.checkOwnGateways(pool)...)
	}
	return out
}

func howToAddGateway(network string) string {
	return "On Kubernetes, run federator install --context CONTEXT --network " + network +
		"; on a machine, run Envoy with the output of federator gateway bootstrap --ip IP --svid DIR --advertise HOST:PORT"
}

func (v *View) unadvertisedGateways(pool *catalog.GatewayPool) []problem {
	var names []string
	for _, g := range pool.Gateways {
		if len(g.Advertise) == 0 {
			names = append(names, g.Name)
		}
	}
	if len(names) == 0 {
		return nil
	}
	p := problem{severity: warning, code: "gateway-unadvertised", subject: "gateways of region " + pool.Region,
		expected: "an address at which other networks reach each gateway",
		found:    "no advertised address for " + brief.List(names, maxSuggested),
		action: "on Kubernetes, wait until the gateways' load balancer has an address; kubectl describe service federator-gateway, in federator's namespace, shows why it is pending. " +
			"On a machine, restart the gateway with the output of federator gateway bootstrap --ip IP --svid DIR --advertise HOST:PORT"}
	if len(pool.Advertised()) == 0 && v.Conditions.Topology.Separate() {
		p.severity, p.found = severe, p.found+", so other networks cannot call the region's services"
	}
	return []problem{p}
}

// checkOwnGateways examines the gateways that this replica probes.
func (v *View) checkOwnGateways(pool *catalog.GatewayPool) (out []problem) {
	t := v.Conditions.Topology
	states := map[catalog.GatewayState]int{}
	for _, g := range pool.Gateways {
		state := t.Health[g.Name].State
		if states[state]++; state == catalog.GatewayUnreachable {
			out = append(out, v.unreachableGateway(pool.Region, g))
		}
	}
	subject := "gateways of region " + pool.Region
	switch {
	case !t.Separate():
	case states[catalog.GatewayReady] == 0 && states[""] == 0:
		out = append(out, problem{severity: severe, code: "no-ready-gateway", subject: subject, expected: "at least one ready gateway",
			found: fmt.Sprintf("%d unreachable and %d draining, so the clients of region %s cannot call other networks",
				states[catalog.GatewayUnreachable], states[catalog.GatewayDraining], t.Region),
			action: "if they are restarting, wait. Otherwise start them, or add one. " + howToAddGateway(t.Network())})
	case len(pool.Gateways) == 1:
		out = append(out, problem{severity: info, code: "single-gateway", subject: subject, expected: "at least two gateways",
			found:  "only " + pool.Gateways[0].Name + ", so calls between networks fail whenever it stops",
			action: "run a second gateway, on another node or machine"})
	}
	return out
}

func (v *View) unreachableGateway(region string, g catalog.Gateway) problem {
	probe := v.GatewayProbes[g.Name]
	p := problem{severity: warning, code: "gateway-unreachable", subject: "gateway " + region + "/" + g.Name, since: probe.Since,
		expected: fmt.Sprintf("it answers probes at %s, TCP port %d", g.Address, catalog.GatewayProbePort),
		found:    cmp.Or(probe.Error, "no answer"),
		action: fmt.Sprintf("ignore this if the gateway was stopped on purpose: it is deregistered within ten minutes. "+
			"Otherwise check that its Envoy runs and has a valid certificate, and allow TCP port %d from the replicas", catalog.GatewayProbePort)}
	if v.Now.Sub(probe.Since) < restartGrace {
		p.severity = info
	}
	return p
}

// checkPaths reports the paths that are down. [View.checkGateways] reports the causes of the other states.
func (v *View) checkPaths() (out []problem) {
	t := v.Conditions.Topology
	if t == nil {
		return nil
	}
	for region, path := range t.Paths {
		probe := v.PathProbes[region]
		if path.State != catalog.PathDown || probe.Error == "" && v.Now.Sub(probe.Since) < firstProbeGrace {
			continue
		}
		remote := t.PoolOf(region)
		out = append(out, problem{severity: severe, code: "path-down", subject: "path to region " + region, since: probe.Since,
			expected: "a tunnel to the gateways of network " + t.NetworkOf(region) + " at " + brief.List(remote.Advertised(), maxSuggested),
			found:    strings.TrimSuffix("no local gateway reaches them, so clients here use other regions where they can: "+probe.Error, ": "),
			action: fmt.Sprintf("check that the gateways of region %s are ready, with federator status in that region; then that their load balancer forwards to them; "+
				"then that the firewalls allow TCP from network %s to that address, which leads to port %d of the gateways", remote.Region, t.Network(), catalog.GatewayTunnelPort)})
	}
	return out
}

// isGateway reports whether a SPIFFE ID is that of a gateway.
func isGateway(identity string) bool {
	return strings.HasSuffix(identity, "/sa/"+catalog.GatewayAccount)
}
