package sidecarxds

import (
	"cmp"
	"fmt"
	"time"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	commondnsv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/clusters/common/dns/v3"
	dnsclusterv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/clusters/dns/v3"
	dfpclusterv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/clusters/dynamic_forward_proxy/v3"
	dfpv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/common/dynamic_forward_proxy/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/kinds/egress/external"
	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/translate"
	"github.com/federator/federator/xds/translate/envoy"
)

const (
	externalConnectTimeout = 10 * time.Second
	// defaultSystemRoots is the file of Envoy's images.
	defaultSystemRoots = "/etc/ssl/certs/ca-certificates.crt"
)

// clusters returns those of the external services, and those that lead to the internal listeners.
func (x externals) clusters() []*translate.Resource {
	if len(x.ports) == 0 {
		return nil
	}
	others := envoy.CallersCluster(othersName)
	others.TypedExtensionProtocolOptions = envoy.ExternalHTTPOptions()
	others.ConnectionPoolPerDownstreamConnection = true
	all := []*translate.Resource{leadingToListener(envoy.CallersCluster(entryName), false), leadingToListener(others, false)}
	for _, port := range x.numbers() {
		if len(x.targets(port, external.HTTP, external.TLS)) > 0 {
			hasRoutes := len(x.targets(port, external.HTTP)) > 0
			for _, patient := range []bool{false, true} {
				all = append(all, leadingToListener(envoy.CallersCluster(inspectionName(port, patient)), hasRoutes))
			}
		}
		for _, t := range x.ports[port] {
			all = append(all, x.serviceClusters(t)...)
		}
	}
	return all
}

func leadingToListener(c *clusterv3.Cluster, hasRoutes bool) *translate.Resource {
	r := translate.Encode(c.GetName(), c)
	r.HasListener, r.HasRoutes = true, hasRoutes
	return r
}

// dialedCluster connects a TCP port to the dialed address. Envoy reports no load for such a cluster, so the
// connections first pass one that is named after the service.
func (t target) dialedCluster() string {
	return fmt.Sprintf("%sdialed/%s:%d", ir.ExternalPrefix, t.Name, t.port.Port)
}

func (x externals) serviceClusters(t target) (all []*translate.Resource) {
	if status, _ := x.refusal(t); status != 0 && t.port.Protocol != external.TCP {
		return t.closedClusters()
	}
	limits := traffic.Effective{Settings: traffic.Settings{CircuitBreaker: t.CircuitBreaker, Retry: t.Retry}}
	if t.port.Protocol == external.TCP {
		counted := envoy.CallersCluster(ir.ExternalCluster(t.Service, t.port, ""))
		envoy.ApplyClusterPolicy(counted, limits)
		if t.Via != "" {
			return []*translate.Resource{leadingToListener(counted, false)}
		}
		return []*translate.Resource{leadingToListener(counted, false), translate.Encode(t.dialedCluster(), t.cluster(t.dialedCluster()))}
	}
	for _, host := range t.Hosts {
		c := x.hostCluster(t, host)
		policy := limits
		if t.port.Protocol == external.HTTP {
			c.TypedExtensionProtocolOptions = envoy.ExternalHTTPOptions()
			if t.Via != "" {
				envoy.LimitTunnelAge(c)
			}
			policy.OutlierDetection = t.OutlierDetection
			x.observer.GaugeBreaker(c, t.CircuitBreaker)
		}
		if policy.OutlierDetection != nil { // the cluster has one host, so its ejection fails all requests
			never := wrapperspb.UInt32(0)
			c.OutlierDetection = &clusterv3.OutlierDetection{EnforcingConsecutive_5Xx: never, EnforcingSuccessRate: never}
			c.CommonLbConfig = &clusterv3.Cluster_CommonLbConfig{HealthyPanicThreshold: &typev3.Percent{}}
		}
		envoy.ApplyClusterPolicy(c, policy)
		if t.port.TLS != nil {
			c.TransportSocket = x.verifying(host, t.port.TLS)
		}
		r := translate.Encode(c.GetName(), c)
		r.Alone = t.port.TLS != nil // Envoy rejects it if the system's file is missing
		if t.Via != "" {
			r.HasListener = true
			r.Clusters = []string{t.tunnels().Name()}
		}
		all = append(all, r)
	}
	return all
}

