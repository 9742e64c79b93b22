package localcatalog

import (
	"net/netip"
	"slices"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/access"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/dataplane/sidecar"
	"github.com/federator/federator/kinds/egress"
)

// Service is a Service with its endpoints.
type Service struct {
	Name catalog.ServiceName
	// Addresses are its cluster IPs, that of the primary family first. A headless Service has none.
	Addresses []netip.Addr
	// External are the other addresses that kube-proxy forwards to it. Several Services may share one.
	External []netip.Addr
	// FiltersExternal is true if kube-proxy admits only some sources to the external addresses.
	FiltersExternal bool
	// Ports are its TCP ports.
	Ports []Port
	// Selector is empty if the Service selects no pods.
	Selector  map[string]string
	Endpoints []Endpoint
	// NodeChooses is true if only kube-proxy can choose the right endpoint, as with session affinity.
	NodeChooses bool
	// Imports names the federated service of the same namespace whose clusterset IPs Addresses are, or is empty.
	Imports string
	// Overflows is true if its slices list ready endpoints that federator has added to its kept name. Endpoints lacks those.
	Overflows bool
	// Affinity is true if it has session affinity.
	Affinity bool
}

// Port is a TCP port of a Service.
type Port struct {
	Name, AppProtocol string
	Number            uint16
	// Target or TargetName is the port of the selected pods. Without both, it is Number.
	Target     uint16
	TargetName string
}

func (p Port) inCatalog() catalog.Port {
	return catalog.Port{Name: p.Name, Protocol: catalog.TCP, Number: p.Number, AppProtocol: p.AppProtocol}
}

// Endpoint is an entry of an EndpointSlice. An address may be listed several times.
type Endpoint struct {
	Address netip.Addr
	// Ports has its numbers by the names of the Service's ports. It does not serve the other ports.
	Ports map[string]uint16
	State State
	// Pod is the UID of the pod if the Service's selector has produced the entry. The endpoint is then left out
	// unless that pod is known, because its callers must know whether it has a sidecar.
	Pod string
}

// State says whether an endpoint gets new connections.
type State int

// The states of an endpoint, in order of preference.
const (
	Ready State = iota
	// Terminating endpoints still serve. They get connections only while none is ready.
	Terminating
	NotReady
)

// Pod is a pod that has not finished.
type Pod struct {
	sidecar.PodName
	UID, Account string
	Addresses    []netip.Addr
	// HostNetwork is true if the addresses are those of its node.
	HostNetwork bool
	// Created and Terminating decide which pod has an address that two pods report.
	Created     time.Time
	Terminating bool

	// Sidecar is true if it has one. The other fields matter only then.
	Sidecar bool
	Labels  map[string]string
	// Ports are the TCP ports that its containers declare.
	Ports []ContainerPort
	// Excluded are the inbound ports that are not captured.
	Excluded []uint16
}

// ContainerPort is a port that a container declares. Its name may be empty.
type ContainerPort struct {
	Name   string
	Number uint16
}

// captures reports whether a sidecar receives the connections to a port. p may be nil.
func (p *Pod) captures(port uint16) bool {
	return p != nil && p.Sidecar && !p.HostNetwork && !servesSidecar(port) && !slices.Contains(p.Excluded, port)
}

func servesSidecar(port uint16) bool { return port == sidecar.StatusPort || port == sidecar.ProbePort }

func (p *Pod) identity() string { return p.Namespace + "/" + p.Account }

// Objects are the cluster's routes and policies. Their origins name the cluster. An object that keeps its
// pointer from one [Catalog.SetObjects] to the next counts as unchanged.
type Objects struct {
	// Traffic are routes, grants, traffic policies and telemetry policies. Only parents that are Services count.
	// A route whose parent is in another namespace is a consumer route.
	Traffic []*traffic.Object
	Access  []*access.Object
	// MTLS has the specs of the MTLSPolicies by their Services.
	MTLS map[catalog.ServiceName]access.MTLS
	// Egress has the effect of the egress policies by namespace.
	Egress map[string]sidecar.Egress
	// EgressPolicies has those policies themselves, the oldest first.
	EgressPolicies map[string][]*egress.Object
}
