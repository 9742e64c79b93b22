package operator

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/raftprotocol"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/api/kindspb"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/api/routespb"
	"github.com/federator/federator/kinds"
	"github.com/federator/federator/replica/builtin"
	"github.com/federator/federator/test/support/must"
)

func (f *fixture) objectsService() kindspb.ObjectsServer {
	return f.server.Objects(builtin.Kinds(), func(context.Context, catalog.Role) error { return nil })
}

func (f *fixture) changeRequest(documents string) *kindspb.ChangeRequest {
	f.t.Helper()
	l := &kinds.Loader{Kinds: builtin.Kinds()}
	request := &kindspb.ChangeRequest{}
	l.Load("f", []byte(documents), nil)
	if len(l.Errors) > 0 {
		f.t.Fatal(l.Errors)
	}
	for _, o := range l.Objects {
		request.Objects = append(request.Objects, &kindspb.Object{Kind: o.Kind.Name, Name: o.Name, Spec: o.Spec})
	}
	return request
}

// applyDocuments applies YAML documents, and returns the warnings.
func (f *fixture) applyDocuments(documents string) (warnings string) {
	f.t.Helper()
	return f.submitDocuments(documents, false)
}

func (f *fixture) dryRunDocuments(documents string) (warnings string) {
	f.t.Helper()
	return f.submitDocuments(documents, true)
}

func (f *fixture) submitDocuments(documents string, dryRun bool) (warnings string) {
	f.t.Helper()
	request := f.changeRequest(documents)
	request.DryRun = dryRun
	response, err := f.objectsService().Apply(f.localContext(), request)
	must.OK(f.t, err)
	for _, change := range response.GetChanges() {
		warnings += strings.Join(change.GetWarnings(), "\n")
	}
	return warnings
}

// shopObject returns the YAML document of an object in namespace shop.
func shopObject(kind, name, spec string) string {
	version := builtin.Kinds().Named(kind).APIVersion
	return fmt.Sprintf("---\n{apiVersion: %s, kind: %s, metadata: {name: %s, namespace: shop}, spec: %s}\n", version, kind, name, spec)
}

// shopRoute returns an HTTPRoute that is attached to the service shop/PARENT, and named after it.
func shopRoute(parent, rules string) string {
	return shopObject("HTTPRoute", parent, "{parentRefs: [{group: '', kind: Service, name: "+parent+"}], rules: "+rules+"}")
}

// cartVersions declares the services shop/cart at 10.1.0.1 and shop/cart-v2 at 10.1.0.2.
var cartVersions = shopObject("StaticService", "cart",
	"{identities: [shop/cart], ports: [{name: http, port: 80}], endpoints: [{address: 10.1.0.1}]}") +
	shopObject("StaticService", "cart-v2", "{identities: [shop/cart-v2], ports: [{name: http, port: 80}], endpoints: [{address: 10.1.0.2}]}")

// explanation holds the parts of an explained request that the tests compare.
type explanation struct {
	Outcome    string
	Rules      []int // the rules that match
	Versions   []versionShare
	Filters    []string
	Policy     []policySection
	Access     []string // the decisions
	Warnings   string
	UnsplitDNS string
}

type versionShare struct {
	Service     string
	BasisPoints int
	Fails       bool
}

// policySection names a setting and the object that it comes from.
type policySection struct{ Name, Source string }

// explain explains a request to shop/cart.
func (f *fixture) explain(r *routespb.ExplainRequest) explanation {
	f.t.Helper()
	r.Resolve = &pb.ResolveRequest{Service: "shop/cart"}
	e, err := f.server.Explainer.Explain(f.localContext(), r)
	must.OK(f.t, err)
	out := explanation{Outcome: e.GetOutcome(), Warnings: strings.Join(e.GetWarnings(), "\n"), UnsplitDNS: e.GetDns().GetUnsplit()}
	for _, m := range e.GetMatches() {
		if m.GetMatched() {
			out.Rules = append(out.Rules, int(m.GetRule()))
		}
	}
	for _, v := range e.GetResolution().GetSplit().GetVersions() {
		out.Versions = append(out.Versions, versionShare{Service: v.GetService(), BasisPoints: int(v.GetShareBp()), Fails: v.GetFails()})
	}
	for _, filter := range e.GetFilters() {
		out.Filters = append(out.Filters, filter.GetEffect())
	}
	for _, p := range e.GetPolicy() {
		out.Policy = append(out.Policy, policySection{Name: p.GetName(), Source: p.GetSource().Ref()})
	}
	for _, a := range e.GetAccess() {
		out.Access = append(out.Access, a.GetDecision())
	}
	return out
}

