package envoy

import (
	"cmp"
	"slices"
	"strings"
	"time"

	accesslogv3 "github.com/envoyproxy/go-control-plane/envoy/config/accesslog/v3"
	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	logdatav3 "github.com/envoyproxy/go-control-plane/envoy/data/accesslog/v3"
	statslogv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/access_loggers/stats/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	tcpv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/tcp_proxy/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"google.golang.org/protobuf/types/known/structpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/signals"
	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/translate"
)

// The golden signals come from access logs that write no line, and update a statistic instead. Unlike the statistics
// of a cluster, they see a request once after all its retries, know the endpoint of the last attempt, and do not see
// mirrors. Package ir describes their names. No field has text from a request, except in callerfaults.go.

// The format strings for the target of a filter that serves several services.
const (
	// TargetOfHost and TargetOfCluster read [TargetMetadata]. Traffic without that is not reported.
	TargetOfHost    = "%METADATA(VIRTUAL_HOST:" + ir.MetadataKey + ":" + ir.TargetLabel + ")%"
	TargetOfCluster = "%CLUSTER_METADATA(" + ir.MetadataKey + ":" + ir.TargetLabel + ")%"
	// ClusterAsTarget is the cluster that the route or the proxy has chosen.
	ClusterAsTarget = "%UPSTREAM_CLUSTER_RAW%"
)

const (
	endpointField = "%UPSTREAM_METADATA(" + ir.MetadataKey + ":" + ir.EndpointLabel + ")%"
	// endpointNameField is for a filter all of whose endpoints have passed [ir.NameEndpoints]. Others would show their address.
	endpointNameField = "%UPSTREAM_HOST_NAME%"
	addressField      = "%UPSTREAM_HOST%"
	tlsField          = "%UPSTREAM_TLS_VERSION%"
	// maxSeries limits each kind of statistic in one Envoy.
	maxSeries = 2000
)

// TargetMetadata names the target of a virtual host or a cluster. It is nil for an Envoy that sends no signals.
func (a Observer) TargetMetadata(target string) *corev3.Metadata {
	if !a.Signals {
		return nil
	}
	labels := ir.StringStruct(map[string]string{ir.TargetLabel: target})
	return &corev3.Metadata{FilterMetadata: map[string]*structpb.Struct{ir.MetadataKey: labels}}
}

// CountRequests makes an HTTP filter of the calling side record golden signals. target is a format string.
// Each request updates one histogram.
func (a Observer) CountRequests(m *hcmv3.HttpConnectionManager, target string) {
	a.countRequests(m, target, endpointField)
}

// countRequests also takes the format string of the endpoint.
func (a Observer) countRequests(m *hcmv3.HttpConnectionManager, target, endpoint string) {
	if !a.Signals {
		return
	}
	counted := requestSeries{target: target, endpoint: endpoint, items: routeItem}
	m.AccessLog = append(m.AccessLog, counted.logs(sharedScope(ir.SignalsScope, maxSeries))...)
	a.tapCalls(m, target)
}

// requestSeries has the format strings in which the series of requests differ. items follow the flags.
type requestSeries struct {
	target, endpoint, protocolPrefix, items string
	atGateway                               bool
	// successesIf, unless nil, is a further condition for the log of successes.
	successesIf *accesslogv3.AccessLogFilter
}

// logs returns the access logs of which exactly one counts each request. The first one has the successes.
func (s requestSeries) logs(scope *typev3.Scope) []*accesslogv3.AccessLog {
	protocol := s.protocolPrefix + "%UPSTREAM_PROTOCOL%"
	fields := []string{s.target, s.endpoint, tlsField, protocol, "%RESP(:STATUS):1%", "%GRPC_STATUS_NUMBER%", "%RESPONSE_FLAGS%" + s.items}
	// Only a request with a response has a duration in microseconds, and Envoy logs an error for a missing value.
	answered := func(stat *statslogv3.Config_Stat) *statslogv3.Config {
		return histogram(stat, statslogv3.Config_Histogram_Microseconds, "%COMMON_DURATION(DS_RX_BEG:DS_TX_BEG:us)%")
	}
	other := histogram(series(ir.OtherRequests, fields), statslogv3.Config_Histogram_Milliseconds, "%DURATION%")
	// Only the responses that may be failures pay for finding their cause.
	withCause := slices.Clone(fields)
	withCause[1] = endpointThatFailed(s.endpoint)
	withCause[len(fields)-1] += causeItems(s.atGateway)
	if !s.atGateway {
		withCause[len(fields)-1] += "," + ir.ClusterItem + "=" + ClusterAsTarget
	}
	reasons := ir.Reasons
	if s.atGateway {
		reasons = ir.GatewayReasons
	}
	explained := withReason(series(ir.AnsweredRequests, withCause), ir.ReasonFormat, reasons, ir.OtherReason)
	responded := StatusIs(accesslogv3.ComparisonFilter_GE, 200)
	succeeded := both(StatusIs(accesslogv3.ComparisonFilter_LE, 399), failedInHeaders(false))
	failed := either(StatusIs(accesslogv3.ComparisonFilter_GE, 400), failedInHeaders(true))
	unanswered := StatusIs(accesslogv3.ComparisonFilter_LE, 199)
	succeeded = both(succeeded, expired(false))
	unanswered = either(unanswered, both(expired(true), failedInHeaders(false)))
	succeeded = both(responded, succeeded)
	if s.successesIf != nil {
		succeeded = both(s.successesIf, succeeded)
	}
	return []*accesslogv3.AccessLog{
		scopedLog(scope, succeeded, answered(series(ir.AnsweredRequests, fields))),
		scopedLog(scope, both(responded, failed), answered(explained)),
		scopedLog(scope, unanswered, other),
	}
}

