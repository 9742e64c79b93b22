package xds

import (
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	rbacv3 "github.com/envoyproxy/go-control-plane/envoy/config/rbac/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	rbacfilterv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/rbac/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	tlsv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/transport_sockets/tls/v3"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

const callersFilter = "callers"

// grpcServerListener returns the listener of a gRPC server. Its address must be spelled as the
// server requested it (gRFC A36). Any change of a listener drains the server's connections, so the
// allowed callers are in its routes. The callers argument is for servers that ignore those.
//
// The RBAC filter is present even if every workload may call. A server without xDS credentials
// ignores the TLS settings, and would otherwise serve everyone in plaintext. The filter is not
// optional, so a server that cannot enforce it rejects the listener.
func grpcServerListener(name string, at *corev3.Address, mtls bool, callers []string) *listenerv3.Listener {
	manager := &hcmv3.HttpConnectionManager{
		StatPrefix:     "server",
		RouteSpecifier: &hcmv3.HttpConnectionManager_RouteConfig{RouteConfig: grpcServerRoutes(name, nil)},
		HttpFilters:    []*hcmv3.HttpFilter{router()},
	}
	var tls *corev3.TransportSocket
	if mtls {
		manager.RouteSpecifier = routesByName(name)
		manager.HttpFilters = []*hcmv3.HttpFilter{httpFilter(callersFilter, allowRBAC(callers)), router()}
		tls = overTLS(&tlsv3.DownstreamTlsContext{CommonTlsContext: grpcTLS(nil), RequireClientCertificate: wrapperspb.Bool(true)})
	}
	return &listenerv3.Listener{Name: name, Address: at, TrafficDirection: corev3.TrafficDirection_INBOUND, FilterChains: chain(manager, tls)}
}

func grpcServerRoutes(name string, callers []string) *routev3.RouteConfiguration {
	route := &routev3.Route{Match: anyPath(), Action: &routev3.Route_NonForwardingAction{NonForwardingAction: &routev3.NonForwardingAction{}}}
	if callers != nil {
		route.TypedPerFilterConfig = map[string]*anypb.Any{callersFilter: pack(&rbacfilterv3.RBACPerRoute{Rbac: allowRBAC(callers)})}
	}
	return forAnyHost(name, route)
}

// allowRBAC lets the callers in and nobody else.
func allowRBAC(callers []string) *rbacfilterv3.RBAC {
	rules := &rbacv3.RBAC{Action: rbacv3.RBAC_ALLOW, Policies: map[string]*rbacv3.Policy{}}
	for _, id := range callers {
		rules.Policies[id] = &rbacv3.Policy{
			Permissions: []*rbacv3.Permission{{Rule: &rbacv3.Permission_Any{Any: true}}},
			Principals:  []*rbacv3.Principal{{Identifier: &rbacv3.Principal_Authenticated_{Authenticated: &rbacv3.Principal_Authenticated{PrincipalName: matcher(id)}}}},
		}
	}
	return &rbacfilterv3.RBAC{Rules: rules}
}
