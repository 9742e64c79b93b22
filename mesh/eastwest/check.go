package eastwest

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/problem"
)

var (
	codeNetworkWithoutGateway = problem.Networks.Declare("network-without-gateway", problem.Error, "Network has no gateway",
		problem.See("../install/networks.md"), problem.Has(problem.HurtsAsError))
	codeGatewayUnadvertised = problem.Networks.Declare("gateway-unadvertised", problem.Error|problem.Warning, "Gateway has no address",
		problem.Has(problem.HurtsAsError))
	codeGatewayUnreachable = problem.Networks.Declare("gateway-unreachable", problem.Warning|problem.Info, "Gateway is unreachable",
		problem.Follows(problem.PausedReplica, problem.LostRegion))
	codeNoReadyGateway = problem.Networks.Declare("no-ready-gateway", problem.Error, "No gateway is ready",
		problem.Has(problem.HurtsAsError), problem.Follows(problem.PausedReplica))
	codeSingleGateway = problem.Networks.Declare("single-gateway", problem.Info, "Region has only one gateway")
	codePathDown      = problem.Networks.Declare("path-down", problem.Error, "Path to a region is down",
		problem.See("networks.md#failures"), problem.Has(problem.HurtsAsError),
		problem.Follows(problem.PausedReplica, problem.LostRegion))
)

const (
	// restartGrace is how long an unreachable gateway is only information. One that has drained and
	// stopped stays registered for ten seconds.
	restartGrace = 15 * time.Second
	// firstProbeGrace is how long a path may be down without a failed probe, as it is at first.
	firstProbeGrace = 10 * time.Second
)

// Examine implements [feature.Snapshot].
func (s *Snapshot) Examine(f *feature.Facts) []feature.Problem {
	return slices.Concat(s.checkGateways(f), s.checkPaths(f))
}

// checkGateways reports networks and regions whose gateways are missing or do not work.
func (s *Snapshot) checkGateways(f *feature.Facts) (out []feature.Problem) {
	t := f.Conditions.Topology
	if t == nil {
		return nil
	}
	for network, regions := range regionsByNetwork(t) {
		if t.Separate() && t.PoolOf(regions[0]) == nil {
			p := feature.Problem{Code: codeNetworkWithoutGateway, Subject: "network " + network,
				Affects:  feature.OfRegion(regions...),
				Expected: "a gateway in every network",
				Found:    "no gateway is registered in " + brief.List(regions, feature.MaxListed) + ", so no call enters or leaves this network",
				Action:   "if its gateways are just starting, wait. Otherwise add one. " + howToAddGateway(network)}
			out = append(out, withStranded(p, f, cutOffBy(t, network)))
		}
	}
	for _, region := range slices.Sorted(maps.Keys(t.Pools)) {
		out = append(out, unadvertisedGateways(f, t.Pools[region])...)
	}
	if pool := t.PoolOf(t.Region); pool != nil {
		out = append(out, s.checkOwnGateways(f, pool)...)
	}
	return out
}

func howToAddGateway(network string) string {
	return "On Kubernetes, run federator install --context CONTEXT --network " + network +
		"; on a machine, run Envoy with the output of federator gateway bootstrap --ip IP --svid DIR --advertise HOST:PORT"
}

func unadvertisedGateways(f *feature.Facts, pool *catalog.GatewayPool) []feature.Problem {
	var names []string
	for _, g := range pool.Gateways {
		if len(g.Advertise) == 0 {
			names = append(names, g.Name)
		}
	}
	if len(names) == 0 {
		return nil
	}
	p := feature.Problem{Severity: feature.Warning, Code: codeGatewayUnadvertised, Subject: "gateways of region " + pool.Region,
		Affects:  feature.OfRegion(pool.Region),
		Expected: "an address at which other networks reach each gateway",
		Found:    "no advertised address for " + brief.List(names, feature.MaxListed),
		Action: "on Kubernetes, wait until the gateways' load balancer has an address; kubectl describe service federator-gateway, in federator's namespace, shows why it is pending. " +
			"On a machine, restart the gateway with the output of federator gateway bootstrap --ip IP --svid DIR --advertise HOST:PORT"}
	if len(pool.Advertised()) == 0 && f.Conditions.Topology.Separate() {
		p.Severity = feature.Error
		p.Found = p.Found + ", so other networks cannot call the region's services"
		p = withStranded(p, f, []string{pool.Region})
	}
	return []feature.Problem{p}
}

