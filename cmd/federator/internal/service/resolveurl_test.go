package service

import (
	"strings"
	"testing"

	"github.com/federator/federator/cmd/federator/internal/output"
	"github.com/federator/federator/internal/api/routespb"
)

// A request without a method is a TCP or TLS connection, which is closed instead of getting an HTTP status.
func TestExplainURLReportsFailures(t *testing.T) {
	tried := []*routespb.Match{{Route: &routespb.Source{Kind: "HTTPRoute", Namespace: "shop", Name: "cart"}, Rule: 2}}
	routing := func(method, outcome string, matches []*routespb.Match) *routespb.ExplainResponse {
		return &routespb.ExplainResponse{Method: method, Outcome: outcome, Matches: matches}
	}

	// Each key is a part of the text that must be printed for its request.
	for want, g := range map[string]*routespb.GatewayRequest{
		"none has this host name, so the connection is closed":  {Routing: routing("", routespb.OutcomeNoMatch, nil)},
		"no rule matches, so the request fails with status 404": {Routing: routing("GET", routespb.OutcomeNoMatch, tried)},
		"has no usable backend, so the connection is closed":    {Routing: routing("", routespb.OutcomeNoBackend, tried)},
		"shop/cart, but the request fails with status 500: invalid": {
			Routing: routing("GET", routespb.OutcomeFailure, tried),
			Failure: "invalid",
		},
		"it has no endpoint that can serve": {
			Routing:  routing("GET", routespb.OutcomeForward, tried),
			Backends: []*routespb.GatewayBackend{{Service: "shop/cart", Routing: &routespb.ExplainResponse{}}},
		},
	} {
		var out strings.Builder
		p := output.NewPrinter(&out)
		showURL(p, &routespb.ExplainURLResponse{Gateways: []*routespb.GatewayRequest{g}})
		if err := p.End(); err != nil || !strings.Contains(out.String(), want) {
			t.Errorf("expected %q, found the error %v and:\n%s", want, err, &out)
		}
	}
}
