package grpc

import (
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	rbacfilterv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/rbac/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	tlsv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/transport_sockets/tls/v3"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/federator/federator/catalog/policy/access"
	"github.com/federator/federator/catalog/policy/serverport"
	"github.com/federator/federator/xds/translate"
)

// grpcServerListener returns the listener of a gRPC server. Its address must be spelled as the
// server requested it (gRFC A36). Any change of a listener drains the server's connections, so the
// rules are in its routes. inListener is for servers that ignore those.
//
// The RBAC filter is present even if every workload may call. A server without xDS credentials
// ignores the TLS settings, and would otherwise serve everyone in plaintext. The filter is not
// optional, so a server that cannot enforce it rejects the listener.
func grpcServerListener(name string, at *corev3.Address, policy serverport.Policy, inListener access.Table) *listenerv3.Listener {
	manager := &hcmv3.HttpConnectionManager{
		StatPrefix:     "server",
		RouteSpecifier: &hcmv3.HttpConnectionManager_RouteConfig{RouteConfig: grpcServerRoutes(name, nil)},
		HttpFilters:    []*hcmv3.HttpFilter{translate.Router()},
	}
	if needsRoutes(&policy) {
		manager.RouteSpecifier = translate.RoutesByName(name)
		manager.HttpFilters = []*hcmv3.HttpFilter{translate.HTTPFilter(translate.CallersFilter, &rbacfilterv3.RBAC{Rules: translate.TableRules(inListener)}), translate.Router()}
	}
	var tls *corev3.TransportSocket
	if policy.Callers != nil {
		tls = translate.OverTLS(&tlsv3.DownstreamTlsContext{CommonTlsContext: grpcTLS(nil), RequireClientCertificate: wrapperspb.Bool(true)})
	}
	return &listenerv3.Listener{Name: name, Address: at, TrafficDirection: corev3.TrafficDirection_INBOUND, FilterChains: translate.Chain(manager, tls)}
}

// needsRoutes reports whether a gRPC server has anything to enforce.
func needsRoutes(p *serverport.Policy) bool {
	return p.Callers != nil || p.Table[0].Denied || p.Table[0].NeedsHTTP()
}

func grpcServerRoutes(name string, table access.Table) *routev3.RouteConfiguration {
	route := &routev3.Route{Match: translate.AnyPath(), Action: &routev3.Route_NonForwardingAction{NonForwardingAction: &routev3.NonForwardingAction{}}}
	if table != nil {
		route.TypedPerFilterConfig = map[string]*anypb.Any{translate.CallersFilter: translate.Pack(&rbacfilterv3.RBACPerRoute{Rbac: &rbacfilterv3.RBAC{Rules: translate.TableRules(table)}})}
	}
	return translate.ForAnyHost(name, route)
}
