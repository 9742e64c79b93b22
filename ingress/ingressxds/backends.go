package ingressxds

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strings"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/access"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/ingress"
	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/translate"
	"github.com/federator/federator/xds/translate/envoy"
)

// The protocols of clusters.
const (
	http1, http2 = "http1", "http2"
	// plainStream passes bytes on unchanged. terminatedStream has those of a TLS listener, and obeys a BackendTLSPolicy.
	plainStream, terminatedStream = "tcp", "tls"
)

// backend is a port of a service. It keeps its pointer while the service's endpoints are all that changes.
type backend struct {
	key ingress.BackendPort
	// service is nil if the service or the port does not exist.
	service *ir.Service
	port    catalog.Port
	// tls is nil without a BackendTLSPolicy.
	tls *upstreamTLS
	// clusters are those that have been built, by name.
	clusters map[string]*translate.Resource
	// hop is nil until a rule needs it.
	hop *hop
}

// backend returns the current state of a port.
func (b *build) backend(key ingress.BackendPort) *backend {
	if known := b.current[key]; known != nil {
		return known
	}
	name := catalog.ServiceName(key.Service)
	b.memo.Follow(ir.Topic{Aspect: ir.ConfigOf, Service: name})
	var s *ir.Service
	if key.Import {
		s = b.view.Service(name)
	} else {
		s = b.view.Local.Service(name, "")
	}
	to := b.previous.backends[key]
	tls := b.upstreamTLS(b.gateway.BackendTLS[key])
	if to == nil || !sameConfig(to.service, s) || !reflect.DeepEqual(to.tls, tls) ||
		to.hop != nil && !slices.Equal(to.hop.upgrades, b.gateway.Edge.Upgrades) {
		to = newBackend(key, s, tls)
	} else {
		to.service = s // so that the next comparison is quick
	}
	b.current[key] = to
	return to
}

func sameConfig(a, b *ir.Service) bool {
	return a == b || a != nil && b != nil && reflect.DeepEqual(&a.Config, &b.Config)
}

func newBackend(key ingress.BackendPort, s *ir.Service, tls *upstreamTLS) *backend {
	to := &backend{key: key, tls: tls, clusters: map[string]*translate.Resource{}}
	if s == nil {
		return to
	}
	if port, exists := s.RoutedPort(ir.PortNumber(catalog.Port{Number: key.Port}), "tcp"); exists {
		to.service, to.port = s, port
	}
	return to
}

// problem says why the backend cannot be used with a protocol, or is empty.
func (to *backend) problem(protocol string) string {
	switch {
	case to.service == nil:
		return fmt.Sprintf("service %s has no port %d", to.key.Service, to.key.Port)
	case to.tls != nil && protocol != plainStream:
		return to.tls.Problem
	}
	return ""
}

// httpProtocol returns the version of HTTP that the port declares. gRPC always needs HTTP/2.
func (to *backend) httpProtocol(grpc bool) string {
	switch access.DeclaredProtocol(to.port.Name, to.port.AppProtocol) {
	case "grpc", "h2c", "http2":
		return http2
	}
	if grpc {
		return http2
	}
	return http1
}

// copyOf returns the gateway's copy of one of the service's clusters. variant is the protocol, or that of a mirror or the cache.
func (b *build) copyOf(to *backend, source, protocol, variant string, policy traffic.Effective) item {
	o := &to.service.Config
	name, spec := o.IngressCopy(source, variant, policy)
	if to.clusters[name] != nil {
		return item{translate.CDS, to.clusters[name]}
	}
	c := envoy.IngressCluster(o, source, name, spec, protocol == http2, b.node.Secrets)
	c.EdsClusterConfig.EdsConfig = translate.AwaitedOverADS()
	if to.tls != nil && protocol != plainStream {
		to.tls.apply(c)
	}
	if strings.HasSuffix(variant, cachedSuffix) {
		addCachedScript(c)
	}
	if protocol == http1 || protocol == http2 {
		b.observer.GaugeBreaker(c, spec.Settings.CircuitBreaker)
	}
	r := encodeCluster(c)
	r.Servers = o.SidecarServers(to.port)
	r.MTLS = len(r.Servers) > 0
	to.clusters[name] = r
	return item{translate.CDS, r}
}

// encodeCluster names the statistics without dots. Envoy would make the rest of the name a part of each metric's name.
func encodeCluster(c *clusterv3.Cluster) *translate.Resource {
	c.AltStatName = strings.ReplaceAll(cmp.Or(c.GetAltStatName(), c.GetName()), ".", "_")
	return translate.Encode(c.GetName(), c)
}

func readyCluster() *translate.Resource {
	return translate.Encode(ir.ReadyCluster, &clusterv3.Cluster{
		Name:                 ir.ReadyCluster,
		LbPolicy:             clusterv3.Cluster_CLUSTER_PROVIDED,
		ClusterDiscoveryType: translate.AggregateOf(ir.StatusCluster),
	})
}
