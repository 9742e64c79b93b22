package catalog

import (
	"cmp"
	"slices"

	"github.com/federator/federator/catalog/policy/traffic"
)

// TCPPort returns the service's TCP port with a number. If there is none, the result has no name.
func (s *Service) TCPPort(number uint16) Port {
	for _, p := range s.Ports {
		if p.Protocol == TCP && p.Number == number {
			return p
		}
	}
	return Port{Protocol: TCP, Number: number}
}

// Offering returns a copy of the service with only the endpoints that xDS clients of port p can use. The policy may be nil.
//
// Clusters that lack the port are dropped. If the policy requires mTLS on the port, servers also need an identity: a cluster
// that declares identities keeps all its endpoints, and any other keeps only those with a sidecar.
//
// The same applies to the services that routes send to ([Service.Versions]), with the route's target port. If a route sends
// port 80 to checkout-v2:8080, then checkout-v2 keeps the clusters that have port 8080.
func (s *Service) Offering(p Port, policy *MTLS, trustDomain string) *Service {
	offered := s.without(func(b Backend) bool {
		_, has := b.Set.Exposes(p)
		return !has
	})
	if policy.Covers(p) {
		offered.dropAnonymous(trustDomain)
	}
	if len(s.Versions) == 0 {
		return offered
	}
	ports := s.backendPorts(p.Number)
	offered.Versions = make(map[traffic.Target]*Service, len(s.Versions))
	for target, version := range s.Versions {
		offered.Versions[target] = version.without(func(b Backend) bool {
			// If no route of p sends to this version, there is no port to require.
			exposes := len(ports[target]) == 0 || slices.ContainsFunc(b.Set.Ports, func(have Port) bool {
				return have.Protocol == TCP && slices.Contains(ports[target], have.Number)
			})
			return !exposes
		})
		if policy.Covers(p) {
			offered.Versions[target].dropAnonymous(trustDomain)
		}
	}
	return offered
}

// dropAnonymous removes the servers that have no identity from a copy that [Service.without] has made.
func (s *Service) dropAnonymous(trustDomain string) {
	kept := s.Backends[:0]
	for _, b := range s.Backends {
		switch {
		case len(b.Set.DeclaredSPIFFEIDs(trustDomain)) > 0:
			kept = append(kept, b)
		case b.Set.HasSidecars():
			kept = append(kept, b.onlySidecars())
		}
	}
	s.Backends = kept
}

func (s *Service) without(drop func(Backend) bool) *Service {
	reduced := *s
	reduced.Backends = slices.DeleteFunc(slices.Clone(s.Backends), drop)
	return &reduced
}

// backendPorts returns, for each version, the ports to which the routes of a service port send.
func (s *Service) backendPorts(port uint16) map[traffic.Target][]uint16 {
	ports := map[traffic.Target][]uint16{}
	for _, b := range backendsOfPort(s.Traffic, port) {
		ports[b.Target()] = append(ports[b.Target()], cmp.Or(b.Port, port))
	}
	return ports
}