// CountConnections makes a TCP proxy of the calling side record golden signals. It must get its other access logs
// first. target is a format string for the name of the cluster whose statistics have the bytes. passesTLS says that
// Envoy has seen the client's own TLS on every connection.
func (a Observer) CountConnections(proxy *tcpv3.TcpProxy, target string, passesTLS bool) {
	if !a.Signals {
		return
	}
	if proxy.GetAccessLogOptions() == nil {
		proxy.AccessLogOptions = &tcpv3.TcpProxy_TcpAccessLogOptions{FlushAccessLogOnConnected: true}
		for _, log := range proxy.GetAccessLog() {
			log.Filter = both(LogType(logdatav3.AccessLogType_TcpConnectionEnd), log.GetFilter())
		}
	}
	fields, one := []string{target, endpointField, tlsField}, wrapperspb.UInt64(1)
	if passesTLS {
		fields[2] = "TLS"
	}
	// Envoy subtracts at the end although the filter hides that from the log. The log would report an error
	// for the end of each connection that was never established.
	untilTheEnd := &statslogv3.Config_Gauge_PairedAddSubtract{
		AddLogType: logdatav3.AccessLogType_TcpUpstreamConnected,
		SubLogType: logdatav3.AccessLogType_TcpConnectionEnd,
	}
	opened := &statslogv3.Config{
		Counters: []*statslogv3.Config_Counter{{Stat: series(ir.OpenedConnections, fields), ValueFixed: one}},
		Gauges:   []*statslogv3.Config_Gauge{{Stat: series(ir.OpenConnections, fields), ValueFixed: one, AddSubtract: untilTheEnd}},
	}
	// These flags say that Envoy has given up. UF would remain after an attempt that a later one made up for.
	gaveUp := withFlags("URX", "UH", "UO", "NC", "NR", "DF")
	proxy.AccessLog = append(proxy.AccessLog, statsLog(LogType(logdatav3.AccessLogType_TcpUpstreamConnected), opened))
	// A TCP proxy has no text for a timeout, nor for a server that closes during the handshake. Their durations differ.
	failed := func(duration *accesslogv3.AccessLogFilter, withoutText signals.Cause) *accesslogv3.AccessLog {
		stat := series(ir.FailedConnections, []string{target, endpointField, ",%RESPONSE_FLAGS%"})
		return counterLog(both(gaveUp, duration), withReason(stat, "%UPSTREAM_TRANSPORT_FAILURE_REASON%", ir.ConnectionReasons, string(withoutText)))
	}
	empty := series(ir.FailedConnections, append(slices.Clone(fields), ir.ClosedField))
	noBytes := ir.NoBytesReasons
	if a.NewChains {
		noBytes = slices.Concat(noBytes, ir.RetriedNoBytesReasons)
	}
	endedSoon := both(LogType(logdatav3.AccessLogType_TcpConnectionEnd), lasted(accesslogv3.ComparisonFilter_LE, maxEmptyDuration))
	proxy.AccessLog = append(proxy.AccessLog,
		failed(lasted(accesslogv3.ComparisonFilter_LE, minTimeouts-time.Millisecond), signals.Closed),
		failed(lasted(accesslogv3.ComparisonFilter_GE, minTimeouts), signals.ConnectTimeout),
		counterLog(endedSoon, withReason(empty, ir.NoBytesFormat, noBytes, "")),
	)
}

const (
	// maxEmptyDuration is how soon a server must close a connection without a byte, for that to be a failure.
	// Later it has closed an idle one.
	maxEmptyDuration = 4 * time.Second
	// minTimeouts is the least that all attempts to connect take if they time out.
	minTimeouts = connectAttempts * plaintextConnectTimeout / 3
)

