package locality

import (
	"slices"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/publiczone"
)

// The endpoints of a public host name are ingress gateways, which federator checks itself. A client on the internet does not try
// another address after a failed handshake. So while one gateway works, no client is sent to a degraded or failed one.

// probesGateways reports whether a service is a public host name whose gateways this replica probes while the replicas
// of their region are unreachable. The probes then decide which gateways serve, even if the region is out.
func probesGateways(s *catalog.Service, region string) bool {
	lacksProbe := func(b catalog.Backend) bool { return b.Region == region && !publiczone.HasProbes(b.Set) }
	return s != nil && publiczone.IsPublic(s) && !slices.ContainsFunc(s.Backends, lacksProbe)
}

// preferWorkingGateways gives no traffic to the degraded gateways of a public host name while one is healthy.
//
// It also stops counting the other gateways of a priority that has a healthy one, so that no traffic spills over, unless the
// policy sets overprovisioning. A failed gateway may only have moved to another address, in which case no capacity was lost.
func (p *plan) preferWorkingGateways(levels []level) {
	if !publiczone.IsPublic(p.in.Service) || !slices.ContainsFunc(levels, func(l level) bool { return l.healthy > 0 }) {
		return
	}
	for i := range levels {
		l := &levels[i]
		l.degraded = 0
		if l.healthy > 0 && p.policy.OverprovisioningPercent == 0 {
			l.total, l.closed = l.healthy, 0
		}
	}
}
