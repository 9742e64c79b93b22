package service

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/federator/federator/cmd/federator/internal/output"
	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/api/routespb"
)

// addRequestFlags adds the flags that describe a request to "federator resolve", and wraps its RunE to handle them and URLs.
func (a *app) addRequestFlags(cmd *cobra.Command, resolve *pb.ResolveRequest) {
	request := &routespb.ExplainRequest{Resolve: resolve}
	var headers, query []string
	flags := cmd.Flags()
	flags.StringVar(&request.Path, "path", "", "explain a request for this path (default: /)")
	flags.StringVar(&request.Method, "method", "", "explain a request with this HTTP method (default: GET)")
	flags.StringArrayVar(&headers, "header", nil, "explain a request with this header, as NAME=VALUE; can be repeated")
	flags.StringArrayVar(&query, "query", nil, "explain a request with this query parameter, as NAME=VALUE; can be repeated")
	flags.StringVar(&request.GrpcMethod, "grpc-method", "", "explain a proxyless gRPC call of this SERVICE/METHOD")
	flags.StringVar(&request.Caller, "as", "", "explain a request of this caller: NAMESPACE/ACCOUNT or a SPIFFE ID")
	flags.StringVar(&request.Cluster, "cluster", "", "explain a request of a client in this cluster (default: the replica's cluster)")
	gateway := flags.String("gateway", "", "for a URL, explain only this Gateway, as NAMESPACE/NAME")
	httpOnly := []string{"path", "method", "query"}
	for _, name := range httpOnly {
		usage.Exclusive(cmd, "grpc-method", name)
	}
	cmd.Long = `Explain which endpoints a client gets, and why.

With --path, --header, --as or another flag that describes a request, also explain which rule of
a route matches it, its backends, the policies in effect, and whether the caller is allowed. No
request is sent.

With a URL, explain what the ingress gateways do with a request from outside: its listener, its
rule, the policies in effect, and the endpoints that it reaches. The scheme is http, https, tls or
tcp, and --from is where the gateway runs.`
	cmd.Example = `  federator resolve shop/checkout --from eu-central
  federator resolve shop/checkout --path /api --header x-canary=yes --as shop/frontend
  federator resolve shop/checkout --grpc-method shop.v1.Checkout/Pay
  federator resolve https://shop.example.com/cart --method POST`
	resolveService := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if strings.Contains(args[0], "://") {
			if err := addHeadersAndQuery(request, headers, nil); err != nil {
				return err
			}
			return a.explainURL(cmd.Context(), flags, &routespb.ExplainURLRequest{
				Url: args[0], Gateway: *gateway, From: resolve.GetFrom(), Method: request.GetMethod(), Headers: request.GetHeaders(),
			})
		}
		if flags.Changed("gateway") {
			return usage.Errorf("--gateway requires a URL, such as https://shop.example.com/, in place of the service")
		}
		if !slices.ContainsFunc(append(httpOnly, "header", "grpc-method", "as", "cluster"), flags.Changed) {
			return resolveService(cmd, args)
		}
		if err := addHeadersAndQuery(request, headers, query); err != nil {
			return err
		}
		resolve.Service = args[0]
		return a.explainRequest(cmd.Context(), request)
	}
}

// addHeadersAndQuery adds the values of --header and --query to request. A header is NAME=VALUE, or "NAME: VALUE" as for curl.
func addHeadersAndQuery(request *routespb.ExplainRequest, headers, query []string) error {
	for _, header := range headers {
		at := strings.IndexAny(header, "=:")
		if at <= 0 {
			return usage.Errorf("--header %.100q: expected NAME=VALUE", header)
		}
		request.Headers = append(request.Headers, &routespb.Header{Name: header[:at], Value: strings.TrimSpace(header[at+1:])})
	}
	for _, pair := range query {
		name, value, ok := strings.Cut(pair, "=")
		if !ok || name == "" {
			return usage.Errorf("--query %.100q: expected NAME=VALUE", pair)
		}
		separator := "?"
		if strings.Contains(request.Path, "?") {
			separator = "&"
		}
		request.Path = cmp.Or(request.Path, "/") + separator + name + "=" + url.QueryEscape(value)
	}
	return nil
}

func (a *app) explainRequest(ctx context.Context, request *routespb.ExplainRequest) error {
	return askRoutes(ctx, a, routespb.RoutesClient.Explain, request, showRequest)
}

// askRoutes calls a method of the service Routes, and prints its response.
func askRoutes[Request any, Response proto.Message](
	ctx context.Context, a *app, method func(routespb.RoutesClient, context.Context, Request, ...grpc.CallOption) (Response, error),
	request Request, show func(*output.Printer, Response),
) error {
	return a.WithConn(ctx, func(ctx context.Context, conn grpc.ClientConnInterface) error {
		r, err := method(routespb.NewRoutesClient(conn), ctx, request)
		if err != nil {
			return err
		}
		return a.Print(r, func(p *output.Printer) { show(p, r) })
	})
}

func showRequest(p *output.Printer, r *routespb.ExplainResponse) {
	res := r.GetResolution()
	from := strings.TrimSpace(res.GetFrom() + " " + res.GetFromReason())
	if r.GetCluster() != "" {
		from += ", cluster " + r.GetCluster()
	}
	p.Line("service\t%s, port %d", res.GetService(), r.GetPort())
	p.Line("from\t%s", from)
	if r.GetGrpc() {
		p.Line("request\tgRPC call %s", r.GetPath())
	} else {
		p.Line("request\t%s %s", r.GetMethod(), r.GetPath())
	}
	showRoute(p, r)
	showAccess(p, r.GetAccess())
	showRouting(p, r)
	p.Gap()
	if unsplit := res.GetSplit().GetUnsplit(); unsplit != "" {
		p.Line("The service's own endpoints get the request: %s", unsplit)
	}
	p.Line("TCP clients: %s", describeConnections(r.GetTcp(), res.GetService()))
	p.Line("DNS clients: %s", describeConnections(r.GetDns(), res.GetService()))
	for _, warning := range r.GetWarnings() {
		p.Line("warning: %s", warning)
	}
}

