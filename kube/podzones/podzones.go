// Package podzones finds out whether an address belongs to the replica's own Kubernetes cluster, and in which zone.
//
// A cluster announces the pod CIDRs and addresses of its nodes to the federation. That is not enough to recognize its
// clients: the network plugins of EKS, AKS, OpenShift, Calico and Cilium can assign other addresses, and on EKS the
// neighbouring address may belong to a machine that cannot reach a cluster IP. So each replica also knows the exact
// addresses in its own cluster. They are not replicated. A new pod is therefore known without a write to Raft, and
// clusters that use the same addresses do not affect each other.
package podzones

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"sync"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/tools/cache"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/lists"
)

// Index has the addresses of a cluster's pods and nodes. It is safe for concurrent use.
type Index struct {
	synced map[string]cache.InformerSynced // by resource

	mu sync.RWMutex
	// users lists the objects that have an address, the latest last. There can be several, because the event for the
	// deletion of a pod may arrive after that for the next pod with its address.
	users map[netip.Addr][]user
	zones map[string]string // by node
}

// user is an object that has an address.
type user struct {
	object objectKey
	node   string
}

type objectKey struct{ kind, namespace, name string }

// claim is an address of an object, with the node that it is on.
type claim struct{ address, node string }

// New follows the objects of a cluster, whose informers must not run yet.
func New(factory informers.SharedInformerFactory) (*Index, error) {
	x := &Index{synced: map[string]cache.InformerSynced{}, users: map[netip.Addr][]user{}, zones: map[string]string{}}
	for resource, informer := range map[string]cache.SharedIndexInformer{
		"nodes":          factory.Core().V1().Nodes().Informer(),
		"pods":           factory.Core().V1().Pods().Informer(),
		"endpointslices": factory.Discovery().V1().EndpointSlices().Informer(),
	} {
		registration, err := informer.AddEventHandler(cache.ResourceEventHandlerFuncs{
			AddFunc:    func(object any) { x.replace(nil, object) },
			UpdateFunc: x.replace,
			DeleteFunc: func(object any) { x.replace(object, nil) },
		})
		if err != nil {
			return nil, err
		}
		x.synced[resource] = registration.HasSynced
	}
	return x, nil
}

// Unlisted returns the resources, such as "pods", whose first list is not in the index yet.
func (x *Index) Unlisted() (resources []string) {
	for resource, synced := range x.synced {
		if !synced() {
			resources = append(resources, resource)
		}
	}
	return resources
}

// Zone returns the zone of an address, and whether the address is in the cluster. The zone may be empty.
func (x *Index) Zone(address netip.Addr) (zone string, inside bool) {
	x.mu.RLock()
	defer x.mu.RUnlock()
	users := x.users[address.Unmap().WithZone("")]
	if len(users) == 0 {
		return "", false
	}
	return x.zones[users[len(users)-1].node], true
}

// replace applies the change of an object. old is nil for a new object, and next for a deleted one.
func (x *Index) replace(old, next any) {
	if gone, ok := old.(cache.DeletedFinalStateUnknown); ok {
		old = gone.Obj
	}
	oldKey, before := claimsOf(old)
	nextKey, after := claimsOf(next)
	x.mu.Lock()
	defer x.mu.Unlock()
	if node, ok := old.(*corev1.Node); ok {
		delete(x.zones, node.Name)
	}
	if node, ok := next.(*corev1.Node); ok {
		x.zones[node.Name] = OfNode(node)
	}
	if slices.Equal(before, after) {
		return
	}
	for _, c := range before {
		address, _ := netip.ParseAddr(c.address) // an invalid address was not added
		x.users[address] = slices.DeleteFunc(x.users[address], func(u user) bool { return u.object == oldKey })
		if len(x.users[address]) == 0 {
			delete(x.users, address)
		}
	}
	for _, c := range after {
		if address, err := netip.ParseAddr(c.address); err == nil {
			x.users[address] = append(x.users[address], user{nextKey, c.node})
		}
	}
}