// checkOwnGateways examines the gateways that this replica probes.
func (s *Snapshot) checkOwnGateways(f *feature.Facts, pool *catalog.GatewayPool) (out []feature.Problem) {
	t := f.Conditions.Topology
	states := map[catalog.GatewayState]int{}
	for _, g := range pool.Gateways {
		state := t.Health[g.Name].State
		states[state]++
		if state == catalog.GatewayUnreachable {
			out = append(out, s.unreachableGateway(f, pool.Region, g))
		}
	}
	subject := "gateways of region " + pool.Region
	switch {
	case !t.Separate():
	case states[catalog.GatewayReady] == 0 && states[""] == 0:
		p := feature.Problem{Code: codeNoReadyGateway, Subject: subject,
			Affects:  feature.OfRegion(t.Region),
			Expected: "at least one ready gateway",
			Found: fmt.Sprintf("%d unreachable and %d draining, so the clients of region %s cannot call other networks",
				states[catalog.GatewayUnreachable], states[catalog.GatewayDraining], t.Region),
			Action: "if they are restarting, wait. Otherwise start them, or add one. " + howToAddGateway(t.Network())}
		out = append(out, withStranded(p, f, cutOffBy(t, t.Network())))
	case len(pool.Gateways) == 1:
		out = append(out, feature.Problem{Code: codeSingleGateway, Subject: subject, Expected: "at least two gateways",
			Found:  "only " + pool.Gateways[0].Name + ", so calls between networks fail whenever it stops",
			Action: "run a second gateway, on another node or machine"})
	}
	return out
}

func (s *Snapshot) unreachableGateway(f *feature.Facts, region string, g catalog.Gateway) feature.Problem {
	probe := s.Gateways[g.Name]
	p := feature.Problem{Code: codeGatewayUnreachable, Subject: "gateway " + region + "/" + g.Name, Since: probe.Since,
		Affects:  feature.OfRegion(region),
		Expected: fmt.Sprintf("it answers probes at %s, TCP port %d", g.Address, catalog.GatewayProbePort),
		Found:    cmp.Or(probe.Error, "no answer"),
		Action: fmt.Sprintf("ignore this if the gateway was stopped on purpose: it is deregistered within ten minutes. "+
			"Otherwise check that its Envoy runs and has a valid certificate, and allow TCP port %d from the replicas", catalog.GatewayProbePort)}
	if f.Now.Sub(probe.Since) < restartGrace {
		p.Severity = feature.Info
	}
	return p
}

// checkPaths reports the paths that are down. [Snapshot.checkGateways] reports the causes of the other states.
func (s *Snapshot) checkPaths(f *feature.Facts) (out []feature.Problem) {
	t := f.Conditions.Topology
	if t == nil {
		return nil
	}
	for region, path := range t.Paths {
		probe := s.Paths[region]
		if path.State != catalog.PathDown || probe.Error == "" && f.Now.Sub(probe.Since) < firstProbeGrace {
			continue
		}
		remote := t.PoolOf(region)
		found := "no local gateway reaches them"
		if remote != nil && !slices.ContainsFunc(remote.Gateways, func(g catalog.Gateway) bool { return !g.Withdrawn }) {
			found = "network " + t.NetworkOf(region) + " has no ready gateway, as region " + remote.Region + " reports"
		}
		p := feature.Problem{Code: codePathDown, Subject: "path to region " + region, Since: probe.Since,
			Affects:  feature.OfRegion(region),
			Expected: "a tunnel to the gateways of network " + t.NetworkOf(region) + " at " + brief.List(remote.Advertised(), feature.MaxListed),
			Found:    strings.TrimSuffix(found+", so clients here use other regions where they can: "+probe.Error, ": "),
			Action: fmt.Sprintf("check that the gateways of region %s are ready, with federator status in that region; then that their load balancer forwards to them; "+
				"then that the firewalls allow TCP from network %s to that address, which leads to port %d of the gateways", remote.Region, t.Network(), catalog.GatewayTunnelPort)}
		out = append(out, withStranded(p, f, []string{region}))
	}
	return out
}
