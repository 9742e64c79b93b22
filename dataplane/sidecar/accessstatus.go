package sidecar

import (
	"slices"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/access"
	"github.com/federator/federator/catalog/policy/traffic"
)

// MaxNearby limits the search for a Service among the ports of its namespace; see [Directory].
const MaxNearby = 100_000

// AccessStatuses is [catalog.Catalog.AccessStatuses], which knows only exported services, corrected for the
// unexported Services that have sidecars. directory is that of the cluster, and may be nil.
func AccessStatuses(c *catalog.Catalog, directory Directory, cluster, trustDomain string) []access.Status {
	statuses := c.AccessStatuses(trustDomain)
	cond := c.Conditions()
	if directory == nil || len(statuses) == 0 {
		return statuses
	}
	exported := c.Services()
	byNamespace := map[string][]*catalog.Service{}
	for _, o := range cond.Access.All() {
		i, found := slices.BinarySearchFunc(statuses, o.Origin, func(a access.Status, b traffic.Origin) int { return a.Origin.Compare(b) })
		switch {
		case !found || o.MTLS != nil:
		case o.Cluster == "" || o.Cluster == cluster:
			if _, known := byNamespace[o.Namespace]; !known {
				byNamespace[o.Namespace] = GovernableServices(directory, exported, o.Namespace)
			}
			statuses[i] = cond.AccessStatus(o, byNamespace[o.Namespace], trustDomain)
		case statuses[i].Acceptance.Reason == traffic.TargetNotFound: // only the replicas of that cluster can tell
			statuses[i].Acceptance = traffic.Condition{
				Reason:  traffic.Accepted,
				Message: "it governs no exported service; see its status in its cluster",
			}
		}
	}
	return statuses
}

// GovernableServices returns the exported services of a namespace, and its other Services in this cluster that have
// a cluster IP and sidecars. directory may be nil.
func GovernableServices(directory Directory, exported []*catalog.Service, namespace string) (services []*catalog.Service) {
	listed := map[catalog.ServiceName]bool{}
	for _, service := range exported {
		if service.Name.Namespace == namespace {
			services = append(services, service)
			listed[service.Name] = true
		}
	}
	if directory == nil {
		return services
	}
	hasSidecars := func(b catalog.Backend) bool { return b.Set.HasSidecars() }
	for _, at := range directory.Nearby(namespace, MaxNearby) {
		name := directory.Destination(at, namespace).Service
		if listed[name] || name.Namespace != namespace {
			continue
		}
		listed[name] = true
		service := directory.Service(name, "")
		if service != nil && slices.ContainsFunc(service.Backends, hasSidecars) {
			services = append(services, service)
		}
	}
	return services
}
