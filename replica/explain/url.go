package explain

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/federation/feature/apierror"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/ingress"
	"github.com/federator/federator/ingress/compile"
	"github.com/federator/federator/ingress/edgepolicy"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/api/routespb"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/signals"
)

// The limits of the answer about a URL.
const (
	maxExplainedGateways = 8
	maxExplainedMatches  = 20
	maxExplainedWarnings = 10
)

// visit is a request or a connection from outside.
type visit struct {
	explainer *Explainer
	servers   *servers
	// protocols are those of the listeners that can take it.
	protocols []ingress.Protocol
	host      string
	port      uint16
	request   traffic.Request
	from      clientLocation
}

// ExplainURL implements [routespb.RoutesServer].
func (s *Explainer) ExplainURL(ctx context.Context, request *routespb.ExplainURLRequest) (*routespb.ExplainURLResponse, error) {
	v, err := s.newVisit(request)
	if err != nil {
		return nil, err
	}
	if s.Ingress == nil || !s.Ingress.Store.Ready() {
		return nil, apierror.Unmet("NOT_READY", "replica %s has not read its Gateways yet; try again, or run: federator check", s.Self.Name)
	}
	v.servers = s.newServers(ctx)
	v.servers.directory = s.Ingress.Local
	out := &routespb.ExplainURLResponse{Warnings: v.warnings()}
	var names []string
	for _, g := range s.Ingress.Store.Gateways() {
		names = append(names, g.Name.String())
		l := v.listenerOf(g)
		if l == nil || request.GetGateway() != "" && request.GetGateway() != g.Name.String() {
			continue
		}
		if len(out.Gateways) == maxExplainedGateways {
			out.Warnings = append(out.Warnings, "more Gateways have a listener for this URL; choose one with --gateway")
			break
		}
		explained, err := v.asReadBy(g).explain(g, l)
		if err != nil {
			return nil, err
		}
		out.Gateways = append(out.Gateways, explained)
	}
	if len(out.Gateways) == 0 {
		return nil, v.noListener(request.GetGateway(), names, out.Warnings)
	}
	return out, nil
}

func (v *visit) noListener(wanted string, gateways, warnings []string) error {
	if wanted != "" && !slices.Contains(gateways, wanted) {
		return apierror.Missing("accepted Gateway", wanted, gateways)
	}
	advice := "list the Gateways with: federator get gateways"
	if len(warnings) > 0 {
		advice = brief.List(warnings, 3)
	}
	return apierror.Unmet("NO_LISTENER", "no Gateway that replica %s serves has a listener of protocol %s for %s on port %d; %s",
		v.explainer.Self.Name, v.protocols[0], v.host, v.port, advice)
}

var repeatedSlashes, ambiguousPath = regexp.MustCompile(`//+`), regexp.MustCompile(ingress.AmbiguousPath)

func (s *Explainer) newVisit(r *routespb.ExplainURLRequest) (v *visit, err error) {
	parsed, err := url.Parse(r.GetUrl())
	if err != nil || parsed.Hostname() == "" || len(r.GetUrl()) > maxExplainedText {
		return nil, apierror.Invalid("expected a URL such as https://shop.example.com/cart, found %.100q", r.GetUrl())
	}
	v = &visit{explainer: s, host: strings.ToLower(strings.TrimSuffix(parsed.Hostname(), "."))}
	port := parsed.Port()
	switch parsed.Scheme {
	case "http":
		v.protocols = []ingress.Protocol{ingress.HTTP, ingress.TCP}
		port = cmp.Or(port, "80")
	case "https":
		v.protocols = []ingress.Protocol{ingress.HTTPS, ingress.TLS, ingress.TCP}
		port = cmp.Or(port, "443")
	case "tls":
		v.protocols = []ingress.Protocol{ingress.TLS, ingress.TCP}
		port = cmp.Or(port, "443")
	case "tcp":
		v.protocols = []ingress.Protocol{ingress.TCP}
	default:
		return nil, apierror.Invalid("expected a URL with the scheme http, https, tls or tcp, found %.100q", parsed.Scheme)
	}
	number, err := strconv.ParseUint(port, 10, 16)
	if err != nil || number == 0 {
		return nil, apierror.Invalid("expected a URL with a port from 1 to 65535, found %.100q", r.GetUrl())
	}
	v.port = uint16(number)
	// A gateway decodes unreserved characters, and removes dot segments, before it routes.
	parsed.RawPath = ingress.DecodeUnreserved(parsed.EscapedPath())
	path := cmp.Or(parsed.ResolveReference(parsed).EscapedPath(), "/")
	if parsed.RawQuery != "" {
		path += "?" + parsed.RawQuery
	}
	v.request, err = explainedRequest(&routespb.ExplainRequest{Method: r.GetMethod(), Path: path, Headers: r.GetHeaders()})
	if err != nil {
		return nil, err
	}
	v.request.Headers["host"] = []string{parsed.Host}
	v.from, err = s.locateClient(s.Catalog.Conditions(), &pb.ResolveRequest{From: r.GetFrom()})
	return v, err
}

