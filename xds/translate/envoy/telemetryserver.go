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
	// http is true if the port is declared to carry HTTP, and Envoy can pass that to the program.
	http bool
}

// serverTelemetry returns nil if no policy applies to a port.
func (a *instance) serverTelemetry(at netip.AddrPort) *serverTelemetry {
	service, settings, ports := a.view.TelemetryAt(a.Identity, a.EndpointAt(at))
	if settings == nil {
		return nil
	}
	t := a.observer().ofServer(service, settings, ports)
	t.http = t.http && a.proxy.InternalListeners
	return t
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
// filters are those that enforce the table, and caller is the format string of the caller's identity.
func (s ServedPort) observe(t *serverTelemetry, filters []*listenerv3.Filter, table access.Table, caller string) []*listenerv3.Filter {
	if t == nil || len(filters) == 0 {
		return nil
	}
	r, last := t.recorder, len(filters)-1
	r.fields = maps.Clone(r.fields)
	r.fields["caller"], r.fields["caller_issuer"] = caller, recordedIssuer
	if caller == peerCaller {
		r.fields["caller_issuer"] = peerIssuer
	}
	manager, proxy := &hcmv3.HttpConnectionManager{}, &tcpv3.TcpProxy{}
	switch config := filters[last].GetTypedConfig(); {
	case config.UnmarshalTo(manager) == nil:
	case t.http:
		manager = s.httpManager(table, caller)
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

// observeClass is [ServedPort.observe] for a filter chain that has matched its caller already.
func (s ServedPort) observeClass(t *serverTelemetry, filters []*listenerv3.Filter, class access.Class) []*listenerv3.Filter {
	class.Caller = ""
	return s.observe(t, filters, access.Table{class}, recordedCaller)
}

// observePublic adds telemetry to a public listener that connects to the program itself.
func (s ServedPort) observePublic(public *listenerv3.Listener, policy ServedPolicy) {
	filters := public.GetFilterChains()[0].GetFilters()
	if policy.Callers == nil {
		filters = s.observeClass(policy.telemetry, filters, policy.Table[0])
	} else {
		filters = s.observe(policy.telemetry, filters, policy.Table, peerCaller)
	}
	if filters != nil {
		AddPreferredChain(public, filters)
	}
}
