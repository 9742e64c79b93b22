package edgefilters

import (
	"net/http"
	"slices"
	"strings"
	"time"

	mutationv3 "github.com/envoyproxy/go-control-plane/envoy/config/common/mutation_rules/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	authzv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/ext_authz/v3"
	rbacfilterv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/rbac/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/ingress/edgepolicy"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/signals"
	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/translate"
	"github.com/federator/federator/xds/translate/envoy"
	"github.com/federator/federator/xds/translate/xdsmatch"
)

// This file has the filters that ask an authorization server. They never make Envoy select the route again, because the
// request would then skip the checks of its new route.

const (
	// maxDenialBytes is room for a login page.
	maxDenialBytes = 128 << 10
	// sentPrefix starts the name under which a header of the client waits for the check, if the server sets it too.
	sentPrefix = ownPrefix + "sent-"
	// askedHeader marks the requests that have passed the [loginSlot].
	askedHeader = ownPrefix + "asked"
	// checkBackoff replaces Envoy's default of a second.
	checkBackoff = 5 * time.Millisecond
)

// externalAuth returns the filters that ask the server of a policy, which has a cluster. They must be the last of their
// slot: when a filter has waited, Envoy skips the others of that slot.
//
// Envoy leaves a header of the client in place if the server omits it. So the headers that the server may set are removed
// first. Those of them that the server also reads, such as Authorization, reach it under their own name all the same.
func externalAuth(p *edgepolicy.Resolved, cluster string, route *routev3.Route) []proto.Message {
	a := p.Spec.ExternalAuth
	var before []*mutationv3.HeaderMutation
	var sent []*corev3.HeaderValue
	for _, name := range a.ResponseHeaders() {
		if name == "authorization" || slices.Contains(a.RequestHeaders(), name) {
			before = append(before, SetHeader(sentPrefix+name, "%REQ("+name+")%"))
			sent = append(sent, &corev3.HeaderValue{Key: name, Value: "%REQ(" + sentPrefix + name + ")%"})
			route.RequestHeadersToRemove = append(slices.Clip(route.RequestHeadersToRemove), sentPrefix+name)
		}
		before = append(before, removal(name))
	}
	check := newCheck(p)
	if a.Protocol == traffic.AuthOverGRPC {
		check.Services = grpcCheck(p, cluster)
	} else {
		check.Services = httpCheck(a, cluster, sent)
		check.AllowedHeaders = headerList(append(a.RequestHeaders(), "x-forwarded-for"))
	}
	if len(before) == 0 {
		return []proto.Message{check}
	}
	return []proto.Message{changeRequest(before...), check}
}

// beforeJWT divides the filters of a check between the [loginSlot] and the [requestSlot]. The listeners of earlier releases
// lack the former, and their connections outlive an upgrade. So the latter refuses the requests that have not passed it.
func beforeJWT(check []proto.Message, route *routev3.Route) (first, later []proto.Message) {
	route.RequestHeadersToRemove = append(slices.Clip(route.RequestHeadersToRemove), askedHeader)
	first = append([]proto.Message{changeRequest(SetHeader(askedHeader, "yes"))}, check...)
	unasked := deny(loginSlot, xdsmatch.Not(headerHas(askedHeader, xdsmatch.Exact("yes"))))
	return first, []proto.Message{&rbacfilterv3.RBAC{Matcher: allowUnless(unasked)}}
}

// failDenialWithSuccess replaces a denial whose status is 2xx. Envoy allows a request only after status 200, and would hand a
// server's 202 to the client, which would believe that the backend has accepted its request. The mark makes it count as
// auth-unavailable, also for a call of gRPC.
func failDenialWithSuccess() *hcmv3.ResponseMapper {
	return &hcmv3.ResponseMapper{
		Filter:       answersWith("response.code_details == 'ext_authz_denied' && response.code < 300"),
		StatusCode:   wrapperspb.UInt32(http.StatusServiceUnavailable),
		Body:         translate.InlineText("federator: the authorization server has neither allowed nor denied the request; only status 200 allows it\n"),
		HeadersToAdd: []*corev3.HeaderValueOption{envoy.SetHeader(ir.CauseHeader, string(signals.ProtocolError))},
	}
}

// newCheck has the settings of both protocols.
func newCheck(p *edgepolicy.Resolved) *authzv3.ExtAuthz {
	a := p.Spec.ExternalAuth
	check := &authzv3.ExtAuthz{
		TransportApiVersion:        corev3.ApiVersion_V3,
		ShadowMode:                 a.DryRun,
		StatusOnError:              &typev3.HttpStatus{Code: typev3.StatusCode_ServiceUnavailable},
		ValidateMutations:          true,
		MaxDeniedResponseBodyBytes: maxDenialBytes,
		AllowedHeaders:             headerList(a.RequestHeaders()),
		DisallowedHeaders:          headerList([]string{ownPrefix + "*"}),
		// A denial says nothing about the health of the route's backend.
		ChargeClusterResponseStats:     wrapperspb.Bool(false),
		EnableDynamicMetadataIngestion: wrapperspb.Bool(false),
	}
	if a.DryRun { // whose decisions appear only in Envoy's metrics
		check.StatPrefix = p.StatisticsName()
	}
	if a.Protocol == traffic.AuthOverGRPC { // validation has examined the lists of HTTP
		check.DecoderHeaderMutationRules = forbidChanges("(?i)" + traffic.ReservedAuthHeaders)
	}
	if a.ForwardsBody() {
		// A truncated body could hide what the server looks for. A dry run refuses nothing.
		check.WithRequestBody = &authzv3.BufferSettings{MaxRequestBytes: a.ForwardBody.MaxSize, AllowPartialMessage: a.DryRun}
	}
	return check
}

