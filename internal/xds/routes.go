package xds

import (
	"cmp"
	"slices"

	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	"google.golang.org/protobuf/types/known/anypb"
)

// clusterFields returns every field of a route configuration that names a cluster.
func clusterFields(config *routev3.RouteConfiguration) (fields []*string) {
	for _, host := range config.GetVirtualHosts() {
		for _, route := range host.GetRoutes() {
			if one, ok := route.GetRoute().GetClusterSpecifier().(*routev3.RouteAction_Cluster); ok {
				fields = append(fields, &one.Cluster)
			}
			for _, weighted := range route.GetRoute().GetWeightedClusters().GetClusters() {
				if weighted.GetName() != missingCluster {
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

// clustersOf returns the sorted names of the clusters that a route configuration uses.
func clustersOf(config *routev3.RouteConfiguration) (names []string) {
	for _, field := range clusterFields(config) {
		names = append(names, *field)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// encodeRoutes encodes a route configuration that is sent by RDS.
func encodeRoutes(config *routev3.RouteConfiguration) *resource {
	r := encode(config.GetName(), config)
	r.clusters = clustersOf(config)
	return r
}

// joinRoutes adds the virtual hosts of nameless route configurations to the first one. Protobuf
// merges messages whose encodings are concatenated.
func joinRoutes(first *resource, more []*resource) *resource {
	parts, clusters := [][]byte{first.body.GetValue()}, slices.Clone(first.clusters)
	for _, r := range more {
		parts, clusters = append(parts, r.body.GetValue()), append(clusters, r.clusters...)
	}
	joined := encoded(first.name, &anypb.Any{TypeUrl: first.body.GetTypeUrl(), Value: slices.Concat(parts...)})
	slices.Sort(clusters)
	joined.clusters = clusters
	return joined
}

// encodeAPIListener encodes the listener of a gRPC client, which contains its routes.
func encodeAPIListener(name string, manager *hcmv3.HttpConnectionManager, mtls bool) *resource {
	r := encode(name, &listenerv3.Listener{Name: name, ApiListener: &listenerv3.ApiListener{ApiListener: pack(manager)}})
	r.clusters, r.mtls = clustersOf(manager.GetRouteConfig()), mtls
	return r
}

// editRoutes returns a copy of a gRPC client's listener with modified routes.
func editRoutes(r *resource, edit func(*routev3.RouteConfiguration)) *resource {
	var listener listenerv3.Listener
	var manager hcmv3.HttpConnectionManager
	// Neither can fail, because encodeAPIListener has encoded both.
	_ = r.body.UnmarshalTo(&listener)
	_ = listener.GetApiListener().GetApiListener().UnmarshalTo(&manager)
	edit(manager.GetRouteConfig())
	return encodeAPIListener(r.name, &manager, r.mtls)
}

// withStandbyRoutes makes a gRPC client subscribe and connect to more clusters without sending
// calls there.
func withStandbyRoutes(r *resource, clusters []string) *resource {
	return editRoutes(r, func(config *routev3.RouteConfiguration) {
		for _, host := range config.GetVirtualHosts() {
			for _, cluster := range clusters {
				host.Routes = append(host.Routes, standbyRoute(cluster))
			}
		}
	})
}

// standbyRoute matches no call, because a method name cannot contain a space.
func standbyRoute(cluster string) *routev3.Route {
	return &routev3.Route{
		Match:  exactPath("/federator/standby route"),
		Action: &routev3.Route_Route{Route: toCluster(cluster)},
	}
}

// withClusterNames replaces the names of clusters in the listener of a gRPC client.
func withClusterNames(r *resource, replacements map[string]string) *resource {
	return editRoutes(r, func(config *routev3.RouteConfiguration) {
		for _, field := range clusterFields(config) {
			*field = cmp.Or(replacements[*field], *field)
		}
	})
}