// asReadBy returns a copy of the visit without the repeated slashes and the headers that a Gateway does not preserve.
func (v visit) asReadBy(g *ingress.Gateway) *visit {
	if !g.Edge.Preserve.RepeatedSlashes {
		path, _, _ := strings.Cut(v.request.Path, "?")
		v.request.Path = repeatedSlashes.ReplaceAllString(path, "/") + v.request.Path[len(path):]
	}
	if !g.Edge.Preserve.HeadersWithUnderscores {
		v.request.Headers = maps.Clone(v.request.Headers)
		maps.DeleteFunc(v.request.Headers, func(name string, _ []string) bool { return strings.Contains(name, "_") })
	}
	return &v
}

func (v *visit) listenerOf(g *ingress.Gateway) *ingress.Listener {
	port := g.Port(v.port)
	if port == nil {
		return nil
	}
	if l := port.Listener(v.host); l != nil && slices.Contains(v.protocols, l.Protocol) {
		return l
	}
	return nil
}

// warnings returns the findings on the Gateways, on the routes that were written for the host, and on the policies
// of their namespaces that have lost their target.
func (v *visit) warnings() (warnings []string) {
	reports := v.explainer.Ingress.Reports("")
	orphans := compile.PoliciesWithoutTargets(reports)
	for _, report := range reports {
		if !report.Concerns(v.host, v.port) {
			continue
		}
		warnings = append(warnings, orphans[report.Origin.Namespace]...)
		delete(orphans, report.Origin.Namespace)
		for _, problem := range report.Problems() {
			warnings = append(warnings, fmt.Sprintf("%s: %s", report.Origin, problem))
		}
	}
	return brief.Most(warnings, maxExplainedWarnings)
}

func (v *visit) explain(g *ingress.Gateway, l *ingress.Listener) (*routespb.GatewayRequest, error) {
	out := &routespb.GatewayRequest{
		Gateway:   sourceOf(traffic.Origin{Kind: compile.Gateway, Cluster: g.Cluster, Namespace: g.Name.Namespace, Name: g.Name.Name}),
		Addresses: g.Addresses,
		Listener:  l.Name,
		Protocol:  string(l.Protocol),
		Port:      uint32(v.port),
		Hostname:  l.Hostname,
		Routing:   &routespb.ExplainResponse{Port: uint32(v.port), Outcome: routespb.OutcomeNoMatch},
	}
	for _, c := range l.Certificates {
		out.Certificates = append(out.Certificates, c.Secret.String())
	}
	var rule *ingress.Rule
	if l.Protocol == ingress.HTTP || l.Protocol == ingress.HTTPS {
		rule = v.chooseRule(l, out.Routing)
	} else if rule = v.chooseStream(g, l); rule != nil {
		out.Routing.Matches = []*routespb.Match{{Route: sourceOf(rule.Origin), Rule: 1, Matched: true}}
	}
	if clients := g.Port(v.port).Clients; l.Protocol == ingress.HTTPS && clients != nil && !clients.Optional {
		out.Edge = append(out.Edge, "the Gateway requires a client certificate")
	}
	if rule == nil {
		return out, nil
	}
	out.Edge = append(out.Edge, v.describeEdge(rule.Edge)...)
	if rule.Failure != "" {
		out.Routing.Outcome = routespb.OutcomeFailure
		out.Failure = rule.Failure
		return out, nil
	}
	out.Routing.Outcome = outcomeOf(rule.Filters, rule.Backends)
	v.addFilters(out.Routing, rule)
	for _, b := range rule.Backends {
		backend, err := v.explainBackend(g, l, rule, b)
		if err != nil {
			return nil, err
		}
		out.Backends = append(out.Backends, backend)
	}
	return out, nil
}

