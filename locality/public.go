package locality

import (
	"slices"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/policy/publiczone"
)

// The endpoints of a public host name are ingress gateways. Their clients do not retry at another address after a
// failed handshake, and the checks are federator's own. So one working gateway is better than any number of others.

// probesGateways reports whether a service is a public host name whose gateways this replica probes while the replicas
// of their region are unreachable. Their health then counts, and not the verdict on the region's other endpoints.
func probesGateways(s *catalog.Service, region string) bool {
	lacksProbe := func(b catalog.Backend) bool { return b.Region == region && !publiczone.HasProbes(b.Set) }
	return s != nil && publiczone.IsPublic(s) && !slices.ContainsFunc(s.Backends, lacksProbe)
}

// preferWorkingGateways gives no traffic to the degraded gateways of a public host name while one is healthy.
//
// Unless the policy sets an overprovisioning, the gateways that fail also move no clients away from those that work.
// Nothing tells a failed gateway from one that has moved to another address, so they say little about capacity.
func (p *plan) preferWorkingGateways(levels []level) {
	if !publiczone.IsPublic(p.in.Service) || !slices.ContainsFunc(levels, func(l level) bool { return l.healthy > 0 }) {
		return
	}
	for i := range levels {
		l := &levels[i]
		l.degraded = 0
		if l.healthy > 0 && p.policy.OverprovisioningPercent == 0 {
			l.total = l.healthy
		}
	}
}

// thresholdFor returns the panic threshold. A public host name panics only if no gateway is available.
func (p *plan) thresholdFor(levels []level) uint64 {
	if publiczone.IsPublic(p.in.Service) && slices.ContainsFunc(levels, func(l level) bool { return l.healthy+l.degraded > 0 }) {
		return 0
	}
	return p.panicThreshold()
}
