// Package tenancy decides which servers the policies of a service govern.
//
// The users of a Kubernetes namespace can name servers of other namespaces in two ways: as the backend
// of a route, if a ReferenceGrant admits it, and as an address in an EndpointSlice. Both let them send
// requests to those servers. Neither may let them decide who else can.
package tenancy

import (
	"slices"
	"strings"

	"github.com/federator/federator/federation/catalog"
)

// kubernetesSource is the [catalog.EndpointSet.Source] of the sets that the users of a namespace write.
const kubernetesSource = "kube"

// Governs reports whether the policies of a service apply to the servers of one of its versions.
func Governs(parent, version catalog.ServiceName) bool { return parent.Namespace == version.Namespace }

// GovernedUses is [catalog.Service.PortUses] without the backends in other namespaces.
func GovernedUses(s *catalog.Service) []catalog.PortUse {
	return slices.DeleteFunc(s.PortUses(), func(use catalog.PortUse) bool { return !Governs(s.Name, use.Version.Name) })
}

// Owner is the namespace whose identities the servers at a set's addresses must have in order to count
// as its own. It is empty if any identity counts.
type Owner string

// OwnerOf returns the owner of a set. Only an administrator writes the sets of other sources than
// Kubernetes, so their addresses count whichever identity the server has.
func OwnerOf(set *catalog.EndpointSet) Owner {
	if set.Source == kubernetesSource {
		return Owner(set.Service.Namespace)
	}
	return ""
}

// Owns reports whether a server with a SPIFFE ID belongs to the owner.
func (o Owner) Owns(id string) bool {
	_, path, _ := strings.Cut(strings.TrimPrefix(id, "spiffe://"), "/")
	return o == "" || strings.HasPrefix(path, "ns/"+string(o)+"/")
}