// chooseRule tries the rules in order, as the gateway does. It returns nil if none matches.
func (v *visit) chooseRule(l *ingress.Listener, out *routespb.ExplainResponse) *ingress.Rule {
	out.Method, out.Path = v.request.Method, v.request.Path
	path, _, _ := strings.Cut(v.request.Path, "?")
	if ambiguousPath.MatchString(path) {
		out.Outcome = routespb.OutcomeAmbiguous
		return nil
	}
	for _, step := range ingress.Steps(l.Rules(v.host)) {
		if step.Refuses(v.request) {
			out.Outcome = routespb.OutcomeAmbiguous
			return nil
		}
		rule := step.Rule
		if rule == nil {
			continue
		}
		match := tryRule(rule.Origin, rule.Index, rule.Name, &rule.Match, &v.request)
		out.Matches = append(out.Matches[max(0, len(out.Matches)+1-maxExplainedMatches):], match)
		if match.GetMatched() {
			return rule
		}
	}
	return nil
}

// chooseStream returns the route of a connection as a rule, or nil. Of the edge policies, only the Gateway's lists of
// addresses apply to it.
func (v *visit) chooseStream(g *ingress.Gateway, l *ingress.Listener) *ingress.Rule {
	stream := l.Stream(v.host)
	if stream == nil {
		return nil
	}
	rule := &ingress.Rule{Origin: stream.Origin, Action: traffic.Action{Backends: stream.Backends}}
	if policies := g.Edge.Default; policies != nil {
		rule.Edge = &edgepolicy.Effective{Addresses: policies.Addresses}
		rule.Failure = policies.Failure
	}
	return rule
}

func (v *visit) addFilters(out *routespb.ExplainResponse, rule *ingress.Rule) {
	add := func(backend string, effects ...string) {
		for _, effect := range effects {
			out.Filters = append(out.Filters, &routespb.Filter{Backend: backend, Effect: effect})
		}
	}
	if rule.CORS != nil {
		add("", "allow CORS requests from "+cmp.Or(brief.List(rule.CORS.AllowOrigins, 5), "no origin"))
	}
	add("", rule.Filters.Effects(&rule.Match, v.request.Path)...)
	for _, b := range rule.Backends {
		add(b.Service.String(), b.Filters.Effects(&rule.Match, v.request.Path)...)
	}
}

// describeEdge says what the edge policies of a rule do to a request. e may be nil.
func (v *visit) describeEdge(e *edgepolicy.Effective) (effects []string) {
	if e == nil {
		return nil
	}
	add := func(policies []*edgepolicy.Resolved, effect string) {
		for _, p := range policies {
			effects = append(effects, p.Origin.String()+" "+effect)
		}
	}
	add(e.Addresses, "checks the client's address")
	for _, p := range e.Tokens {
		if e.IsOptional(p) {
			add([]*edgepolicy.Resolved{p}, "refuses an invalid JWT")
		} else {
			add([]*edgepolicy.Resolved{p}, "requires a valid JWT")
		}
	}
	for _, bound := range e.Claims {
		if jwt := bound.Policy.Spec.JWT; len(jwt.Claims)+len(jwt.Scopes) > 0 {
			add([]*edgepolicy.Resolved{bound.Policy}, "requires certain claims or scopes")
		}
	}
	add(e.Keys, "requires an API key")
	for _, p := range e.Checks {
		effects = append(effects, v.describeCheck(p))
	}
	for _, bound := range e.Limits {
		add([]*edgepolicy.Resolved{bound.Policy}, "limits the rate of requests")
	}
	if e.MaxBodyBytes > 0 {
		effects = append(effects, fmt.Sprintf("the body may have %d bytes", e.MaxBodyBytes))
	}
	if p := e.Processor; p != nil {
		effects = append(effects, fmt.Sprintf("%s calls %s:%d", p.ProcessorName(), p.Processor.Service, p.Processor.Port))
	}
	if e.Rewrite != nil {
		effects = append(effects, "the backend gets the path "+e.Rewrite.Apply(v.request.Path))
	}
	if len(e.Upgrades) > 0 {
		effects = append(effects, "the client may upgrade to "+strings.Join(e.Upgrades, " or "))
	}
	if e.GRPCWeb {
		effects = append(effects, "gRPC-Web is translated to gRPC")
	}
	if e.ForwardingHeaders {
		effects = append(effects, "the backend gets X-Forwarded-Host, X-Forwarded-Port and X-Real-IP")
	}
	if e.Cache {
		effects = append(effects, "the response may come from the cache")
	}
	return effects
}

