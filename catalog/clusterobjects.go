package catalog

import (
	"strings"

	"github.com/federator/federator/catalog/policy/traffic"
)

// comesFromCluster reports whether the objects of a kind are read from Kubernetes clusters. Their
// names are CLUSTER/NAMESPACE/NAME.
func (k ObjectKind) comesFromCluster() bool {
	if kind, ok := traffic.KindOf(string(k)); ok {
		return string(k) == kind.StoredFromClusterAs()
	}
	return k == KindClusterPolicy || k == KindClusterAccessPolicy || k == KindClusterMTLS || k == KindClusterEvacuation
}

// ForeignClusterObjects returns the objects from Kubernetes clusters that have no effect, because
// the region that wrote them does not own the cluster, or no longer does.
func (c *Catalog) ForeignClusterObjects() (foreign []*Object) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	for _, o := range c.objects.all {
		cluster, _, _ := strings.Cut(o.Name, "/")
		if !o.Deleted && o.Kind.comesFromCluster() && !c.records.mayWrite(o.Version.Region, cluster) {
			foreign = append(foreign, o)
		}
	}
	return foreign
}
