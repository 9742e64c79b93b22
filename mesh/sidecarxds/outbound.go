package sidecarxds

import (
	"fmt"
	"net/netip"
	"slices"
	"time"

	xdsmatcherv3 "github.com/cncf/xds/go/xds/type/matcher/v3"
	accesslogv3 "github.com/envoyproxy/go-control-plane/envoy/config/accesslog/v3"
	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	logdatav3 "github.com/envoyproxy/go-control-plane/envoy/data/accesslog/v3"
	tcpv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/tcp_proxy/v3"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/federator/federator/dataplane/sidecar"
	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/translate"
	"github.com/federator/federator/xds/translate/envoy"
	"github.com/federator/federator/xds/translate/xdsmatch"
)

const (
	outboundName = "outbound"
	// outsideName names the cluster and the filter chain of the connections that leave the mesh.
	outsideName = "outside"
	meshChain   = "mesh"
	// dialedAddress is the format string of the original destination.
	dialedAddress = "%DOWNSTREAM_LOCAL_ADDRESS%"

	// onDemandTimeout is how long a connection waits for its cluster. Envoy itself ends the first wait for an address after
	// 15 seconds, whatever the source says.
	onDemandTimeout = 20 * time.Second
	// outsideConnectTimeout is about how long Linux tries to connect.
	outsideConnectTimeout = 2 * time.Minute
)

// outboundListener accepts the connections of the program. It asks a replica about the addresses in ranges, and
// applies the external services and the egress rules to all others.
func outboundListener(f families, port uint16, ranges []netip.Prefix, x externals) *listenerv3.Listener {
	loopback := f.loopback()
	outside, chains := x.outsideChains()
	l := envoy.SocketListener(outboundName, netip.AddrPortFrom(loopback[0], port), append(chains, onDemandChain(x.observer)))
	envoy.LimitAccepts(l)
	for _, a := range loopback[1:] {
		l.AdditionalAddresses = append(l.AdditionalAddresses, &listenerv3.AdditionalAddress{Address: ir.SocketAt(netip.AddrPortFrom(a, port))})
	}
	l.TrafficDirection = corev3.TrafficDirection_OUTBOUND
	l.ListenerFilters = []*listenerv3.ListenerFilter{restoreDestination()}
	// Connections over loopback are not captured, so one that arrives was made to this port, and would loop.
	entries := []*xdsmatcherv3.IPMatcher_IPRangeMatcher{inNetworks(refuse(), netip.MustParsePrefix("127.0.0.0/8"), netip.MustParsePrefix("::1/128"))}
	if len(ranges) > 0 {
		entries = append(entries, inNetworks(envoy.UseChain(meshChain), ranges...))
	}
	l.FilterChainMatcher = byAddress(entries, outside)
	return l
}

// onDemandChain forwards a connection to the cluster of its address, and requests that cluster first if necessary.
func onDemandChain(observer envoy.Observer) *listenerv3.FilterChain {
	proxy := envoy.TCPProxy(meshChain)
	proxy.OnDemand = &tcpv3.TcpProxy_OnDemand{OdcdsConfig: translate.OverADS(), Timeout: durationpb.New(onDemandTimeout)}
	observer.CountConnections(proxy, envoy.TargetOfCluster, false)
	observer.CountDialingFaults(proxy)
	envoy.PauseBetweenAttempts(proxy)
	filters := []*listenerv3.Filter{setState(envoy.FilterState("envoy.tcp_proxy.cluster", ir.DestinationPrefix+dialedAddress))}
	return &listenerv3.FilterChain{Name: meshChain, Filters: append(filters, envoy.NetworkFilters(proxy)...)}
}

