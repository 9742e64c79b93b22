package envoy

import (
	"maps"
	"net/netip"
	"slices"

	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	tcpv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/tcp_proxy/v3"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/access"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/xds/ir"
)

// issuerKey names the filter state that holds the issuer of the caller's certificate, which names a region.
const issuerKey = "federator.issuer"

// The format strings for that issuer, behind the listener that terminates TLS and in it.
const recordedIssuer, peerIssuer = "%FILTER_STATE(" + issuerKey + ":PLAIN)%", "%DOWNSTREAM_PEER_ISSUER%"

// serverTelemetry is what Envoy records on one port of [Proxy.Serve].
type serverTelemetry struct {
	recorder
	// http is true if the port is declared to carry HTTP.
	http bool
}

// serverTelemetry returns nil if no policy applies to a port.
func (a *instance) serverTelemetry(at netip.AddrPort) *serverTelemetry {
	service, settings, ports := a.view.TelemetryAt(a.Identity, a.EndpointAt(at))
	if settings == nil {
		return nil
	}
	return a.observer().ofServer(service, settings, ports)
}

func (a Observer) ofServer(service catalog.ServiceName, settings *traffic.TelemetrySettings, ports []access.Port) *serverTelemetry {
	name, _ := ir.WorkloadName(a.Identity)
	return &serverTelemetry{
		http: !slices.ContainsFunc(ports, func(p access.Port) bool { return p.Protocol != access.HTTP }),
		recorder: recorder{TelemetrySettings: *settings, name: name, fields: map[string]string{
			"side": "server", "service": formatLiteral(service.String()), "destination_region": formatLiteral(a.Region),
		}},
	}
}

// observe returns the filters of a chain with telemetry, or nil if there is nothing to record. The
// filters are those that enforce the class, whose caller the chain has matched already.
func (s ServedPort) observe(t *serverTelemetry, filters []*listenerv3.Filter, class access.Class) []*listenerv3.Filter {
	if t == nil || len(filters) == 0 {
		return nil
	}
	r, last := t.recorder, len(filters)-1
	r.fields = maps.Clone(r.fields)
	r.fields["caller"] = recordedCaller
	r.fields["caller_issuer"] = recordedIssuer
	manager, proxy := &hcmv3.HttpConnectionManager{}, &tcpv3.TcpProxy{}
	switch config := filters[last].GetTypedConfig(); {
	case config.UnmarshalTo(manager) == nil:
	case t.http:
		class.Caller = ""
		manager = s.httpManager(access.Table{class}, recordedCaller)
	case r.AccessLog != nil && config.UnmarshalTo(proxy) == nil:
		r.recordConnections(proxy)
		return append(slices.Clone(filters[:last]), NetworkFilters(proxy)...)
	default:
		return nil
	}
	r.fields["source_region"] = "%REQ(" + sourceRegionHeader + "):63%"
	r.recordRequests(manager)
	return append(slices.Clone(filters[:last]), NetworkFilters(manager)...)
}
