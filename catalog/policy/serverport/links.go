package serverport

import (
	"iter"
	"net/netip"
	"slices"

	"github.com/federator/federator/catalog"
)

// Link says that the requests to a port of a parent reach a port of a version: of the parent itself, or of a backend
// or mirror of its routes.
type Link struct {
	Parent *catalog.Service
	catalog.PortUse
}

// Links returns all links of a service, which may be nil.
func Links(s *catalog.Service) []Link {
	if s == nil {
		return nil
	}
	uses := s.PortUses()
	links := make([]Link, len(uses))
	for i, use := range uses {
		links[i] = Link{s, use}
	}
	return links
}

// Governed returns the links of a service along which its policies apply. The service may be nil.
func Governed(s *catalog.Service) []Link {
	return slices.DeleteFunc(Links(s), func(l Link) bool { return !l.Governs() })
}

// LinksTo returns the links from other services to a backend.
func LinksTo(services []*catalog.Service, backend catalog.ServiceName) (links []Link) {
	for _, parent := range services {
		if parent.Name != backend && len(parent.Versions) > 0 {
			links = append(links, slices.DeleteFunc(Links(parent), func(l Link) bool { return l.Version.Name != backend })...)
		}
	}
	return links
}

// Governs reports whether the parent's policies apply to the version's servers.
func (l Link) Governs() bool { return l.Parent.Name.Namespace == l.Version.Name.Namespace }

// IsBackend reports whether the version is another service than the parent.
func (l Link) IsBackend() bool { return l.Parent.Name != l.Version.Name }

// ParentUsesMTLS reports whether the parent's clients use mTLS. policies are by the name of their service.
func (l Link) ParentUsesMTLS(policies map[string]*catalog.MTLS) bool {
	return policies[l.Parent.Name.String()].Covers(l.Port)
}

// VersionUsesMTLS reports whether the clients that call the version by its own name use mTLS.
func (l Link) VersionUsesMTLS(policies map[string]*catalog.MTLS) bool {
	return policies[l.Version.Name.String()].Covers(l.VersionPort)
}

// RejectsDirectCalls reports whether a backend's servers require mTLS only because of the parent. The clients that
// call the backend by its own name then use plaintext, and fail.
func (l Link) RejectsDirectCalls(policies map[string]*catalog.MTLS) bool {
	return l.IsBackend() && l.Governs() && l.ParentUsesMTLS(policies) && !l.VersionUsesMTLS(policies)
}

// Pools returns the servers at the end of the link.
func (l Link) Pools() iter.Seq[Pool] { return Pools(l.Version, l.VersionPort) }

// Pool is the servers of one port of a service in one cluster.
type Pool struct {
	*catalog.Backend
	// Port is as that cluster declares it.
	Port catalog.Port
}

// Pools returns a pool for each cluster that has a port of a service.
func Pools(s *catalog.Service, p catalog.Port) iter.Seq[Pool] {
	return func(yield func(Pool) bool) {
		for i := range s.Backends {
			if own, has := s.Backends[i].Set.Exposes(p); has && !yield(Pool{&s.Backends[i], own}) {
				return
			}
		}
	}
}

// Endpoint is one server of a pool.
type Endpoint struct {
	Pool
	// At is the address and the port on which it listens.
	At      netip.AddrPort
	Sidecar bool
	index   int
}

// Endpoints returns the servers of the pool.
func (p Pool) Endpoints() iter.Seq[Endpoint] {
	return func(yield func(Endpoint) bool) {
		for i := range p.Set.Endpoints {
			e := &p.Set.Endpoints[i]
			if !yield(Endpoint{p, netip.AddrPortFrom(e.Address, e.PortNumber(p.Port)), e.Sidecar != "", i}) {
				return
			}
		}
	}
}

// IsHealthy reports whether the endpoint is known to be healthy.
func (e Endpoint) IsHealthy() bool {
	return e.index < len(e.Health) && e.Health[e.index] == catalog.Healthy
}

// IsClosed is [catalog.Backend.Closed] for the endpoint.
func (e Endpoint) IsClosed() bool { return e.Closed(e.index) }

// listenPorts returns the ports on which the servers listen, in order. Without endpoints, that is the declared port.
func (p Pool) listenPorts() []uint16 {
	if len(p.Set.Endpoints) == 0 {
		return []uint16{p.Port.Number}
	}
	var ports []uint16
	for e := range p.Endpoints() {
		if i, found := slices.BinarySearch(ports, e.At.Port()); !found {
			ports = slices.Insert(ports, i, e.At.Port())
		}
	}
	return ports
}
