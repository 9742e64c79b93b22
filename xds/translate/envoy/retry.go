package envoy

import (
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	xdsmatcherv3 "github.com/cncf/xds/go/xds/type/matcher/v3"
	mutationv3 "github.com/envoyproxy/go-control-plane/envoy/config/common/mutation_rules/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	matchingv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/common/matching/v3"
	actionv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/common/matcher/action/v3"
	headermutationv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/header_mutation/v3"
	routerv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/router/v3"
	codecv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/upstream_codec/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/translate"
	"github.com/federator/federator/xds/translate/xdsmatch"
)

// This file has the filters for the two rules of retries that Envoy's retry policy cannot express.
const (
	retryResetsFilter = "retry_resets"
	// The upstream filter addBackoffFilter adds backoffHeader to a response for the router, and
	// removeBackoffFilter removes it afterwards.
	addBackoffFilter, removeBackoffFilter = "add_backoff", "remove_backoff"
	backoffHeader                         = "x-federator-backoff"
)

// retryResets makes the router repeat an idempotent request whose connection closes before the response.
// That happens whenever a server's keep-alive timeout expires just as a request is sent. HTTP libraries
// repeat the request then, but they would get a 503 from Envoy instead.
//
// A route has one retry policy for all methods, so the filter adds the condition in a header, which the
// router removes. [SplitByMethod] spares the most common routes that filter.
func retryResets() *hcmv3.HttpFilter {
	addCondition := &headermutationv3.Mutations{RequestMutations: RetryOnReset()}
	return translate.HTTPFilter(retryResetsFilter, &matchingv3.ExtensionWithMatcher{
		ExtensionConfig: translate.Extension(retryResetsFilter, &headermutationv3.HeaderMutation{Mutations: addCondition}),
		XdsMatcher:      skipUnless(isIdempotent()),
	})
}

// RetryOnReset returns the change of a request's headers that [retryResets] makes.
func RetryOnReset() []*mutationv3.HeaderMutation { return appendHeader("x-envoy-retry-on", "reset") }

// retryGRPCResets extends [retryResets] to the gRPC calls of a route.
func retryGRPCResets(route *routev3.Route) {
	isGRPC := headerPredicate("content-type", xdsmatch.Prefix(translate.Matcher(grpcContentTypes).GetPrefix()))
	perRoute := &matchingv3.ExtensionWithMatcherPerRoute{XdsMatcher: skipUnless(append(isIdempotent(), isGRPC))}
	translate.ConfigureFilter(&route.TypedPerFilterConfig, retryResetsFilter, perRoute)
}

// DisableRetryResets turns [retryResets] off for a route.
func DisableRetryResets(route *routev3.Route) {
	translate.ConfigureFilter(&route.TypedPerFilterConfig, retryResetsFilter, &routev3.FilterConfig{Disabled: true})
}

// SplitByMethod replaces a last route that matches all requests by two that do without [retryResets]. The second also
// does without [Observer.repeatOnce], because it has no idempotent request.
//
// Other routes keep the filter. Envoy compares headers before paths, so every request that passes such a route would pay
// for the test of its method. And two copies of a filter's configuration would each have their own rate limits.
func SplitByMethod(routes []*routev3.Route) []*routev3.Route {
	if len(routes) == 0 {
		return nil
	}
	last := routes[len(routes)-1]
	if last.GetRoute().GetRetryPolicy() == nil || len(last.GetTypedPerFilterConfig()) > 0 {
		return routes
	}
	if !proto.Equal(last.GetMatch(), translate.AnyPath()) {
		return routes
	}
	DisableRetryResets(last)
	idempotent := forIdempotent(last)
	tryEachPriorityOnce(last.GetRoute().GetRetryPolicy())
	disableRepeatOnce(last)
	return slices.Insert(routes, len(routes)-1, idempotent)
}

