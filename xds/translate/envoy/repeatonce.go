package envoy

import (
	_ "embed"
	"fmt"
	"net/http"
	"strings"

	expr "cel.dev/expr"
	xdsmatcherv3 "github.com/cncf/xds/go/xds/type/matcher/v3"
	xdstypev3 "github.com/cncf/xds/go/xds/type/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	matchingv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/common/matching/v3"
	compositev3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/composite/v3"
	headermutationv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/header_mutation/v3"
	luav3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/lua/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/translate"
	"github.com/federator/federator/xds/translate/xdsmatch"
)

// A request that no server has received may try every region. One that was sent may have crashed its server, so it is
// repeated only once, and only in the same region. Envoy's retry policy cannot tell the two apart: it has one number of
// retries, and one order of priorities. So the policy tries each priority twice, and an upstream filter, which Envoy runs before
// each attempt, answers in place of an attempt that would break the rule.
//
// That filter knows that an earlier attempt was sent because the count of sent bytes has grown. Envoy forgets the endpoints of
// earlier attempts, so a script keeps the region in the request's metadata. A first attempt in the caller's own region skips
// the script, which assumes that region if it has kept none.
//
// That attempt cannot skip the filter itself. Only an upstream filter can note that a first attempt has left the region, and of
// the inputs of Envoy's matchers only CEL can read the chosen endpoint. Envoy has no stable upstream filter that could do either.

const (
	repeatOnceFilter = "repeat_once"
	// attemptHeader carries Envoy's values to the script, which removes it.
	attemptHeader = "x-federator-attempt"
	// idempotentAttempts reach four priorities, with two attempts in each.
	idempotentAttempts = 8
)

//go:embed repeatonce.lua
var repeatOnceScript string

// repeatOnce returns that filter for a caller.
func (a Observer) repeatOnce() *hcmv3.HttpFilter {
	values := "%UPSTREAM_HEADER_BYTES_SENT%,%UPSTREAM_WIRE_BYTES_RECEIVED%,%CEL(upstream.locality.region)%," +
		formatLiteral(a.Region) + "," + addressField + "," + endpointField
	tell := &headermutationv3.HeaderMutation{Mutations: &headermutationv3.Mutations{RequestMutations: appendHeader(attemptHeader, values)}}
	script := &luav3.Lua{
		DefaultSourceCode: translate.InlineText(repeatOnceScript),
		SharedVmId:        repeatOnceFilter, // a sidecar has this filter for each port that it calls
	}
	run := &compositev3.ExecuteFilterAction{FilterChain: &compositev3.FilterChainConfiguration{TypedConfig: []*corev3.TypedExtensionConfig{
		{Name: "attempt", TypedConfig: translate.Pack(tell)},
		{Name: "script", TypedConfig: translate.Pack(script)},
	}}}
	condition := &xdsmatcherv3.CelMatcher{ExprMatch: &xdstypev3.CelExpression{CelExprParsed: &expr.ParsedExpr{Expr: a.needsScript()}}}
	isNeeded := xdsmatch.Custom("request", &xdsmatcherv3.HttpAttributesCelMatchInput{}, "cel", condition)
	if !a.NewChains {
		return translate.HTTPFilter(repeatOnceFilter, &matchingv3.ExtensionWithMatcher{
			ExtensionConfig: translate.Extension(repeatOnceFilter, &compositev3.Composite{}),
			XdsMatcher:      xdsmatch.When(isNeeded, xdsmatch.Action("run", run)),
		})
	}
	// CEL is two thirds of the filter's cost. A POST, which includes every gRPC call, is spared it.
	isNeeded = xdsmatch.Both(xdsmatch.Not(headerPredicate(":method", xdsmatch.Exact(http.MethodPost))), isNeeded)
	return translate.HTTPFilter(repeatOnceFilter, &compositev3.Composite{Matcher: xdsmatch.When(isNeeded, xdsmatch.Action("run", run))})
}

// disableRepeatOnce turns that filter off for a route.
func disableRepeatOnce(route *routev3.Route) {
	translate.ConfigureFilter(&route.TypedPerFilterConfig, repeatOnceFilter, &routev3.FilterConfig{Disabled: true})
}