// The route of shop/cart has five rules, numbered from 1. For each request, explain names the matching rule, the share of each
// backend (10,000 basis points are all traffic), the filters, and the object that sets the timeout.
func TestExplainFollowsARequestThroughRulesAndPolicies(t *testing.T) {
	f := newFixture(t)
	f.applyDocuments(cartVersions +
		shopObject("TrafficPolicy", "limits", "{targetRefs: [{kind: Service, name: cart}], timeouts: {request: 5s}}") +
		shopRoute("cart", `[
  {backendRefs: [{name: cart, weight: 3}, {name: cart-v2}]},
  {matches: [{headers: [{name: x-canary, value: "yes"}]}], backendRefs: [{name: cart-v2}], timeouts: {request: 1s}},
  {matches: [{path: {value: /old}}], filters: [{type: RequestRedirect, requestRedirect: {path: {type: ReplacePrefixMatch, replacePrefixMatch: /new}}}]},
  {matches: [{path: {value: /half}}], backendRefs: [{name: cart}, {name: missing}]},
  {matches: [{path: {value: /a.B}}], backendRefs: [{name: cart}], filters: [{type: RequestMirror, requestMirror: {backendRef: {name: cart-v2}}}]}]`))
	limits := []policySection{{Name: "timeouts", Source: "trafficpolicy/shop/limits"}}
	allowed := []string{routespb.Allowed} // no access policy exists
	ignoreTexts := cmpopts.IgnoreFields(explanation{}, "Warnings", "UnsplitDNS")
	for _, tt := range []struct {
		request     *routespb.ExplainRequest
		want        explanation
		wantWarning string
	}{{
		request: &routespb.ExplainRequest{Path: "/older"}, // the prefix /old matches only whole segments
		want: explanation{
			Outcome:  "forward",
			Rules:    []int{1},
			Versions: []versionShare{{Service: "shop/cart", BasisPoints: 7500}, {Service: "shop/cart-v2", BasisPoints: 2500}},
			Policy:   limits,
			Access:   allowed,
		},
	}, {
		request: &routespb.ExplainRequest{Headers: []*routespb.Header{{Name: "X-Canary", Value: "yes"}}},
		want: explanation{
			Outcome:  "forward",
			Rules:    []int{2},
			Versions: []versionShare{{Service: "shop/cart-v2", BasisPoints: 10000}},
			Policy:   []policySection{{Name: "timeouts", Source: "httproute/shop/cart"}},
			Access:   allowed,
		},
	}, {
		request: &routespb.ExplainRequest{Path: "/old/a?b"},
		want: explanation{
			Outcome: "redirect",
			Rules:   []int{3},
			Filters: []string{"redirect with status 302 to /new/a?b"},
			Policy:  limits,
		},
	}, {
		request: &routespb.ExplainRequest{Path: "/half"},
		want: explanation{
			Outcome:  "forward",
			Rules:    []int{4},
			Versions: []versionShare{{Service: "shop/cart", BasisPoints: 5000}, {Service: "shop/missing", BasisPoints: 5000, Fails: true}},
			Policy:   limits,
			Access:   allowed,
		},
	}, {
		request: &routespb.ExplainRequest{Path: "/a.B/C"},
		want: explanation{
			Outcome:  "forward",
			Rules:    []int{5},
			Versions: []versionShare{{Service: "shop/cart", BasisPoints: 10000}},
			Filters:  []string{"mirror 100% to shop/cart-v2"},
			Policy:   limits,
			Access:   allowed,
		},
	}, {
		request: &routespb.ExplainRequest{GrpcMethod: "a.B/C"}, // the path /a.B/C again, but the mirror is left out
		want: explanation{
			Outcome:  "forward",
			Rules:    []int{5},
			Versions: []versionShare{{Service: "shop/cart", BasisPoints: 10000}},
			Policy:   limits,
			Access:   allowed,
		},
		wantWarning: "gRPC clients do not support mirrors",
	}} {
		got := f.explain(tt.request)
		if diff := cmp.Diff(tt.want, got, ignoreTexts); diff != "" {
			t.Errorf("%v (-want +got):\n%s", tt.request, diff)
		}
		const ofRoute = "httproute/shop/cart: no cluster exports backend shop/missing" // every request gets this warning
		f.expectText(got.Warnings, ofRoute)
		expectText(t, tt.request.String(), strings.Replace(got.Warnings, ofRoute, "", 1), tt.wantWarning)
	}

	// Without a request, resolve shows the split of the rule that has no matches.
	plain, err := f.server.Resolve(f.localContext(), &pb.ResolveRequest{Service: "shop/cart"})
	if split := plain.GetSplit(); err != nil || len(split.GetVersions()) != 2 ||
		!slices.Equal(split.GetSources(), []string{"httproute/shop/cart"}) {
		t.Errorf("expected a split of two versions by the route, found %v, %v", split, err)
	}

	// Replace the route: its only rule matches PUT, and has no backend with a weight.
	f.applyDocuments(shopRoute("cart", "[{matches: [{method: PUT}], backendRefs: [{name: cart, weight: 0}]}]"))
	for method, want := range map[string]explanation{"GET": {Outcome: "no-match"}, "put": {Outcome: "no-backend", Rules: []int{1}}} {
		got := f.explain(&routespb.ExplainRequest{Method: method})
		if diff := cmp.Diff(want, explanation{Outcome: got.Outcome, Rules: got.Rules}); diff != "" {
			t.Errorf("%s (-want +got):\n%s", method, diff)
		}
		// UnsplitDNS says why DNS ignores the route: DNS sees no requests, so it can follow only a rule without matches.
		f.expectText(got.UnsplitDNS, "every rule has matches")
	}
}

