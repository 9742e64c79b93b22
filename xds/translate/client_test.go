package translate_test

import (
	"context"
	"encoding/json"
	"maps"
	"net/netip"
	"regexp"
	"slices"
	"testing"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	discoveryv3 "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/federator/federator/bootstrap"
	"github.com/federator/federator/catalog"
	"github.com/federator/federator/mesh/eastwest/eastwestxds"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/xdsserver"
	"github.com/federator/federator/xds/ir"
	xdsenvoy "github.com/federator/federator/xds/translate/envoy"
)

// The kinds of client, which name the golden files.
const proxyless, envoy, eastWest, transparentSidecar, ingressGateway = "grpc", "envoy", "eastwest", "sidecar", "ingress"

// result is all that a client gets.
type result struct {
	listeners []*listenerv3.Listener
	routes    []*routev3.RouteConfiguration
	clusters  []*clusterv3.Cluster
	endpoints []*endpointv3.ClusterLoadAssignment
	// Only an ingress gateway gets these.
	filters, secrets []proto.Message

	kind      string
	bootstrap *bootstrap.Config
	printed   bootstrap.Document
}

var (
	routesName  = regexp.MustCompile(`"route_config_name":"([^"]+)"`)
	clusterName = regexp.MustCompile(`(?:"cluster":|"clusters":\[\{"name":|"weight":\d+\},\{"name":)"([^"]+)"`)
)

// play connects to a replica with a printed bootstrap, and subscribes to everything that the resources name.
func (c *goldenCase) play(t *testing.T, kind string) result {
	if kind == transparentSidecar {
		return c.translateForSidecar(t)
	}
	if kind == machineSidecar {
		return c.translateForMachine(t)
	}
	if kind == ingressGateway {
		return c.translateForIngress(t)
	}
	replica := xdsserver.Over(t, c.catalog(t))
	r := result{kind: kind}
	r.bootstrap, r.printed = c.print(replica, kind)
	tls := credentials.NewTLS(xdsserver.Showing(r.bootstrap.SVID))
	conn, err := grpc.NewClient(replica.Address, grpc.WithTransportCredentials(tls), grpc.WithNoProxy())
	must.OK(t, err)
	defer conn.Close()
	s := &session{t: t, conn: conn, node: c.node(t, kind, r.printed)}

	var listeners, clusters, endpoints []string
	if kind == proxyless {
		listeners = c.Listeners
	}
	r.listeners = fetch[*listenerv3.Listener](s, listeners)
	if kind == eastWest {
		r.listeners = fetchAsReadyGateway(s)
	}
	if routes := named(t, routesName, r.listeners); len(routes) > 0 {
		r.routes = fetch[*routev3.RouteConfiguration](s, routes)
	}
	if kind == proxyless {
		clusters = named(t, clusterName, r.listeners)
	}
	if kind != proxyless || len(clusters) > 0 {
		r.clusters = fetch[*clusterv3.Cluster](s, clusters)
	}
	for _, cluster := range r.clusters {
		if cluster.GetType() == clusterv3.Cluster_EDS {
			endpoints = append(endpoints, endpointsName(cluster))
		}
	}
	if len(endpoints) > 0 {
		r.endpoints = fetch[*endpointv3.ClusterLoadAssignment](s, endpoints)
	}
	return r
}

func endpointsName(c *clusterv3.Cluster) string {
	if name := c.GetEdsClusterConfig().GetServiceName(); name != "" {
		return name
	}
	return c.GetName()
}

func (c *goldenCase) print(replica *xdsserver.Server, kind string) (*bootstrap.Config, bootstrap.Document) {
	if kind == eastWest {
		b := replica.Bootstrap("federator-system/" + catalog.GatewayAccount)
		gateway := eastwestxds.Gateway{Name: "g", Address: netip.MustParseAddr("10.1.0.9"), Advertise: []string{"203.0.113.1:7445"}}
		return b, b.Gateway(gateway, xdsenvoy.DefaultSVID, netip.MustParseAddrPort("127.0.0.1:7448"))
	}
	b := replica.Bootstrap(c.Identity)
	b.Locality.Zone = c.Zone
	if kind == proxyless {
		return b, b.GRPC()
	}
	proxy := c.Proxy
	proxy.Secrets = xdsenvoy.DefaultSVID
	return b, b.Envoy(proxy, netip.AddrPort{})
}

func (c *goldenCase) node(t *testing.T, kind string, printed bootstrap.Document) *corev3.Node {
	text, err := json.Marshal(printed["node"])
	must.OK(t, err)
	node := &corev3.Node{}
	must.OK(t, protojson.Unmarshal(text, node))
	node.UserAgentName = "envoy"
	if kind == proxyless {
		node.UserAgentName = c.UserAgent
	}
	if !c.Signals {
		delete(node.GetMetadata().GetFields(), ir.SignalsMetadataKey)
	}
	if c.released {
		delete(node.GetMetadata().GetFields(), ir.NewChainsMetadataKey)
	}
	return node
}

// named returns the names that a pattern finds in resources.
func named[M proto.Message](t *testing.T, pattern *regexp.Regexp, resources []M) []string {
	names := map[string]bool{}
	for _, m := range resources {
		for _, found := range pattern.FindAllSubmatch(asJSON(t, m), -1) {
			names[string(found[1])] = true
		}
	}
	return slices.Sorted(maps.Keys(names))
}

// session opens a stream for each request, so that no update waits for an acknowledgement.
type session struct {
	t    *testing.T
	conn *grpc.ClientConn
	node *corev3.Node
}

func typeURL(m proto.Message) string {
	return "type.googleapis.com/" + string(m.ProtoReflect().Descriptor().FullName())
}

// fetch returns the resources with the given names. Envoy gets all listeners or clusters without names.
func fetch[M proto.Message](s *session, names []string) []M {
	return fetchWith[M](s, &discoveryv3.DeltaDiscoveryRequest{ResourceNamesSubscribe: names})
}

// fetchAsReadyGateway also returns the status listener, which a gateway gets when it has accepted everything else.
func fetchAsReadyGateway(s *session) []*listenerv3.Listener {
	return fetchWith[*listenerv3.Listener](s, &discoveryv3.DeltaDiscoveryRequest{InitialResourceVersions: map[string]string{"status": "earlier"}})
}

func fetchWith[M proto.Message](s *session, request *discoveryv3.DeltaDiscoveryRequest) (out []M) {
	ctx, cancel := context.WithTimeout(s.t.Context(), xdsserver.Patience)
	defer cancel()
	stream, err := discoveryv3.NewAggregatedDiscoveryServiceClient(s.conn).DeltaAggregatedResources(ctx)
	must.OK(s.t, err)
	var zero M
	request.Node, request.TypeUrl = s.node, typeURL(zero)
	must.OK(s.t, stream.Send(request))
	for {
		response, err := stream.Recv()
		must.OK(s.t, err)
		if response.GetTypeUrl() != request.GetTypeUrl() { // Envoy gets its clusters without asking
			continue
		}
		for _, r := range response.GetResources() {
			m, err := r.GetResource().UnmarshalNew()
			must.OK(s.t, err)
			out = append(out, m.(M))
		}
		return out
	}
}
