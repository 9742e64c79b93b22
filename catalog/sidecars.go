package catalog

import (
	"fmt"
	"slices"
)

// HasSidecars reports whether any endpoint of the set has a sidecar.
func (s *EndpointSet) HasSidecars() bool {
	for i := range s.Endpoints {
		if s.Endpoints[i].Sidecar != "" {
			return true
		}
	}
	return false
}

// ValidateSidecars reports whether each [Endpoint.Sidecar] is empty or the name of a service account.
func (s *EndpointSet) ValidateSidecars() error {
	for _, account := range s.sidecarAccounts() {
		if ValidateIdentities("namespace/"+account) != nil { // any valid namespace will do
			return fmt.Errorf("sidecar %.100q: expected the name of a service account", account)
		}
	}
	return nil
}

// sidecarAccounts returns the distinct service accounts of the set's sidecars, sorted.
func (s *EndpointSet) sidecarAccounts() (accounts []string) {
	last := ""
	for i := range s.Endpoints {
		if account := s.Endpoints[i].Sidecar; account != "" && account != last {
			accounts = append(accounts, account)
			last = account
		}
	}
	slices.Sort(accounts)
	return slices.Compact(accounts)
}

func (b Backend) onlySidecars() Backend {
	if !slices.ContainsFunc(b.Set.Endpoints, lacksSidecar) {
		return b
	}
	return b.only(func(i int) bool { return !lacksSidecar(b.Set.Endpoints[i]) })
}

func (s *Service) hasSidecars() bool {
	return slices.ContainsFunc(s.Backends, func(b Backend) bool { return b.Set.HasSidecars() })
}

// onlyHasSidecars reports whether the service has endpoints, and all of them have a sidecar.
func (s *Service) onlyHasSidecars() bool {
	mixed := func(b Backend) bool { return slices.ContainsFunc(b.Set.Endpoints, lacksSidecar) }
	return s.hasSidecars() && !slices.ContainsFunc(s.Backends, mixed)
}

func lacksSidecar(e Endpoint) bool { return e.Sidecar == "" }

// awaitsSidecars reports whether version, a backend of a route of parent, has no pods yet, while parent requires mTLS and uses
// sidecars for its identities. The backend gets an identity only with its first pod, so it must not be rejected for having none.
// A policy records only declared identities, so an empty list means that the parent relies on sidecars.
func (m *composer) awaitsSidecars(parent ServiceName, version *Service) bool {
	policy := m.cond.MTLS[parent.String()]
	hasEndpoints := func(b Backend) bool { return len(b.Set.Endpoints) > 0 }
	return policy != nil && len(policy.Servers.Identities) == 0 && !slices.ContainsFunc(version.Backends, hasEndpoints)
}