// The route rewrites /api to /v2, and sends it to cart-v2. cart allows only shop/web to call /v2/*, and cart-v2 denies DELETE.
// Both policies apply, and they see the path that the server receives.
func TestExplainAppliesAccessPoliciesToTheRewrittenPath(t *testing.T) {
	f := newFixture(t)
	for service, rules := range map[string]string{
		"cart":    `"allow":[{"callers":["shop/web"],"paths":["/v2/*"]}]`,
		"cart-v2": `"deny":[{"methods":["DELETE"]}]`,
	} {
		spec := fmt.Appendf(nil, `{"targetRefs":[{"kind":"Service","name":%q}],%s}`, service, rules)
		f.commit(&state.PutObject{ObjectKey: catalog.ObjectKey{Kind: catalog.KindAccessPolicy, Name: "shop/" + service}, Spec: spec})
	}
	f.applyDocuments(cartVersions + shopObject("MTLSPolicy", "cart", "{}") +
		shopRoute("cart", `[{backendRefs: [{name: cart}]}, {matches: [{path: {value: /api}}], backendRefs: [{name: cart-v2}],
  filters: [{type: URLRewrite, urlRewrite: {path: {type: ReplacePrefixMatch, replacePrefixMatch: /v2}}}]}]`))
	for request, want := range map[*routespb.ExplainRequest]string{
		{Path: "/api/a", Caller: "shop/web"}:                   routespb.Allowed,
		{Path: "/api/a", Caller: "shop/web", Method: "DELETE"}: routespb.Denied,
		{Path: "/api/a", Caller: "shop/other"}:                 routespb.Denied,
		{Path: "/a", Caller: "shop/web"}:                       routespb.Denied,
		{Path: "/api/a"}:                                       routespb.Unknown, // the decision depends on the caller
	} {
		if found := f.explain(request).Access; !slices.Contains(found, want) {
			t.Errorf("%v: expected %s, found %q", request, want, found)
		}
	}
}

