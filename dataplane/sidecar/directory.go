package sidecar

import (
	"net/netip"
	"slices"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/serverport"
)

// Lookup is what the configuration of a sidecar is built from. It is safe for concurrent use, and its results are
// never changed. The pods of a cluster share one, and each machine has its own.
type Lookup interface {
	// Conditions are those of the federation. For pods, the access and mTLS policies of the cluster are added, and
	// evacuations, drills and resolution policies are left out. The pointer changes only when their content does.
	Conditions() *catalog.Conditions
	// Destination returns what an address is to the programs of a namespace.
	Destination(at netip.AddrPort, namespace string) Destination
	// Pod returns a pod that has a sidecar, or nil. It is known before it has an address.
	Pod(namespace, name string) *Pod
	// Egress returns the rules for the calls of a namespace to the outside.
	Egress(namespace string) Egress
	// Ranges returns, in order, a few networks that contain every address that is not [Outside].
	Ranges() []netip.Prefix
}

// Directory is what a replica knows about its own cluster: all Services and pods, whether they are exported or not.
type Directory interface {
	Lookup
	// Ready reports whether everything has been listed once. Until then no sidecar is served.
	Ready() bool
	// Service returns a Service with its ready and terminating pods, routes and policies, or nil. consumer is that
	// of a [Destination].
	Service(name catalog.ServiceName, consumer string) *catalog.Service
	// IPv4Of returns the IPv4 address of the dual-stack pod or Service that has an IPv6 address. Otherwise it is invalid.
	IPv4Of(address netip.Addr) netip.Addr
	// RunsAt reports whether a pod has an address, and is not terminating.
	RunsAt(pod PodName, address netip.Addr) bool
	// Nearby returns up to limit addresses that the programs of a namespace are likely to call: the API server
	// first, and then the TCP ports of the namespace's Services.
	Nearby(namespace string, limit int) []netip.AddrPort

	// Changed is readable when Take has something to return. Both have one reader.
	Changed() <-chan struct{}
	// Take returns what has changed since its last call.
	Take() Changes
}

// Changes names the results of a [Directory] that may differ from before.
type Changes struct {
	// All is true if anything may have changed, such as the conditions or the ranges.
	All bool
	// Services have changed, for any consumer.
	Services []catalog.ServiceName
	// Addresses have another [Destination], on any port and for any namespace.
	Addresses []netip.Addr
	// Pods have another [Pod].
	Pods []PodName
	// Egress are the namespaces with other egress rules.
	Egress []string
}

// PodName identifies a pod.
type PodName struct{ Namespace, Name string }

// DestinationKind says how a sidecar forwards the connections to an address.
type DestinationKind int

const (
	// Outside is an unknown address. The egress rules apply to it.
	Outside DestinationKind = iota
	// Direct is an address in the cluster to which connections go unchanged: a pod, or a Service whose
	// endpoint only kube-proxy can choose.
	Direct
	// LocalService is a port of a Service, which leads to the pods of this cluster.
	LocalService
	// FederatedService is a port of a clusterset IP or of a machine's virtual address. It leads to the endpoints of all clusters.
	FederatedService
)

// Destination is what one address and port is.
type Destination struct {
	Kind DestinationKind
	// Service and Port are set for the address of a service, of any kind.
	Service catalog.ServiceName
	Port    uint16
	// Consumer is the caller's namespace if it has routes of its own for a [LocalService], and is otherwise empty.
	Consumer string
	// NoSuchPort is true for a [Direct] address of a Service that does not declare Port.
	NoSuchPort bool
	// Pod is set for the address of a pod.
	Pod PodName
	// Servers are the sorted NAMESPACE/ACCOUNT of the sidecars behind a [Direct] address. They are nil if
	// a connection may reach a program without a sidecar, and it then stays in plaintext.
	Servers []string
}

// Pod is what decides how a sidecar treats inbound connections.
type Pod struct {
	PodName
	Account string
	// Ports are the TCP ports that it declares or that a Service leads to, in order.
	Ports []PodPort
}

// PodDescription is what the API server says about a pod, which need not have a sidecar.
type PodDescription struct {
	// Workload is KIND/NAME, or empty.
	Workload string
	Account  string
	// Address is invalid for a new pod.
	Address netip.Addr
}

// PodPort is one port on which a program listens.
type PodPort struct {
	Number uint16
	// Uses are the ports of services whose policies govern it, in order: those of the Services that select the pod,
	// and those of the local and federated services in its namespace whose routes lead to these.
	Uses []serverport.Use
}

// Port returns a port of the pod. One that it does not declare has no uses.
func (p *Pod) Port(number uint16) PodPort {
	if i := slices.IndexFunc(p.Ports, func(port PodPort) bool { return port.Number == number }); i >= 0 {
		return p.Ports[i]
	}
	return PodPort{Number: number}
}

// Server returns the policies of a port of the pod, which is in a cluster.
func (p *Pod) Server(number uint16, cond *catalog.Conditions, trustDomain, cluster string) serverport.Port {
	uses := p.Port(number).Uses
	if !slices.ContainsFunc(p.Ports, func(port PodPort) bool { return port.Number == number }) {
		number = 0 // the sidecar treats all undeclared ports alike
	}
	return serverport.OfSidecar(p.Namespace, number, uses, cond, trustDomain, cluster)
}

// MaxRanges limits [Lookup.Ranges].
const MaxRanges = 128

// FewRanges returns, in order, at most [MaxRanges] networks that contain the given ones. If necessary, it widens the
// smallest. It changes its argument.
func FewRanges(networks []netip.Prefix) []netip.Prefix {
	few := Outermost(networks)
	for step := 1; len(few) > MaxRanges; step++ {
		for i, p := range few {
			limit := p.Addr().BitLen() - step*p.Addr().BitLen()/8
			few[i] = netip.PrefixFrom(p.Addr(), min(p.Bits(), limit))
		}
		few = Outermost(few)
	}
	return few
}

// Outermost returns, in order, the networks that no other contains. It changes its argument.
func Outermost(networks []netip.Prefix) (out []netip.Prefix) {
	for i, p := range networks {
		networks[i] = p.Masked()
	}
	slices.SortFunc(networks, netip.Prefix.Compare)
	for _, p := range networks {
		if len(out) == 0 || !out[len(out)-1].Contains(p.Addr()) {
			out = append(out, p)
		}
	}
	return out
}
