package envoy

import (
	"maps"
	"math"
	"slices"
	"strings"

	accesslogv3 "github.com/envoyproxy/go-control-plane/envoy/config/accesslog/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	tracev3 "github.com/envoyproxy/go-control-plane/envoy/config/trace/v3"
	streamlogv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/access_loggers/stream/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	tcpv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/tcp_proxy/v3"
	uuidv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/request_id/uuid/v3"
	samplersv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/tracers/opentelemetry/samplers/v3"
	tracingv3 "github.com/envoyproxy/go-control-plane/envoy/type/tracing/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/translate"
)

// sourceRegionHeader tells a server the region of its caller. It is not authenticated.
const sourceRegionHeader = "x-federator-source-region"

// recorder configures the access log and the spans of one filter.
type recorder struct {
	traffic.TelemetrySettings
	// name is the service.name of the spans.
	name string
	// fields are the format strings of the values that log lines and spans have in common.
	fields map[string]string
}

// formatLiteral returns a format string that Envoy expands to the text itself.
func formatLiteral(text string) string { return strings.ReplaceAll(text, "%", "%%") }

// recordRequests adds the access log and the tracer to an HTTP filter.
func (r recorder) recordRequests(m *hcmv3.HttpConnectionManager) {
	m.AccessLog = append(m.AccessLog, r.accessLog(failedRequests(), map[string]string{
		"protocol": "%PROTOCOL%", "method": "%REQ(:METHOD)%", "authority": "%REQ(:AUTHORITY)%", "path": "%PATH(NQ:ORIG_OR_PATH)%",
		"status": "%RESPONSE_CODE%", "grpc_status": "%GRPC_STATUS(SNAKE_STRING)%", "details": "%RESPONSE_CODE_DETAILS%",
		"request_id": "%REQ(X-REQUEST-ID)%", "trace_id": "%TRACE_ID%", "upstream": addressThatFailed(),
	})...)
	if r.Tracing == nil {
		return
	}
	collector := &corev3.GrpcService_EnvoyGrpc{ClusterName: collectorCluster(r.Tracing.Collector), Authority: r.Tracing.Collector.Service + r.Tracing.Collector.Address}
	tracer := &tracev3.OpenTelemetryConfig{ServiceName: r.name, GrpcService: &corev3.GrpcService{TargetSpecifier: &corev3.GrpcService_EnvoyGrpc_{EnvoyGrpc: collector}}}
	// Envoy's own sampling would drop most of the spans whose parent is sampled, so only the tracer decides.
	tracer.Sampler = parentBasedSampler(r.Tracing.Sampling())
	m.RequestIdExtension = &hcmv3.RequestIDExtension{TypedConfig: translate.Pack(&uuidv3.UuidRequestIdConfig{
		UseRequestIdForTraceSampling: wrapperspb.Bool(false), PackTraceReason: wrapperspb.Bool(false),
	})}
	m.Tracing = &hcmv3.HttpConnectionManager_Tracing{
		Provider:  &tracev3.Tracing_Http{Name: "envoy.tracers.opentelemetry", ConfigType: &tracev3.Tracing_Http_TypedConfig{TypedConfig: translate.Pack(tracer)}},
		Operation: "%REQ(:METHOD)% " + r.fields["service"],
	}
	// This replaces Envoy's own tag, which has the query string.
	const url = "%REQ(X-FORWARDED-PROTO?:SCHEME)%://%REQ(:AUTHORITY)%%PATH(NQ:ORIG_OR_PATH):256%"
	m.Tracing.CustomTags = []*tracingv3.CustomTag{{Tag: "http.url", Type: &tracingv3.CustomTag_Value{Value: url}}}
	if r.Tracing.B3 {
		propagateB3(m)
	}
	for _, name := range slices.Sorted(maps.Keys(r.fields)) {
		m.Tracing.CustomTags = append(m.Tracing.CustomTags, &tracingv3.CustomTag{Tag: "federator." + name, Type: &tracingv3.CustomTag_Value{Value: r.fields[name]}})
	}
}

