package sidecarxds

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	xdsmatcherv3 "github.com/cncf/xds/go/xds/type/matcher/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	rbacv3 "github.com/envoyproxy/go-control-plane/envoy/config/rbac/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	logdatav3 "github.com/envoyproxy/go-control-plane/envoy/data/accesslog/v3"
	statev3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/common/set_filter_state/v3"
	httpinspectorv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/listener/http_inspector/v3"
	networkrbacv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/rbac/v3"
	snidfpv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/sni_dynamic_forward_proxy/v3"
	tcpv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/tcp_proxy/v3"
	inputsv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/matching/common_inputs/network/v3"
	exprv1 "google.golang.org/genproto/googleapis/api/expr/v1alpha1"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/federator/federator/kinds/egress/external"
	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/translate"
	"github.com/federator/federator/xds/translate/envoy"
	"github.com/federator/federator/xds/translate/xdsmatch"
)

// firstByteTimeout is how long a sidecar waits for the first bytes on a port of HTTP or TLS, before it assumes that the
// server speaks first.
const firstByteTimeout = time.Second

// outsideChains is [egressChains] with the external services. It keeps the chains of the former, so that a new
// service closes no connection.
func (x externals) outsideChains() (*xdsmatch.Choice, []*listenerv3.FilterChain) {
	undeclared, chains := egressChains(x.egress, x.observer)
	ports := map[uint16]*xdsmatch.Choice{}
	for _, port := range x.numbers() {
		var selected *xdsmatch.Choice
		if len(x.targets(port, external.HTTP, external.TLS)) > 0 {
			selected = x.chooseInspection(port)
			for _, name := range []string{inspectionName(port, false), inspectionName(port, true)} {
				chains = append(chains, &listenerv3.FilterChain{Name: name, Filters: hop(name, dialedAddress)})
			}
		}
		var entries []*xdsmatcherv3.IPMatcher_IPRangeMatcher
		for _, t := range x.targets(port, external.TCP) {
			chains = append(chains, x.serviceChains(t, "", dialedAddress, shareDialed(dialedAddress))...)
			if addresses := t.Addresses(); len(addresses) > 0 {
				entries = append(entries, inNetworks(t.chain(""), addresses...))
			}
		}
		selected = byAddressIfAny(entries, selected)
		if own := x.encryptedAddresses(port); len(own) > 0 && len(entries) > 0 { // a TCP port must not take their requests
			inspected := inNetworks(envoy.UseChain(inspectionName(port, true)), own...)
			selected = byAddressIfAny([]*xdsmatcherv3.IPMatcher_IPRangeMatcher{inspected}, selected)
		}
		if selected != nil {
			ports[port] = selected
		}
	}
	if len(ports) == 0 {
		return undeclared, chains
	}
	return xdsmatch.Nested(byPort(ports, undeclared)), chains
}

func byAddressIfAny(entries []*xdsmatcherv3.IPMatcher_IPRangeMatcher, otherwise *xdsmatch.Choice) *xdsmatch.Choice {
	if len(entries) == 0 {
		return otherwise
	}
	return xdsmatch.Nested(byAddress(entries, otherwise))
}

// chooseInspection waits without a limit where nothing else could be meant: at the known addresses of the hosts, and
// where any other connection would be denied. It selects nothing outside the networks that the services declare.
func (x externals) chooseInspection(port uint16) *xdsmatch.Choice {
	hasty := envoy.UseChain(inspectionName(port, false))
	patient := envoy.UseChain(inspectionName(port, true))
	var known, allowed []netip.Prefix
	anywhere := false
	for _, t := range x.targets(port, external.HTTP, external.TLS) {
		known = append(known, t.Addresses()...)
		anywhere = anywhere || len(t.Within) == 0 || t.Via != ""
	}
	in := func(c *xdsmatch.Choice, networks []netip.Prefix, otherwise *xdsmatch.Choice) *xdsmatch.Choice {
		if len(networks) == 0 {
			return otherwise
		}
		slices.SortFunc(networks, netip.Prefix.Compare)
		return byAddressIfAny([]*xdsmatcherv3.IPMatcher_IPRangeMatcher{inNetworks(c, slices.Compact(networks)...)}, otherwise)
	}
	switch {
	case !anywhere:
		return in(patient, known, nil)
	case x.egress.Enforced == nil:
		return in(patient, known, hasty)
	}
	for _, e := range x.egress.Enforced.Allow {
		if e.HasPort(port) {
			allowed = append(allowed, e.Network)
		}
	}
	return in(patient, known, in(hasty, allowed, patient))
}

