package source

import (
	"slices"

	"github.com/federator/federator/catalog"
)

// maxPorts limits the ports of a merged set, which could otherwise grow with each quick edit.
const maxPorts = 64

// Outlast merges a set of an unfinished [Update] with the published one, so that missing endpoints,
// ports and the health check are not removed yet. The result has at most most endpoints, and
// prefers those of said. Outlast is idempotent and does not modify its arguments.
func Outlast(said catalog.EndpointSet, published *catalog.EndpointSet, most int) catalog.EndpointSet {
	if published == nil || said.Headless != published.Headless {
		return said
	}
	said.Ports = outlastingPorts(said.Ports, published.Ports)
	for _, id := range published.Identities {
		if len(said.Identities) < catalog.MaxIdentities && !slices.Contains(said.Identities, id) {
			said.Identities = append(slices.Clip(said.Identities), id)
		}
	}
	regained := said.Check == nil && published.Check != nil && checkable(said.Ports, published.Check.Port)
	if regained {
		said.Check = published.Check
	}
	old := make(map[string]*catalog.Endpoint, len(published.Endpoints))
	for i := range published.Endpoints {
		old[published.Endpoints[i].ID] = &published.Endpoints[i]
	}
	endpoints := make([]catalog.Endpoint, 0, max(len(said.Endpoints), len(published.Endpoints)))
	for _, e := range said.Endpoints {
		if regained { // it is said to be healthy only because no check was said
			e.Health = catalog.Unknown
			if before := old[e.ID]; before != nil {
				e.Health = before.Health
			}
		}
		delete(old, e.ID)
		endpoints = append(endpoints, e)
	}
	for _, e := range published.Endpoints {
		if old[e.ID] != nil && len(endpoints) < most {
			endpoints = append(endpoints, e)
		}
	}
	said.Endpoints = endpoints
	return said
}

// outlastingPorts adds the published ports whose name and number are free. Several
// ports need a name each.
func outlastingPorts(said, published []catalog.Port) []catalog.Port {
	ports := slices.Clone(said)
	for _, p := range published {
		taken := func(other catalog.Port) bool {
			return other.Name == "" || other.Name == p.Name || other.Number == p.Number && other.Protocol == p.Protocol
		}
		if len(ports) >= maxPorts {
			break
		}
		if len(ports) == 0 || p.Name != "" && !slices.ContainsFunc(ports, taken) {
			ports = append(ports, p)
		}
	}
	return ports
}

// checkable reports whether a health check finds its port, which is a TCP port; "" is
// the first one.
func checkable(ports []catalog.Port, name string) bool {
	i := slices.IndexFunc(ports, func(p catalog.Port) bool { return name == "" || p.Name == name })
	return i >= 0 && ports[i].Protocol == catalog.TCP
}
