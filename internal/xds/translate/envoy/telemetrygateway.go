package envoy

import (
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	tcpv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/tcp_proxy/v3"

	"github.com/federator/federator/internal/policy/traffic"
)

// LogGatewayRequests adds the access log of a whole ingress gateway to an HTTP filter. log may be nil.
func (a Observer) LogGatewayRequests(m *hcmv3.HttpConnectionManager, gateway traffic.Name, log *traffic.AccessLog) {
	r := a.ofGateway(gateway, log)
	r.fields["route"] = "%ROUTE_NAME%"
	r.recordRequests(m)
}

// LogGatewayConnections does the same for a TCP proxy.
func (a Observer) LogGatewayConnections(proxy *tcpv3.TcpProxy, gateway traffic.Name, log *traffic.AccessLog) {
	a.ofGateway(gateway, log).recordConnections(proxy)
}

func (a Observer) ofGateway(gateway traffic.Name, log *traffic.AccessLog) recorder {
	return recorder{TelemetrySettings: traffic.TelemetrySettings{AccessLog: log}, fields: map[string]string{
		"side":          "gateway",
		"gateway":       formatLiteral(gateway.String()),
		"client":        "%DOWNSTREAM_REMOTE_ADDRESS_WITHOUT_PORT%",
		"source_region": formatLiteral(a.Region),
		"backend":       ClusterAsTarget,
	}}
}
