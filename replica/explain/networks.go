package explain

import (
	"fmt"
	"slices"
	"strings"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/locality"
)

// addLanes adds the lanes of the endpoints in other networks. out has the priorities of res.
func addLanes(out *pb.ResolveResponse, res *locality.Resolution, service *catalog.Service) {
	for i, p := range res.Priorities {
		for j, l := range p.Localities {
			for k := range l.Endpoints {
				if addresses := lanesOf(&l.Endpoints[k], service); len(addresses) > 0 {
					out.Priorities[i].Localities[j].Endpoints[k].Lanes = &pb.ResolvedLanes{Addresses: addresses}
				}
			}
		}
	}
}

// lanesOf returns the lanes to an endpoint on all gateways: those of the resolved port, or else those of
// every TCP port.
func lanesOf(e *locality.Endpoint, service *catalog.Service) (addresses []string) {
	if e.Remote == nil {
		return nil
	}
	if e.Version != nil && service.Versions[*e.Version] != nil {
		service = service.Versions[*e.Version]
	}
	for _, p := range service.Ports {
		if p.Protocol != catalog.TCP || e.Remote.ServicePort != 0 && p.Number != e.Remote.ServicePort {
			continue
		}
		for _, entrance := range e.Remote.Entrances(p.Number, catalog.MaxGateways) {
			addresses = append(addresses, entrance.String())
		}
	}
	return addresses
}

// networkRemarks says which clients do not get the endpoints in other networks. shown is the resolution
// of in, and forDNS the one for address records.
func (s *Explainer) networkRemarks(in locality.Input, forDNS, shown locality.Resolution) (remarks []string) {
	if t := in.Conditions.Topology; t.Remote(in.Client.Region) {
		remarks = append(remarks, assumedPaths(t, in.Client.Region))
	}
	if !usesGateways(&shown) {
		return remarks
	}
	direct := "cannot use a gateway, because an address record cannot name the gateway's port; " + describeShares(&forDNS)
	if s.VIPs == nil {
		remarks = append(remarks, "this applies to gRPC and Envoy clients; clients that use only DNS "+direct)
	} else {
		remarks = append(remarks, "this applies to gRPC and Envoy clients, and to pods, "+
			"for which DNS answers with the clusterset IP; other DNS clients "+direct)
	}
	for _, p := range in.Service.Ports {
		if in.Port == 0 && p.Protocol != catalog.TCP {
			remarks = append(remarks, fmt.Sprintf("port %d/%s gets no endpoints in other networks, because gateways carry only TCP",
				p.Number, p.Protocol))
		}
	}
	return remarks
}

func assumedPaths(t *catalog.Topology, region string) string {
	return fmt.Sprintf("the client is in network %s, whose gateways this replica does not probe, so they are assumed to work; "+
		"to see their state, run this command in region %s", t.NetworkOf(region), region)
}

func usesGateways(res *locality.Resolution) bool {
	return slices.ContainsFunc(res.Priorities, func(p locality.Priority) bool {
		return slices.ContainsFunc(p.Localities, func(l locality.Locality) bool { return l.Remote() != nil })
	})
}

// describeShares says where the clients of a resolution are sent, as in "they get us-west/a (100 %)".
func describeShares(res *locality.Resolution) string {
	var shares []string
	for _, p := range res.Priorities {
		for _, l := range p.Localities {
			if l.Weight > 0 {
				shares = append(shares, fmt.Sprintf("%s (%g %%)", l.Locality, float64(basisPoints(l.Weight))/100))
			}
		}
	}
	if len(shares) == 0 {
		return "they get no address"
	}
	return "they get only " + strings.Join(brief.Most(shares, maxSuggested), ", ")
}

// addNetworkWarnings says what the explanation of a request leaves out in a federation with several networks.
func (e *explanation) addNetworkWarnings() {
	t := e.in.Conditions.Topology
	if !t.Separate() {
		return
	}
	if t.Remote(e.in.Client.Region) {
		e.warn(assumedPaths(t, e.in.Client.Region))
	}
	for _, b := range locality.AllBackends(e.service) {
		path := t.Paths[b.Region]
		remote := t.NetworkOf(b.Region) != t.NetworkOf(e.in.Client.Region)
		if !remote || len(b.Health) == 0 {
			continue
		}
		if !t.Remote(e.in.Client.Region) && path.State != catalog.PathUp {
			e.warn(fmt.Sprintf("the path to region %s is %s, so its endpoints are at most a last resort", b.Region, path.State))
		}
		e.warn("clients that take endpoint addresses from DNS get no endpoints in network " + t.NetworkOf(b.Region))
	}
}
