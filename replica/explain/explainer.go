package explain

import (
	"context"
	"net/netip"
	"sync"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/serverport"
	"github.com/federator/federator/dataplane/sidecar"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/ingress/ingresscheck"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/api/routespb"
	"github.com/federator/federator/kinds/egress/external"
	"github.com/federator/federator/locality"
	"github.com/federator/federator/mesh/strictmtls"
	"github.com/federator/federator/peering/membership"
)

// maxSuggested is how many names a message lists.
const maxSuggested = 5

// Explainer answers "federator resolve" and "federator explain" for one replica. It is safe for concurrent use.
type Explainer struct {
	routespb.UnimplementedRoutesServer

	Self        catalog.Replica
	TrustDomain string
	// Zone is the DNS zone.
	Zone    string
	Catalog *catalog.Catalog
	Known   *membership.Members
	Now     func() time.Time
	// XDSClients asks all replicas of the region for their clients.
	XDSClients func(context.Context) []*pb.XDSServer

	// Cluster is nil unless the replica serves the sidecars of pods.
	Cluster *strictmtls.Cluster
	// External and Ingress may be nil.
	External *external.Directory
	Ingress  *ingresscheck.Gateways
	// VIPs returns the clusterset IPs of a service. It is nil outside Kubernetes.
	VIPs func(catalog.ServiceName) []netip.Addr
	// PodZone locates the pods and nodes of the replica's Kubernetes cluster. It may be nil.
	PodZone func(netip.Addr) (zone string, inside bool)
	// Withdrawal says when and how a service has left the catalog, or returns "". It may be nil.
	Withdrawal func(catalog.ServiceName) string
	// Ramp returns the share of a service's recovering capacity that DNS currently uses. It may be nil.
	Ramp func(catalog.ServiceName) locality.Factors
}

// servers finds the ports of servers for one explanation.
type servers struct {
	serverport.Federation
	cluster string
	// directory has the pods of that cluster. It may be nil.
	directory sidecar.Directory
	// replicas asks the region's replicas for their xDS clients, once.
	replicas func() []*pb.XDSServer
	// sidecars finds the connected ones among those clients, once.
	sidecars func() feature.Sidecars
}

func (s *Explainer) newServers(ctx context.Context) *servers {
	replicas := sync.OnceValue(func() []*pb.XDSServer { return s.XDSClients(ctx) })
	out := &servers{cluster: s.Self.Cluster, replicas: replicas, Federation: serverport.Federation{
		Services:    s.Catalog.Services(),
		Conditions:  s.Catalog.Conditions(),
		TrustDomain: s.TrustDomain,
		Region:      s.Self.Region,
		Running:     sync.OnceValue(func() serverport.Running { return feature.KnownXDSServers(replicas()) }),
	}}
	out.sidecars = sync.OnceValue(func() feature.Sidecars { return feature.ConnectedSidecars(replicas()) })
	if s.Cluster != nil && s.Cluster.Directory.Ready() {
		out.directory = s.Cluster.Directory
	}
	return out
}

// mayEnforce is true for a sidecar, for a connected xDS server, and for a server in another region that declares an identity.
func (s *servers) mayEnforce(e serverport.Endpoint) bool {
	return e.Sidecar || len(e.Set.Identities) > 0 && e.Region != s.Region || s.Running().Enforces(e)
}

// portsAt returns the ports that an endpoint may have, for a caller in a namespace.
func (s *servers) portsAt(e serverport.Endpoint, namespace string) []serverport.Port {
	if !e.Sidecar {
		return s.At(e)
	}
	if e.Set.Cluster == s.cluster {
		if port, found := s.podPort(e.At, namespace); found {
			return []serverport.Port{port}
		}
	}
	return []serverport.Port{s.OfPool(e.Pool)}
}

// podPort returns the port of a pod with a sidecar in this replica's cluster, or false.
func (s *servers) podPort(at netip.AddrPort, namespace string) (serverport.Port, bool) {
	if s.directory == nil {
		return serverport.Port{}, false
	}
	name := s.directory.Destination(at, namespace).Pod
	pod := s.directory.Pod(name.Namespace, name.Name)
	if pod == nil {
		return serverport.Port{}, false
	}
	return pod.Server(at.Port(), s.directory.Conditions(), s.TrustDomain, s.cluster), true
}
