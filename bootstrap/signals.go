package bootstrap

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	mutationv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/header_mutation/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/translate"
)

// signalsEviction is how long Envoy keeps a series at least after its last use.
const signalsEviction = 12 * ir.SignalsInterval

// withSignals makes an Envoy send golden signals to the replicas. The OpenTelemetry sink can leave out all other
// statistics and every series without a change, which Envoy's metrics service cannot. more has the patterns of further counters.
func (b *Config) withSignals(bootstrap Document, more ...string) Document {
	metadata := bootstrap["node"].(Document)["metadata"].(Document)
	metadata[ir.SignalsMetadataKey] = true
	metadata[ir.NewChainsMetadataKey] = true
	metadata[ir.BootstrapMetadataKey] = ir.BootstrapVersion
	// The router looks for an ORCA load report in the last two.
	inlineHeaders(bootstrap, "RESPONSE_HEADER", ir.CauseHeader, "endpoint-load-metrics", "endpoint-load-metrics-bin")
	bootstrap["stats_flush_interval"], bootstrap["stats_eviction_interval"] = seconds(ir.SignalsInterval), seconds(signalsEviction)
	bootstrap["stats_config"] = Document{"histogram_bucket_settings": []Document{
		latencyBuckets(ir.AnsweredRequests, time.Microsecond),
		latencyBuckets(ir.OtherRequests, time.Millisecond),
	}}
	to := Document{
		"envoy_grpc": Document{"cluster_name": ir.ReplicasCluster},
		"timeout":    seconds(2 * ir.SignalsInterval),
		"initial_metadata": []Document{
			{"key": ir.SignalsRegionHeader, "value": b.Locality.Region},
			{"key": ir.SignalsZoneHeader, "value": b.Locality.Zone},
		},
		// Each message goes to the next replica. It is repeated only if no replica can have counted it.
		"retry_policy": Document{
			"retry_on":    "connect-failure,refused-stream,reset-before-request",
			"num_retries": 4,
			// Envoy also takes the longest pause as the timeout of each try. The default would drop a message after 250 ms.
			"retry_back_off": Document{"base_interval": "0.025s", "max_interval": seconds(2 * ir.SignalsInterval)},
		},
	}
	// Envoy does not repeat a message of more than 64 KiB, which is 25 histograms. But the bytes of a cluster must be
	// in the same message as its connections. So there are two sinks.
	bootstrap["stats_sinks"] = []Document{
		sink("requests", to, 20, requestStatistics()),
		sink("connections", to, 1000, slices.Concat(tcpStatistics(), saturationStatistics(), more)),
	}
	return bootstrap
}

// sink sends the changes of the statistics that match some patterns.
func sink(name string, to Document, seriesPerMessage int, patterns []string) Document {
	return Document{"name": name, "typed_config": Document{
		"@type":                       sinkType,
		"grpc_service":                to,
		"report_counters_as_deltas":   true,
		"report_histograms_as_deltas": true,
		"emit_tags_as_attributes":     false,
		"use_tag_extracted_name":      false,
		"max_data_points_per_request": seriesPerMessage,
		"custom_metric_conversions":   dropAllExcept(patterns),
	}}
}

const sinkType = "type.googleapis.com/envoy.extensions.stat_sinks.open_telemetry.v3.SinkConfig"

func seconds(d time.Duration) string { return strconv.Itoa(int(d.Seconds())) + "s" }

// withTarget returns the pattern of those series of some statistics that have a target.
func withTarget(statistics ...string) string {
	return ir.SignalsScope + `\.(` + strings.Join(statistics, "|") + `)\.` + ir.SignalsTag + `\.[a-z0-9].*`
}

// requestStatistics also has the counters of what Envoy could not record because it has too many series.
func requestStatistics() []string {
	return []string{withTarget(ir.AnsweredRequests, ir.OtherRequests), `server\.stats_overflow\..*`}
}

// tcpStatistics also has the bytes of the clusters that carry only TCP, and of the ports of --forward, which share
// their clusters with HTTP. So an Envoy without TCP traffic sends no such message.
func tcpStatistics() []string {
	clusters := `[^/]+(` + ir.TCPStatisticsSuffix + `|` + ir.IngressInfix + `t.*)|` + ir.ExternalPrefix + `[^/]+/[^/]+/T.*`
	return []string{
		withTarget(ir.OpenedConnections, ir.FailedConnections, ir.OpenConnections),
		`cluster\.(` + clusters + `)\.upstream_cx_[rt]x_bytes_total`,
		`tcp\.[a-z0-9.-]+_[0-9]+\.downstream_cx_[rt]x_bytes_total`,
		// These say who ended a connection first. On the cluster of a --forward port, only aborted requests add to them.
		`cluster\.(` + clusters + `|[a-z0-9.-]+_[0-9]+(` + ir.LimitsInfix + `[0-9-]+)?)\.upstream_cx_destroy_(local|remote)_with_active_rq`,
	}
}