// needsScript returns the syntax tree of this expression, because Envoy's matchers do not parse CEL:
//
//	(upstream.request_attempt_count > 1u || !(upstream.locality.region in [REGION, ""])) && request.method in ["GET", ...]
//
// Other methods are retried only if no server has received them. That includes a stream that a server has refused, although
// its bytes were sent.
//
// Envoy builds the lists again for each attempt. So new chains first rule out the usual case, with conditions that need no list.
func (a Observer) needsScript() *expr.Expr {
	call := func(function string, args ...*expr.Expr) *expr.Expr {
		return &expr.Expr{ExprKind: &expr.Expr_CallExpr{CallExpr: &expr.Expr_Call{Function: function, Args: args}}}
	}
	attribute := func(root string, fields ...string) *expr.Expr {
		e := &expr.Expr{ExprKind: &expr.Expr_IdentExpr{IdentExpr: &expr.Expr_Ident{Name: root}}}
		for _, field := range fields {
			e = &expr.Expr{ExprKind: &expr.Expr_SelectExpr{SelectExpr: &expr.Expr_Select{Operand: e, Field: field}}}
		}
		return e
	}
	constant := func(c *expr.Constant) *expr.Expr { return &expr.Expr{ExprKind: &expr.Expr_ConstExpr{ConstExpr: c}} }
	text := func(s string) *expr.Expr {
		return constant(&expr.Constant{ConstantKind: &expr.Constant_StringValue{StringValue: s}})
	}
	isOneOf := func(value *expr.Expr, texts ...string) *expr.Expr {
		return call("@in", value, &expr.Expr{ExprKind: &expr.Expr_ListExpr{ListExpr: &expr.Expr_CreateList{Elements: lists.Map(texts, text)}}})
	}
	one := constant(&expr.Constant{ConstantKind: &expr.Constant_Uint64Value{Uint64Value: 1}})
	region := attribute("upstream", "locality", "region")
	isRetry := call("_>_", attribute("upstream", "request_attempt_count"), one)
	isFar := call("!_", isOneOf(region, a.Region, ""))
	hasMethod := isOneOf(attribute("request", "method"), idempotentMethods()...)
	if !a.NewChains {
		return call("_&&_", call("_||_", isRetry, isFar), hasMethod)
	}
	no := constant(&expr.Constant{ConstantKind: &expr.Constant_BoolValue{}})
	ifFirst := call("_?_:_", call("_==_", region, text(a.Region)), no, call("_&&_", isFar, hasMethod))
	return call("_?_:_", isRetry, hasMethod, ifFirst)
}

// tryEachPriorityTwice changes the policy of [RetryUnsent], so that the next attempt after a reset can stay in its region.
func tryEachPriorityTwice(policy *routev3.RetryPolicy) {
	if policy.GetRetryPriority() != nil {
		policy.RetryPriority = nextPriorityAfter(2)
		policy.NumRetries = wrapperspb.UInt32(idempotentAttempts - 1)
	}
}

// tryEachPriorityOnce undoes [tryEachPriorityTwice], for a route that repeats no sent request.
func tryEachPriorityOnce(policy *routev3.RetryPolicy) {
	if proto.Equal(policy.GetRetryPriority(), nextPriorityAfter(2)) {
		policy.RetryPriority = nextPriorityAfter(1)
		policy.NumRetries = wrapperspb.UInt32(connectAttempts - 1)
	}
}

// endpointThatFailed replaces the format string of a failed request's endpoint. If the script has answered, Envoy has already
// chosen another endpoint, which never got the request.
func endpointThatFailed(format string) string { return unlessScriptKept(ir.EndpointLabel, format) }

// addressThatFailed is the same for [addressField].
func addressThatFailed() string { return unlessScriptKept("address", addressField) }

func unlessScriptKept(key, format string) string {
	command, parameter, _ := strings.Cut(strings.Trim(format, "%)"), "(")
	const either = `%%COALESCE({"operators":[{"command":"DYNAMIC_METADATA","param":"%s:%s"},{"command":%q,"param":%q}]})%%`
	return fmt.Sprintf(either, answerMetadata, key, command, parameter)
}
