package explain

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"google.golang.org/protobuf/types/known/structpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/serverport"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/federation/feature/apierror"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/api/routespb"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/locality"
)

// The limits of a request that is explained.
const (
	maxExplainedHeaders = 100
	maxExplainedText    = 8 << 10
)

// explanation follows one request through the routes and policies of a service.
type explanation struct {
	explainer *Explainer
	service   *catalog.Service
	port      catalog.Port
	client    traffic.Client
	request   traffic.Request
	// in resolves the port for the client.
	in locality.Input
	// servers knows what the servers of the request do with it.
	servers *servers
	// rule is the one that matches, or nil.
	rule *traffic.Rule
	out  *routespb.ExplainResponse
}

// Explain implements [routespb.RoutesServer].
func (s *Explainer) Explain(ctx context.Context, request *routespb.ExplainRequest) (*routespb.ExplainResponse, error) {
	e, err := s.newExplanation(ctx, request)
	if err != nil {
		return nil, err
	}
	caller, err := callerID(request.GetCaller(), e.explainer.TrustDomain)
	if err != nil {
		return nil, err
	}
	e.chooseRule()
	e.addBackends()
	e.addConnections()
	e.addAccess(caller)
	e.addWarnings()
	return e.out, e.addPolicy()
}

func (s *Explainer) newExplanation(ctx context.Context, r *routespb.ExplainRequest) (e *explanation, err error) {
	e = &explanation{explainer: s, client: traffic.Envoy, servers: s.newServers(ctx)}
	if r.GetGrpcMethod() != "" {
		e.client = traffic.GRPC
	}
	if e.request, err = explainedRequest(r); err != nil {
		return nil, err
	}
	e.request.Client = e.client
	if e.service, err = s.Service(r.GetResolve().GetService()); err != nil {
		return nil, err
	}
	cond := s.Catalog.Conditions()
	from, err := s.locateClient(cond, r.GetResolve())
	if err != nil {
		return nil, err
	}
	mtls := serverport.MTLSOf(cond, e.service)
	if e.port, err = explainedPort(e.service, mtls, r.GetResolve().GetPort()); err != nil {
		return nil, err
	}
	cluster, err := s.clientCluster(r.GetCluster(), from.Region)
	if err != nil {
		return nil, err
	}
	offering := e.service.Offering(e.port, mtls, s.TrustDomain)
	e.in = locality.Input{Service: offering, Conditions: cond, Client: from.Locality, Port: e.port.Number, Cluster: cluster}
	if s.Ramp != nil {
		e.in.Ramp = s.Ramp(e.service.Name)
	}
	e.out = &routespb.ExplainResponse{
		Port: uint32(e.port.Number), Cluster: cluster, Method: e.request.Method, Path: e.request.Path, Grpc: e.client == traffic.GRPC,
		Resolution: &pb.ResolveResponse{
			Service: e.service.Name.String(), From: from.String(), FromReason: from.reason, Headless: e.service.Headless,
		},
	}
	return e, nil
}

// explainedRequest checks a request and fills in its defaults.
func explainedRequest(r *routespb.ExplainRequest) (traffic.Request, error) {
	request := traffic.Request{
		Client:  traffic.Envoy,
		Method:  strings.ToUpper(cmp.Or(r.GetMethod(), http.MethodGet)),
		Path:    cmp.Or(r.GetPath(), "/"),
		Headers: map[string][]string{},
	}
	call := strings.TrimPrefix(r.GetGrpcMethod(), "/")
	if r.GetGrpcMethod() != "" {
		if service, method, _ := strings.Cut(call, "/"); service == "" || method == "" || strings.ContainsAny(method, "/?") {
			return request, apierror.Invalid("expected a gRPC method such as shop.v1.Checkout/Pay, found %.100q", r.GetGrpcMethod())
		}
		if r.GetMethod() != "" || r.GetPath() != "" {
			return request, apierror.Invalid("a gRPC method determines the HTTP method and the path; pass either it or them")
		}
		request.Method = http.MethodPost
		request.Path = "/" + call
	}
	switch {
	case !strings.HasPrefix(request.Path, "/") || len(request.Path) > maxExplainedText:
		return request, apierror.Invalid("expected a path that starts with '/' and has at most %d bytes, found %.100q",
			maxExplainedText, request.Path)
	case len(request.Method) > 32 || strings.ContainsFunc(request.Method, func(r rune) bool { return r < 'A' || r > 'Z' }):
		return request, apierror.Invalid("expected an HTTP method such as GET, found %.100q", request.Method)
	case len(r.GetHeaders()) > maxExplainedHeaders:
		return request, apierror.Invalid("expected at most %d headers, found %d", maxExplainedHeaders, len(r.GetHeaders()))
	}
	for _, h := range r.GetHeaders() {
		name, value := strings.ToLower(h.GetName()), h.GetValue()
		if name == "" || len(name)+len(value) > maxExplainedText {
			return request, apierror.Invalid("header %.100q: expected a name, and at most %d bytes", name, maxExplainedText)
		}
		request.Headers[name] = append(request.Headers[name], value)
	}
	if _, given := request.Headers["content-type"]; !given && r.GetGrpcMethod() != "" {
		request.Headers["content-type"] = []string{"application/grpc"}
	}
	return request, nil
}