func TestExplainRejectsMalformedRequests(t *testing.T) {
	f := newFixture(t)
	for _, request := range []*routespb.ExplainRequest{
		{Path: "api"},                            // no leading slash
		{Method: "GET /"},                        // not only a method
		{GrpcMethod: "Pay"},                      // no gRPC service
		{GrpcMethod: "a/b", Path: "/"},           // both gRPC and HTTP
		{Caller: "web"},                          // no namespace
		{Caller: "shop/*"},                       // not a single caller
		{Cluster: "eu-1"},                        // not in the client's region, us-west
		{Headers: make([]*routespb.Header, 101)}, // too many
	} {
		request.Resolve = &pb.ResolveRequest{Service: "shop/checkout"}
		if _, err := f.server.Explainer.Explain(f.localContext(), request); status.Code(err) != codes.InvalidArgument {
			t.Errorf("%v: expected InvalidArgument, found %v", request, err)
		}
	}
}

// shopRoute attaches a route to the named service, its parent. shop/nothing does not exist, and cartVersions declares shop/cart and
// shop/cart-v2. Apply must warn only of the route without a parent, and get must show the status of each route.
func TestApplyAndGetSayWhetherARouteTakesEffect(t *testing.T) {
	f := newFixture(t)
	orphan := shopRoute("nothing", "[{backendRefs: [{name: checkout}]}]")
	for _, dryRun := range []bool{true, false} {
		if warnings := f.submitDocuments(orphan, dryRun); !strings.Contains(warnings, "no cluster exports service shop/nothing") {
			t.Errorf("dry run %t: expected a warning about the parent, found %q", dryRun, warnings)
		}
		if warnings := f.submitDocuments(cartVersions+shopRoute("cart", "[{backendRefs: [{name: cart-v2}]}]"), dryRun); warnings != "" {
			t.Errorf("dry run %t: expected no warning for a route that comes with its services, found %q", dryRun, warnings)
		}
	}

	// A Kubernetes cluster has a route for the same service, which loses against the applied one.
	spec := f.changeRequest(shopRoute("cart", "[{backendRefs: [{name: cart}]}]")).GetObjects()[0].GetSpec()
	f.commit(&state.PutObject{
		ObjectKey: catalog.ObjectKey{Kind: "clusterhttproute", Name: "west-1/shop/cart"},
		Spec:      fmt.Appendf(nil, `{"spec":%s}`, spec),
	})
	want := []listedObject{
		{Name: "shop/cart", Reason: "Accepted"},
		{Name: "shop/nothing", Reason: "NoMatchingParent"},
		{Cluster: "west-1", Name: "shop/cart", Reason: "Conflicted"},
	}
	if diff := cmp.Diff(want, f.listed("HTTPRoute"), cmpopts.IgnoreFields(listedObject{}, "Problems")); diff != "" {
		t.Errorf("routes (-want +got):\n%s", diff)
	}
}

// A replica of an old release would ignore routes, so none may be applied while such a replica exists. Deleting one is allowed.
func TestRoutesAreRefusedWhileAReplicaOfAnyRegionIsOld(t *testing.T) {
	f := newFixture(t)
	route := shopRoute("checkout", "[{backendRefs: [{name: checkout}]}]")
	f.applyDocuments(route)
	old := replicaOf("eu-central", "e1", "eu-1")
	old.MaxProtocol = raftprotocol.Traffic - 1
	must.OK(f.t, f.server.Catalog.Apply(catalog.Delta{
		Region:  "eu-central",
		Version: catalog.Version{Epoch: 1, Seq: 2},
		Upserts: []catalog.Record{{Replica: &old}},
	}, time.Now()))
	f.commit(&state.RegisterRegion{Region: "south", Founder: "s"}) // its replicas are unknown, so they may be old too

	_, err := f.objectsService().Apply(f.localContext(), f.changeRequest(route))
	expectRefusal(t, err, codes.FailedPrecondition, "OLD_REPLICAS")
	if !strings.Contains(err.Error(), "upgrade eu-central/e1, region south") {
		t.Errorf("expected the old replica and the unknown region, found %v", err)
	}
	_, err = f.objectsService().Delete(f.localContext(), f.changeRequest(route))
	must.OK(f.t, err)
}
