package translate

import (
	"math"
	"net"
	"strconv"
	"time"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	tlsv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/transport_sockets/tls/v3"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/federator/federator/xds/ir"
)

func StaticCluster(name string, addresses ...string) *clusterv3.Cluster {
	all := &endpointv3.LocalityLbEndpoints{}
	c := &clusterv3.Cluster{
		Name: name, ConnectTimeout: durationpb.New(ConnectTimeout),
		LoadAssignment: &endpointv3.ClusterLoadAssignment{ClusterName: name, Endpoints: []*endpointv3.LocalityLbEndpoints{all}},
	}
	for _, address := range addresses {
		host, written, _ := net.SplitHostPort(address)
		port, _ := strconv.ParseUint(written, 10, 16)
		if net.ParseIP(host) == nil {
			c.ClusterDiscoveryType, c.DnsLookupFamily = &clusterv3.Cluster_Type{Type: clusterv3.Cluster_STRICT_DNS}, clusterv3.Cluster_ALL
		}
		all.LbEndpoints = append(all.LbEndpoints, &endpointv3.LbEndpoint{
			HostIdentifier: &endpointv3.LbEndpoint_Endpoint{Endpoint: &endpointv3.Endpoint{Address: ir.Socket(host, uint16(port))}},
		})
	}
	return c
}

func ToCluster(name string) *routev3.RouteAction {
	return &routev3.RouteAction{ClusterSpecifier: &routev3.RouteAction_Cluster{Cluster: name}}
}

func ForAnyHost(name string, routes ...*routev3.Route) *routev3.RouteConfiguration {
	return &routev3.RouteConfiguration{Name: name, VirtualHosts: []*routev3.VirtualHost{{Name: name, Domains: []string{"*"}, Routes: routes}}}
}

// EDSCluster is what the clusters of all clients have in common.
func EDSCluster(name string) *clusterv3.Cluster {
	return withLoadReports(&clusterv3.Cluster{
		Name:                 name,
		ClusterDiscoveryType: &clusterv3.Cluster_Type{Type: clusterv3.Cluster_EDS},
		EdsClusterConfig:     &clusterv3.Cluster_EdsClusterConfig{EdsConfig: OverADS()},
		CircuitBreakers:      NoBreakers(),
	})
}

// NoBreakers disables the circuit breakers, which by default fail the 1,025th concurrent call.
func NoBreakers() *clusterv3.CircuitBreakers {
	most := wrapperspb.UInt32(math.MaxInt32)
	return &clusterv3.CircuitBreakers{Thresholds: []*clusterv3.CircuitBreakers_Thresholds{{MaxConnections: most, MaxPendingRequests: most, MaxRequests: most, MaxRetries: most}}}
}

func SANValidation(peers []string) *tlsv3.CertificateValidationContext {
	v := &tlsv3.CertificateValidationContext{}
	for _, id := range peers {
		v.MatchTypedSubjectAltNames = append(v.MatchTypedSubjectAltNames, &tlsv3.SubjectAltNameMatcher{SanType: tlsv3.SubjectAltNameMatcher_URI, Matcher: Matcher(id)})
	}
	return v
}

// ConnectTimeout is that of every cluster without a more specific one.
const ConnectTimeout = 2 * time.Second

// LatencyMetric is the ORCA named metric in which a server sends its handling time, and namedMetrics its prefix.
const LatencyMetric, NamedMetrics = "latency_seconds", "named_metrics."

// withLoadReports makes gRPC report a cluster's load to the server that sent the cluster. Envoy
// takes that setting from its bootstrap, and reads only the name of the metric here.
func withLoadReports(c *clusterv3.Cluster) *clusterv3.Cluster {
	c.LrsServer = &corev3.ConfigSource{ConfigSourceSpecifier: &corev3.ConfigSource_Self{Self: &corev3.SelfConfigSource{}}}
	c.LrsReportEndpointMetrics = []string{NamedMetrics + LatencyMetric}
	return c
}

func PortOfAddress(address string) uint64 {
	_, written, _ := net.SplitHostPort(address)
	port, _ := strconv.ParseUint(written, 10, 16)
	return port
}
