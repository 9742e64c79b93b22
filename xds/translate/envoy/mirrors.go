package envoy

import (
	"strings"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	httpv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/upstreams/http/v3"
	"google.golang.org/protobuf/proto"

	"github.com/federator/federator/xds/ir"
)

func mirrorPolicies(mirrors []ir.Mirror) (out []*routev3.RouteAction_RequestMirrorPolicy) {
	for _, m := range mirrors {
		out = append(out, &routev3.RouteAction_RequestMirrorPolicy{
			Cluster: m.Cluster, RuntimeFraction: fraction(m.PerMillion), DisableShadowHostSuffixAppend: true,
		})
	}
	return out
}

// withGRPCMirrors puts a route for gRPC calls before each route whose mirrors would use HTTP/1.1.
func withGRPCMirrors(routes []*routev3.Route) (out []*routev3.Route) {
	for _, route := range routes {
		if mirrors := route.GetRoute().GetRequestMirrorPolicies(); len(mirrors) > 0 && !strings.HasSuffix(mirrors[0].GetCluster(), ir.HTTP2Suffix) {
			calls := proto.CloneOf(route)
			calls.Match.Grpc = &routev3.RouteMatch_GrpcRouteMatchOptions{}
			for _, m := range calls.GetRoute().GetRequestMirrorPolicies() {
				m.Cluster += ir.HTTP2Suffix
			}
			out = append(out, calls)
		}
		out = append(out, route)
	}
	return out
}

// upstreamHTTPOf returns the HTTP settings of a service's cluster.
func upstreamHTTPOf(cluster string) *httpv3.HttpProtocolOptions {
	options := upstreamHTTP()
	if strings.HasSuffix(cluster, ir.HTTP2Suffix) {
		options.UpstreamProtocolOptions = OnlyHTTP2(options.GetUseDownstreamProtocolConfig().GetHttp2ProtocolOptions())
	}
	return options
}
