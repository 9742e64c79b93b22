package grpc

import (
	"cmp"

	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"

	"github.com/federator/federator/xds/translate"
)

// encodeAPIListener encodes the listener of a gRPC client, which contains its routes.
func encodeAPIListener(name string, manager *hcmv3.HttpConnectionManager, mtls bool) *translate.Resource {
	r := translate.Encode(name, &listenerv3.Listener{Name: name, ApiListener: &listenerv3.ApiListener{ApiListener: translate.Pack(manager)}})
	r.Clusters, r.MTLS = translate.ClustersOf(manager.GetRouteConfig()), mtls
	return r
}

// EditRoutes returns a copy of a gRPC client's listener with modified routes.
func EditRoutes(r *translate.Resource, edit func(*routev3.RouteConfiguration)) *translate.Resource {
	var listener listenerv3.Listener
	var manager hcmv3.HttpConnectionManager
	// Neither can fail, because encodeAPIListener has encoded both.
	_ = r.Body.UnmarshalTo(&listener)
	_ = listener.GetApiListener().GetApiListener().UnmarshalTo(&manager)
	edit(manager.GetRouteConfig())
	return encodeAPIListener(r.Name, &manager, r.MTLS)
}

// WithStandbyRoutes makes a gRPC client subscribe and connect to more clusters without sending
// calls there.
func WithStandbyRoutes(r *translate.Resource, clusters []string) *translate.Resource {
	return EditRoutes(r, func(config *routev3.RouteConfiguration) {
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
		Match:  translate.ExactPath("/federator/standby route"),
		Action: &routev3.Route_Route{Route: translate.ToCluster(cluster)},
	}
}

// WithClusterNames replaces the names of clusters in the listener of a gRPC client.
func WithClusterNames(r *translate.Resource, replacements map[string]string) *translate.Resource {
	return EditRoutes(r, func(config *routev3.RouteConfiguration) {
		for _, field := range translate.ClusterFields(config) {
			*field = cmp.Or(replacements[*field], *field)
		}
	})
}
