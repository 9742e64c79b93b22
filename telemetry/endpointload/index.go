package endpointload

import (
	"net/netip"
	"strings"

	"github.com/federator/federator/catalog/policy/serverport"
	"github.com/federator/federator/telemetry/endpointload/outlier"
	"github.com/federator/federator/xds/ir"
)

// maxSharing limits the addresses that are named for one lane.
const maxSharing = 4

// Index finds the endpoints of a service by the addresses to which Envoys connect.
type Index struct {
	service   *ir.Service
	endpoints map[target]outlier.Endpoint
	available map[outlier.Endpoint]bool
}

// target is what an Envoy connects to. A lane has a port and no address, because it is the same on every gateway.
type target struct {
	cluster     string
	servicePort uint16
	at          netip.AddrPort
}

// Of returns the index of a service, which is x if the service has not changed. Both may be nil.
func (x *Index) Of(s *ir.Service) *Index {
	if x != nil && x.service == s {
		return x
	}
	return newIndex(s)
}

func newIndex(s *ir.Service) *Index {
	x := &Index{service: s, endpoints: map[target]outlier.Endpoint{}, available: map[outlier.Endpoint]bool{}}
	if s == nil {
		return x
	}
	available := map[target]bool{}
	for _, link := range serverport.Links(s.Input.Service) {
		for pool := range link.Pools() {
			for i, server := range pool.Set.Endpoints {
				at := netip.AddrPortFrom(server.Address, server.PortNumber(pool.Port))
				e := outlier.Endpoint{Version: link.Version.Name, Port: link.Port.Number, Region: pool.Region, Cluster: pool.Set.Cluster, Address: at.String()}
				t := target{e.Cluster, e.Port, at}
				if s.Input.Conditions.Topology.Remote(pool.Region) {
					t.at = netip.AddrPortFrom(netip.Addr{}, pool.Lanes.Number(pool.Port.Number, server.Slot))
					e.Address = sharing(x.endpoints[t].Address, e.Address)
				}
				x.endpoints[t] = e
				available[t] = available[t] || i < len(pool.Health) && pool.Health[i].Available()
			}
		}
	}
	for t, e := range x.endpoints {
		x.available[e] = available[t]
	}
	return x
}

// sharing adds an address to those of a lane.
func sharing(earlier, address string) string {
	switch n := strings.Count(earlier, " or ") + 1; {
	case earlier == "":
		return address
	case n < maxSharing:
		return earlier + " or " + address
	case n == maxSharing:
		return earlier + " or another"
	}
	return earlier
}

// Find returns the endpoint in a cluster that an Envoy has reached at an address, for a port of the service.
func (x *Index) Find(cluster string, servicePort uint16, at netip.AddrPort) (outlier.Endpoint, bool) {
	if e, found := x.endpoints[target{cluster, servicePort, at}]; found {
		return e, true
	}
	lane := at.Port() - at.Port()%2 // a lane is a pair of ports
	e, found := x.endpoints[target{cluster, servicePort, netip.AddrPortFrom(netip.Addr{}, lane)}]
	return e, found && lane != 0
}
