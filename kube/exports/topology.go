package exports

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/kube/podzones"
)

// maxPrefixes limits the client networks of a cluster. The region's Raft state has the same limit.
const maxPrefixes = 4096

// topology holds the nodes' zones, and the networks from which a replica tells the zone of a client by its address.
type topology struct {
	zones    map[string]string // by node
	prefixes []catalog.ClientPrefix
}

func (p topology) zone(node string) string { return p.zones[node] }

func (p topology) equal(o topology) bool {
	return maps.Equal(p.zones, o.zones) && slices.Equal(p.prefixes, o.prefixes)
}

// topologyOf reads the nodes' zones, pod CIDRs and own addresses. Host-network pods and
// node-local resolvers send DNS queries from the node's address. A network that nodes in two
// zones share has no zone.
func topologyOf(nodes []*corev1.Node) topology {
	p := topology{zones: make(map[string]string, len(nodes))}
	pods, hosts := networks{}, networks{}
	for _, n := range nodes {
		zone := podzones.OfNode(n)
		p.zones[n.Name] = zone
		pods.claim(zone, podNetworks(n)...)
		hosts.claim(zone, hostAddresses(n)...)
	}
	for _, all := range []networks{pods, hosts} { // pod networks first, in case the limit is reached
		for _, prefix := range slices.SortedFunc(maps.Keys(all), comparePrefixes) {
			if len(p.prefixes) == maxPrefixes {
				break // clients in the remaining networks get the replica's own locality
			}
			p.prefixes = append(p.prefixes, catalog.ClientPrefix{Prefix: prefix, Zone: all[prefix]})
		}
	}
	slices.SortFunc(p.prefixes, func(a, b catalog.ClientPrefix) int { return comparePrefixes(a.Prefix, b.Prefix) })
	p.prefixes = slices.CompactFunc(p.prefixes, func(a, b catalog.ClientPrefix) bool { return a.Prefix == b.Prefix })
	return p
}

// networks maps a prefix to its zone, or to "" if it has no single zone.
type networks map[netip.Prefix]string

func (all networks) claim(zone string, prefixes ...netip.Prefix) {
	for _, p := range prefixes {
		if other, twice := all[p]; twice && other != zone {
			all[p] = ""
			continue
		}
		all[p] = zone
	}
}

func comparePrefixes(a, b netip.Prefix) int {
	return cmp.Or(a.Addr().Compare(b.Addr()), cmp.Compare(a.Bits(), b.Bits()))
}

func podNetworks(n *corev1.Node) []netip.Prefix {
	all := n.Spec.PodCIDRs
	if len(all) == 0 && n.Spec.PodCIDR != "" {
		all = []string{n.Spec.PodCIDR}
	}
	var out []netip.Prefix
	for _, s := range all {
		if p, err := netip.ParsePrefix(s); err == nil && !p.Addr().Is4In6() {
			out = append(out, p.Masked())
		}
	}
	return out
}

// hostAddresses returns a node's internal addresses as single-address prefixes.
func hostAddresses(n *corev1.Node) []netip.Prefix {
	var out []netip.Prefix
	for _, a := range n.Status.Addresses {
		if a.Type != corev1.NodeInternalIP {
			continue
		}
		if ip, err := netip.ParseAddr(a.Address); err == nil && !ip.Is4In6() && ip.Zone() == "" {
			out = append(out, netip.PrefixFrom(ip, ip.BitLen()))
		}
	}
	return out
}