// forIdempotent returns a copy of a route that matches only idempotent requests, and also repeats them after a reset.
func forIdempotent(route *routev3.Route) *routev3.Route {
	own := proto.CloneOf(route)
	own.Match.Headers = append(own.Match.Headers, HasIdempotentMethod())
	own.GetRoute().RetryPolicy.RetryOn += ",reset"
	return own
}

// HasIdempotentMethod matches the requests that Envoy may repeat after a reset.
func HasIdempotentMethod() *routev3.HeaderMatcher {
	return translate.HasHeader(":method", translate.MatchingRegex(strings.Join(idempotentMethods(), "|")))
}

// idempotentMethods are those of RFC 9110.
func idempotentMethods() []string {
	return []string{"GET", "HEAD", "OPTIONS", "TRACE", "PUT", "DELETE"}
}

// isIdempotent has a predicate for each idempotent method.
func isIdempotent() (alternatives []*xdsmatch.Predicate) {
	for _, method := range idempotentMethods() {
		alternatives = append(alternatives, headerPredicate(":method", xdsmatch.Exact(method)))
	}
	return alternatives
}

func headerPredicate(name string, value *xdsmatcherv3.StringMatcher) *xdsmatch.Predicate {
	return xdsmatch.Value("header", &matcherv3.HttpRequestHeaderMatchInput{HeaderName: name}, value)
}

// skipUnless skips a filter for the requests that match none of the alternatives.
func skipUnless(alternatives []*xdsmatch.Predicate) *xdsmatcherv3.Matcher {
	return xdsmatch.When(xdsmatch.Not(xdsmatch.Either(alternatives...)), skip())
}

func skip() *xdsmatch.Choice { return xdsmatch.Action("skip", &actionv3.SkipFilter{}) }

func appendHeader(name, value string) []*mutationv3.HeaderMutation {
	return []*mutationv3.HeaderMutation{{Action: &mutationv3.HeaderMutation_Append{Append: SetHeader(name, value)}}}
}

// clientRouter returns the router of a caller, with [Observer.repeatOnce] and the filters that [waitAtLeast] enables.
func (a Observer) clientRouter() []*hcmv3.HttpFilter {
	add := translate.DisabledFilter(addBackoffFilter, &headermutationv3.HeaderMutation{})
	remove := translate.DisabledFilter(removeBackoffFilter, &headermutationv3.HeaderMutation{})
	upstream := []*hcmv3.HttpFilter{a.repeatOnce(), add, translate.HTTPFilter("codec", &codecv3.UpstreamCodec{})}
	return []*hcmv3.HttpFilter{remove, translate.HTTPFilter("router", &routerv3.Router{SuppressEnvoyHeaders: true, UpstreamHttpFilters: upstream})}
}

// RouterSettingHeader returns a router that sets a request header to the expansion of a format, again for each retry.
func RouterSettingHeader(name, format string) *hcmv3.HttpFilter {
	set := &headermutationv3.HeaderMutation{Mutations: &headermutationv3.Mutations{RequestMutations: appendHeader(name, format)}}
	upstream := []*hcmv3.HttpFilter{translate.HTTPFilter(name, set), translate.HTTPFilter("codec", &codecv3.UpstreamCodec{})}
	return translate.HTTPFilter("router", &routerv3.Router{SuppressEnvoyHeaders: true, UpstreamHttpFilters: upstream})
}

// waitAtLeast makes Envoy wait 1 to 1.5 times the backoff before it retries a response.
//
// Envoy's own backoff is a random time that starts at zero. It has a minimum only if the response asks
// for one, as with Retry-After. So an upstream filter adds such a header to the route's responses.
func waitAtLeast(route *routev3.Route, backoff time.Duration) {
	const step = 8 * time.Millisecond // see [wrappedSeconds]
	backoff = (backoff + step - 1).Truncate(step)
	seconds := strconv.FormatUint(wrappedSeconds(backoff), 10)
	mutateResponses(route, addBackoffFilter, appendHeader(backoffHeader, seconds))
	mutateResponses(route, removeBackoffFilter, removeHeader(backoffHeader))
	route.GetRoute().GetRetryPolicy().RateLimitedRetryBackOff = &routev3.RetryPolicy_RateLimitedRetryBackOff{
		ResetHeaders: []*routev3.RetryPolicy_ResetHeader{{Name: backoffHeader, Format: routev3.RetryPolicy_SECONDS}},
		MaxInterval:  durationpb.New(backoff),
	}
}