// saturationStatistics match the clusters of services, whose names have a port, and those of external services. Envoy
// sends a counter only when it changes, and a gauge only once it has been used.
func saturationStatistics() []string {
	ofAll := regexp.QuoteMeta(ir.RetriesStatistic) + "|" + regexp.QuoteMeta(ir.EjectedStatistic)
	ofLimited := []string{ir.RequestsStatistic, ir.OpenRequestsStatistic, ir.QueuedRequestsStatistic, ir.OpenConnectionsStatistic}
	return []string{
		`cluster\.([a-z0-9._-]+_[0-9]+[./]|` + ir.ExternalPrefix + `).*(` + ofAll + `)`,
		`cluster\..*` + ir.LimitsInfix + `[0-9-]+\.(` + strings.Join(ofLimited, "|") + `)`,
	}
}

// statisticNamed returns a predicate that applies a string matcher to the name of a statistic.
func statisticNamed(matcher Document) Document {
	name := Document{"name": "name", "typed_config": Document{
		"@type": "type.googleapis.com/envoy.extensions.matching.common_inputs.stats.v3.StatFullNameMatchInput",
	}}
	return Document{"single_predicate": Document{"input": name, "value_match": matcher}}
}

func statisticMatching(pattern string) Document {
	return statisticNamed(Document{"safe_regex": Document{"google_re2": Document{}, "regex": pattern}})
}

func dropAllExcept(patterns []string) Document {
	// Envoy tests every statistic at every flush, also while it is idle. One expression costs less than several.
	kept := statisticMatching(strings.Join(patterns, "|"))
	return Document{"matcher_list": Document{"matchers": []Document{{
		"predicate": Document{"not_matcher": kept},
		"on_match":  Document{"action": Document{"name": "drop", "typed_config": Document{"@type": sinkType + ".DropAction"}}},
	}}}}
}

// latencyBuckets returns the buckets of a histogram with a unit.
//
// Envoy records two decimal digits of a value, and a bound includes all values that have its own two digits. So each bound
// is just below the next such value. From 100 µs to 10 s, a bucket is at most 10 % wide.
func latencyBuckets(statistic string, unit time.Duration) Document {
	var bounds []float64
	add := func(end time.Duration) {
		if end >= 10*unit {
			bounds = append(bounds, float64(end/unit*100-1)/100)
		}
	}
	for decade := 10 * time.Microsecond; decade < time.Second; decade *= 10 {
		for _, digits := range []time.Duration{
			10, 11, 12, 13, 14, 15, 16, 17, 18, 19, 20, 22, 24, 26, 28, 30, 33, 36, 39, 42, 46, 50, 55, 60, 66, 72, 79, 86, 93,
		} {
			add(digits * decade)
		}
	}
	for _, n := range []time.Duration{10, 11, 15, 20, 30, 33, 45, 60, 66, 120, 300, 600} {
		add(n * time.Second)
	}
	return Document{"match": Document{"prefix": ir.SignalsPrefix(statistic)}, "buckets": bounds, "bins": 16}
}

// hideSignalsFilter names the filter that [hidingSignals] configures.
const hideSignalsFilter = "hide_signals"

// statusFilters are the HTTP filters of a port with Envoy's metrics.
func statusFilters() []*hcmv3.HttpFilter {
	return []*hcmv3.HttpFilter{translate.HTTPFilter(hideSignalsFilter, &mutationv3.HeaderMutation{}), translate.Router()}
}

// hidingSignals leaves the golden signals out of the metrics of a route, unless a request has a filter of its own.
// Each of their series would become more than 150 in Prometheus. No other statistic begins with the same two letters.
func hidingSignals(route *routev3.Route) *routev3.Route {
	others := fmt.Sprintf("^([^%c]|.[^%c])", ir.SignalsScope[0], ir.SignalsScope[1])
	filter := &corev3.KeyValueMutation{Append: &corev3.KeyValueAppend{
		Record: &corev3.KeyValuePair{Key: "filter", Value: structpb.NewStringValue(others)},
		Action: corev3.KeyValueAppend_ADD_IF_ABSENT,
	}}
	config := &mutationv3.HeaderMutationPerRoute{Mutations: &mutationv3.Mutations{QueryParameterMutations: []*corev3.KeyValueMutation{filter}}}
	translate.ConfigureFilter(&route.TypedPerFilterConfig, hideSignalsFilter, config)
	return route
}