// dialedKey names the filter state that has the dialed address.
const dialedKey = "envoy.filters.listener.original_dst.local_ip"

// shareDialed lets the internal listeners that follow restore the dialed address, which is a format string.
func shareDialed(dialed string) *listenerv3.Filter {
	value := envoy.FilterState(dialedKey, dialed)
	value.SharedWithUpstream = statev3.FilterStateValue_TRANSITIVE
	return setState(value)
}

// hop forwards a connection to an internal listener, together with its destination.
func hop(listener, dialed string) []*listenerv3.Filter {
	return slices.Insert(forwardTo(listener), 0, shareDialed(dialed))
}

func forwardTo(name string) []*listenerv3.Filter {
	proxy := envoy.TCPProxy(name)
	proxy.StatPrefix = "external_hop"
	proxy.MaxConnectAttempts = nil
	return envoy.NetworkFilters(proxy)
}

// serviceChains returns the chains of the connections to a host: a plain one, and one that logs for a dry run. Both
// always exist, so that a dry run closes no connection. destination is the format string for that log.
func (x externals) serviceChains(t target, host, destination string, first ...*listenerv3.Filter) []*listenerv3.FilterChain {
	name := ir.ExternalCluster(t.Service, t.port, host)
	plain := x.observer.ExternalProxy(t.Service, name)
	logging := proto.Clone(plain).(*tcpv3.TcpProxy)
	fields := map[string]string{"destination": destination, "externalService": t.Namespace + "/" + t.Name}
	for _, log := range logging.GetAccessLog() {
		log.Filter = cmp.Or(log.GetFilter(), envoy.LogType(logdatav3.AccessLogType_TcpConnectionEnd))
	}
	logDryRun(logging, fields)
	if t.port.Protocol == external.TLS { // a TCP port is counted where Envoy connects to the dialed address
		x.observer.CountConnections(plain, name, true)
		x.observer.CountConnections(logging, name, true)
	}
	return []*listenerv3.FilterChain{
		{Name: t.chainName(host), Filters: slices.Concat(first, envoy.NetworkFilters(plain))},
		{Name: t.chainName(host) + " dry run", Filters: slices.Concat(first, envoy.NetworkFilters(logging))},
	}
}

// chainName has the gateway, so that naming one closes the direct connections.
func (t target) chainName(host string) string {
	name := ir.ExternalCluster(t.Service, t.port, host)
	if t.Via != "" {
		name += " via gateway"
	}
	return name
}

// chain selects one of [externals.serviceChains].
func (t target) chain(host string) *xdsmatch.Choice {
	name := t.chainName(host)
	if t.dryRun {
		name += " dry run"
	}
	return envoy.UseChain(name)
}

// listeners returns the internal listeners.
func (x externals) listeners() []*translate.Resource {
	if len(x.ports) == 0 {
		return nil
	}
	selected, chains := x.outsideChains()
	entry := restoringListener(entryName, selected, chains)
	entry.Clusters = x.hops()
	selected, chains = egressChains(x.egress, x.observer)
	all := []*translate.Resource{entry, restoringListener(othersName, selected, chains)}
	for _, port := range x.numbers() {
		if len(x.targets(port, external.HTTP, external.TLS)) > 0 {
			all = append(all, x.inspectionListener(port, false), x.inspectionListener(port, true))
		}
		for _, t := range x.ports[port] {
			switch {
			case x.isTunneled(t):
				all = append(all, x.tunnelListeners(t)...)
			case t.port.Protocol != external.TCP:
			case t.Via != "":
				all = append(all, x.closedListener(t))
			default:
				all = append(all, x.dialingListener(t))
			}
		}
	}
	return all
}

