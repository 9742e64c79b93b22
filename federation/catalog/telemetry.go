package catalog

import "github.com/federator/federator/internal/policy/traffic"

// namespacePolicies indexes the telemetry policies that apply to whole namespaces.
type namespacePolicies struct {
	byNamespace objectIndex[string]
	// stale holds the namespaces whose services must be rebuilt.
	stale map[string]bool
}

func newNamespacePolicies() namespacePolicies {
	return namespacePolicies{byNamespace: objectIndex[string]{}, stale: map[string]bool{}}
}

func (n namespacePolicies) link(o *traffic.Object, present bool) {
	if o.CoversNamespace() {
		n.byNamespace.set(o.Namespace, o, present)
		n.stale[o.Namespace] = true
	}
}

// noteCollector takes the objects that refer to a changed service. A namespace's telemetry policy among them uses that service as
// its trace collector, so its namespace becomes stale.
func (n namespacePolicies) noteCollector(users map[*traffic.Object]struct{}) {
	for o := range users {
		if o.CoversNamespace() {
			n.stale[o.Namespace] = true
		}
	}
}

// addStaleNamespaces adds the services that a change of a namespace's policy affects to d.services.
func (m *composer) addStaleNamespaces(d *dirty) {
	n := m.traffic.namespaces
	if d.ownership || d.rules {
		for namespace := range n.byNamespace {
			n.stale[namespace] = true
		}
	}
	if len(n.stale) == 0 {
		return
	}
	for name, e := range m.services.entries {
		if e.served != nil && n.stale[name.Namespace] {
			d.services[name] = struct{}{}
		}
	}
	clear(n.stale)
}