func lasted(op accesslogv3.ComparisonFilter_Op, d time.Duration) *accesslogv3.AccessLogFilter {
	limit := &corev3.RuntimeUInt32{DefaultValue: uint32(d.Milliseconds())}
	return &accesslogv3.AccessLogFilter{FilterSpecifier: &accesslogv3.AccessLogFilter_DurationFilter{
		DurationFilter: &accesslogv3.DurationFilter{Comparison: &accesslogv3.ComparisonFilter{Op: op, Value: limit}},
	}}
}

func histogram(stat *statslogv3.Config_Stat, unit statslogv3.Config_Histogram_Unit, value string) *statslogv3.Config {
	return &statslogv3.Config{Histograms: []*statslogv3.Config_Histogram{{Stat: stat, Unit: unit, ValueFormat: value}}}
}

// counterLog counts what passes a filter, which may be nil.
func counterLog(filter *accesslogv3.AccessLogFilter, stat *statslogv3.Config_Stat) *accesslogv3.AccessLog {
	return statsLog(filter, &statslogv3.Config{Counters: []*statslogv3.Config_Counter{{Stat: stat, ValueFixed: wrapperspb.UInt64(1)}}})
}

func series(statistic string, fields []string) *statslogv3.Config_Stat {
	tag := &statslogv3.Config_Tag{Name: ir.SignalsTag, ValueFormat: strings.Join(fields, ir.SignalsSeparator)}
	return &statslogv3.Config_Stat{Name: statistic, Tags: []*statslogv3.Config_Tag{tag}}
}

// statsLog completes a log of the usual scope.
func statsLog(filter *accesslogv3.AccessLogFilter, config *statslogv3.Config) *accesslogv3.AccessLog {
	return scopedLog(sharedScope(ir.SignalsScope, maxSeries), filter, config)
}

// sharedScope returns a scope whose statistics all logs with its name share, so that they outlive a listener that is replaced.
func sharedScope(name string, limit uint32) *typev3.Scope {
	most := wrapperspb.UInt32(limit)
	return &typev3.Scope{
		Prefix:         ir.SignalsScope,
		SharingName:    name,
		EnableEviction: true,
		MaxCounters:    most,
		MaxGauges:      most,
		MaxHistograms:  most,
	}
}

func scopedLog(scope *typev3.Scope, filter *accesslogv3.AccessLogFilter, config *statslogv3.Config) *accesslogv3.AccessLog {
	config.StatsScope = scope
	packed := &accesslogv3.AccessLog_TypedConfig{TypedConfig: translate.Pack(config)}
	return &accesslogv3.AccessLog{Name: "signals", Filter: filter, ConfigType: packed}
}

// StatusIs compares the status of a response, which is 0 if there is none.
func StatusIs(op accesslogv3.ComparisonFilter_Op, status uint32) *accesslogv3.AccessLogFilter {
	comparison := &accesslogv3.ComparisonFilter{Op: op, Value: &corev3.RuntimeUInt32{DefaultValue: status}}
	return &accesslogv3.AccessLogFilter{FilterSpecifier: &accesslogv3.AccessLogFilter_StatusCodeFilter{
		StatusCodeFilter: &accesslogv3.StatusCodeFilter{Comparison: comparison},
	}}
}

// LogType selects one of the moments at which Envoy logs.
func LogType(only logdatav3.AccessLogType) *accesslogv3.AccessLogFilter {
	return &accesslogv3.AccessLogFilter{FilterSpecifier: &accesslogv3.AccessLogFilter_LogTypeFilter{
		LogTypeFilter: &accesslogv3.LogTypeFilter{Types: []logdatav3.AccessLogType{only}},
	}}
}

func either(first, second *accesslogv3.AccessLogFilter) *accesslogv3.AccessLogFilter {
	return &accesslogv3.AccessLogFilter{FilterSpecifier: &accesslogv3.AccessLogFilter_OrFilter{
		OrFilter: &accesslogv3.OrFilter{Filters: []*accesslogv3.AccessLogFilter{first, second}},
	}}
}

// both selects what passes two filters. The second may be nil.
func both(first, second *accesslogv3.AccessLogFilter) *accesslogv3.AccessLogFilter {
	if second == nil {
		return first
	}
	return &accesslogv3.AccessLogFilter{FilterSpecifier: &accesslogv3.AccessLogFilter_AndFilter{
		AndFilter: &accesslogv3.AndFilter{Filters: []*accesslogv3.AccessLogFilter{first, second}},
	}}
}

// GaugeBreaker makes Envoy send the gauges of a cluster with a circuit breaker, if they are needed. breaker may be nil.
func (a Observer) GaugeBreaker(c *clusterv3.Cluster, breaker *traffic.CircuitBreaker) {
	if limits := ir.LimitsOf(breaker); a.Signals && limits.NeedGauges(c.GetName()) {
		c.AltStatName = cmp.Or(c.GetAltStatName(), c.GetName()) + limits.Suffix()
	}
}