// egressChains returns the choice for the connections to the outside, and its filter chains. Each exception has its
// own chain, which it keeps from a dry run on, so that other changes of the rules do not close its connections.
func egressChains(egress sidecar.Egress, observer envoy.Observer) (*xdsmatch.Choice, []*listenerv3.FilterChain) {
	var rules *sidecar.EgressRules
	var chains []*listenerv3.FilterChain
	add := func(name string, proxy *tcpv3.TcpProxy) *xdsmatch.Choice {
		if !slices.ContainsFunc(chains, func(c *listenerv3.FilterChain) bool { return c.GetName() == name }) {
			chains = append(chains, &listenerv3.FilterChain{Name: name, Filters: envoy.NetworkFilters(proxy)})
		}
		return envoy.UseChain(name)
	}
	var otherwise *xdsmatch.Choice
	switch {
	case egress.Enforced != nil:
		denied := deniedProxy(dialedAddress)
		observer.CountEgressDenials(denied, egress.Enforced.Policies)
		rules, otherwise = egress.Enforced, add("denied", denied)
	case egress.DryRun != nil:
		add(outsideName, outsideProxy())
		rules, otherwise = egress.DryRun, add("dry run", dryRunProxy(outsideName, dialedAddress))
	default:
		otherwise = add(outsideName, outsideProxy())
	}
	if rules == nil || len(rules.Allow) == 0 {
		return otherwise, chains
	}
	var entries []*xdsmatcherv3.IPMatcher_IPRangeMatcher
	for _, e := range rules.Allow {
		if len(e.Ports) == 0 {
			entries = append(entries, inNetworks(add(fmt.Sprint(outsideName, " ", e.Network), outsideProxy()), e.Network))
			continue
		}
		ports := map[uint16]*xdsmatch.Choice{}
		for _, port := range e.Ports {
			ports[port] = add(fmt.Sprint(outsideName, " ", e.Network, " port ", port), outsideProxy())
		}
		entries = append(entries, inNetworks(xdsmatch.Nested(byPort(ports, nil)), e.Network))
	}
	return xdsmatch.Nested(byAddress(entries, otherwise)), chains
}

func outsideProxy() *tcpv3.TcpProxy {
	proxy := envoy.TCPProxy(outsideName)
	proxy.MaxConnectAttempts = nil
	return proxy
}

func egressFields(destination string) map[string]string {
	return map[string]string{"destination": destination}
}

// deniedProxy logs a connection, and closes it because it has no cluster.
func deniedProxy(destination string) *tcpv3.TcpProxy {
	proxy := envoy.TCPProxy("egress_denied")
	proxy.AccessLog = []*accesslogv3.AccessLog{envoy.DecisionLog("egress", "egress denied", nil, egressFields(destination))}
	return proxy
}

// dryRunProxy logs a connection, and forwards it.
func dryRunProxy(cluster, destination string) *tcpv3.TcpProxy {
	proxy := outsideProxy()
	proxy.ClusterSpecifier = &tcpv3.TcpProxy_Cluster{Cluster: cluster}
	proxy.StatPrefix = "egress_dry_run_denied"
	logDryRun(proxy, egressFields(destination))
	return proxy
}

// logDryRun logs each connection of a proxy as soon as it is established.
func logDryRun(proxy *tcpv3.TcpProxy, fields map[string]string) {
	proxy.AccessLogOptions = &tcpv3.TcpProxy_TcpAccessLogOptions{FlushAccessLogOnConnected: true}
	connected := envoy.LogType(logdatav3.AccessLogType_TcpUpstreamConnected)
	proxy.AccessLog = append(proxy.AccessLog, envoy.DecisionLog("egress", "dry run would deny egress", connected, fields))
}

// passThrough returns a cluster that forwards connections unchanged. All clusters with the same stats name share their statistics.
func passThrough(name, statsName string) *clusterv3.Cluster {
	c := originalDestination(name, outsideConnectTimeout)
	c.AltStatName = statsName
	c.UpstreamConnectionOptions = &clusterv3.UpstreamConnectionOptions{TcpKeepalive: envoy.OutsideKeepalive()}
	return c
}
