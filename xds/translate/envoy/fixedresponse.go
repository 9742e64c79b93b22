package envoy

import (
	"slices"
	"strings"

	celexpr "cel.dev/expr"
	xdsmatcherv3 "github.com/cncf/xds/go/xds/type/matcher/v3"
	xdstypev3 "github.com/cncf/xds/go/xds/type/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	customv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/custom_response/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	localv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/http/custom_response/local_response_policy/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/translate"
	"github.com/federator/federator/xds/translate/xdsmatch"
)

const fallbackFilter = "fallback"

// unsentDetails are parts of the details of Envoy's own answers to requests that no server has received.
var unsentDetails = []string{"no_healthy_upstream", "cluster_not_found", "{overflow", "connection_failure", "{connection_timeout"}

func disabledFallbackFilter() *hcmv3.HttpFilter {
	return translate.DisabledFilter(fallbackFilter, &customv3.CustomResponse{})
}

// applyFixedResponse modifies a complete route. unusable is true if the route has no backend to forward to.
func applyFixedResponse(route *routev3.Route, f *traffic.FixedResponse, unusable bool) {
	if f == nil {
		return
	}
	var changes traffic.HeaderChanges
	for _, h := range f.Headers {
		changes.Set = append(changes.Set, traffic.Header{Name: strings.ToLower(h.Name), Value: h.Value})
	}
	headers, _ := headerChanges(&changes)
	var body *corev3.DataSource
	if f.Body != "" {
		body = translate.InlineText(f.Body)
	}
	switch {
	case !f.IsFallback() || unusable:
		route.Action = &routev3.Route_DirectResponse{DirectResponse: &routev3.DirectResponseAction{Status: f.Status, Body: body}}
		route.ResponseHeadersToAdd = append(route.ResponseHeadersToAdd, headers...)
		route.ResponseHeadersToAdd = append(route.ResponseHeadersToAdd, SetHeader(ir.CauseHeader, ir.FixedMark))
	case route.GetRoute() != nil:
		answer := &localv3.LocalResponsePolicy{StatusCode: wrapperspb.UInt32(f.Status), Body: body, ResponseHeadersToAdd: headers}
		translate.ConfigureFilter(&route.TypedPerFilterConfig, fallbackFilter, replaceUnsent(answer))
	}
}

// HasFixedResponse reports whether a route always answers with the response of a policy.
func HasFixedResponse(route *routev3.Route) bool {
	isMark := func(h *corev3.HeaderValueOption) bool { return proto.Equal(h, SetHeader(ir.CauseHeader, ir.FixedMark)) }
	return slices.ContainsFunc(route.GetResponseHeadersToAdd(), isMark)
}

// replaceUnsent returns the configuration that replaces the answers with [unsentDetails]. Only CEL can read the details.
func replaceUnsent(answer *localv3.LocalResponsePolicy) *customv3.CustomResponse {
	unsent := xdsmatch.Either(lists.Map(unsentDetails, detailsContain)...)
	return &customv3.CustomResponse{CustomResponseMatcher: xdsmatch.When(unsent, xdsmatch.Action(fallbackFilter, answer))}
}

// detailsContain is the expression response.code_details.contains(part). Envoy accepts it only as a parsed tree.
func detailsContain(part string) *xdsmatch.Predicate {
	response := &celexpr.Expr{Id: 1, ExprKind: &celexpr.Expr_IdentExpr{IdentExpr: &celexpr.Expr_Ident{Name: "response"}}}
	details := &celexpr.Expr{Id: 2, ExprKind: &celexpr.Expr_SelectExpr{SelectExpr: &celexpr.Expr_Select{Operand: response, Field: "code_details"}}}
	text := &celexpr.Constant{ConstantKind: &celexpr.Constant_StringValue{StringValue: part}}
	call := &celexpr.Expr_Call{Function: "contains", Target: details, Args: []*celexpr.Expr{{Id: 3, ExprKind: &celexpr.Expr_ConstExpr{ConstExpr: text}}}}
	parsed := &celexpr.ParsedExpr{Expr: &celexpr.Expr{Id: 4, ExprKind: &celexpr.Expr_CallExpr{CallExpr: call}}}
	matcher := &xdsmatcherv3.CelMatcher{ExprMatch: &xdstypev3.CelExpression{CelExprParsed: parsed}}
	return xdsmatch.Custom("response", &xdsmatcherv3.HttpAttributesCelMatchInput{}, "details", matcher)
}
