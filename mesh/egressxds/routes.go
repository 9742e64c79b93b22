package egressxds

import (
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"strings"

	xdscorev3 "github.com/cncf/xds/go/xds/core/v3"
	accesslogv3 "github.com/envoyproxy/go-control-plane/envoy/config/accesslog/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	rbacv3 "github.com/envoyproxy/go-control-plane/envoy/config/rbac/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	statev3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/common/set_filter_state/v3"
	rbacfilterv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/rbac/v3"
	setstatev3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/set_filter_state/v3"
	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/federator/federator/catalog/policy/serverport"
	"github.com/federator/federator/dataplane/acceptqueue"
	"github.com/federator/federator/dataplane/tunnel"
	"github.com/federator/federator/kinds/egress/external"
	"github.com/federator/federator/kinds/egress/gateway"
	"github.com/federator/federator/mesh/eastwest/eastwestxds"
	"github.com/federator/federator/mesh/grants"
	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/translate"
	"github.com/federator/federator/xds/translate/envoy"
)

// This file builds the side of a gateway that accepts tunnels, and decides who may open which.
const (
	listenerName = "egress"
	// addressKey names the filter state that has a tunnel's destination if that is an address. Envoy parses the values of this key.
	addressKey = "envoy.filters.listener.original_dst.local_ip"
	// bufferLimit applies to each side of a tunnel.
	bufferLimit = 128 << 10
)

// listenersBuilder reads nothing that changes, because a change would close all tunnels.
type listenersBuilder struct{ node Node }

func (listenersBuilder) Topics() []ir.Topic { return nil }

func (b listenersBuilder) Build(v *ir.View, _ *translate.Memo) []*translate.Resource {
	parse := &setstatev3.Config{OnRequestHeaders: []*statev3.FilterStateValue{envoy.FilterState(addressKey, "%REQ(:AUTHORITY)%")}}
	denyAll := &rbacfilterv3.RBAC{Rules: &rbacv3.RBAC{Action: rbacv3.RBAC_ALLOW}}
	manager := eastwestxds.ConnectManager(listenerName,
		translate.HTTPFilter("address", parse), translate.HTTPFilter(translate.CallersFilter, denyAll))
	manager.GetRds().ConfigSource = translate.AwaitedOverADS() // the status port opens only afterwards
	manager.Http2ProtocolOptions.InitialStreamWindowSize = wrapperspb.UInt32(envoy.NetworkWindow)
	manager.DelayedCloseTimeout = durationpb.New(0)
	manager.AccessLog = []*accesslogv3.AccessLog{refusalLog()}
	workloads := envoy.CommonTLS(b.node.Secrets, serverport.EveryWorkload(v.TrustDomain))
	l := eastwestxds.ConnectListener(netip.AddrPortFrom(b.node.Address, gateway.TunnelPort), workloads, manager)
	l.PerConnectionBufferLimitBytes = wrapperspb.UInt32(bufferLimit)
	envoy.LimitAccepts(l)
	l.TcpBacklogSize = wrapperspb.UInt32(acceptqueue.ShortQueue(b.node.CPU))
	status := eastwestxds.StatusListener(netip.AddrPortFrom(b.node.Address, gateway.StatusPort), b.node.MetricsFrom)
	return []*translate.Resource{translate.Encode(listenerName, l), translate.Encode(status.GetName(), status)}
}

// refusalLog has a line for each tunnel that was not opened.
func refusalLog() *accesslogv3.AccessLog {
	filter := envoy.StatusIs(accesslogv3.ComparisonFilter_GE, http.StatusBadRequest)
	return envoy.DecisionLog("egress", "egress tunnel refused", filter, map[string]string{
		"caller":      "%DOWNSTREAM_PEER_URI_SAN%",
		"gateway":     "%REQ(" + gatewayHeader + "):64%",
		"destination": "%REQ(:AUTHORITY):300%",
		"status":      "%RESPONSE_CODE%",
		"reason":      "%RESPONSE_CODE_DETAILS%",
	})
}

type routesBuilder struct{ Translator }

