package diagnose

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/problem"
)

var codeAddressOverlap = problem.Networks.Declare("address-overlap", problem.Warning, "Clusters have overlapping addresses",
	problem.See("../install/networks.md"))

// clusterPrefix is an address range of a cluster, such as a pod CIDR. check compares the ranges of all clusters for overlaps.
type clusterPrefix struct {
	netip.Prefix
	network    string
	cluster    *ClusterView
	kubernetes bool // false if the cluster exports nothing, so that its kind is unknown
}

// conflictsWith reports whether the overlap of two prefixes is an error. A services file may list a wide prefix that contains
// those of other clusters, but no other cluster may use the pod CIDRs and node addresses of a Kubernetes cluster.
func (p clusterPrefix) conflictsWith(q clusterPrefix) bool {
	bothKubernetes := p.kubernetes && q.kubernetes
	equalsKubernetesPrefix := p.Prefix == q.Prefix && (p.kubernetes || q.kubernetes)
	return p.cluster != q.cluster && (bothKubernetes || equalsKubernetesPrefix)
}

// overlappingClusters reports Kubernetes clusters of one network that use the same addresses.
func (plan addressPlan) overlappingClusters() (out []feature.Problem) {
	var enclosing []clusterPrefix // the earlier prefixes of the same network that contain p
	reported := map[string]bool{}
	for _, p := range plan.podPrefixes() {
		enclosing = slices.DeleteFunc(enclosing, func(q clusterPrefix) bool { return q.network != p.network || !q.Overlaps(p.Prefix) })
		if i := slices.IndexFunc(enclosing, p.conflictsWith); i >= 0 {
			if found := addressOverlap(enclosing[i], p); !reported[found.Subject] {
				out = append(out, found)
				reported[found.Subject] = true
			}
		}
		enclosing = append(enclosing, p)
	}
	return out
}

// podPrefixes returns the prefixes of the clusters that may be Kubernetes clusters. They are ordered
// by network and address, and each comes before those that it contains.
func (plan addressPlan) podPrefixes() (out []clusterPrefix) {
	kubernetes := map[string]bool{} // by cluster name; a cluster that exports nothing has no entry
	for _, s := range plan.services {
		for _, b := range s.Backends {
			kubernetes[b.Set.Cluster] = kubernetes[b.Set.Cluster] || b.Set.Source == kubeOrigin
		}
	}
	for i := range plan.clusters {
		c := &plan.clusters[i]
		if isKubernetes, exports := kubernetes[c.Name]; isKubernetes || !exports {
			for _, p := range c.Prefixes {
				out = append(out, clusterPrefix{p.Prefix.Masked(), plan.topology.NetworkOf(c.Region), c, isKubernetes})
			}
		}
	}
	slices.SortStableFunc(out, func(a, b clusterPrefix) int {
		return cmp.Or(strings.Compare(a.network, b.network), a.Addr().Compare(b.Addr()), cmp.Compare(a.Bits(), b.Bits()))
	})
	return out
}

func addressOverlap(outer, inner clusterPrefix) feature.Problem {
	a, b := outer.cluster, inner.cluster
	if a.Name > b.Name {
		a, b = b, a
	}
	return feature.Problem{Code: codeAddressOverlap, Affects: feature.OfCluster(a.Name, b.Name),
		Subject:  fmt.Sprintf("clusters %s of %s and %s of %s", a.Name, a.Region, b.Name, b.Region),
		Expected: "different pod and node addresses in the clusters of network " + inner.network,
		Found:    inner.String() + " is used in both clusters, so a client may reach a pod of the wrong cluster",
		Action: "give the clusters addresses that do not overlap, or remove one of them and join it again as a new region with --network and a new name; " +
			"ignore this if the clusters' network plugin does not use the pod CIDRs of the nodes"}
}
