package edgefilters

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	xdsmatcherv3 "github.com/cncf/xds/go/xds/type/matcher/v3"
	mutationv3 "github.com/envoyproxy/go-control-plane/envoy/config/common/mutation_rules/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	bodysizev3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/body_size_limit/v3"
	procv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/ext_proc/v3"
	headermutationv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/header_mutation/v3"
	rbacfilterv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/rbac/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/ingress/edgepolicy"
	"github.com/federator/federator/xds/translate"
	"github.com/federator/federator/xds/translate/envoy"
	"github.com/federator/federator/xds/translate/xdsmatch"
)

// maxProcessorAnswer limits one message of a processor, because all tenants share the gateway's memory.
const maxProcessorAnswer = 1 << 20

// externalProcessor returns the filters that call the processor of a rule, which has a cluster.
//
// No processor may set Content-Length: with a wrong one, a backend would take a part of one request for another. Envoy refuses
// a new body that differs from that header, so it is removed first. A response passes the filters in reverse order.
func externalProcessor(e *edgepolicy.Effective, cluster string) (filters []proto.Message) {
	p := e.Processor.Spec.ExternalProcessor
	if p.Buffers() {
		filters = append(filters, refuseStreams(p))
	}
	if p.Request == edgepolicy.SendBody {
		limit := &bodysizev3.BodySizeLimit{MaxRequestBytes: wrapperspb.UInt64(edgepolicy.MaxProcessedBytes)}
		// The gateway waits for the body, so the backend could not ask for it with status 100.
		filters = append(filters, limit, changeRequest(removal("content-length"), removal("expect")))
	}
	if p.Response != edgepolicy.SendBody {
		return append(filters, callProcessor(e, cluster))
	}
	// The client must not be able to hide a response from the processor by asking for it compressed, or in pieces.
	whole := changeRequest(removal("accept-encoding"), removal("range"))
	unmeasured := &headermutationv3.Mutations{ResponseMutations: []*mutationv3.HeaderMutation{removal("content-length")}}
	return append(filters, whole, callProcessor(e, cluster), &headermutationv3.HeaderMutation{Mutations: unmeasured})
}

// refuseStreams refuses the requests whose body may never end. If they skipped the processor, any client could pose as one.
func refuseStreams(p *edgepolicy.ExternalProcessor) *rbacfilterv3.RBAC {
	grpc := &xdsmatcherv3.StringMatcher{MatchPattern: &xdsmatcherv3.StringMatcher_Prefix{Prefix: "application/grpc"}, IgnoreCase: true}
	streams := []*xdsmatch.Predicate{headerHas("upgrade", xdsmatch.Regex(`\C+`)), headerHas("content-type", grpc)}
	if p.Response == edgepolicy.SendBody {
		events := &xdsmatcherv3.StringMatcher_Contains{Contains: "text/event-stream"}
		streams = append(streams, headerHas("accept", &xdsmatcherv3.StringMatcher{MatchPattern: events, IgnoreCase: true}))
	}
	return &rbacfilterv3.RBAC{Matcher: allowUnless(deny("processed-stream", xdsmatch.Either(streams...)))}
}

func callProcessor(e *edgepolicy.Effective, cluster string) *procv3.ExternalProcessor {
	p := e.Processor.Spec.ExternalProcessor
	mode := &procv3.ProcessingMode{}
	mode.RequestHeaderMode, mode.RequestBodyMode = sendModes(cmp.Or(p.Request, edgepolicy.SendHeaders))
	mode.ResponseHeaderMode, mode.ResponseBodyMode = sendModes(p.Response)
	retries := checkRetries(p.Limit())
	retries.RetryOn = envoy.RetryUnsent().GetRetryOn() // a processor that has got the request may have acted on it
	target := grpcTarget(e.Processor.Processor, cluster)
	target.EnvoyGrpc.MaxReceiveMessageLength = wrapperspb.UInt32(maxProcessorAnswer)
	return &procv3.ExternalProcessor{
		GrpcService:      &corev3.GrpcService{TargetSpecifier: target, RetryPolicy: retries},
		ProcessingMode:   mode,
		MessageTimeout:   durationpb.New(p.Limit()),
		FailureModeAllow: p.FailOpen,
		StatusOnError:    &typev3.HttpStatus{Code: typev3.StatusCode_ServiceUnavailable},
		StatPrefix:       e.Processor.StatisticsName(),
		RouteCacheAction: procv3.ExternalProcessor_RETAIN,
		MutationRules:    processorRules(e),
		ForwardRules:     &procv3.HeaderForwardingRules{DisallowedHeaders: headerList([]string{ownPrefix + "*"})},
	}
}

func sendModes(part edgepolicy.Processed) (procv3.ProcessingMode_HeaderSendMode, procv3.ProcessingMode_BodySendMode) {
	switch part {
	case edgepolicy.SendBody:
		return procv3.ProcessingMode_SEND, procv3.ProcessingMode_BUFFERED
	case edgepolicy.SendHeaders:
		return procv3.ProcessingMode_SEND, procv3.ProcessingMode_NONE
	}
	return procv3.ProcessingMode_SKIP, procv3.ProcessingMode_NONE
}

// processorRules protect the target and the framing of a request, and the headers that the gateway or a policy vouches for.
// A backend may read an underscore as a hyphen, so no name may have one.
func processorRules(e *edgepolicy.Effective) *mutationv3.HeaderMutationRules {
	protected := strings.Replace(traffic.ReservedAuthHeaders, "content-.*", "content-length", 1) + `|.*_.*`
	for _, name := range slices.Concat(traffic.ForgeableHeaders(), e.Headers()) {
		protected += "|" + strings.ReplaceAll(regexp.QuoteMeta(name), `\*`, `.*`)
	}
	if len(protected) > traffic.MaxRegexProgramSize/2 { // Envoy might reject the whole table
		return &mutationv3.HeaderMutationRules{DisallowAll: wrapperspb.Bool(true), DisallowIsError: wrapperspb.Bool(true)}
	}
	return forbidChanges(protected)
}

// forbidChanges fails a request if a server changes a pseudo-header, or one whose name matches. By default Envoy would go on
// without the change, although that may have been meant to refuse or restrict the request.
func forbidChanges(names string) *mutationv3.HeaderMutationRules {
	return &mutationv3.HeaderMutationRules{
		DisallowSystem:     wrapperspb.Bool(true),
		DisallowExpression: translate.RouteRegex(names),
		DisallowIsError:    wrapperspb.Bool(true),
	}
}
