package publiczone

import (
	"cmp"
	"slices"
	"strings"

	"github.com/federator/federator/federation/catalog"
)

// NamespaceOf returns the namespace of the Gateways that have published a set.
func NamespaceOf(set *catalog.EndpointSet) string {
	if len(set.Endpoints) == 0 {
		return ""
	}
	namespace, _, _ := strings.Cut(set.Endpoints[0].ID, "/")
	return namespace
}

// OldestFirst returns the sets of a host name in the order in which they were published.
func OldestFirst(published []catalog.Backend) []catalog.Backend {
	return slices.SortedFunc(slices.Values(published), func(a, b catalog.Backend) int {
		return cmp.Or(a.Set.CreatedAt.Compare(b.Set.CreatedAt), strings.Compare(a.Set.Cluster, b.Set.Cluster))
	})
}

// Holder returns the namespace to which a result of [Relative] belongs, or "" if no Gateway has published it.
func Holder(c *catalog.Catalog, relative string) string {
	name, err := ServiceOf(relative)
	if err != nil {
		return ""
	}
	if service := PublicPart(c.Service(name)); service != nil && len(service.Backends) > 0 {
		return NamespaceOf(OldestFirst(service.Backends)[0].Set)
	}
	return ""
}