// explainedPort returns the given port, or else the only TCP port, or else the only one with routes.
func explainedPort(service *catalog.Service, mtls *catalog.MTLS, written string) (catalog.Port, error) {
	if written != "" {
		return dialledPort(service, mtls, written)
	}
	var all, routed []string
	for _, p := range service.Ports {
		if p.Protocol != catalog.TCP {
			continue
		}
		all = append(all, fmt.Sprint(p.Number))
		if service.Traffic != nil && slices.ContainsFunc(service.Traffic.Rules, func(r traffic.Rule) bool { return r.Port == p.Number }) {
			routed = append(routed, fmt.Sprint(p.Number))
		}
	}
	switch {
	case len(all) == 0:
		return catalog.Port{}, apierror.Invalid("service %s has no TCP port, so routes and policies do not apply to it", service.Name)
	case len(all) == 1:
		return dialledPort(service, mtls, all[0])
	case len(routed) == 1:
		return dialledPort(service, mtls, routed[0])
	}
	return catalog.Port{}, apierror.Invalid("service %s has the TCP ports %s; choose one with --port", service.Name, strings.Join(all, ", "))
}

// clientCluster returns the given cluster, or else this replica's for a client in its region.
func (s *Explainer) clientCluster(written, region string) (string, error) {
	if written == "" && region == s.Self.Region {
		return s.Self.Cluster, nil
	}
	var known []string
	s.Catalog.Records(region, catalog.RecordCluster, func(r *catalog.Record) bool {
		known = append(known, r.Cluster.Name)
		return true
	})
	switch {
	case written == "" && len(known) == 1:
		return known[0], nil
	case written != "" && !slices.Contains(known, written):
		return "", apierror.Invalid("region %s has no cluster %.100q; pass --from with the region of the client's cluster", region, written)
	}
	return written, nil
}

func sourceOf(o traffic.Origin) *routespb.Source {
	if o == (traffic.Origin{}) {
		return nil
	}
	return &routespb.Source{Kind: string(o.Kind), Namespace: o.Namespace, Name: o.Name, Cluster: o.Cluster}
}

// chooseRule tries the rules in order, as the client does.
func (e *explanation) chooseRule() {
	e.out.Outcome = routespb.OutcomeNoRoute
	for _, rule := range e.service.Traffic.RulesFor(e.port.Number, e.in.Cluster) {
		match := tryRule(rule.Origin, rule.Index, rule.Name, &rule.Match, &e.request)
		e.out.Matches = append(e.out.Matches, match)
		e.out.Outcome = routespb.OutcomeNoMatch
		if match.GetMatched() {
			e.rule = &rule
			break
		}
	}
	if e.rule == nil {
		return
	}
	e.out.Outcome = outcomeOf(e.rule.Filters, e.rule.Backends)
	e.addFilters("", e.rule.Filters)
	for _, b := range e.rule.Backends {
		e.addFilters(b.Service.String(), b.Filters)
	}
}

// tryRule says whether a rule of a route matches a request.
func tryRule(route traffic.Origin, index int, name string, match *traffic.Match, r *traffic.Request) *routespb.Match {
	conditions, unmet := match.Evaluate(r)
	return &routespb.Match{
		Route: sourceOf(route), Rule: uint32(index + 1), RuleName: name, Conditions: conditions, Matched: unmet == "", Mismatch: unmet,
	}
}

// outcomeOf returns what a rule does with the requests that it matches.
func outcomeOf(filters traffic.Filters, backends []traffic.Backend) string {
	switch {
	case filters.Redirect != nil:
		return routespb.OutcomeRedirect
	case slices.ContainsFunc(backends, isUsable):
		return routespb.OutcomeForward
	}
	return routespb.OutcomeNoBackend
}

