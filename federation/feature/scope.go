package feature

import (
	"fmt"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/traffic"
)

// Scope names the parts of the federation whose health a problem affects. Every problem also affects the
// federation as a whole, so the zero value is valid.
type Scope struct {
	Services []catalog.ServiceName
	// A cluster also affects its region.
	Regions, Clusters []string
	// Objects are Gateways, their routes and policies, and external services; see [ObjectName].
	Objects []string
}

// OfService returns the scope of a problem of services.
func OfService(names ...catalog.ServiceName) Scope { return Scope{Services: names} }

// OfServiceNamed returns the scope of an object that has the name of its service. That of the default policy is empty.
func OfServiceNamed(name string) Scope {
	service, err := catalog.ParseServiceName(name)
	if err != nil {
		return Scope{}
	}
	return OfService(service)
}

// OfRegion returns the scope of a problem of regions, or of their replicas.
func OfRegion(names ...string) Scope { return Scope{Regions: names} }

// OfCluster returns the scope of a problem of clusters.
func OfCluster(names ...string) Scope { return Scope{Clusters: names} }

// OfObject returns the scope of a problem of an object.
func OfObject(o traffic.Origin) Scope { return Scope{Objects: []string{ObjectName(o)}} }

// OfGateway returns the scope of a problem of an ingress gateway.
func OfGateway(name traffic.Name) Scope { return Scope{Objects: []string{GatewayName(name)}} }

// ObjectName returns KIND/NAMESPACE/NAME, whichever cluster the object comes from.
func ObjectName(o traffic.Origin) string {
	o.Cluster = ""
	return o.String()
}

// HowToSee is the end of the advice about an object, with the command that shows it.
func HowToSee(o traffic.Origin) string {
	switch kind := o.Kind.StoredAs(); {
	case o.Cluster == "":
		return fmt.Sprintf("see it with: federator get %s %s/%s -o yaml", kind, o.Namespace, o.Name)
	case o.Namespace == "":
		return fmt.Sprintf("see it in cluster %s with: kubectl describe %s %s", o.Cluster, kind, o.Name)
	default:
		return fmt.Sprintf("see it in cluster %s with: kubectl -n %s describe %s %s", o.Cluster, o.Namespace, kind, o.Name)
	}
}

// GatewayName is the [ObjectName] of a Gateway.
func GatewayName(name traffic.Name) string { return "gateway/" + name.String() }

// ExternalName is the [ObjectName] of an external service.
func ExternalName(name catalog.ServiceName) string { return "externalservice/" + name.String() }

// Add adds the parts of another scope.
func (s *Scope) Add(o Scope) {
	s.Services = append(s.Services, o.Services...)
	s.Regions = append(s.Regions, o.Regions...)
	s.Clusters = append(s.Clusters, o.Clusters...)
	s.Objects = append(s.Objects, o.Objects...)
}

// Cover gives the scope to those of the problems that have none, and returns all.
func (s Scope) Cover(problems []Problem) []Problem {
	for i := range problems {
		if problems[i].Affects.IsZero() {
			problems[i].Affects = s
		}
	}
	return problems
}

// IsZero reports whether the scope names no part.
func (s Scope) IsZero() bool {
	return len(s.Services)+len(s.Regions)+len(s.Clusters)+len(s.Objects) == 0
}
