package grpc

import (
	"cmp"
	"slices"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/translate"
)

// These end the names of clusters without endpoints, where calls fail with UNAVAILABLE. Java and
// Node reject a route that answers by itself.
const (
	noBackendSuffix     = "/no-backend"
	InvalidRoutesSuffix = "/invalid-routes"
)

// grpcClientListener has the routes of one port for the clients in a cluster. The clients of a
// plaintext port also get standby routes to the ports with mTLS, so that they are already connected
// when a redirect moves them there.
func grpcClientListener(o *ir.Config, name string, to catalog.Port, cluster string) *translate.Resource {
	var routes []*routev3.Route
	var policies []traffic.Effective
	rules := o.RulesFor(traffic.GRPC, to, cluster)
	for i := range rules {
		routes, policies = append(routes, grpcRoutes(o, &rules[i], to)...), append(policies, rules[i].Policy)
	}
	if !slices.ContainsFunc(rules, func(r ir.Rule) bool { return r.Match.All() }) {
		// C-core drops the routes that no method can match, and rejects a listener without routes.
		routes = append(routes, standbyRoute(o.Cluster(to)+noBackendSuffix+o.TLSSuffix(to)))
	}
	for _, p := range o.Ports {
		if o.MTLS.Covers(p) && !o.MTLS.Covers(to) {
			routes = append(routes, standbyRoute(o.GRPCClusterName(p)))
		}
	}
	config := translate.ForAnyHost(name, routes...)
	if err := translate.ValidateHost(config.GetVirtualHosts()[0]); err != nil {
		action := translate.ToCluster(o.Cluster(to) + InvalidRoutesSuffix + o.TLSSuffix(to))
		config, policies = translate.ForAnyHost(name, &routev3.Route{Name: brief.Clip(err.Error(), 800, ""), Match: translate.AnyPath(), Action: &routev3.Route_Route{Route: action}}), nil
	}
	return encodeAPIListener(name, &hcmv3.HttpConnectionManager{
		StatPrefix:     "client",
		RouteSpecifier: &hcmv3.HttpConnectionManager_RouteConfig{RouteConfig: config},
		HttpFilters:    append(grpcClientFilters(policies), translate.Router()),
	}, o.MTLS.Covers(to))
}

func grpcRoutes(o *ir.Config, r *ir.Rule, p catalog.Port) (routes []*routev3.Route) {
	for _, match := range translate.GRPCMatches(&r.Match) {
		route := &routev3.Route{Name: r.Name, Match: match, Action: &routev3.Route_Route{Route: grpcAction(o, r.Branches, p)}}
		ApplyRoutePolicy(route, r.Policy)
		routes = append(routes, route)
	}
	return routes
}

func grpcAction(o *ir.Config, branches []ir.Branch, p catalog.Port) *routev3.RouteAction {
	var clusters []*routev3.WeightedCluster_ClusterWeight
	for _, b := range branches {
		name := cmp.Or(b.Cluster, o.Cluster(p)+noBackendSuffix) + o.TLSSuffix(p)
		clusters = append(clusters, &routev3.WeightedCluster_ClusterWeight{Name: name, Weight: wrapperspb.UInt32(b.Weight)})
	}
	if len(clusters) == 1 {
		return translate.ToCluster(clusters[0].GetName())
	}
	return &routev3.RouteAction{ClusterSpecifier: &routev3.RouteAction_WeightedClusters{WeightedClusters: &routev3.WeightedCluster{Clusters: clusters}}}
}