func isUsable(b traffic.Backend) bool { return b.Weight > 0 && b.Problem == "" }

func (e *explanation) addFilters(backend string, filters traffic.Filters) {
	for _, effect := range traffic.SupportedFilters(e.client, filters).Effects(&e.rule.Match, e.request.Path) {
		e.out.Filters = append(e.out.Filters, &routespb.Filter{Backend: backend, Effect: effect})
	}
}

// policy returns the policy that the request meets. The fault of a drill replaces that of a policy.
func (e *explanation) policy() traffic.Effective {
	policy := e.service.Traffic.ServicePolicy()
	if e.rule != nil {
		policy = e.rule.Policy
	}
	policy = policy.At(e.explainer.Now())
	if fault := e.drillFault(); fault != nil {
		policy.Fault = fault
	}
	return policy
}

// drillFault returns nil for a client in another region, whose drills only that region applies.
func (e *explanation) drillFault() *traffic.Fault {
	if e.in.Client.Region != e.in.Conditions.Region {
		return nil
	}
	return e.in.Conditions.Faults[e.service.Name]
}

func (e *explanation) addPolicy() error {
	policy := e.policy()
	settings, err := structOf(policy.Settings)
	if err != nil {
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(settings.GetFields())) {
		section := &routespb.PolicySection{Name: name, Settings: settings.GetFields()[name], Source: sourceOf(policy.Sources[name].Origin)}
		if name == "fault" && e.drillFault() != nil {
			section.Source = nil
		} else if name == "fault" {
			section.Expires = timestamppb.New(policy.FaultEnd())
		}
		e.out.Policy = append(e.out.Policy, section)
	}
	return e.addTelemetry()
}

// addWarnings names the settings that the client ignores, and the objects that do not apply.
func (e *explanation) addWarnings() {
	warn := func(format string, args ...any) { e.warn(fmt.Sprintf(format, args...)) }
	e.addBackendWarnings()
	e.addNetworkWarnings()
	limitations := (&traffic.Policy{Settings: e.policy().Settings}).Limitations()
	if e.rule != nil {
		action := traffic.Action{Filters: e.rule.Filters, Backends: e.rule.Backends}
		limitations = append(limitations, (&traffic.Route{Rules: []traffic.RouteRule{{Action: action}}}).Limitations()...)
	}
	if t := e.service.Traffic.ServiceTelemetry(); t != nil {
		limitations = append(limitations, t.Limitations()...)
	}
	for _, l := range limitations.For(e.client) {
		warn("%s clients do not support %s", l.Clients, l.Feature)
	}
	for _, status := range e.explainer.Catalog.TrafficStatusesOf(e.service.Name) {
		for _, problem := range status.Problems() {
			warn("%s: %s", status.Origin, problem)
		}
	}
	if e.service.Traffic == nil {
		return
	}
	for _, rule := range e.service.Traffic.Rules {
		if rule.Port == e.port.Number && rule.Cluster != "" && rule.Cluster != e.in.Cluster && !rule.Match.All() {
			warn("the matches of %s apply only to that cluster's clients; pass --cluster %s to be one", rule.Origin, rule.Cluster)
		}
	}
}

// addTelemetry adds the service's telemetry policy as one more section.
func (e *explanation) addTelemetry() error {
	policy := e.service.Traffic.ServiceTelemetry()
	if policy == nil {
		return nil
	}
	settings, err := structOf(policy.TelemetrySettings)
	section := &routespb.PolicySection{Name: "telemetry", Settings: structpb.NewStructValue(settings), Source: sourceOf(policy.Origin)}
	e.out.Policy = append(e.out.Policy, section)
	return err
}

// structOf returns settings as they are written in JSON.
func structOf(settings any) (*structpb.Struct, error) {
	out := &structpb.Struct{}
	text, err := json.Marshal(settings)
	if err == nil {
		err = out.UnmarshalJSON(text)
	}
	return out, apierror.Refused(err)
}

func (e *explanation) warn(warnings ...string) {
	for _, warning := range warnings {
		e.out.Warnings = lists.AppendNew(e.out.Warnings, warning)
	}
}

// addBackendWarnings says where a policy does less for the request's backends than it seems to.
func (e *explanation) addBackendWarnings() {
	for _, b := range e.receivers() {
		e.warn(policiesNotApplied(e.explainer.Catalog, e.service, catalog.ServiceName(b.Service))...)
	}
	if e.rule != nil && e.client == traffic.Envoy {
		e.warn(firstRequestNotSticky(e.rule)...)
	}
}
