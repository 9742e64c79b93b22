package envoy

import (
	"strings"
	"time"

	accesslogv3 "github.com/envoyproxy/go-control-plane/envoy/config/accesslog/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	otellogv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/access_loggers/open_telemetry/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	commonv1 "go.opentelemetry.io/proto/otlp/common/v1"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/translate"
)

// Every HTTP filter has the access log for "federator tap", because adding it later would drain connections. A runtime
// key turns it on. It uses OpenTelemetry, whose entries have only what is named here. Those of Envoy's own access
// log service have the query string and some headers.

// tapCalls adds the log to a filter of the calling side. target is that of [Observer.CountRequests].
func (a Observer) tapCalls(m *hcmv3.HttpConnectionManager, target string) {
	key := ir.SharedTapKey
	if !strings.HasPrefix(target, "%") {
		key = ir.TapKey(ir.ServiceOfTarget(target))
	}
	const flags = "%RESPONSE_FLAGS%"
	const items = "," + ir.UploadItem + "=%REQUEST_DURATION%," + ir.DeadlineItem + "=%REQ(" + ir.DeadlineHeader + "):10%"
	m.AccessLog = append(m.AccessLog, tapLog(key, [ir.TapLines]string{
		ir.TapDetails:  strings.Replace(requestDetails(), flags, flags+items, 1),
		ir.TapUpstream: addressThatFailed(),
		ir.TapTarget:   target,
		ir.TapCluster:  ClusterAsTarget,
		ir.TapEndpoint: endpointThatFailed(endpointField),
		ir.TapTLS:      tlsField,
		ir.TapGuards:   "%METADATA(ROUTE:" + ir.GuardsMetadataKey + ")%",
	}))
}

// TapServed adds the log to the HTTP filters of a listener that serves a program. address is a format string.
func TapServed(l *listenerv3.Listener, address string) {
	log := tapLog(ir.ServedTapKey, [ir.TapLines]string{ir.TapServer: address, ir.TapCaller: recordedCaller})
	for _, chain := range l.GetFilterChains() {
		for _, filter := range chain.GetFilters() {
			m := &hcmv3.HttpConnectionManager{}
			if filter.GetTypedConfig().UnmarshalTo(m) == nil {
				m.AccessLog = append(m.AccessLog, log)
				filter.ConfigType = &listenerv3.Filter_TypedConfig{TypedConfig: translate.Pack(m)}
			}
		}
	}
}

func (p ServedPolicy) tap(l *listenerv3.Listener) {
	if p.tappedAs.IsValid() {
		TapServed(l, formatLiteral(p.tappedAs.String()))
	}
}

// requestDetails returns the line [ir.TapDetails] of a request.
func requestDetails() string {
	return "%RESPONSE_CODE_DETAILS%" + tapDetails("%UPSTREAM_TRANSPORT_FAILURE_REASON%")
}

// tapDetails returns the end of the line [ir.TapDetails].
func tapDetails(transportFailure string) string {
	parts := []string{"%RESPONSE_FLAGS%", "%UPSTREAM_PROTOCOL%", answerValue(ir.MarkItem), answerValue(ir.WebStatusItem), transportFailure}
	return ir.TapSeparator + strings.Join(parts, " ")
}

// tapLog completes the lines with those that both sides have.
func tapLog(key string, lines [ir.TapLines]string) *accesslogv3.AccessLog {
	lines[ir.TapStart] = "%START_TIME%"
	lines[ir.TapMicroseconds] = "%COMMON_DURATION(DS_RX_BEG:DS_TX_END:us)%"
	lines[ir.TapMilliseconds] = "%DURATION%"
	lines[ir.TapStatus] = "%RESPONSE_CODE%"
	lines[ir.TapGRPCStatus] = "%GRPC_STATUS_NUMBER%"
	if lines[ir.TapDetails] == "" {
		lines[ir.TapDetails] = requestDetails()
	}
	lines[ir.TapMethod] = "%REQ(:METHOD):32%"
	lines[ir.TapPath] = "%PATH(NQ:ORIG_OR_PATH):1024%"
	config := &otellogv3.OpenTelemetryAccessLogConfig{
		GrpcService: &corev3.GrpcService{
			TargetSpecifier: &corev3.GrpcService_EnvoyGrpc_{EnvoyGrpc: &corev3.GrpcService_EnvoyGrpc{ClusterName: ir.ReplicasCluster}},
			Timeout:         durationpb.New(2 * time.Second),
		},
		LogName:              "tap",
		DisableBuiltinLabels: true,
		Body:                 &commonv1.AnyValue{Value: &commonv1.AnyValue_StringValue{StringValue: strings.Join(lines[:], "\n")}},
	}
	off := &accesslogv3.RuntimeFilter{
		RuntimeKey:               key,
		PercentSampled:           &typev3.FractionalPercent{Denominator: typev3.FractionalPercent_MILLION},
		UseIndependentRandomness: true,
	}
	return &accesslogv3.AccessLog{
		Name:       "tap",
		Filter:     &accesslogv3.AccessLogFilter{FilterSpecifier: &accesslogv3.AccessLogFilter_RuntimeFilter{RuntimeFilter: off}},
		ConfigType: &accesslogv3.AccessLog_TypedConfig{TypedConfig: translate.Pack(config)},
	}
}