func claimsOf(object any) (objectKey, []claim) {
	switch o := object.(type) {
	case *corev1.Node:
		return objectKey{"Node", "", o.Name}, nodeClaims(o)
	case *corev1.Pod:
		return objectKey{"Pod", o.Namespace, o.Name}, podClaims(o)
	case *discoveryv1.EndpointSlice:
		return objectKey{"EndpointSlice", o.Namespace, o.Name}, resolverClaims(o)
	}
	return objectKey{}, nil
}

// podClaims returns nothing for a pod that has finished. Its status keeps an address that may have been reassigned.
func podClaims(p *corev1.Pod) []claim {
	if p.Status.Phase == corev1.PodSucceeded || p.Status.Phase == corev1.PodFailed {
		return nil
	}
	return lists.Map(p.Status.PodIPs, func(ip corev1.PodIP) claim { return claim{ip.IP, p.Spec.NodeName} })
}

// nodeClaims returns the addresses from which a program in the node's network, such as a DNS cache, reaches a pod.
// In an overlay network that is the address of the node's tunnel interface, which Calico and Cilium put in annotations.
func nodeClaims(n *corev1.Node) (claims []claim) {
	for _, a := range n.Status.Addresses {
		if a.Type == corev1.NodeInternalIP {
			claims = append(claims, claim{a.Address, n.Name})
		}
	}
	for _, key := range []string{
		"projectcalico.org/IPv4IPIPTunnelAddr",
		"projectcalico.org/IPv4VXLANTunnelAddr",
		"projectcalico.org/IPv6VXLANTunnelAddr",
		"projectcalico.org/IPv4WireguardInterfaceAddr",
		"projectcalico.org/IPv6WireguardInterfaceAddr",
		"network.cilium.io/ipv4-cilium-host",
		"network.cilium.io/ipv6-cilium-host",
	} {
		if address := n.Annotations[key]; address != "" {
			claims = append(claims, claim{address, n.Name})
		}
	}
	return claims
}

// resolverClaims returns the pods of a DNS server, whose Service has a port named dns, or udp-53 in the chart of CoreDNS.
// Almost all queries come from those pods, so they must be known even while a large cluster's pods are still being
// listed, or may not be listed. A new DNS pod gets its first query only after it has appeared in such a slice.
func resolverClaims(s *discoveryv1.EndpointSlice) (claims []claim) {
	isDNS := func(p discoveryv1.EndpointPort) bool {
		return p.Name != nil && (*p.Name == "dns" || *p.Name == "udp-53")
	}
	if !slices.ContainsFunc(s.Ports, isDNS) {
		return nil
	}
	for _, e := range s.Endpoints {
		// Other endpoints are outside the cluster, such as those of an import.
		if e.TargetRef != nil && e.TargetRef.Kind == "Pod" && e.NodeName != nil && len(e.Addresses) > 0 {
			claims = append(claims, claim{e.Addresses[0], *e.NodeName})
		}
	}
	return claims
}

// OfNode returns the zone of a node, or "".
func OfNode(n *corev1.Node) string {
	return Label(cmp.Or(n.Labels[corev1.LabelTopologyZone], n.Labels[corev1.LabelFailureDomainBetaZone]))
}

// Label converts the value of a zone label to a DNS label, as the federation requires. Kubernetes also allows upper
// case, dots and underscores.
func Label(s string) string {
	if catalog.ValidateLabel("zone", s) == nil {
		return s
	}
	s = strings.Map(func(c rune) rune {
		if c >= 'a' && c <= 'z' || c >= '0' && c <= '9' {
			return c
		}
		return '-'
	}, strings.ToLower(s))
	return strings.Trim(s[:min(len(s), 63)], "-")
}

// NodeOf returns the node that has an address, or a pod with it. It returns "" if none has.
func (x *Index) NodeOf(address netip.Addr) string {
	x.mu.RLock()
	defer x.mu.RUnlock()
	if users := x.users[address]; len(users) > 0 {
		return users[len(users)-1].node
	}
	return ""
}

// Nodes returns the names of the cluster's nodes, in order.
func (x *Index) Nodes() []string {
	x.mu.RLock()
	defer x.mu.RUnlock()
	return slices.Sorted(maps.Keys(x.zones))
}
