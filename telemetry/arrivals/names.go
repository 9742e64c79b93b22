package arrivals

import (
	"maps"
	"net/netip"
	"slices"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/arrivalspb"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/telemetry/endpointhistory"
)

// Dependency says that a service in a region has called another one.
type Dependency struct {
	From, To catalog.ServiceName
	Region   string
}

// Resident is an endpoint at the address of a caller.
type Resident struct {
	Service               catalog.ServiceName
	Region, Cluster, Zone string
	// HasLeft is true if it is no longer in the catalog.
	HasLeft bool
}

// Residents finds the endpoints at an address. The zero value has none.
type Residents struct {
	topology *catalog.Topology
	byHost   map[host][]Resident
}

// host is an address, which is valid only in its own network.
type host struct {
	network string
	address netip.Addr
}

func (r Residents) hostOf(region string, address netip.Addr) host {
	if !r.topology.Separate() {
		return host{address: address}
	}
	return host{r.topology.Networks[region], address}
}

func (r Residents) hostOfCall(c Call) host {
	address, _ := netip.ParseAddr(c.Address) // an invalid one has no residents
	return r.hostOf(c.To.Region, address)
}

// ResidentsOf indexes the endpoints of all services. Those that have departed count only where no other has the address now.
func ResidentsOf(services []*catalog.Service, c *catalog.Conditions, departed []endpointhistory.Departure) Residents {
	r := Residents{topology: c.Topology, byHost: map[host][]Resident{}}
	add := func(address netip.Addr, resident Resident) {
		at := r.hostOf(resident.Region, address)
		known := r.byHost[at]
		isTaken := len(known) > 0 && (known[len(known)-1].Service == resident.Service || resident.HasLeft && !known[0].HasLeft)
		if !isTaken && !address.IsLoopback() {
			r.byHost[at] = append(known, resident)
		}
	}
	for _, s := range services {
		for _, b := range s.Backends {
			for i := range b.Set.Endpoints {
				e := &b.Set.Endpoints[i]
				add(e.Address, Resident{Service: s.Name, Region: b.Region, Cluster: b.Set.Cluster, Zone: e.Zone})
			}
		}
	}
	for _, d := range departed {
		add(d.Address, Resident{Service: d.Service, Region: d.Region, HasLeft: true})
	}
	return r
}

// Behind returns the endpoints that may have made a call. A machine cannot tell which of its services has. The called service is
// left out.
func (r Residents) Behind(c Call) []Resident {
	return slices.DeleteFunc(slices.Clone(r.byHost[r.hostOfCall(c)]), func(resident Resident) bool {
		return resident.Service.String() == c.To.Service
	})
}

// name names the callers that are pods or nodes, or whose address belongs to exactly one service.
func (r Residents) name(list *arrivalspb.ArrivalList) {
	names := nodesOf(list, r).names
	for _, c := range CallsOf(list.GetEndpoints()...) {
		if name := names[r.hostOfCall(c)]; name != "" {
			c.Service = name
		} else if behind := r.Behind(c); len(behind) == 1 {
			c.Service = behind[0].Service.String()
		}
	}
}

// Dependencies returns which services have called which. A call from a machine counts for each of its services.
func Dependencies(list *arrivalspb.ArrivalList, services []*catalog.Service, c *catalog.Conditions) []Dependency {
	if len(list.GetEndpoints())+len(list.GetPods()) == 0 {
		return nil
	}
	residents := ResidentsOf(services, c, nil)
	all := map[Dependency]bool{}
	for _, call := range append(CallsOf(list.GetEndpoints()...), lists.Map(list.GetPods(), CallOfPod)...) {
		to, err := catalog.ParseServiceName(call.To.Service)
		for _, from := range residents.Behind(call) {
			if err == nil {
				all[Dependency{From: from.Service, To: to, Region: from.Region}] = true
			}
		}
	}
	return slices.Collect(maps.Keys(all))
}
