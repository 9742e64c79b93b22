package translate

import (
	"slices"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	"google.golang.org/protobuf/types/known/anypb"
)

// ClusterFields returns every field of a route configuration that names a cluster.
func ClusterFields(config *routev3.RouteConfiguration) (fields []*string) {
	for _, host := range config.GetVirtualHosts() {
		for _, route := range host.GetRoutes() {
			if one, ok := route.GetRoute().GetClusterSpecifier().(*routev3.RouteAction_Cluster); ok {
				fields = append(fields, &one.Cluster)
			}
			for _, weighted := range route.GetRoute().GetWeightedClusters().GetClusters() {
				if weighted.GetName() != MissingCluster {
					fields = append(fields, &weighted.Name)
				}
			}
			for _, mirror := range route.GetRoute().GetRequestMirrorPolicies() {
				fields = append(fields, &mirror.Cluster)
			}
		}
	}
	return fields
}

// ClustersOf returns the sorted names of the clusters that a route configuration uses.
func ClustersOf(config *routev3.RouteConfiguration) (names []string) {
	for _, field := range ClusterFields(config) {
		names = append(names, *field)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// EncodeRoutes encodes a route configuration that is sent by RDS.
func EncodeRoutes(config *routev3.RouteConfiguration) *Resource {
	r := Encode(config.GetName(), config)
	r.Clusters = ClustersOf(config)
	return r
}

// JoinRoutes adds the virtual hosts of nameless route configurations to the first one. Protobuf
// merges messages whose encodings are concatenated.
func JoinRoutes(first *Resource, more []*Resource) *Resource {
	parts, clusters := [][]byte{first.Body.GetValue()}, slices.Clone(first.Clusters)
	for _, r := range more {
		parts, clusters = append(parts, r.Body.GetValue()), append(clusters, r.Clusters...)
	}
	joined := encoded(first.Name, &anypb.Any{TypeUrl: first.Body.GetTypeUrl(), Value: slices.Concat(parts...)})
	slices.Sort(clusters)
	joined.Clusters = clusters
	return joined
}

// MissingCluster is never sent. Envoy answers its share of a route's requests with an error.
const MissingCluster = "missing-backend"
