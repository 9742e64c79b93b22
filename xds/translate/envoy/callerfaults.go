package envoy

import (
	"fmt"
	"net/http"
	"time"

	accesslogv3 "github.com/envoyproxy/go-control-plane/envoy/config/accesslog/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	logdatav3 "github.com/envoyproxy/go-control-plane/envoy/data/accesslog/v3"
	celv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/access_loggers/filters/cel/v3"
	statslogv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/access_loggers/stats/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	tcpv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/tcp_proxy/v3"
	"google.golang.org/protobuf/types/known/structpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/xds/ir"
)

// This file counts the failures that only the calling side sees. A cheap filter comes first in each log, so that other calls
// pay for no more than that.

// A connection on which nobody spoke counts if it lasted for about the deadline of a call. A shorter one is a probe of the port,
// and a longer one was idle in a pool.
const minMute, maxMute = 900 * time.Millisecond, 61 * time.Second

// expired selects the gRPC calls whose response had begun and had no status at their deadline, or all other requests. Envoy
// reports that as UNKNOWN. A server whose own timer expires first may send CANCELLED.
func expired(wanted bool) *accesslogv3.AccessLogFilter {
	header := &routev3.HeaderMatcher{Name: ir.DeadlineHeader, HeaderMatchSpecifier: &routev3.HeaderMatcher_PresentMatch{PresentMatch: wanted}}
	unknown := []accesslogv3.GrpcStatusFilter_Status{accesslogv3.GrpcStatusFilter_UNKNOWN, accesslogv3.GrpcStatusFilter_CANCELED}
	hasNoStatus := &accesslogv3.AccessLogFilter{FilterSpecifier: &accesslogv3.AccessLogFilter_GrpcStatusFilter{
		GrpcStatusFilter: &accesslogv3.GrpcStatusFilter{Statuses: unknown, Exclude: !wanted},
	}}
	expression, join := "response.code == 200 && "+ir.ExpiredExpression(), both
	if !wanted {
		expression, join = "!("+expression+")", either
	}
	lastedThatLong := celFilter(&celv3.ExpressionFilter{
		Expression: expression,
		CelConfig:  &corev3.CelExpressionConfig{EnableStringFunctions: true},
	})
	return join(withHeader(header), join(hasNoStatus, lastedThatLong))
}

// unknownLog counts the calls that pass a filter, and for which a text contains a part. target has what they have asked for.
func unknownLog(filter *accesslogv3.AccessLogFilter, target, text, part string) *accesslogv3.AccessLog {
	stat := withReason(series(ir.FailedConnections, []string{target}), text, []ir.Reason{{Part: part, Word: ir.OtherReason}}, "")
	config := &statslogv3.Config{Counters: []*statslogv3.Config_Counter{{Stat: stat, ValueFixed: wrapperspb.UInt64(1)}}}
	return scopedLog(sharedScope(ir.SignalsScope+"-unknown", ir.MaxUnknownSeries), filter, config)
}

// countUnknownHosts makes the HTTP port of an explicit Envoy count the requests that match the host of no service.
func (a Observer) countUnknownHosts(m *hcmv3.HttpConnectionManager) {
	if a.Signals {
		host := fmt.Sprintf("%s%%REQ(:AUTHORITY):%d%%", ir.UnknownHostPrefix, ir.MaxUnknownBytes)
		notFound := StatusIs(accesslogv3.ComparisonFilter_EQ, http.StatusNotFound)
		m.AccessLog = append(m.AccessLog, unknownLog(notFound, host, "<"+TargetOfHost+">", "<>"))
	}
}

// CountDialingFaults makes the TCP proxy for a sidecar's addresses count the connections to a port that the service lacks, and
// those on which nobody spoke. It reads [UnknownPortMetadata] and [WithDialedTarget].
func (a Observer) CountDialingFaults(proxy *tcpv3.TcpProxy) {
	if !a.Signals {
		return
	}
	label := func(key string) string { return "%CLUSTER_METADATA(" + ir.MetadataKey + ":" + key + ")%" }
	ended := LogType(logdatav3.AccessLogType_TcpConnectionEnd)
	waited := lasted(accesslogv3.ComparisonFilter_GE, minMute)
	// In a cluster the connection is passed on, and counts only if nothing answers.
	port := label(ir.UnknownPortLabel)
	unknownPort := unknownLog(both(ended, either(flagged(), waited)), port, "<%BYTES_SENT% "+port, "<0 "+ir.UnknownPortPrefix)
	mute := series(ir.FailedConnections, []string{label(ir.DialedLabel), endpointField, tlsField, ir.NobodySpokeField})
	noBytes := []ir.Reason{{Part: "<0 0 ->", Word: ir.NoBytesReason}}
	mute = withReason(mute, "<%BYTES_SENT% %BYTES_RECEIVED% %RESPONSE_FLAGS%>", noBytes, "")
	proxy.AccessLog = append(proxy.AccessLog,
		unknownPort, counterLog(both(ended, both(waited, lasted(accesslogv3.ComparisonFilter_LE, maxMute))), mute))
}

// UnknownPortMetadata is that of the cluster for a port that a service does not have.
func UnknownPortMetadata(service catalog.ServiceName, port uint16) *corev3.Metadata {
	labels := ir.StringStruct(map[string]string{ir.UnknownPortLabel: fmt.Sprintf("%s%s:%d", ir.UnknownPortPrefix, service, port)})
	return &corev3.Metadata{FilterMetadata: map[string]*structpb.Struct{ir.MetadataKey: labels}}
}

// WithDialedTarget returns the metadata of the cluster of an address, which may be nil, with the target for its connections.
func WithDialedTarget(metadata *corev3.Metadata, target string) *corev3.Metadata {
	labels := map[string]string{ir.DialedLabel: target}
	for key, value := range metadata.GetFilterMetadata()[ir.MetadataKey].GetFields() {
		labels[key] = value.GetStringValue()
	}
	return &corev3.Metadata{FilterMetadata: map[string]*structpb.Struct{ir.MetadataKey: ir.StringStruct(labels)}}
}
