package serverport

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/brief"
)

// kubernetesSource is the [catalog.EndpointSet.Source] of the sets that the users of a namespace write.
const kubernetesSource = "kube"

// owner is the namespace whose identities the servers at a set's addresses must have in order to count
// as its own. It is empty if any identity counts.
type owner string

// ownerOf returns the owner of a set. Only an administrator writes the sets of other sources than
// Kubernetes, so their addresses count whichever identity the server has.
func ownerOf(set *catalog.EndpointSet) owner {
	if set.Source == kubernetesSource {
		return owner(set.Service.Namespace)
	}
	return ""
}

// owns reports whether a server with a SPIFFE ID belongs to the owner.
func (o owner) owns(id string) bool {
	_, path, _ := strings.Cut(strings.TrimPrefix(id, "spiffe://"), "/")
	return o == "" || strings.HasPrefix(path, "ns/"+string(o)+"/")
}

// namespaceOf returns that of a workload's SPIFFE ID.
func namespaceOf(id string) string {
	_, path, _ := strings.Cut(id, "/ns/")
	namespace, _, _ := strings.Cut(path, "/")
	return namespace
}

// Running has the SPIFFE IDs of a region's xDS servers, by the address at which they serve.
type Running map[netip.AddrPort]string

// Enforces reports whether the server at an endpoint enforces the policies of the endpoint's service.
func (r Running) Enforces(e Endpoint) bool {
	id, connected := r[e.At]
	return e.Sidecar || connected && ownerOf(e.Set).owns(id)
}

// The remedies for servers that cannot enforce a policy.
const (
	HowToEnforceAccess = "use an xDS-enabled gRPC server, or put Envoy with --serve in front of the program (docs/clients/grpc.md)"
	HowToSetIdentities = `set "identities" in the services file, or annotate the ServiceExport with federator.dev/identities ` +
		"(docs/clients/grpc.md); pods with a sidecar need neither"
)

// AnyEnforces reports whether a server that receives a service's requests is known to enforce its policies.
func AnyEnforces(s *catalog.Service, running Running) bool {
	for _, link := range Governed(s) {
		for pool := range link.Pools() {
			for e := range pool.Endpoints() {
				if running.Enforces(e) {
					return true
				}
			}
		}
	}
	return false
}

// Unenforced describes the healthy endpoints in a region that receive a service's requests and enforce none of its
// policies. It returns "" if there are none, or if running is nil.
func Unenforced(s *catalog.Service, region string, running Running) string {
	var found []string
	for _, link := range Governed(s) {
		for pool := range link.Pools() {
			for e := range pool.Endpoints() {
				if pool.Region == region && e.IsHealthy() && !running.Enforces(e) {
					found = append(found, e.At.String())
				}
			}
		}
	}
	if running == nil || len(found) == 0 {
		return ""
	}
	slices.Sort(found)
	return fmt.Sprintf("these endpoints of %s in %s are not connected to xDS as servers of its namespace, so they enforce nothing: %s",
		s.Name, region, strings.Join(brief.Most(slices.Compact(found), 3), ", "))
}
