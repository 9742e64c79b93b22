package replica

import (
	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/signals/health"
)

// objectives returns the service level objectives that policies set. If a name is both an exported service and a Service of the
// local cluster, the exported one takes precedence.
func (r *featureParts) objectives() map[catalog.ServiceName]*traffic.Objective {
	all := map[catalog.ServiceName]*traffic.Objective{}
	if r.kube != nil && r.kube.Local != nil {
		all = r.kube.Local.Objectives()
	}
	for _, s := range r.catalog.Services() {
		if o := s.Traffic.ServiceObjective(); o != nil {
			all[s.Name] = o
		}
	}
	return all
}

// traffic returns the recent traffic to each destination, with the expectations by which its health is judged.
func (r *Replica) traffic() map[health.Destination]health.Traffic {
	return r.load.Store.TrafficAgainst(func(name catalog.ServiceName) (expected health.Expectation) {
		if s := r.catalog.Service(name); s != nil {
			expected = health.ExpectationOf(s.Traffic)
			expected.Servers = health.Servers{Service: s, Conditions: r.catalog.Conditions(), TrustDomain: r.info.TrustDomain}
		}
		if local := r.kube.Directory(); local != nil && expected.Objective == nil {
			if s := local.Service(name, ""); s != nil { // "": not as the callers of a particular namespace see it
				expected.Objective = s.Traffic.ServiceObjective()
			}
		}
		return expected
	})
}
