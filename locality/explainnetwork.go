package locality

import (
	"fmt"

	"github.com/federator/federator/catalog"
)

// otherNetwork tells the user why the client cannot use gateways to reach a region in another network.
func (e *explainer) otherNetwork(region string) string {
	text := "it is in network " + e.conditions().Topology.NetworkOf(region)
	switch s := e.res.in.Service; {
	case s.Headless:
		return text + ", and the clients of a headless service connect to endpoint addresses, which gateways cannot carry"
	case !CanTunnel(s):
		return text + ", and gateways carry only TCP"
	}
	return text + ", and this client cannot use a gateway: gateways carry only TCP, on ports that DNS address records cannot name"
}

// noPath tells the user why the gateways do not lead to a region in another network.
func (e *explainer) noPath(region string) string {
	t := e.conditions().Topology
	from, to := t.Network(), t.NetworkOf(region)
	switch t.Paths[region].State {
	case catalog.PathUp:
		return fmt.Sprintf("the gateways of network %s have no open lane to its endpoints", from)
	case catalog.PathDown:
		return fmt.Sprintf("the gateways of network %s cannot reach those of network %s", from, to)
	case catalog.PathNoLocalGateway:
		return fmt.Sprintf("it is in network %s, and network %s has no ready gateway", to, from)
	case catalog.PathNoRemoteGateway:
		return fmt.Sprintf("its network %s has no gateway with an advertised address", to)
	}
	return "its network is not known"
}

// lanelessEndpoints names the endpoints in other networks that have no open lane, which is a port on the local gateways that
// forwards to them. It skips the regions that are omitted as a whole.
func (e *explainer) lanelessEndpoints() {
	omitted := map[string]bool{}
	for _, o := range e.res.Omitted {
		omitted[o.String()] = true
	}
	count := 0
	for _, ep := range e.res.laneless {
		if omitted[ep.region] {
			continue
		}
		if count++; count <= maxNamed {
			at := catalog.Locality{Region: ep.region, Zone: ep.Zone}
			e.addStep(StepEndpoint, at.String(), "%s (%s, cluster %s) not used: it is in another network, and no lane to it is open",
				ep.ID, ep.Address, ep.cluster)
		}
	}
	if count > maxNamed {
		e.addStep(StepEndpoint, "", "and %d more in other networks have no open lane", count-maxNamed)
	}
}
