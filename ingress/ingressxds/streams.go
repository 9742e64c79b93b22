package ingressxds

import (
	"fmt"
	"slices"
	"strings"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	tcpv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/tcp_proxy/v3"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/federator/federator/ingress"
	"github.com/federator/federator/ingress/edgefilters"
	"github.com/federator/federator/xds/translate"
	"github.com/federator/federator/xds/translate/envoy"
)

// streamChains returns the filter chains of a TLS or a TCP listener: one for the listener's own host name, and one for
// each narrower one. Each TCP proxy is a resource of its own, whose changes apply only to new connections.
func (b *build) streamChains(port *ingress.Port, l *ingress.Listener, tls *corev3.TransportSocket) (chains []*listenerv3.FilterChain) {
	streams := l.Streams
	if !slices.ContainsFunc(streams, func(s *ingress.Stream) bool { return s.Hostname == l.Hostname }) {
		streams = append([]*ingress.Stream{{Hostname: l.Hostname}}, streams...)
	}
	protocol := plainStream
	if tls != nil {
		protocol = terminatedStream
	}
	for _, s := range slices.SortedFunc(slices.Values(streams), byHostname) {
		name := fmt.Sprintf("stream/%d/%s", port.Number, domainOf(s.Hostname))
		// A client that matches a host name has sent it in a TLS handshake.
		b.addStream(name, portName(port), s, protocol, tls == nil && s.Hostname != "")
		source := &corev3.ExtensionConfigSource{
			ConfigSource: translate.AwaitedOverADS(),
			TypeUrls:     []string{translate.Pack(&tcpv3.TcpProxy{}).GetTypeUrl()},
		}
		chain := chainFor(s.Hostname, tls)
		chain.Filters = []*listenerv3.Filter{
			edgefilters.ConnectionFilter(),
			{Name: name, ConfigType: &listenerv3.Filter_ConfigDiscovery{ConfigDiscovery: source}},
		}
		chains = append(chains, chain)
	}
	return chains
}

func byHostname(a, b *ingress.Stream) int { return strings.Compare(a.Hostname, b.Hostname) }

func (b *build) addStream(name, statPrefix string, s *ingress.Stream, protocol string, passesTLS bool) {
	proxy := envoy.TCPProxy(translate.MissingCluster)
	proxy.StatPrefix, proxy.IdleTimeout = statPrefix, durationpb.New(streamIdleTimeout)
	var p part
	weighted := &tcpv3.TcpProxy_WeightedCluster{}
	for _, written := range s.Backends {
		if written.Weight == 0 {
			continue
		}
		cluster := translate.MissingCluster
		if to, problem := b.use(&p, written, protocol); problem == "" {
			own := b.copyOf(to, to.service.Cluster(to.port), protocol, protocol, to.service.Policy)
			b.add(own)
			cluster = own.Name
			p.clusters = append(p.clusters, own.Name)
			if len(proxy.GetAccessLog()) == 0 {
				b.observer.RecordConnections(to.service, proxy)
			}
		}
		weighted.Clusters = append(weighted.Clusters, &tcpv3.TcpProxy_WeightedCluster_ClusterWeight{Name: cluster, Weight: written.Weight})
	}
	if len(weighted.GetClusters()) > 0 {
		proxy.ClusterSpecifier = &tcpv3.TcpProxy_WeightedClusters{WeightedClusters: weighted}
	}
	b.observer.LogGatewayConnections(proxy, b.gateway.Name, b.gateway.AccessLog)
	b.observer.CountConnections(proxy, envoy.ClusterAsTarget, passesTLS)
	r := translate.Encode(name, translate.Extension(name, proxy))
	r.Clusters = sortedSet(p.clusters)
	r.Incomplete = p.incomplete
	b.add(item{translate.ECDS, r})
	b.addNeeds(&p)
}