// dialingListener connects a TCP port to the dialed address.
func (x externals) dialingListener(t target) *translate.Resource {
	proxy := outsideProxy()
	proxy.StatPrefix, proxy.ClusterSpecifier = "external_hop", &tcpv3.TcpProxy_Cluster{Cluster: t.dialedCluster()}
	proxy.MaxConnectAttempts = x.observer.ExternalProxy(t.Service, "").GetMaxConnectAttempts()
	x.observer.CountConnections(proxy, ir.ExternalCluster(t.Service, t.port, ""), false)
	chain := &listenerv3.FilterChain{Name: outsideName, Filters: envoy.NetworkFilters(proxy)}
	l := restoringListener(ir.ExternalCluster(t.Service, t.port, ""), envoy.UseChain(outsideName), []*listenerv3.FilterChain{chain})
	l.Clusters = []string{t.dialedCluster()}
	return l
}

// restoringListener returns an internal listener that knows the dialed address.
func restoringListener(name string, selected *xdsmatch.Choice, chains []*listenerv3.FilterChain) *translate.Resource {
	l := envoy.InternalListener(name, chains)
	l.StatPrefix, l.ListenerFilters = "external", []*listenerv3.ListenerFilter{restoreDestination()}
	l.FilterChainMatcher = xdsmatch.Always(selected)
	return translate.Encode(name, l)
}

// hops returns, in order, the clusters of [externals.outsideChains] that lead to internal listeners.
func (x externals) hops() (names []string) {
	for port := range x.ports {
		if len(x.targets(port, external.HTTP, external.TLS)) > 0 {
			names = append(names, inspectionName(port, false), inspectionName(port, true))
		}
		for _, t := range x.targets(port, external.TCP) {
			names = append(names, ir.ExternalCluster(t.Service, t.port, ""))
		}
	}
	slices.Sort(names)
	return names
}

func (x externals) inspectionListener(port uint16, patient bool) *translate.Resource {
	const others, serverFirst, http = "others", "silent", "http"
	name := inspectionName(port, patient)
	l := envoy.InternalListener(name, []*listenerv3.FilterChain{
		{Name: others, Filters: forwardTo(othersName)},
		{Name: serverFirst, Filters: slices.Insert(forwardTo(othersName), 0, requireGreeting())},
	})
	l.StatPrefix = "external"
	// A timeout skips the remaining filters, so only a connection whose program has spoken has a port in the matcher.
	l.ListenerFilters = []*listenerv3.ListenerFilter{
		envoy.TLSInspector(),
		translate.ListenerFilter("http_inspector", &httpinspectorv3.HttpInspector{}),
		restoreDestination(),
	}
	l.ListenerFiltersTimeout = durationpb.New(firstByteTimeout)
	l.ContinueOnListenerFiltersTimeout = true
	if patient {
		l.ListenerFiltersTimeout = durationpb.New(0)
	}

	undeclared := x.unlessAtGatewayHost(port, envoy.UseChain(others))
	plaintext := undeclared
	afterTimeout := envoy.UseChain(others)
	if len(x.withGateway(port)) > 0 {
		afterTimeout = envoy.UseChain(serverFirst)
	}
	if len(x.targets(port, external.HTTP)) > 0 {
		l.FilterChains = append(l.FilterChains, &listenerv3.FilterChain{
			Name: http, Filters: envoy.NetworkFilters(x.observer.ExternalHTTPManager(name)),
		})
		isHTTP := xdsmatch.Value("alpn", &inputsv3.ApplicationProtocolInput{}, xdsmatch.Prefix("'h"))
		plaintext = firstOf([]*xdsmatch.Option{{Predicate: isHTTP, OnMatch: envoy.UseChain(http)}}, plaintext)
		if len(x.encrypted(port)) > 0 { // what the inspector does not recognize may be an invalid request that needs TLS
			plaintext = envoy.UseChain(http)
			afterTimeout = envoy.UseChain(serverFirst)
		}
	}
	names, chains, clusters := x.serverNames(port)
	l.FilterChains = append(l.FilterChains, chains...)
	isTLS := xdsmatch.Value("transport", &inputsv3.TransportProtocolInput{}, xdsmatch.Exact("tls"))
	spoken := firstOf([]*xdsmatch.Option{{Predicate: isTLS, OnMatch: firstOf(names, undeclared)}}, plaintext)
	l.FilterChainMatcher = byPort(map[uint16]*xdsmatch.Choice{port: spoken}, afterTimeout)

	r := translate.Encode(name, l)
	r.Clusters = slices.Sorted(slices.Values(append(clusters, othersName)))
	return r
}

