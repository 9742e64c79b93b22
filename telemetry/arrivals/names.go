package arrivals

import (
	"net/netip"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/arrivalspb"
)

// Dependency says that a service in a region has called another one.
type Dependency struct {
	From, To catalog.ServiceName
	Region   string
}

// host is an address, which is valid only in its own network.
type host struct {
	network string
	address netip.Addr
}

func hostOf(c *catalog.Conditions, region string, address netip.Addr) host {
	if !c.Topology.Separate() {
		return host{address: address}
	}
	return host{c.Topology.Networks[region], address}
}

// residents has the service and the region of each address. The service is zero if several share the address.
type residents map[host]Dependency

func residentsOf(services []*catalog.Service, c *catalog.Conditions) residents {
	all := residents{}
	for _, s := range services {
		for _, b := range s.Backends {
			for i := range b.Set.Endpoints {
				at := hostOf(c, b.Region, b.Set.Endpoints[i].Address)
				if other, exists := all[at]; exists && other.From != s.Name || at.address.IsLoopback() {
					all[at] = Dependency{}
				} else {
					all[at] = Dependency{From: s.Name, Region: b.Region}
				}
			}
		}
	}
	return all
}

// each visits the callers whose address belongs to exactly one service, other than the one that they call.
func (r residents) each(list *arrivalspb.ArrivalList, c *catalog.Conditions, visit func(*arrivalspb.Caller, Dependency)) {
	for _, e := range list.GetEndpoints() {
		to, err := catalog.ParseServiceName(e.Service)
		for _, caller := range e.Callers {
			address, _ := netip.ParseAddr(caller.Address) // clean has checked it
			if d := r[hostOf(c, e.Region, address)]; err == nil && d.Region != "" && d.From != to {
				d.To = to
				visit(caller, d)
			}
		}
	}
}

func nameCallers(list *arrivalspb.ArrivalList, services []*catalog.Service, c *catalog.Conditions) {
	residentsOf(services, c).each(list, c, func(caller *arrivalspb.Caller, d Dependency) { caller.Service = d.From.String() })
}

// Dependencies returns which services have called which. It may list one several times.
func Dependencies(list *arrivalspb.ArrivalList, services []*catalog.Service, c *catalog.Conditions) (all []Dependency) {
	if len(list.GetEndpoints()) > 0 {
		residentsOf(services, c).each(list, c, func(_ *arrivalspb.Caller, d Dependency) { all = append(all, d) })
	}
	return all
}