// parentBasedSampler follows the caller's decision, and samples a percentage of the new traces.
func parentBasedSampler(percentage float64) *corev3.TypedExtensionConfig {
	const prefix = "envoy.tracers.opentelemetry.samplers."
	share := &typev3.FractionalPercent{Numerator: uint32(math.Round(percentage * 100)), Denominator: typev3.FractionalPercent_TEN_THOUSAND}
	ratio := translate.Extension(prefix+"trace_id_ratio_based", &samplersv3.TraceIdRatioBasedSamplerConfig{SamplingPercentage: share})
	return translate.Extension(prefix+"parent_based", &samplersv3.ParentBasedSamplerConfig{WrappedSampler: ratio})
}

// recordConnections logs each connection of a TCP proxy when it closes.
func (r recorder) recordConnections(proxy *tcpv3.TcpProxy) {
	proxy.AccessLog = append(proxy.AccessLog, r.accessLog(flagged(), map[string]string{"protocol": "TCP", "upstream": addressField})...)
}

func (r recorder) accessLog(errors *accesslogv3.AccessLogFilter, more map[string]string) []*accesslogv3.AccessLog {
	if r.AccessLog == nil {
		return nil
	}
	fields := ir.StringStruct(r.fields, more, map[string]string{
		"time": "%START_TIME%", "duration_ms": "%DURATION%", "bytes_received": "%BYTES_RECEIVED%", "bytes_sent": "%BYTES_SENT%",
		"flags": "%RESPONSE_FLAGS%", "attempts": "%UPSTREAM_REQUEST_ATTEMPT_COUNT%",
	})
	format := &corev3.SubstitutionFormatString{Format: &corev3.SubstitutionFormatString_JsonFormat{JsonFormat: fields}}
	sink := &streamlogv3.StdoutAccessLog{AccessLogFormat: &streamlogv3.StdoutAccessLog_LogFormat{LogFormat: format}}
	log := &accesslogv3.AccessLog{Name: "telemetry", ConfigType: &accesslogv3.AccessLog_TypedConfig{TypedConfig: translate.Pack(sink)}}
	if r.AccessLog.ErrorsOnly {
		log.Filter = errors
	}
	return []*accesslogv3.AccessLog{log}
}

// flagged selects what Envoy itself saw fail, such as a refused connection or a timeout.
func flagged() *accesslogv3.AccessLogFilter {
	return &accesslogv3.AccessLogFilter{FilterSpecifier: &accesslogv3.AccessLogFilter_ResponseFlagFilter{ResponseFlagFilter: &accesslogv3.ResponseFlagFilter{}}}
}

// failedRequests also selects an HTTP status from 400 up, and a gRPC status other than OK.
func failedRequests() *accesslogv3.AccessLogFilter {
	status := &accesslogv3.StatusCodeFilter{Comparison: &accesslogv3.ComparisonFilter{
		Op: accesslogv3.ComparisonFilter_GE, Value: &corev3.RuntimeUInt32{DefaultValue: 400, RuntimeKey: "federator.error_status"},
	}}
	// Envoy derives a gRPC status for every response, and that of a plain 200 is UNKNOWN.
	isGRPC := withHeader(headerWithPrefix("content-type", "application/grpc"))
	notOK := &accesslogv3.GrpcStatusFilter{Statuses: []accesslogv3.GrpcStatusFilter_Status{accesslogv3.GrpcStatusFilter_OK}, Exclude: true}
	return &accesslogv3.AccessLogFilter{FilterSpecifier: &accesslogv3.AccessLogFilter_OrFilter{OrFilter: &accesslogv3.OrFilter{Filters: []*accesslogv3.AccessLogFilter{
		flagged(),
		{FilterSpecifier: &accesslogv3.AccessLogFilter_StatusCodeFilter{StatusCodeFilter: status}},
		both(isGRPC, &accesslogv3.AccessLogFilter{FilterSpecifier: &accesslogv3.AccessLogFilter_GrpcStatusFilter{GrpcStatusFilter: notOK}}),
	}}}}
}

func headerWithPrefix(name, prefix string) *routev3.HeaderMatcher {
	return translate.HasHeader(name, translate.Matcher(prefix+"*"))
}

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