// requireGreeting closes a connection whose program sends data before it has received any. After a silence, that may
// be a request for a host that must get it over TLS, or through a gateway.
func requireGreeting() *listenerv3.Filter {
	response := &exprv1.Expr{Id: 1, ExprKind: &exprv1.Expr_IdentExpr{IdentExpr: &exprv1.Expr_Ident{Name: "response"}}}
	received := &exprv1.Expr{Id: 2, ExprKind: &exprv1.Expr_SelectExpr{SelectExpr: &exprv1.Expr_Select{Operand: response, Field: "size"}}}
	zero := &exprv1.Expr{Id: 3, ExprKind: &exprv1.Expr_ConstExpr{ConstExpr: &exprv1.Constant{ConstantKind: &exprv1.Constant_Int64Value{}}}}
	greeted := &rbacv3.Policy{
		Permissions: []*rbacv3.Permission{{Rule: &rbacv3.Permission_Any{Any: true}}},
		Principals:  []*rbacv3.Principal{{Identifier: &rbacv3.Principal_Any{Any: true}}},
		Condition: &exprv1.Expr{Id: 4, ExprKind: &exprv1.Expr_CallExpr{
			CallExpr: &exprv1.Expr_Call{Function: "_>_", Args: []*exprv1.Expr{received, zero}},
		}},
	}
	return translate.NetworkFilter("greeting", &networkrbacv3.RBAC{
		StatPrefix: "external_late_request",
		Rules:      &rbacv3.RBAC{Policies: map[string]*rbacv3.Policy{"greeted": greeted}},
	})
}

// serverNames returns what selects the hosts of a TLS port, the most specific first, and their chains and clusters.
func (x externals) serverNames(port uint16) (names []*xdsmatch.Option, chains []*listenerv3.FilterChain, clusters []string) {
	type named struct {
		target
		host string
	}
	var hosts []named
	for _, t := range x.targets(port, external.TLS) {
		for _, host := range t.Hosts {
			hosts = append(hosts, named{t, host})
		}
	}
	slices.SortFunc(hosts, func(a, b named) int { // "*" sorts before every label
		return cmp.Or(strings.Count(b.host, ".")-strings.Count(a.host, "."), strings.Compare(b.host, a.host))
	})
	for _, h := range hosts {
		var resolve []*listenerv3.Filter
		if external.IsWildcard(h.host) && h.Via == "" {
			config := &snidfpv3.FilterConfig{DnsCacheConfig: x.dnsCache(), PortSpecifier: &snidfpv3.FilterConfig_PortValue{PortValue: uint32(port)}}
			resolve = append(resolve, translate.NetworkFilter("resolve", config))
		}
		names = append(names, &xdsmatch.Option{Predicate: hasServerName(h.host), OnMatch: h.chain(h.host)})
		if h.Via != "" {
			names = append(names, h.otherSpellings(h.host)...)
		}
		chains = append(chains, x.serviceChains(h.target, h.host, fmt.Sprint("%REQUESTED_SERVER_NAME%:", port), resolve...)...)
		clusters = append(clusters, ir.ExternalCluster(h.Service, h.port, h.host))
	}
	return names, chains, clusters
}

// virtualHosts returns those of an HTTP port. Whichever port a Host header names, its request goes to the declared one.
func (x externals) virtualHosts(port uint16) (hosts []*routev3.VirtualHost) {
	for _, t := range x.targets(port, external.HTTP) {
		for _, host := range t.Hosts {
			cluster := ir.ExternalCluster(t.Service, t.port, host)
			route := envoy.ExternalRoute(t.Service, cluster, t.dryRun)
			if t.port.TLS != nil {
				authority := strings.TrimSuffix(fmt.Sprint(host, ":", t.port.Target()), ":443")
				route.GetRoute().HostRewriteSpecifier = &routev3.RouteAction_HostRewriteLiteral{HostRewriteLiteral: authority}
			}
			if status, message := x.refusal(t); status != 0 {
				route = envoy.DirectResponse(translate.AnyPath(), status, message)
			}
			domains := []string{host, host + ":*", host + ".", host + ".:*"}
			hosts = append(hosts, &routev3.VirtualHost{
				Name:     cluster,
				Domains:  domains,
				Routes:   []*routev3.Route{route},
				Metadata: x.observer.TargetMetadata(ir.ExternalCluster(t.Service, t.port, "")),
			})
		}
	}
	return hosts
}
