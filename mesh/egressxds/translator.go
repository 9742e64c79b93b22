package egressxds

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	dfpclusterv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/clusters/dynamic_forward_proxy/v3"
	dfpv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/common/dynamic_forward_proxy/v3"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/structpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/dataplane/acceptqueue"
	"github.com/federator/federator/dataplane/sidecar"
	"github.com/federator/federator/kinds/egress/gateway"
	"github.com/federator/federator/mesh/eastwest/eastwestxds"
	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/translate"
	"github.com/federator/federator/xds/translate/envoy"
)

// MetadataKey names the [Node] in the metadata of a bootstrap.
const MetadataKey = "federator-egress"

// Node describes one Envoy of an egress gateway.
type Node struct {
	// Address is where it listens.
	Address netip.Addr `json:"address"`
	// Source is the address from which it connects to servers. Without it, the operating system chooses.
	Source netip.Addr `json:"source,omitzero"`
	// Secrets is the directory of its SDS files.
	Secrets string `json:"secrets"`
	// CPU sizes its queues of new connections.
	CPU acceptqueue.CPU `json:"cpu,omitempty"`
	// MetricsFrom limits who gets its metrics.
	MetricsFrom eastwestxds.MetricsReaders `json:"metricsFrom,omitzero"`
}

// Validate reports the first problem.
func (n *Node) Validate() error {
	if !ir.IsHostAddress(n.Address) {
		return fmt.Errorf("address %.80q: expected the IP address at which sidecars reach the gateway", n.Address)
	}
	if n.Source.IsValid() && !ir.IsHostAddress(n.Source) {
		return fmt.Errorf("source address %.80q: expected an IP address of the gateway's machine", n.Source)
	}
	return (&envoy.Proxy{Secrets: n.Secrets}).Validate()
}

// ParseNode reads the value of [MetadataKey].
func ParseNode(metadata *structpb.Value) (node Node, err error) {
	err = translate.DecodeMetadata(metadata, &node)
	return node, cmp.Or(err, node.Validate())
}

// Translator configures one Envoy, which serves the EgressGateways that name its service.
type Translator struct {
	Node Node
	// Service has the namespace and the account of the Envoy's certificate, and Region is that of the replica.
	Service catalog.ServiceName
	Region  string
	// Machines has the egress rules of machines.
	Machines sidecar.Lookup
}

func (Translator) Traits() translate.Traits { return translate.Traits{Wildcards: true} }

// MayLack is false, because each region has its own copy of all objects.
func (Translator) MayLack(translate.Kind, string, *translate.Resource, translate.Gap) bool {
	return false
}

func (t Translator) Builder(_ translate.Client, k translate.Kind, name string) translate.Builder {
	switch {
	case k == translate.CDS && name == ir.Wildcard:
		return translate.Shared(clustersBuilder{t})
	case k == translate.LDS && name == ir.Wildcard:
		return translate.Shared(listenersBuilder{t.Node})
	case k == translate.RDS && name == listenerName:
		return translate.Shared(routesBuilder{t})
	}
	return nil
}

// Topics has that of the Envoy's own service, which also changes with the networks of the clusters.
func (t Translator) Topics() []ir.Topic {
	return []ir.Topic{ir.AnyEgressTopic(), {Aspect: ir.AnyLocal}, {Aspect: ir.EndpointsOf, Service: t.Service}}
}

// gateways returns, in order, those that the Envoy serves.
func (t Translator) gateways(v *ir.View) (served []*gateway.Gateway) {
	all := v.External.Gateways()
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if g := all[name]; g.Service == t.Service && g.Exits[t.Region] != nil {
			served = append(served, g)
		}
	}
	return served
}

const (
	// serverTimeout limits an attempt to connect to a server.
	serverTimeout = 10 * time.Second
	// maxNames limits the names and addresses that an Envoy has called in the last five minutes.
	maxNames = 50_000
	// widestNetwork is the shortest prefix that can be a cluster's own. A client network may be a catch-all.
	widestNetwork = 8
	// resettingSuffix ends the name of a gateway's second cluster, which is for the ports of TCP.
	resettingSuffix = "/resetting"
)

