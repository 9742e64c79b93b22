package envoy

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	accesslogv3 "github.com/envoyproxy/go-control-plane/envoy/config/accesslog/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	logdatav3 "github.com/envoyproxy/go-control-plane/envoy/data/accesslog/v3"
	streamlogv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/access_loggers/stream/v3"
	rbacfilterv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/rbac/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	tcpv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/tcp_proxy/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/federator/federator/catalog/policy/access"
	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/translate"
)

// The format strings for the caller's SPIFFE ID, behind the listener that terminates TLS and in it.
const recordedCaller, peerCaller = "%FILTER_STATE(" + callerKey + ":PLAIN)%", "%DOWNSTREAM_PEER_URI_SAN%"

// classFilters returns the network filters for the connections of one class. Envoy closes a
// connection that has none. A dry run must not break a port, so it reads HTTP only where the port is
// declared to carry that.
func (s ServedPort) classFilters(class access.Class, policy ServedPolicy, proxy *tcpv3.TcpProxy) []*listenerv3.Filter {
	class.Caller = "" // the filter chain has matched it
	switch {
	case class.Denied:
		return nil
	case policy.limited:
		return NetworkFilters(s.withCallerLimits(s.httpManager(access.Table{class}, recordedCaller), policy))
	case needsHTTP(class, policy.DeclaredHTTP):
		return NetworkFilters(s.httpManager(access.Table{class}, recordedCaller))
	case class.DryRun != nil && class.DryRun.Denied:
		proxy.StatPrefix = "dry_run_denied"
		proxy.AccessLogOptions = &tcpv3.TcpProxy_TcpAccessLogOptions{FlushAccessLogOnConnected: true}
		proxy.AccessLog = s.dryRunLog(LogType(logdatav3.AccessLogType_TcpUpstreamConnected), map[string]string{"caller": recordedCaller})
	}
	return NetworkFilters(proxy)
}

func needsHTTP(class access.Class, declaredHTTP bool) bool {
	return class.NeedsHTTP() || declaredHTTP && class.DryRun != nil && class.DryRun.NeedsHTTP()
}

func NetworkFilters(only proto.Message) []*listenerv3.Filter {
	return translate.Chain(only, nil)[0].GetFilters()
}

// narrowings returns a suffix for the name of a wildcard's filter chain. A caller that gets a narrower
// class of its own may still have connections on that chain, and only a change of it closes them.
func narrowings(t access.Table, index int) string {
	var narrower []string
	for _, other := range t.Exceptions(index) {
		if !other.Covers(&t[index].Grant) {
			narrower = append(narrower, fmt.Sprint(other.Caller, other.Grant))
		}
	}
	if narrower == nil {
		return ""
	}
	return " except " + ir.Digest(narrower...)
}

// httpManager is the HTTP mode of a served port. It keeps idle connections open, as a TCP proxy does.
func (s ServedPort) httpManager(t access.Table, callerFormat string) *hcmv3.HttpConnectionManager {
	action := translate.ToCluster(s.program())
	action.Timeout = durationpb.New(0)
	action.RetryPolicy = &routev3.RetryPolicy{RetryOn: "reset-before-request", NumRetries: wrapperspb.UInt32(programRetries)}
	rbac := &rbacfilterv3.RBAC{Rules: translate.TableRules(t)}
	m := transparentHTTPManager("server")
	markOwnAnswers(m)
	m.CommonHttpProtocolOptions.IdleTimeout = durationpb.New(0)
	route := &routev3.Route{Match: translate.AnyPath(), Action: &routev3.Route_Route{Route: action}}
	m.RouteSpecifier = &hcmv3.HttpConnectionManager_RouteConfig{RouteConfig: translate.ForAnyHost(s.name(), forIdempotent(route), route)}
	if slices.ContainsFunc(t, func(c access.Class) bool { return c.DryRun != nil }) {
		shadow := slices.Clone(t)
		for i, class := range shadow {
			if class.DryRun != nil {
				shadow[i].Grant = *class.DryRun
			}
		}
		rbac.ShadowRules = translate.TableRules(shadow)
		wouldDeny := both(rbacResult("shadow_engine_result", "denied"), rbacResult("enforced_engine_result", "allowed"))
		fields := map[string]string{"caller": callerFormat, "method": "%REQ(:METHOD)%", "path": "%PATH(NQ:PATH)%"}
		m.AccessLog = s.dryRunLog(wouldDeny, fields)
	}
	m.HttpFilters = []*hcmv3.HttpFilter{translate.HTTPFilter(translate.CallersFilter, rbac), translate.Router()}
	return m
}

// rbacResult selects the requests for which the RBAC filter has recorded a result.
func rbacResult(key, result string) *accesslogv3.AccessLogFilter {
	return hasMetadata("envoy.filters.http.rbac", key, result)
}

// dryRunLog writes a line of JSON to Envoy's standard error for everything that passes a filter.
func (s ServedPort) dryRunLog(filter *accesslogv3.AccessLogFilter, formats map[string]string) []*accesslogv3.AccessLog {
	formats = maps.Clone(formats)
	formats["server"] = strings.TrimPrefix(s.name(), ir.ServerPrefix)
	return []*accesslogv3.AccessLog{DecisionLog("dry_run", "dry run would deny", filter, formats)}
}

// DecisionLog writes a line of JSON with a decision to Envoy's standard error, for everything that passes a filter.
func DecisionLog(name, decision string, filter *accesslogv3.AccessLogFilter, formats map[string]string) *accesslogv3.AccessLog {
	fields := ir.StringStruct(formats, map[string]string{"federator": decision, "time": "%START_TIME%"})
	log := &streamlogv3.StderrAccessLog{AccessLogFormat: &streamlogv3.StderrAccessLog_LogFormat{LogFormat: &corev3.SubstitutionFormatString{
		Format: &corev3.SubstitutionFormatString_JsonFormat{JsonFormat: fields},
	}}}
	return &accesslogv3.AccessLog{Name: name, Filter: filter, ConfigType: &accesslogv3.AccessLog_TypedConfig{TypedConfig: translate.Pack(log)}}
}
