package operator

import (
	"slices"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/policy/access"
	"github.com/federator/federator/internal/policy/traffic"
)

// accessStatuses is [catalog.Catalog.AccessStatuses], which knows only exported services, corrected for the
// unexported Services that have sidecars.
func (s *Server) accessStatuses() []access.Status {
	statuses, cond := s.Catalog.AccessStatuses(s.TrustDomain), s.Catalog.Conditions()
	if s.ownCluster() == nil || len(statuses) == 0 {
		return statuses
	}
	exported, byNamespace := s.Catalog.Services(), map[string][]*catalog.Service{}
	for _, o := range cond.Access.All() {
		i, found := slices.BinarySearchFunc(statuses, o.Origin, func(a access.Status, b traffic.Origin) int { return a.Origin.Compare(b) })
		switch {
		case !found || o.MTLS != nil:
		case o.Cluster == "" || o.Cluster == s.Self.Cluster:
			if _, known := byNamespace[o.Namespace]; !known {
				byNamespace[o.Namespace] = s.governableServices(exported, o.Namespace)
			}
			statuses[i] = cond.AccessStatus(o, byNamespace[o.Namespace], s.TrustDomain)
		case statuses[i].Acceptance.Reason == traffic.TargetNotFound: // only the replicas of that cluster can tell
			statuses[i].Acceptance = traffic.Condition{Reason: traffic.Accepted, Message: "it governs no exported service; see its status in its cluster"}
		}
	}
	return statuses
}

// governableServices returns the exported services of a namespace, and its other Services in this cluster that have
// a cluster IP and sidecars.
func (s *Server) governableServices(exported []*catalog.Service, namespace string) (services []*catalog.Service) {
	listed := map[catalog.ServiceName]bool{}
	for _, service := range exported {
		if service.Name.Namespace == namespace {
			services, listed[service.Name] = append(services, service), true
		}
	}
	if s.ownCluster() == nil {
		return services
	}
	directory := s.ownCluster().Directory
	for _, at := range directory.Nearby(namespace, maxNamespacePorts) {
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
