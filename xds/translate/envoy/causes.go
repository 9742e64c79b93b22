package envoy

import (
	"net/http"
	"strings"

	accesslogv3 "github.com/envoyproxy/go-control-plane/envoy/config/accesslog/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	statslogv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/access_loggers/stats/v3"
	tometadatav3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/header_to_metadata/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	transformv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/matching/actions/transform_stat/v3"
	statinputsv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/matching/common_inputs/stats/v3"
	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/federator/federator/signals"
	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/translate"
	"github.com/federator/federator/xds/translate/xdsmatch"
)

// This file has what Envoy needs to say why a request failed; see package cause.

// answerMetadata holds what [readCause] has found in the headers of a response, under the names of the items.
const answerMetadata = "federator.answer"

func answerValue(item string) string {
	return "%DYNAMIC_METADATA(" + answerMetadata + ":" + item + ")%"
}

// markOwnAnswers makes an HTTP filter of the serving side name the cause of each answer that is not the program's.
func markOwnAnswers(m *hcmv3.HttpConnectionManager) {
	mark := func(cause signals.Cause, filter *accesslogv3.AccessLogFilter) {
		mapper := &hcmv3.ResponseMapper{Filter: filter}
		mapper.HeadersToAdd = append(mapper.HeadersToAdd, SetHeader(ir.CauseHeader, string(cause)))
		m.LocalReplyConfig.Mappers = append(m.LocalReplyConfig.Mappers, mapper)
	}
	mark(signals.Denied, StatusIs(accesslogv3.ComparisonFilter_EQ, http.StatusForbidden))
	mark(signals.RateLimited, StatusIs(accesslogv3.ComparisonFilter_EQ, http.StatusTooManyRequests)) // its flag is set only afterwards
	mark(signals.LimitUnavailable, withFlags("RLSE"))
	mark(signals.ProgramDown, withFlags("UF", "UH"))
	mark(signals.Reset, withFlags("UC", "UR"))
	mark(signals.ProtocolError, withFlags("UPE"))
}

// readCause is the filter of the calling side for that mark. It removes the header, because a program that passes the response
// on would otherwise seem to have refused its own caller. It keeps only known values, so no server can add series.
func readCause() *hcmv3.HttpFilter {
	keep := func(header, item, values string) *tometadatav3.Config_Rule {
		known := &matcherv3.RegexMatchAndSubstitute{Pattern: &matcherv3.RegexMatcher{Regex: "^(?:(" + values + `)|\C*)$`}, Substitution: `\1`}
		return &tometadatav3.Config_Rule{
			Header:          header,
			OnHeaderPresent: &tometadatav3.Config_KeyValuePair{MetadataNamespace: answerMetadata, Key: item, RegexValueRewrite: known},
			Remove:          header == ir.CauseHeader,
		}
	}
	marks := []string{ir.FixedMark}
	for _, cause := range ir.MarkedCauses {
		marks = append(marks, string(cause))
	}
	return translate.HTTPFilter("read_cause", &tometadatav3.Config{ResponseRules: []*tometadatav3.Config_Rule{
		keep(ir.CauseHeader, ir.MarkItem, strings.Join(marks, "|")),
		keep("grpc-status", ir.WebStatusItem, "1[0-6]|[1-9]"),
	}})
}

// failedInHeaders selects the responses whose headers have a gRPC status other than OK, or those that have none.
func failedInHeaders(wanted bool) *accesslogv3.AccessLogFilter {
	present := &matcherv3.ValueMatcher{MatchPattern: &matcherv3.ValueMatcher_PresentMatch{PresentMatch: wanted}}
	return metadataFilter(answerMetadata, ir.WebStatusItem, present, !wanted)
}

func metadataFilter(namespace, key string, value *matcherv3.ValueMatcher, ifAbsent bool) *accesslogv3.AccessLogFilter {
	return &accesslogv3.AccessLogFilter{FilterSpecifier: &accesslogv3.AccessLogFilter_MetadataFilter{MetadataFilter: &accesslogv3.MetadataFilter{
		MatchIfKeyNotFound: wrapperspb.Bool(ifAbsent),
		Matcher: &matcherv3.MetadataMatcher{
			Filter: namespace,
			Path:   []*matcherv3.MetadataMatcher_PathSegment{{Segment: &matcherv3.MetadataMatcher_PathSegment_Key{Key: key}}},
			Value:  value,
		},
	}}}
}

// hasMetadata selects the requests or connections for which a filter has recorded a value.
func hasMetadata(namespace, key, value string) *accesslogv3.AccessLogFilter {
	exact := &matcherv3.ValueMatcher{MatchPattern: &matcherv3.ValueMatcher_StringMatch{StringMatch: translate.Matcher(value)}}
	return metadataFilter(namespace, key, exact, false)
}

func withFlags(flags ...string) *accesslogv3.AccessLogFilter {
	filter := flagged()
	filter.GetResponseFlagFilter().Flags = flags
	return filter
}

// causeItems returns the items of a series of requests that may have failed. A gateway's routes also name their policies.
func causeItems(atGateway bool) string {
	items := "," + ir.MarkItem + "=" + answerValue(ir.MarkItem) + "," + ir.WebStatusItem + "=" + answerValue(ir.WebStatusItem)
	items += "," + ir.StatusItem + "=%RESPONSE_CODE%"
	if atGateway {
		for _, guard := range []string{ir.TokenGuard, ir.KeyGuard, ir.RuleGuard, ir.LimitGuard, ir.CheckGuard, ir.ProcessorGuard} {
			items += "," + guard + "=%METADATA(ROUTE:" + ir.GuardsMetadataKey + ":" + guard + "):120%"
		}
	}
	return items
}

// withReason adds the tag that has the word for the text of a format. A series without one gets a default, or is dropped if that is empty.
func withReason(stat *statslogv3.Config_Stat, format string, reasons []ir.Reason, otherwise string) *statslogv3.Config_Stat {
	become := func(word string) *xdsmatch.Choice {
		change := &transformv3.TransformStat{UpdateTag: &transformv3.TransformStat_UpdateTag{NewTagValue: word}}
		if word == "" {
			change = &transformv3.TransformStat{DropStat: &transformv3.TransformStat_DropStat{}}
		}
		return xdsmatch.Action("word", change)
	}
	var options []*xdsmatch.Option
	for _, r := range reasons {
		hasPart := xdsmatch.Value("text", &statinputsv3.StatTagValueInput{}, xdsmatch.Contains(r.Part))
		options = append(options, &xdsmatch.Option{Predicate: hasPart, OnMatch: become(r.Word)})
	}
	rules := xdsmatch.FirstOf(options, become(otherwise))
	stat.Tags = append(stat.Tags, &statslogv3.Config_Tag{Name: ir.ReasonTag, ValueFormat: format, Rules: rules})
	return stat
}

func withHeader(header *routev3.HeaderMatcher) *accesslogv3.AccessLogFilter {
	filter := &accesslogv3.HeaderFilter{Header: header}
	return &accesslogv3.AccessLogFilter{FilterSpecifier: &accesslogv3.AccessLogFilter_HeaderFilter{HeaderFilter: filter}}
}
