package sidecarxds

import (
	"fmt"
	"net/netip"
	"slices"

	xdsmatcherv3 "github.com/cncf/xds/go/xds/type/matcher/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	tlsinspectorv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/listener/tls_inspector/v3"
	tcpv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/tcp_proxy/v3"
	inputsv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/matching/common_inputs/network/v3"

	"github.com/federator/federator/kinds/egress/external"
	"github.com/federator/federator/mesh/egressxds"
	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/translate"
	"github.com/federator/federator/xds/translate/envoy"
	"github.com/federator/federator/xds/translate/xdsmatch"
)

// A service with via has no cluster that connects to a server. Each of its clusters leads to an internal listener of the same
// name, which opens a tunnel to the gateway. If the service is refused or denied, the clusters lead nowhere.

func (t target) tunnels() egressxds.Tunnels {
	return egressxds.Tunnels{Gateway: t.Gateway, Protocol: t.port.Protocol}
}

// isTunneled reports whether a target names a gateway, and may use it.
func (x externals) isTunneled(t target) bool {
	status, _ := x.refusal(t)
	return t.Via != "" && status == 0
}

// withGateway returns the targets of a port of HTTP or TLS that name a gateway.
func (x externals) withGateway(port uint16) []target {
	return slices.DeleteFunc(x.targets(port, external.HTTP, external.TLS), func(t target) bool { return t.Via == "" })
}

// tunnelClusters returns the clusters of the gateways that the services use.
func (x externals) tunnelClusters(secrets, trustDomain string) (all []*translate.Resource) {
	done := map[string]bool{}
	for _, port := range x.numbers() {
		for _, t := range x.ports[port] {
			if x.isTunneled(t) && !done[t.tunnels().Name()] {
				done[t.tunnels().Name()] = true
				all = append(all, t.tunnels().Cluster(secrets, trustDomain))
			}
		}
	}
	return all
}

// closedClusters returns those of the hosts of a refused service. They have no endpoints, so its connections fail.
//
// They and the [externals.closedListener] replace the resources of direct calls at once. A sidecar would keep a removed one for
// some seconds, and use it again if the gateway came meanwhile.
func (t target) closedClusters() (all []*translate.Resource) {
	if t.Via == "" {
		return nil
	}
	for _, host := range t.Hosts {
		name := ir.ExternalCluster(t.Service, t.port, host)
		all = append(all, translate.Encode(name, translate.StaticCluster(name)))
	}
	return all
}

// closedListener is that of a TCP port of a refused service. The cluster of its proxy does not exist.
func (x externals) closedListener(t target) *translate.Resource {
	name := ir.ExternalCluster(t.Service, t.port, "")
	proxy := envoy.TCPProxy("egress_refused")
	x.observer.CountConnections(proxy, name, false)
	return translate.Encode(name, tunnelListener(name, proxy, restoreDestination()))
}

func tunnelListener(name string, proxy *tcpv3.TcpProxy, filters ...*listenerv3.ListenerFilter) *listenerv3.Listener {
	l := envoy.InternalListener(name, []*listenerv3.FilterChain{{Name: outsideName, Filters: envoy.NetworkFilters(proxy)}})
	l.StatPrefix = "external"
	l.ListenerFilters = filters
	return l
}

// tunnelListeners returns those of a target that [externals.isTunneled].
func (x externals) tunnelListeners(t target) (all []*translate.Resource) {
	add := func(host, destination string, filters ...*listenerv3.ListenerFilter) {
		name := ir.ExternalCluster(t.Service, t.port, host)
		proxy := t.tunnels().Proxy(destination)
		if t.port.Protocol == external.TCP {
			x.observer.CountConnections(proxy, name, false)
		}
		x.observer.CountTunnels(proxy, t.tunnels().Target())
		r := translate.Encode(name, tunnelListener(name, proxy, filters...))
		r.Clusters = []string{t.tunnels().Name()}
		all = append(all, r)
	}
	if t.port.Protocol == external.TCP {
		add("", dialedAddress, restoreDestination())
		return all
	}
	for _, host := range t.Hosts {
		if external.IsWildcard(host) {
			readName := translate.ListenerFilter("tls_inspector", &tlsinspectorv3.TlsInspector{})
			add(host, fmt.Sprint("%REQUESTED_SERVER_NAME%:", t.port.Target()), readName)
		} else {
			add(host, fmt.Sprint(host, ":", t.port.Target()))
		}
	}
	return all
}

// otherSpellings returns the choices for the server names that stand for a host with a gateway, and would leave directly.
func (t target) otherSpellings(host string) []*xdsmatch.Option {
	options := []*xdsmatch.Option{{Predicate: hasServerName(host + "."), OnMatch: t.chain(host)}}
	if external.IsWildcard(host) { // a name with unusual characters
		hasSuffix := xdsmatch.Value("sni", &inputsv3.ServerNameInput{}, xdsmatch.Suffix(host[1:]))
		options = append(options, &xdsmatch.Option{Predicate: hasSuffix, OnMatch: refuse()})
	}
	return options
}

// unlessAtGatewayHost refuses a connection that has named no declared host, if its address is one of a host with a gateway.
func (x externals) unlessAtGatewayHost(port uint16, otherwise *xdsmatch.Choice) *xdsmatch.Choice {
	addresses := singleAddresses(x.withGateway(port))
	if len(addresses) == 0 {
		return otherwise
	}
	return byAddressIfAny([]*xdsmatcherv3.IPMatcher_IPRangeMatcher{inNetworks(refuse(), addresses...)}, otherwise)
}

// singleAddresses returns, in order, the known addresses of some targets. A declared network also has other servers.
func singleAddresses(targets []target) (all []netip.Prefix) {
	for _, t := range targets {
		all = append(all, slices.DeleteFunc(t.Addresses(), func(p netip.Prefix) bool { return !p.IsSingleIP() })...)
	}
	slices.SortFunc(all, netip.Prefix.Compare)
	return slices.Compact(all)
}