// hostCluster returns one that connects to a host, or to the listener that opens a tunnel to it.
func (x externals) hostCluster(t target, host string) *clusterv3.Cluster {
	c := t.cluster(ir.ExternalCluster(t.Service, t.port, host))
	if t.Via == "" {
		x.resolving(c, host, t.port.Target())
		return c
	}
	tunneled := envoy.InternalCluster(c.GetName())
	tunneled.ConnectTimeout = c.GetConnectTimeout()
	return tunneled
}

// cluster returns one that connects to the dialed address.
func (t target) cluster(name string) *clusterv3.Cluster {
	c := passThrough(name, "")
	c.ConnectTimeout = translate.DurationOr(cmp.Or(t.Timeouts, &external.Timeouts{}).Connect, externalConnectTimeout)
	return c
}

// resolving makes a cluster connect to the addresses that Envoy finds for a host, or for the server name of each
// connection if the host is a wildcard. Envoy tries all addresses of a name, and keeps them while lookups fail.
func (x externals) resolving(c *clusterv3.Cluster, host string, port uint16) {
	useType := func(name string, config proto.Message) {
		c.ClusterDiscoveryType = translate.ClusterType(name, config)
		c.CleanupInterval = nil
	}
	if external.IsWildcard(host) {
		cache := &dfpclusterv3.ClusterConfig_DnsCacheConfig{DnsCacheConfig: x.dnsCache()}
		useType("envoy.clusters.dynamic_forward_proxy", &dfpclusterv3.ClusterConfig{ClusterImplementationSpecifier: cache})
		return
	}
	family := commondnsv3.DnsLookupFamily_value[x.families.lookup().String()]
	useType("envoy.cluster.dns", &dnsclusterv3.DnsCluster{
		AllAddressesInSingleEndpoint: true,
		RespectDnsTtl:                true,
		DnsLookupFamily:              commondnsv3.DnsLookupFamily(family),
		TypedDnsResolverConfig:       envoy.WithoutSearchDomains(),
		DnsFailureRefreshRate:        &dnsclusterv3.DnsCluster_RefreshRate{BaseInterval: durationpb.New(time.Second)},
	})
	c.LbPolicy = clusterv3.Cluster_ROUND_ROBIN
	c.LoadAssignment = translate.StaticCluster(c.GetName(), fmt.Sprint(host, ":", port)).GetLoadAssignment()
	c.WaitForWarmOnInit = wrapperspb.Bool(false) // a slow DNS server must not delay other clusters
}

func (f families) lookup() clusterv3.Cluster_DnsLookupFamily {
	switch {
	case !f.ipv6:
		return clusterv3.Cluster_V4_ONLY
	case !f.ipv4:
		return clusterv3.Cluster_V6_ONLY
	}
	return clusterv3.Cluster_ALL
}

// dnsCache is shared by all wildcards. Envoy refuses another configuration under the same name.
func (x externals) dnsCache() *dfpv3.DnsCacheConfig {
	return &dfpv3.DnsCacheConfig{
		Name:                   "external",
		DnsLookupFamily:        x.families.lookup(),
		TypedDnsResolverConfig: envoy.WithoutSearchDomains(),
	}
}

// verifying returns TLS that requires a certificate for a host.
func (x externals) verifying(host string, o *external.Origination) *corev3.TransportSocket {
	authorities, _ := o.Authorities()
	tls := envoy.PublicTLS(host, translate.Matcher(host), authorities, cmp.Or(x.systemRoots, defaultSystemRoots))
	tls.CommonTlsContext.TlsCertificateSdsSecretConfigs = x.certificates.secrets(o)
	return translate.OverTLS(tls)
}