// describeCheck names an authorization server, and the causes under which its denials and its outages are counted.
func (v *visit) describeCheck(p *edgepolicy.Resolved) string {
	a := p.Spec.ExternalAuth
	asks := fmt.Sprintf("%s asks %s:%d over %s", p.CheckName(), p.Server.Service, p.Server.Port, a.Protocol)
	if service, _ := v.backendService(p.Server); service == nil || !hasHealthyEndpoint(service) {
		asks += ", which has no healthy endpoint"
	}
	if a.DryRun {
		return asks + "; it is a dry run, so the request passes in any case"
	}
	return fmt.Sprintf("%s; a denial counts as %s, and no decision within %s gets status 503 as %s",
		asks, signals.EdgeAuthDenied, a.Limit(), signals.AuthUnavailable)
}

// explainBackend follows the request from the gateway to a backend, as if it were a call from a pod with a sidecar.
func (v *visit) explainBackend(
	g *ingress.Gateway, l *ingress.Listener, rule *ingress.Rule, b traffic.Backend,
) (*routespb.GatewayBackend, error) {
	s := v.explainer
	out := &routespb.GatewayBackend{
		Service:   b.Service.String(),
		Port:      uint32(b.Port),
		Federated: b.Import,
		ShareBp:   uint32(uint64(b.Weight) * 10_000 / max(1, totalWeight(rule.Backends))),
		Problem:   b.Problem,
	}
	secured := g.BackendTLS[ingress.BackendPort{Service: b.Service, Import: b.Import, Port: b.Port}]
	if l.Protocol != ingress.HTTP && len(l.Certificates) == 0 {
		secured = nil
	}
	if secured != nil {
		out.Problem = cmp.Or(out.Problem, secured.Problem)
	}
	service, cond := v.backendService(b)
	if service == nil {
		out.Problem = cmp.Or(out.Problem, "this replica knows no endpoints of it")
	}
	if out.Problem != "" || b.Filters.Redirect != nil {
		return out, nil
	}
	call := &podCall{explainer: s, servers: v.servers, place: v.from.Locality, request: v.request, out: &routespb.ExplainCallResponse{
		Identity: identity.WorkloadID(s.TrustDomain, g.Name.Namespace, ingress.Account(g.Name.Name)).String(),
	}}
	if b.Import {
		call.out.Match = routespb.MatchClusterset
	}
	rewrite := rule.Filters.Rewrite
	if b.Filters.Rewrite.ChangesPath() {
		rewrite = b.Filters.Rewrite
	}
	call.request.Path = rewrite.Apply(&rule.Match, v.request.Path)
	if byPolicy := rule.Edge.PathRewrite(); byPolicy != nil {
		call.request.Path = byPolicy.Apply(v.request.Path)
	}
	e := call.newExplanation(service, b.Port, cond, true)
	e.out.Resolution.FromReason = v.from.reason
	e.addBackends()
	call.addServers(e, secured == nil)
	out.Access = call.out.Access
	out.Tls = describeBackendTLS(call.out, secured)
	e.rule = &traffic.Rule{Policy: rule.Policy.Over(service.Traffic.ServicePolicy())}
	out.Routing = e.out
	return out, e.addPolicy()
}

// backendService returns nil for a service that this replica does not know.
func (v *visit) backendService(b traffic.Backend) (*catalog.Service, *catalog.Conditions) {
	switch s, name := v.explainer, catalog.ServiceName(b.Service); {
	case b.Import:
		return s.Catalog.Service(name), s.Catalog.Conditions()
	case s.Ingress.Local != nil:
		return s.Ingress.Local.Service(name, ""), s.Ingress.Local.Conditions()
	}
	return nil, nil
}

func describeBackendTLS(call *routespb.ExplainCallResponse, secured *ingress.BackendTLS) string {
	switch {
	case secured != nil:
		return "TLS to " + secured.Hostname + ", because of a BackendTLSPolicy"
	case call.GetMtls() == routespb.MTLSYes:
		return "mTLS as " + call.GetIdentity()
	case call.GetMtls() == routespb.MTLSPartly:
		return "mTLS as " + call.GetIdentity() + " where possible: " + call.GetMtlsReason()
	}
	return "none that the gateway adds"
}

func hasHealthyEndpoint(s *catalog.Service) bool {
	return slices.ContainsFunc(s.Backends, func(b catalog.Backend) bool { return slices.Contains(b.Health, catalog.Healthy) })
}
