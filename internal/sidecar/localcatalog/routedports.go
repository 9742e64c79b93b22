package localcatalog

import (
	"slices"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/policy/tenancy"
	"github.com/federator/federator/internal/sidecar"
)

// routedPorts knows to which ports of Services the routes of other services lead. The policies of those
// parents govern the pods of their backends too.
type routedPorts struct {
	byParent  map[parentKey][]routedPort
	byBackend index[catalog.ServiceName, parentKey]
}

// parentKey names a Service, or the federated service of that name.
type parentKey struct {
	name      catalog.ServiceName
	federated bool
}

type routedPort struct {
	from    sidecar.Use
	backend catalog.ServiceName
	port    uint16
}

func newRoutedPorts() routedPorts {
	return routedPorts{byParent: map[parentKey][]routedPort{}, byBackend: index[catalog.ServiceName, parentKey]{}}
}

// to returns the ports of the parents that lead to a port of a Service.
func (r *routedPorts) to(backend catalog.ServiceName, port uint16) (uses []sidecar.Use) {
	for parent := range r.byBackend[backend] {
		for _, routed := range r.byParent[parent] {
			if routed.backend == backend && routed.port == port {
				uses = append(uses, routed.from)
			}
		}
	}
	return uses
}

// setRoutedPorts records where the routes of a parent lead. s is nil if the parent does not exist.
func (c *Catalog) setRoutedPorts(parent parentKey, s *catalog.Service) {
	old, next := c.routed.byParent[parent], c.routedPortsOf(s)
	if slices.Equal(old, next) {
		return
	}
	for i, routed := range slices.Concat(old, next) {
		c.routed.byBackend.link(routed.backend, parent, i >= len(old))
		if backend := c.services[routed.backend]; backend != nil {
			c.markSelectedPods(backend)
			c.markListedPods(backend)
		}
	}
	c.routed.byParent[parent] = next
	if next == nil {
		delete(c.routed.byParent, parent)
	}
}

func (c *Catalog) routedPortsOf(s *catalog.Service) (ports []routedPort) {
	if s == nil || len(s.Versions) == 0 {
		return nil
	}
	for _, use := range tenancy.GovernedUses(s) {
		itself := use.Version.Name == s.Name && use.VersionPort.Number == use.Port.Number
		here := slices.ContainsFunc(use.Version.Backends, func(b catalog.Backend) bool { return b.Set.Cluster == c.config.Cluster })
		if here && !itself {
			ports = append(ports, routedPort{sidecar.Use{Service: s.Name, Port: use.Port}, use.Version.Name, use.VersionPort.Number})
		}
	}
	return ports
}
