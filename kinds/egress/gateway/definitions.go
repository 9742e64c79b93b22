package gateway

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/traffic"
)

// Definition is a stored EgressGateway.
type Definition struct {
	Name string
	// Cluster has the Kubernetes object. It is empty if an operator has applied the gateway.
	Cluster string
	Spec    []byte

	created time.Time
}

// Definitions returns the gateways among the federation's objects, by name. Several clusters may define one name, as they
// do when they share a Git repository. The first definition takes effect: that of an operator, or else the oldest.
// clusterRegion has the region of each cluster, and only that region can speak for the cluster.
func Definitions(objects []*catalog.Object, clusterRegion map[string]string) map[string][]Definition {
	all := map[string][]Definition{}
	for _, o := range objects {
		switch {
		case o.Deleted:
		case o.Kind == StoredAs:
			all[o.Name] = append(all[o.Name], Definition{Name: o.Name, Spec: o.Spec})
		case o.Kind == CopiedAs:
			cluster, name, _ := strings.Cut(o.Name, "/")
			if region, known := clusterRegion[cluster]; !known || region != o.Version.Region {
				continue
			}
			var stored traffic.FromCluster[json.RawMessage]
			_ = json.Unmarshal(o.Spec, &stored) // without a spec the gateway is invalid, and carries nothing
			all[name] = append(all[name], Definition{Name: name, Cluster: cluster, Spec: stored.Spec, created: stored.CreatedAt})
		}
	}
	for _, definitions := range all {
		// An operator's has neither a time nor a cluster, and so comes first.
		slices.SortFunc(definitions, func(a, b Definition) int {
			return cmp.Or(a.created.Compare(b.created), cmp.Compare(a.Cluster, b.Cluster))
		})
	}
	return all
}

// InEffect returns the gateways that take effect, by name.
func InEffect(objects []*catalog.Object, clusterRegion map[string]string) map[string]*Gateway {
	gateways := map[string]*Gateway{}
	for name, definitions := range Definitions(objects, clusterRegion) {
		gateways[name] = Decode(name, definitions[0].Spec)
	}
	return gateways
}