func showRoute(p *output.Printer, r *routespb.ExplainResponse) {
	p.Line("route\t%s", describeOutcome(r))
	showFilters(p, r.GetFilters())
}

func showFilters(p *output.Printer, filters []*routespb.Filter) {
	for _, f := range filters {
		p.Line("filter\t%s", strings.TrimSuffix(f.GetEffect()+", for "+f.GetBackend(), ", for ")) // names the backend only if there is one
	}
}

func showRouting(p *output.Printer, r *routespb.ExplainResponse) {
	res := r.GetResolution()
	showMatches(p, r.GetMatches())
	if versions := res.GetSplit().GetVersions(); len(versions) > 0 {
		p.Gap()
		showVersions(p, versions)
	}
	getsNoTraffic := func(priority *pb.ResolvedPriority) bool { return priority.GetLoadPercent() == 0 }
	if serving := slices.DeleteFunc(slices.Clone(res.GetPriorities()), getsNoTraffic); len(serving) > 0 {
		p.Gap()
		showLocalities(p, serving)
	}
	showPolicy(p, r.GetPolicy())
}

func ruleName(m *routespb.Match) string {
	if m.GetRuleName() != "" {
		return fmt.Sprintf("%d (%s)", m.GetRule(), m.GetRuleName())
	}
	return fmt.Sprint(m.GetRule())
}

func describeOutcome(r *routespb.ExplainResponse) string {
	const grpcFailure = "the call fails with UNAVAILABLE"
	failure := func(httpStatus int) string {
		if r.GetGrpc() {
			return grpcFailure
		}
		return fmt.Sprint("the request fails with status ", httpStatus)
	}
	matches := r.GetMatches()
	if len(matches) == 0 {
		return "none, so the service's default endpoints get the request"
	}
	last := matches[len(matches)-1] // rules are listed up to the first that matches
	rule := fmt.Sprintf("rule %s of %s", ruleName(last), last.GetRoute().Ref())
	switch outcome := r.GetOutcome(); {
	case outcome == routespb.OutcomeNoMatch:
		return "no rule matches, so " + failure(404)
	case outcome == routespb.OutcomeNoBackend:
		return rule + ", which has no usable backend, so " + failure(500)
	case outcome == routespb.OutcomeRedirect && r.GetGrpc():
		return rule + ", which redirects, so " + grpcFailure
	}
	return rule
}

func showAccess(p *output.Printer, decisions []*routespb.Access) {
	for _, d := range decisions {
		at := ""
		if len(decisions) > 1 {
			at = " by " + strings.Join(d.GetServers(), ", ")
		}
		p.Line("access\t%s%s: %s", d.GetDecision(), at, d.GetReason())
		if d.GetDryRun() != "" {
			p.Line("dry run\twould be denied%s: %s", at, d.GetDryRun())
		}
	}
}

func showMatches(p *output.Printer, matches []*routespb.Match) {
	for i, m := range matches {
		if i == 0 {
			p.Gap()
			p.Row("ROUTE", "RULE", "MATCHES", "WHY")
		}
		if m.GetMatched() {
			p.Row(m.GetRoute().Ref(), ruleName(m), "yes", cmp.Or(strings.Join(m.GetConditions(), ", and "), "it applies to every request"))
		} else {
			p.Row(m.GetRoute().Ref(), ruleName(m), "no", "it requires that "+m.GetMismatch())
		}
	}
}

func versionName(v *pb.ResolvedVersion) string {
	if v.GetCluster() == "" {
		return v.GetService()
	}
	return v.GetService() + " in " + v.GetCluster()
}

// showVersions lists the backends of a traffic split, with the configured weight and the resulting share of each.
func showVersions(p *output.Printer, versions []*pb.ResolvedVersion) {
	p.Row("BACKEND", "WEIGHT", "SHARE", "WHY")
	for _, v := range versions {
		why := v.GetReason()
		if v.GetFails() {
			why = "its requests fail: " + why
		}
		p.Row(versionName(v), percent(v.GetConfiguredBp()), percent(v.GetShareBp()), why)
	}
}

func showPolicy(p *output.Printer, sections []*routespb.PolicySection) {
	for i, s := range sections {
		if i == 0 {
			p.Gap()
			p.Row("POLICY", "FROM", "SETTINGS")
		}
		settings, _ := json.Marshal(s.GetSettings().AsInterface()) // it was decoded from JSON
		if s.GetExpires() != nil {
			settings = fmt.Appendf(settings, " until %s", output.Time(s.GetExpires()))
		}
		source := "a running drill"
		if s.GetSource() != nil {
			source = s.GetSource().Ref()
		}
		p.Row(s.GetName(), source, string(settings))
	}
}

// describeConnections says how TCP or DNS clients, which cannot match on requests, are split between the versions of a service.
func describeConnections(split *pb.ResolvedSplit, service string) string {
	if split.GetUnsplit() != "" {
		return "100% " + service + ", because " + split.GetUnsplit()
	}
	var shares []string
	for _, v := range split.GetVersions() {
		shares = append(shares, percent(v.GetShareBp())+" "+versionName(v))
	}
	return cmp.Or(strings.Join(shares, ", "), "100% "+service)
}