// clusterName is that of the cluster through which a gateway reaches all servers. It has no endpoints of its own.
func clusterName(g *gateway.Gateway) string { return ir.ExternalPrefix + g.Name }

type clustersBuilder struct{ Translator }

func (b clustersBuilder) Build(v *ir.View, _ *translate.Memo) (all []*translate.Resource) {
	own := slices.Clone(podRanges(v))
	for _, networks := range v.Catalog.Conditions().Networks {
		for _, network := range networks {
			own = append(own, network.Prefix)
		}
	}
	own = slices.DeleteFunc(own, func(network netip.Prefix) bool { return network.Bits() < widestNetwork })
	for _, g := range b.gateways(v) {
		c := b.cluster(g, own)
		all = append(all, translate.Encode(c.GetName(), c))
		// TCP has no end of its own, so a part of an upload would look complete if a broken tunnel closed normally.
		c.Name += resettingSuffix
		bind := cmp.Or(c.GetUpstreamBindConfig(), &corev3.BindConfig{})
		bind.SocketOptions = []*corev3.SocketOption{envoy.ResetOnClose()}
		c.UpstreamBindConfig = bind
		all = append(all, translate.Encode(c.GetName(), c))
	}
	return all
}

// podRanges returns the networks of the pods and Services of the replica's own cluster.
func podRanges(v *ir.View) []netip.Prefix {
	if v.Local == nil {
		return nil
	}
	return v.Local.Directory.Ranges()
}

// cluster resolves the destination of each tunnel, and drops the refused addresses. That also applies to a literal address.
func (b clustersBuilder) cluster(g *gateway.Gateway, own []netip.Prefix) *clusterv3.Cluster {
	refused := g.Refused(b.Region, own)
	ipv4, ipv6 := g.Families(b.Region)
	family := clusterv3.Cluster_ALL
	if !ipv6 {
		family = clusterv3.Cluster_V4_ONLY
	} else if !ipv4 {
		family = clusterv3.Cluster_V6_ONLY
	}
	cache := &dfpv3.DnsCacheConfig{
		Name:                   ir.Digest(fmt.Sprint(family, refused)), // Envoy refuses another configuration under the same name
		DnsLookupFamily:        family,
		MaxHosts:               wrapperspb.UInt32(maxNames),
		DnsFailureRefreshRate:  &clusterv3.Cluster_RefreshRate{BaseInterval: durationpb.New(time.Second)},
		TypedDnsResolverConfig: envoy.WithoutSearchDomains(),
	}
	if len(refused) > 0 {
		cache.ResolvedAddressFilter = inNetworks(refused)
	}
	config := &dfpclusterv3.ClusterConfig{ClusterImplementationSpecifier: &dfpclusterv3.ClusterConfig_DnsCacheConfig{DnsCacheConfig: cache}}
	c := &clusterv3.Cluster{
		Name:                          clusterName(g),
		AltStatName:                   "servers",
		ClusterDiscoveryType:          translate.ClusterType("envoy.clusters.dynamic_forward_proxy", config),
		LbPolicy:                      clusterv3.Cluster_CLUSTER_PROVIDED,
		ConnectTimeout:                durationpb.New(serverTimeout),
		CircuitBreakers:               translate.NoBreakers(),
		PerConnectionBufferLimitBytes: wrapperspb.UInt32(bufferLimit),
		UpstreamConnectionOptions:     &clusterv3.UpstreamConnectionOptions{TcpKeepalive: envoy.OutsideKeepalive()},
	}
	if b.Node.Source.IsValid() {
		c.UpstreamBindConfig = &corev3.BindConfig{SourceAddress: ir.Socket(b.Node.Source.String(), 0).GetSocketAddress()}
	}
	return c
}