func (b routesBuilder) Build(v *ir.View, m *translate.Memo) []*translate.Resource {
	all := b.grants(v, m)
	var routes []*routev3.Route
	var clusters []string
	for _, g := range b.gateways(v) {
		named := translate.HasHeader(gatewayHeader, translate.Matcher(g.Name))
		ready := func() *routev3.RouteMatch {
			match := translate.ExactPath(tunnel.ReadyPath)
			match.Headers = []*routev3.HeaderMatcher{named}
			return match
		}
		// Sidecars use a draining Envoy only if they have no other.
		draining := envoy.DirectResponse(eastwestxds.WhileDraining(ready()), http.StatusOK, "draining")
		draining.ResponseHeadersToAdd = []*corev3.HeaderValueOption{{Header: &corev3.HeaderValue{Key: "x-envoy-degraded", Value: "true"}}}
		routes = append(routes, withRules(draining, nil), withRules(envoy.DirectResponse(ready(), http.StatusOK, "ready"), nil))
		allowed := rules(v, g, all)
		addTunnels := func(cluster string, headers ...*routev3.HeaderMatcher) {
			match := envoy.AnyTunnel(headers...)
			routes = append(routes, withRules(eastwestxds.TerminatingTunnels(match, translate.ToCluster(cluster)), allowed))
			clusters = append(clusters, cluster)
		}
		addTunnels(clusterName(g)+resettingSuffix, named, translate.HasHeader(protocolHeader, translate.Matcher(string(external.TCP))))
		addTunnels(clusterName(g), named)
	}
	// The sidecars' checks of an Envoy that does not serve their gateway fail here. They would otherwise fill its log.
	unserved := envoy.DirectResponse(translate.ExactPath(tunnel.ReadyPath), http.StatusNoContent, "")
	unserved.GetDirectResponse().Body = nil
	r := translate.Encode(listenerName, translate.ForAnyHost(listenerName, append(routes, withRules(unserved, nil))...))
	r.Clusters = slices.Sorted(slices.Values(clusters))
	return []*translate.Resource{r}
}

// withRules replaces the listener's rules, which deny everything. nil allows every workload.
func withRules(route *routev3.Route, rules *rbacv3.RBAC) *routev3.Route {
	route.TypedPerFilterConfig = map[string]*anypb.Any{
		translate.CallersFilter: translate.Pack(&rbacfilterv3.RBACPerRoute{Rbac: &rbacfilterv3.RBAC{Rules: rules}}),
	}
	return route
}

// grants returns those of machines and of all clusters. Those of the replica's own cluster do not wait for its record.
func (b routesBuilder) grants(v *ir.View, m *translate.Memo) []grants.Grant {
	all := grants.Published(v.Catalog.Objects(), v.Catalog.Conditions())
	for _, g := range all {
		m.Follow(ir.EgressTopic(g.Namespace))
	}
	for _, s := range v.External.ThroughGateways() {
		m.Follow(ir.EgressTopic(s.Namespace))
		lookup := b.Machines
		if s.Cluster != "" && v.Local != nil {
			lookup = v.Local.Directory
		}
		all = append(all, grants.Of([]*external.Service{s}, lookup.Egress)...)
	}
	return all
}

// rules allow the tunnels of one gateway.
//
// A certificate does not say where its workload runs, so the grants of all places add up. Only the pods of the replica's own
// cluster can be told apart, by their addresses. They get nothing that the egress policies of that cluster deny.
func rules(v *ir.View, g *gateway.Gateway, all []grants.Grant) *rbacv3.RBAC {
	policies := map[string]*rbacv3.Policy{}
	add := func(grant grants.Grant, port uint16, destinations []*rbacv3.Principal) {
		conditions := []*rbacv3.Principal{inNamespace(v.TrustDomain, grant.Namespace), anyOf(destinations)}
		if pods := podRanges(v); len(pods) > 0 && !grants.Rules(v.Local.Directory.Egress).Allows(grant.Namespace, grant.Service, port) {
			conditions = append(conditions, &rbacv3.Principal{Identifier: &rbacv3.Principal_NotId{NotId: fromNetworks(pods)}})
		}
		name := fmt.Sprintf("%s/%s:%d/%s", grant.Namespace, grant.Service, port, ir.Digest(ir.AsJSON(grant), ir.AsJSON(destinations)))
		policies[name] = &rbacv3.Policy{
			Permissions: []*rbacv3.Permission{{Rule: &rbacv3.Permission_Any{Any: true}}},
			Principals:  []*rbacv3.Principal{allOf(conditions...)},
		}
	}
	for _, grant := range all {
		if grant.Gateway != g.Name || !g.Admits(grant.Namespace) {
			continue
		}
		for _, port := range grant.HostPorts {
			if len(grant.Hosts) > 0 { // a record comes from another replica, and Envoy rejects an empty list
				add(grant, port, toHosts(grant.Hosts, port))
			}
		}
		networks := slices.DeleteFunc(slices.Clone(grant.Networks), func(n netip.Prefix) bool { return !n.IsValid() })
		for _, port := range grant.NetworkPorts {
			if len(networks) > 0 {
				add(grant, port, []*rbacv3.Principal{toNetworks(networks, port)})
			}
		}
	}
	return &rbacv3.RBAC{Action: rbacv3.RBAC_ALLOW, Policies: policies}
}