func mutateResponses(route *routev3.Route, filter string, mutations []*mutationv3.HeaderMutation) {
	perRoute := &headermutationv3.HeaderMutationPerRoute{Mutations: &headermutationv3.Mutations{ResponseMutations: mutations}}
	translate.ConfigureFilter(&route.TypedPerFilterConfig, filter, perRoute)
}

// wrappedSeconds returns the number of seconds that Envoy reads as a multiple of 8 ms.
//
// The header has whole seconds, which Envoy multiplies by 1000 modulo 2^64. For a fraction of a second, the
// result is the very large number that wraps around to it. An Envoy that computes differently finds that
// number above the maximum interval, ignores it, and uses its own backoff.
func wrappedSeconds(d time.Duration) uint64 {
	const inverseOf125 = 0x1cac083126e978d5 // modulo 2^61; 1000 is 8 * 125
	return uint64(d.Milliseconds()/8) * inverseOf125 % (1 << 61)
}

// applyEnvoyRetries modifies a route that has the policy of [RetryUnsent].
func applyEnvoyRetries(route *routev3.Route, policy traffic.Effective) {
	action, r := route.GetRoute(), policy.Retry
	action.RetryPolicy = envoyRetryPolicy(action.GetRetryPolicy(), r)
	switch {
	case r == nil && policy.Timeouts != nil && translate.DurationOr(policy.Timeouts.BackendRequest, 0).AsDuration() > 0:
		DisableRetryResets(route) // Envoy treats a try that timed out as a reset, and only a retry policy may repeat that
	case r == nil || r.Attempts == nil && len(r.Codes)+len(r.GRPCCodes) == 0:
		tryEachPriorityTwice(action.GetRetryPolicy())
	default: // the policy says how often a request may be sent
		disableRepeatOnce(route)
		if slices.Contains(r.GRPCCodes, "UNAVAILABLE") {
			retryGRPCResets(route) // the caller would get UNAVAILABLE
		}
	}
	if ir.HasMinimumBackoff(policy) && len(r.Codes)+len(r.GRPCCodes) > 0 {
		waitAtLeast(route, r.BaseBackoff())
	}
}

// envoyRetryPolicy modifies and returns the policy of [RetryUnsent].
//
// Envoy has one number of retries and one choice of priority for all causes. The five retries in
// ever more distant localities suit only requests that no server has received. On a status code
// they would multiply the load of a failing service, and spread it to every region. So with codes
// the retries stay in their priority, which Envoy leaves when it has ejected the endpoints.
func envoyRetryPolicy(policy *routev3.RetryPolicy, r *traffic.Retry) *routev3.RetryPolicy {
	if r == nil {
		return policy
	}
	policy.RetryBackOff = translate.RetryBackoff(r)
	if len(r.Codes) == 0 && len(r.GRPCCodes) == 0 {
		policy.NumRetries = translate.NumberOr(r.Attempts, policy.GetNumRetries().GetValue())
		return policy
	}
	conditions := append([]string{policy.GetRetryOn()}, translate.GRPCConditions(r)...)
	if len(r.Codes) > 0 {
		conditions = append(conditions, "retriable-status-codes")
	}
	if slices.Contains(r.Codes, http.StatusGatewayTimeout) {
		conditions = append(conditions, "reset") // Envoy treats a try that timed out as a reset
	}
	policy.RetryOn, policy.RetriableStatusCodes = strings.Join(conditions, ","), r.Codes
	policy.NumRetries, policy.RetryPriority = translate.NumberOr(r.Attempts, translate.DefaultRetries), nil
	return policy
}
