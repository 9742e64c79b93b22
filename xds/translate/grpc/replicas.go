package grpc

import (
	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"

	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/translate"
)

const (
	// ReplicasAuthority is the xDS authority under which gRPC resolves the replicas.
	ReplicasAuthority = "federator-replicas"
	ReplicasPrefix    = "xdstp://" + ReplicasAuthority + "/"
	replicaCluster    = ReplicasPrefix + "envoy.config.cluster.v3.Cluster/"
	// ReplicasMetadataKey holds the addresses in the node of a bootstrap.
	ReplicasMetadataKey = "federatorReplicas"
	// FallbackMetadataKey is true if the bootstrap also has each replica as an entry of xds_servers.
	FallbackMetadataKey = "federatorFallback"
)

func ReplicasListener(name string) *translate.Resource {
	route := &routev3.Route{Match: translate.AnyPath(), Action: &routev3.Route_Route{Route: translate.ToCluster(replicaCluster + "all")}}
	return encodeAPIListener(name, &hcmv3.HttpConnectionManager{
		RouteSpecifier: &hcmv3.HttpConnectionManager_RouteConfig{RouteConfig: translate.ForAnyHost("replicas", route)},
		HttpFilters:    []*hcmv3.HttpFilter{translate.Router()},
	}, false)
}

// ReplicaClusters returns a cluster for each address, and one that tries them in order. They are
// DNS clusters, because an address may be a host name, which only the client can resolve.
func ReplicaClusters(addresses []string) (out []*translate.Resource) {
	var names []string
	for _, address := range addresses {
		c := translate.StaticCluster(replicaCluster+ir.Digest(address), address)
		c.ClusterDiscoveryType = &clusterv3.Cluster_Type{Type: clusterv3.Cluster_LOGICAL_DNS}
		names = append(names, c.GetName())
		out = append(out, translate.Encode(c.GetName(), c))
	}
	aggregate := &clusterv3.Cluster{Name: replicaCluster + "all", ClusterDiscoveryType: translate.AggregateOf(names...)}
	return append(out, translate.Encode(aggregate.GetName(), aggregate))
}