func grpcTarget(server traffic.Backend, cluster string) *corev3.GrpcService_EnvoyGrpc_ {
	return &corev3.GrpcService_EnvoyGrpc_{EnvoyGrpc: &corev3.GrpcService_EnvoyGrpc{
		ClusterName: cluster,
		Authority:   server.Service.Name + "." + server.Service.Namespace,
	}}
}

func grpcCheck(p *edgepolicy.Resolved, cluster string) *authzv3.ExtAuthz_GrpcService {
	limit := p.Spec.ExternalAuth.Limit()
	return &authzv3.ExtAuthz_GrpcService{GrpcService: &corev3.GrpcService{
		TargetSpecifier: grpcTarget(p.Server, cluster),
		Timeout:         durationpb.New(limit),
		RetryPolicy:     checkRetries(limit),
	}}
}

// httpCheck adds some headers to the check, beside those from which servers for nginx and Traefik read the original request.
func httpCheck(a *traffic.ExternalAuth, cluster string, headers []*corev3.HeaderValue) *authzv3.ExtAuthz_HttpService {
	const method, scheme, host, target = "%REQ(:method)%", "%REQ(x-forwarded-proto)%", "%REQ(:authority)%", "%REQ(:path)%"
	service := &authzv3.HttpService{
		ServerUri: &corev3.HttpUri{
			Uri:              "http://" + a.BackendRef.Name, // which Envoy requires, and does not use
			HttpUpstreamType: &corev3.HttpUri_Cluster{Cluster: cluster},
			Timeout:          durationpb.New(a.Limit()),
		},
		AuthorizationRequest: &authzv3.AuthorizationRequest{HeadersToAdd: append(headers,
			&corev3.HeaderValue{Key: "x-forwarded-method", Value: method},
			&corev3.HeaderValue{Key: "x-forwarded-proto", Value: scheme},
			&corev3.HeaderValue{Key: "x-forwarded-host", Value: host},
			&corev3.HeaderValue{Key: "x-forwarded-uri", Value: target},
			&corev3.HeaderValue{Key: "x-original-method", Value: method},
			&corev3.HeaderValue{Key: "x-original-url", Value: scheme + "://" + host + target},
		)},
		AuthorizationResponse: &authzv3.AuthorizationResponse{
			// Overwriting would keep only the last value of a repeated header.
			AllowedUpstreamHeadersToAppend: headerList(a.ResponseHeaders()),
			AllowedUpstreamHeaders:         headerList(a.OverrideHeaders()),
			AllowedClientHeadersOnSuccess:  headerList([]string{"set-cookie"}),
		},
		RetryPolicy: checkRetries(a.Limit()),
	}
	if a.HTTP != nil {
		service.PathPrefix = strings.TrimRight(a.HTTP.Path, "/")
		service.PathOverride = a.HTTP.FixedPath
	}
	return &authzv3.ExtAuthz_HttpService{HttpService: service}
}

// checkRetries repeats a check that no server has received. Envoy could not limit the repetitions of one that was sent, and
// that may crash every server that gets it.
//
// A check whose connection is reset fails. The retries, faults and rate limits of the server's TrafficPolicy do not apply.
func checkRetries(limit time.Duration) *corev3.RetryPolicy {
	unsent := envoy.RetryUnsent()
	priority := unsent.GetRetryPriority()
	hosts := unsent.GetRetryHostPredicate()[0]
	return &corev3.RetryPolicy{
		RetryOn:    unsent.GetRetryOn(),
		NumRetries: unsent.GetNumRetries(),
		// Envoy also takes the longest backoff for the timeout of each attempt.
		RetryBackOff: &corev3.BackoffStrategy{BaseInterval: durationpb.New(checkBackoff), MaxInterval: durationpb.New(limit)},
		RetryPriority: &corev3.RetryPolicy_RetryPriority{
			Name:       priority.GetName(),
			ConfigType: &corev3.RetryPolicy_RetryPriority_TypedConfig{TypedConfig: priority.GetTypedConfig()},
		},
		RetryHostPredicate: []*corev3.RetryPolicy_RetryHostPredicate{{
			Name:       hosts.GetName(),
			ConfigType: &corev3.RetryPolicy_RetryHostPredicate_TypedConfig{TypedConfig: hosts.GetTypedConfig()},
		}},
		HostSelectionRetryMaxAttempts: unsent.GetHostSelectionRetryMaxAttempts(),
	}
}

// headerList returns nil for no names. A star at the end of a name stands for any text.
func headerList(names []string) *matcherv3.ListStringMatcher {
	if len(names) == 0 {
		return nil
	}
	list := &matcherv3.ListStringMatcher{}
	list.Patterns = lists.Map(names, translate.Matcher)
	return list
}
