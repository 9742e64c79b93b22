// Package publiczone has the settings of the public DNS zone, and maps its host names to services.
//
// Each host name of a Gateway in that zone is published as a service without ports in [Namespace]. Its endpoints are
// the gateway's public addresses. Replication, export rules, resolution policies, evacuations and drills therefore
// treat it like any other service.
package publiczone

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/federator/federator/catalog"
)

const (
	// Namespace has the services of all host names.
	Namespace = "federator-public"
	// Source is that of their endpoint sets. Sets of other sources in the namespace are not public.
	Source = "gateway"
)

// What a service's name has in place of the things that a label cannot contain.
const (
	apex     = "zone-apex"
	wildcard = "any-host"
	dot      = "-dot-"
)

// Relative returns the part of a host name before the zone, which is empty for the zone itself.
func Relative(host, zone string) (relative string, inZone bool) {
	if host == zone {
		return "", true
	}
	return strings.CutSuffix(host, "."+zone)
}

// ServiceOf returns the service of a result of [Relative], which may start with the label "*".
func ServiceOf(relative string) (catalog.ServiceName, error) {
	name := catalog.ServiceName{Namespace: Namespace, Name: apex}
	if relative != "" {
		name.Name = strings.NewReplacer("*", wildcard, ".", dot).Replace(relative)
	}
	if name.Validate() != nil {
		return catalog.ServiceName{}, fmt.Errorf("its service would be named %s, which is not a DNS label of at most 63 characters", name.Name)
	}
	if strings.Join(Labels(name), ".") != relative {
		return catalog.ServiceName{}, fmt.Errorf("its service would be named %s, which stands for another host name", name.Name)
	}
	return name, nil
}

// Labels returns the labels before the zone of the host name that a service stands for.
func Labels(name catalog.ServiceName) []string {
	if name.Name == apex {
		return nil
	}
	labels := strings.Split(name.Name, dot)
	if labels[0] == wildcard {
		labels[0] = "*"
	}
	return labels
}

func isForeign(b catalog.Backend) bool { return b.Set.Source != Source }

// IsPublic reports whether all addresses of a service are public, and so valid in every network.
func IsPublic(s *catalog.Service) bool {
	return s.Name.Namespace == Namespace && !slices.ContainsFunc(s.Backends, isForeign)
}

// PublicPart returns a service with only the endpoints that gateways have published, or nil if there are none.
// So a Service that is exported under the same name cannot change a public answer.
func PublicPart(s *catalog.Service) *catalog.Service {
	if s == nil || s.Name.Namespace != Namespace {
		return nil
	}
	if IsPublic(s) {
		return s
	}
	backends := slices.DeleteFunc(slices.Clone(s.Backends), isForeign)
	if len(backends) == 0 {
		return nil
	}
	return &catalog.Service{Name: s.Name, Backends: backends, Evacuations: s.Evacuations, Holds: s.Holds}
}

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
