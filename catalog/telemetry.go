package catalog

import "github.com/federator/federator/catalog/policy/traffic"

// namespacePolicies indexes the telemetry policies that apply to whole namespaces. Such a policy names no service, so when it
// changes, the [composer] must rebuild every service of the namespace.
type namespacePolicies struct {
	byNamespace objectIndex[string]
	// stale holds the namespaces whose services must be rebuilt.
	stale map[string]bool
}

func newNamespacePolicies() namespacePolicies {
	return namespacePolicies{byNamespace: objectIndex[string]{}, stale: map[string]bool{}}
}

// link adds a policy to the index, or removes it if present is false. It ignores objects that do not cover a namespace.
func (n namespacePolicies) link(o *traffic.Object, present bool) {
	if o.CoversNamespace() {
		n.byNamespace.set(o.Namespace, o, present)
		n.stale[o.Namespace] = true
	}
}

// noteCollector is called with the routes and policies that send to a service which has changed. If one is a namespace's
// telemetry policy, the service is its trace collector, and the namespace's services must be rebuilt.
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
	if d.ownership || d.rules { // the owners of clusters or the export rules may have changed, which can affect any policy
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
