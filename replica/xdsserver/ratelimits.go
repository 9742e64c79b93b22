package xdsserver

import (
	"slices"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/xds/ir"
)

// RateLimitsOf returns the rate limits of a service, federated or local, if an identity is that of one of its servers.
func (s *Server) RateLimitsOf(service traffic.Name, server identity.ID) (limits []traffic.RateLimit) {
	services := []*ir.Service{s.view.Service(catalog.ServiceName(service))}
	if s.view.Local != nil {
		services = append(services, s.view.Local.Service(catalog.ServiceName(service), ""))
	}
	id := server.String()
	for _, found := range services {
		if found != nil && (slices.Contains(found.Servers, id) || slices.Contains(found.Sidecars, id)) {
			limits = append(limits, found.Policy.RateLimits...)
		}
	}
	return limits
}
