package envoy

import (
	accesslogv3 "github.com/envoyproxy/go-control-plane/envoy/config/accesslog/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	tcpv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/tcp_proxy/v3"

	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/translate"
)

// This file counts the refusals that no filter of a service's callers sees.

// CountEgressDenials makes a TCP proxy count its connections as denied by some egress policies of the caller's namespace.
func (a Observer) CountEgressDenials(proxy *tcpv3.TcpProxy, policies []string) {
	if a.Signals {
		_, namespace := ir.WorkloadName(a.Identity)
		fields := []string{formatLiteral(ir.EgressTarget(namespace, policies)), "", ""}
		proxy.AccessLog = append(proxy.AccessLog, counterLog(nil, series(ir.FailedConnections, fields)))
	}
}

// CountPlaintext makes the chains of a listener that require TLS count and tap the callers that send something else. The
// listener must have the TLS inspector. address is the format string of the port. A probe that sends nothing does not count.
func CountPlaintext(l *listenerv3.Listener, address string, ownTLS bool) {
	refused := hasMetadata("envoy.filters.listener.tls_inspector", "failure_reason", "ClientHelloNotDetected")
	if ownTLS {
		// A program with its own TLS, such as an API server that calls a webhook, rejects the mesh's certificate, or has none to
		// show. It names its server, which no Envoy of the mesh does.
		refused = either(refused, matching("connection.requested_server_name != '' && connection.transport_failure_reason.contains('SSL routines')"))
	}
	fields := []string{ir.RefusedPrefix + address, "", "", ir.PlaintextField}
	tap := tapLog(ir.ServedTapKey, [ir.TapLines]string{
		ir.TapServer:  address,
		ir.TapDetails: ir.PlaintextField + tapDetails("plaintext from %DOWNSTREAM_REMOTE_ADDRESS%"),
	})
	tap.Filter = both(refused, tap.GetFilter())
	logs := []*accesslogv3.AccessLog{counterLog(refused, series(ir.FailedConnections, fields)), tap}
	for _, chain := range l.GetFilterChains() {
		last := chain.GetFilters()[len(chain.GetFilters())-1]
		proxy := &tcpv3.TcpProxy{}
		if chain.GetTransportSocket() != nil && last.GetTypedConfig().UnmarshalTo(proxy) == nil {
			proxy.AccessLog = append(proxy.AccessLog, logs...)
			last.ConfigType = &listenerv3.Filter_TypedConfig{TypedConfig: translate.Pack(proxy)}
		}
	}
}