func allOf(conditions ...*rbacv3.Principal) *rbacv3.Principal {
	return &rbacv3.Principal{Identifier: &rbacv3.Principal_AndIds{AndIds: &rbacv3.Principal_Set{Ids: conditions}}}
}

func anyOf(conditions []*rbacv3.Principal) *rbacv3.Principal {
	return &rbacv3.Principal{Identifier: &rbacv3.Principal_OrIds{OrIds: &rbacv3.Principal_Set{Ids: conditions}}}
}

func inNamespace(trustDomain, namespace string) *rbacv3.Principal {
	name := translate.Matcher("spiffe://" + trustDomain + "/ns/" + namespace + "/sa/*")
	caller := &rbacv3.Principal_Authenticated{PrincipalName: name}
	return &rbacv3.Principal{Identifier: &rbacv3.Principal_Authenticated_{Authenticated: caller}}
}

func fromNetworks(networks []netip.Prefix) *rbacv3.Principal {
	var each []*rbacv3.Principal
	for _, n := range networks {
		each = append(each, &rbacv3.Principal{Identifier: &rbacv3.Principal_DirectRemoteIp{DirectRemoteIp: envoy.CIDRRange(n)}})
	}
	return anyOf(each)
}

func authorityIs(match *matcherv3.StringMatcher) *rbacv3.Principal {
	return &rbacv3.Principal{Identifier: &rbacv3.Principal_Header{Header: translate.HasHeader(":authority", match)}}
}

func authorityEndsWith(suffix string) *rbacv3.Principal {
	return authorityIs(&matcherv3.StringMatcher{MatchPattern: &matcherv3.StringMatcher_Suffix{Suffix: suffix}})
}

func toHosts(hosts []string, port uint16) (each []*rbacv3.Principal) {
	for _, host := range hosts {
		authority := fmt.Sprint(host, ":", port)
		if domain, isWildcard := strings.CutPrefix(host, "*"); isWildcard {
			each = append(each, authorityEndsWith(authority[1:]), authorityEndsWith(fmt.Sprint(domain, ".:", port)))
		} else {
			each = append(each, authorityIs(translate.Exactly(authority)))
		}
	}
	return each
}

func toNetworks(networks []netip.Prefix, port uint16) *rbacv3.Principal {
	within := &matcherv3.FilterStateMatcher_AddressMatch{AddressMatch: inNetworks(networks)}
	address := &rbacv3.Principal_FilterState{FilterState: &matcherv3.FilterStateMatcher{Key: addressKey, Matcher: within}}
	return allOf(&rbacv3.Principal{Identifier: address}, authorityEndsWith(fmt.Sprint(":", port)))
}

func inNetworks(networks []netip.Prefix) *matcherv3.AddressMatcher {
	matcher := &matcherv3.AddressMatcher{}
	for _, n := range networks {
		cidr := &xdscorev3.CidrRange{AddressPrefix: n.Addr().String(), PrefixLen: wrapperspb.UInt32(uint32(n.Bits()))}
		matcher.Ranges = append(matcher.Ranges, cidr)
	}
	return matcher
}
