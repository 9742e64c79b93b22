package operator

import (
	"slices"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/federation/internal/diagnose"
	"github.com/federator/federator/internal/policy/tenancy"
)

// refuseBrokenRoutes refuses an mTLS policy that would make a backend of a route unusable. That
// backend's share of the requests would then fail.
func (s *Server) refuseBrokenRoutes(service *catalog.Service, next *catalog.MTLS) error {
	current := s.Catalog.Conditions().MTLS
	switches := func(p catalog.Port) bool { return next.Covers(p) && !current[service.Name.String()].Covers(p) }
	identified := func(b catalog.Backend) bool {
		awaitsSidecars := len(b.Set.Endpoints) == 0 && len(next.Servers.Identities) == 0
		return awaitsSidecars || len(b.Set.SPIFFEIDs(s.TrustDomain)) > 0
	}
	for _, use := range service.PortUses() {
		if use.Version.Name != service.Name && switches(use.Port) && !slices.ContainsFunc(use.Version.Backends, identified) {
			return unmet("NOT_OFFERED", "%s is a backend of %s and names no identity, so the requests that are routed to it would fail; %s",
				use.Version.Name, service.Name, diagnose.HowToSetIdentities)
		}
		if !tenancy.Governs(service.Name, use.Version.Name) && switches(use.Port) && !current[use.Version.Name.String()].Covers(use.VersionPort) {
			return unmet("NOT_OFFERED", "%s is a backend of %s in another namespace and does not require mTLS, so the requests that are routed to it "+
				"would fail; take it out of the route, or run federator mtls require NAMESPACE/NAME --force for both services", use.Version.Name, service.Name)
		}
	}
	for _, parent := range s.Catalog.Services() {
		if parent.Name == service.Name || len(parent.Versions) == 0 {
			continue
		}
		for _, use := range parent.PortUses() {
			if use.Version.Name != service.Name || !switches(use.VersionPort) || current[parent.Name.String()].Covers(use.Port) {
				continue
			}
			if !tenancy.Governs(parent.Name, service.Name) {
				return unmet("SHARED_SERVERS", "%s is a backend of %s, whose clients use plaintext on port %d, so the requests that are routed to it "+
					"would fail; pass --force, and then require mTLS for %[2]s too", service.Name, parent.Name, use.Port.Number)
			}
			return unmet("SHARED_SERVERS", "%s is a backend of %s, whose clients use plaintext on port %d, so the requests that are routed to it would fail; "+
				"require mTLS for %s first, or pass --force", service.Name, parent.Name, use.Port.Number, parent.Name)
		}
	}
	return nil
}
