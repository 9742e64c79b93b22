package health

import (
	"slices"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/policy/serverport"
)

// Servers has what the catalog says about the servers of an exported service. It is zero for other destinations.
type Servers struct {
	Service     *catalog.Service
	Conditions  *catalog.Conditions
	TrustDomain string
}

func (s Servers) backends() []catalog.Backend {
	if s.Service == nil {
		return nil
	}
	return s.Service.Backends
}

func (s Servers) declareIdentities() bool {
	return slices.ContainsFunc(s.backends(), func(b catalog.Backend) bool { return len(b.Set.Identities) > 0 })
}

// denyingRules returns the rules that deny some requests of a caller, which is NAMESPACE/ACCOUNT.
func (s Servers) denyingRules(caller string) (rules []string) {
	id, _ := catalog.SPIFFEID(s.TrustDomain, caller)
	for _, b := range s.backends() {
		for _, p := range b.Set.Ports {
			found, _ := serverport.OfService(s.Service, p, s.Conditions, s.TrustDomain, b.Set.Cluster).DenyingRules(id)
			rules = append(rules, found...)
		}
	}
	slices.Sort(rules)
	return slices.Compact(rules)
}
