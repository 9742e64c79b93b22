package service

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/federator/federator/cmd/federator/internal/output"
	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/api/routespb"
)

// explainURL implements "federator resolve URL": it explains what the ingress gateways do with a request for the URL.
func (a *app) explainURL(ctx context.Context, flags *pflag.FlagSet, request *routespb.ExplainURLRequest) error {
	for _, name := range []string{"path", "query", "grpc-method", "port", "as", "cluster", "client-address"} {
		if flags.Changed(name) {
			return usage.Errorf("--%s does not apply to a URL, which has the port, the path and the query; remove the flag", name)
		}
	}
	return askRoutes(ctx, a, routespb.RoutesClient.ExplainURL, request, showURL)
}

func showURL(p *output.Printer, r *routespb.ExplainURLResponse) {
	for i, g := range r.GetGateways() {
		if i > 0 {
			p.Gap()
		}
		showGatewayRequest(p, g)
	}
	output.ShowWarningsAfterGap(p, r.GetWarnings())
}

func showGatewayRequest(p *output.Printer, g *routespb.GatewayRequest) {
	routing := g.GetRouting()
	p.Line("gateway\t%s", strings.TrimSuffix(g.GetGateway().Ref()+", at "+strings.Join(g.GetAddresses(), " "), ", at "))
	p.Line("listener\t%s: %s on port %d, for %s", g.GetListener(), g.GetProtocol(), g.GetPort(), cmp.Or(g.GetHostname(), "all hosts"))
	if len(g.GetCertificates()) > 0 {
		p.Line("certificate\t%s", strings.Join(g.GetCertificates(), ", "))
	}
	isHTTP := routing.GetMethod() != ""
	if isHTTP {
		p.Line("request\t%s %s", routing.GetMethod(), routing.GetPath())
	}
	p.Line("route\t%s", describeGatewayOutcome(g, isHTTP))
	for _, effect := range g.GetEdge() {
		p.Line("edge\t%s", effect)
	}
	showFilters(p, routing.GetFilters())
	if isHTTP {
		showMatches(p, routing.GetMatches())
	}
	for _, b := range g.GetBackends() {
		p.Gap()
		showGatewayBackend(p, b)
	}
}

func describeGatewayOutcome(g *routespb.GatewayRequest, isHTTP bool) string {
	routing := g.GetRouting()
	matches, outcome := routing.GetMatches(), routing.GetOutcome()
	failure := "the connection is closed"
	switch {
	case isHTTP && outcome == routespb.OutcomeNoMatch:
		failure = "the request fails with status 404"
	case isHTTP:
		failure = "the request fails with status 500"
	}
	if outcome == routespb.OutcomeAmbiguous {
		return "none, because a semicolon or its spelling makes the URL ambiguous, so the request fails with status 400"
	}
	if len(matches) == 0 {
		return "none has this host name, so " + failure
	}
	last := matches[len(matches)-1] // rules are listed up to the first that matches
	rule := fmt.Sprintf("rule %s of %s", ruleName(last), last.GetRoute().Ref())
	switch outcome {
	case routespb.OutcomeNoMatch:
		return "no rule matches, so " + failure
	case routespb.OutcomeNoBackend:
		return rule + ", which has no usable backend, so " + failure
	case routespb.OutcomeFailure:
		return rule + ", but " + failure + ": " + g.GetFailure()
	}
	return rule
}

func showGatewayBackend(p *output.Printer, b *routespb.GatewayBackend) {
	where := "in the gateway's cluster"
	if b.GetFederated() {
		where = "in the federation"
	}
	p.Line("backend\t%s, port %d, %s: %s", b.GetService(), b.GetPort(), where, percent(b.GetShareBp()))
	if b.GetProblem() != "" {
		p.Line("problem\tits requests fail: %s", b.GetProblem())
	}
	if b.GetRouting() == nil {
		return
	}
	resolution := b.GetRouting().GetResolution()
	p.Line("from\t%s", strings.TrimSpace(resolution.GetFrom()+" "+resolution.GetFromReason()))
	p.Line("encryption\t%s", b.GetTls())
	showAccess(p, b.GetAccess())
	if !slices.ContainsFunc(resolution.GetPriorities(), func(priority *pb.ResolvedPriority) bool { return priority.GetLoadPercent() > 0 }) {
		p.Line("problem\tit has no endpoint that can serve, so its requests fail")
	}
	showRouting(p, b.GetRouting())
}
