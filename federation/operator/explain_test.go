package operator

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/api/kindspb"
	"github.com/federator/federator/internal/api/routespb"
	"github.com/federator/federator/internal/kinds"
	"github.com/federator/federator/internal/wiring/builtin"
	"github.com/federator/federator/peering/pb"
)

func (w *world) objectsService() kindspb.ObjectsServer {
	return w.server.Objects(builtin.Kinds(), func(context.Context, catalog.Role) error { return nil })
}

func (w *world) changeRequest(documents string) *kindspb.ChangeRequest {
	w.t.Helper()
	l, request := &kinds.Loader{Kinds: builtin.Kinds()}, &kindspb.ChangeRequest{}
	if l.Load("f", []byte(documents), nil); len(l.Mistakes) > 0 {
		w.t.Fatal(l.Mistakes)
	}
	for _, o := range l.Objects {
		request.Objects = append(request.Objects, &kindspb.Object{Kind: o.Kind.Name, Name: o.Name, Spec: o.Spec})
	}
	return request
}

// applyDocuments returns the warnings.
func (w *world) applyDocuments(documents string, dryRun bool) (warnings string) {
	w.t.Helper()
	request := w.changeRequest(documents)
	request.DryRun = dryRun
	response, err := w.objectsService().Apply(w.as(), request)
	w.must(err)
	for _, change := range response.GetChanges() {
		warnings += strings.Join(change.GetWarnings(), "\n")
	}
	return warnings
}

func shopObject(kind, name, spec string) string {
	version := builtin.Kinds().Named(kind).APIVersion
	return fmt.Sprintf("---\n{apiVersion: %s, kind: %s, metadata: {name: %s, namespace: shop}, spec: %s}\n", version, kind, name, spec)
}

func shopRoute(parent, rules string) string {
	return shopObject("HTTPRoute", parent, "{parentRefs: [{group: '', kind: Service, name: "+parent+"}], rules: "+rules+"}")
}

var cartVersions = shopObject("StaticService", "cart", "{identities: [shop/cart], ports: [{name: http, port: 80}], endpoints: [{address: 10.1.0.1}]}") +
	shopObject("StaticService", "cart-v2", "{identities: [shop/cart-v2], ports: [{name: http, port: 80}], endpoints: [{address: 10.1.0.2}]}")

// explain summarizes the explanation of a request to shop/cart.
func (w *world) explain(r *routespb.ExplainRequest) string {
	w.t.Helper()
	r.Resolve = &pb.ResolveRequest{Service: "shop/cart"}
	e, err := w.server.RoutesServer().Explain(w.as(), r)
	w.must(err)
	parts := []string{e.GetOutcome()}
	for _, m := range e.GetMatches() {
		if m.GetMatched() {
			parts = append(parts, fmt.Sprint("rule ", m.GetRule()))
		}
	}
	for _, v := range e.GetResolution().GetSplit().GetVersions() {
		parts = append(parts, fmt.Sprintf("%s=%d fails=%t", v.GetService(), v.GetShareBp(), v.GetFails()))
	}
	for _, f := range e.GetFilters() {
		parts = append(parts, f.GetEffect())
	}
	for _, p := range e.GetPolicy() {
		parts = append(parts, p.GetName()+" from "+p.GetSource().Ref())
	}
	for _, a := range e.GetAccess() {
		parts = append(parts, a.GetDecision())
	}
	return strings.Join(append(append(parts, e.GetWarnings()...), "dns: "+e.GetDns().GetUnsplit()), "; ")
}

func TestExplainFollowsARequestThroughRulesAndPolicies(t *testing.T) {
	w := newWorld(t)
	w.applyDocuments(cartVersions+shopObject("TrafficPolicy", "limits", "{targetRefs: [{kind: Service, name: cart}], timeouts: {request: 5s}}")+shopRoute("cart", `[
  {backendRefs: [{name: cart, weight: 3}, {name: cart-v2}]},
  {matches: [{headers: [{name: x-canary, value: "yes"}]}], backendRefs: [{name: cart-v2}], timeouts: {request: 1s}},
  {matches: [{path: {value: /old}}], filters: [{type: RequestRedirect, requestRedirect: {path: {type: ReplacePrefixMatch, replacePrefixMatch: /new}}}]},
  {matches: [{path: {value: /half}}], backendRefs: [{name: cart}, {name: missing}]},
  {matches: [{path: {value: /a.B}}], backendRefs: [{name: cart}], filters: [{type: RequestMirror, requestMirror: {backendRef: {name: cart-v2}}}]}]`), false)
	for want, request := range map[string]*routespb.ExplainRequest{
		"forward; rule 1; shop/cart=7500 fails=false; shop/cart-v2=2500 fails=false; timeouts from trafficpolicy/shop/limits; allowed": {Path: "/older"},

		"forward; rule 2; shop/cart-v2=10000 fails=false; timeouts from httproute/shop/cart": {Headers: []*routespb.Header{{Name: "X-Canary", Value: "yes"}}},
		"redirect; rule 3; redirect with status 302 to /new/a?b":                             {Path: "/old/a?b"},
		"rule 4; shop/cart=5000 fails=false; shop/missing=5000 fails=true":                   {Path: "/half"},
		"rule 5; shop/cart=10000 fails=false; mirror 100% to shop/cart-v2":                   {Path: "/a.B/C"},
		"allowed; gRPC clients do not support mirrors":                                       {GrpcMethod: "a.B/C"},
	} {
		if found := w.explain(request); !strings.Contains(found, want) {
			t.Errorf("%v: expected %q in %q", request, want, found)
		}
	}
	plain, err := w.server.Resolve(w.as(), &pb.ResolveRequest{Service: "shop/cart"})
	if split := plain.GetSplit(); err != nil || len(split.GetVersions()) != 2 || fmt.Sprint(split.GetSources()) != "[httproute/shop/cart]" {
		t.Errorf("expected a split of two versions by the route, found %v, %v", split, err)
	}

	w.applyDocuments(shopRoute("cart", "[{matches: [{method: PUT}], backendRefs: [{name: cart, weight: 0}]}]"), false)
	for method, want := range map[string]string{"GET": "no-match;", "put": "no-backend; rule 1"} {
		if found := w.explain(&routespb.ExplainRequest{Method: method}); !strings.HasPrefix(found, want) || !strings.Contains(found, "dns: every rule has matches") {
			t.Errorf("%s: expected %q and no split for DNS, found %q", method, want, found)
		}
	}
}

func TestExplainAppliesAccessPoliciesToTheRewrittenPath(t *testing.T) {
	w := newWorld(t)
	for service, rules := range map[string]string{"cart": `"allow":[{"callers":["shop/web"],"paths":["/v2/*"]}]`, "cart-v2": `"deny":[{"methods":["DELETE"]}]`} {
		spec := fmt.Appendf(nil, `{"targetRefs":[{"kind":"Service","name":%q}],%s}`, service, rules)
		w.do(&state.PutObject{ObjectKey: catalog.ObjectKey{Kind: catalog.KindAccessPolicy, Name: "shop/" + service}, Spec: spec})
	}
	w.applyDocuments(cartVersions+shopObject("MTLSPolicy", "cart", "{}")+
		shopRoute("cart", `[{backendRefs: [{name: cart}]}, {matches: [{path: {value: /api}}], backendRefs: [{name: cart-v2}],
  filters: [{type: URLRewrite, urlRewrite: {path: {type: ReplacePrefixMatch, replacePrefixMatch: /v2}}}]}]`), false)
	for request, want := range map[*routespb.ExplainRequest]string{
		{Path: "/api/a", Caller: "shop/web"}:                   routespb.Allowed,
		{Path: "/api/a", Caller: "shop/web", Method: "DELETE"}: routespb.Denied,
		{Path: "/api/a", Caller: "shop/other"}:                 routespb.Denied,
		{Path: "/a", Caller: "shop/web"}:                       routespb.Denied,
		{Path: "/api/a"}:                                       routespb.Unknown,
	} {
		if found := w.explain(request); !strings.Contains(found, "; "+want+";") {
			t.Errorf("%v: expected %s, found %q", request, want, found)
		}
	}
}

func TestExplainRejectsMalformedRequests(t *testing.T) {
	w := newWorld(t)
	for _, request := range []*routespb.ExplainRequest{
		{Path: "api"}, {Method: "GET /"}, {GrpcMethod: "Pay"}, {GrpcMethod: "a/b", Path: "/"}, {Caller: "web"}, {Caller: "shop/*"}, {Cluster: "eu-1"},
		{Headers: make([]*routespb.Header, 101)},
	} {
		request.Resolve = &pb.ResolveRequest{Service: "shop/checkout"}
		if _, err := w.server.RoutesServer().Explain(w.as(), request); status.Code(err) != codes.InvalidArgument {
			t.Errorf("%v: expected InvalidArgument, found %v", request, err)
		}
	}
}

func TestApplyAndGetSayWhetherARouteTakesEffect(t *testing.T) {
	w := newWorld(t)
	orphan := shopRoute("nothing", "[{backendRefs: [{name: checkout}]}]")
	for _, dryRun := range []bool{true, false} {
		if warnings := w.applyDocuments(orphan, dryRun); !strings.Contains(warnings, "no cluster exports service shop/nothing") {
			t.Errorf("dry run %t: expected a warning about the parent, found %q", dryRun, warnings)
		}
		if warnings := w.applyDocuments(cartVersions+shopRoute("cart", "[{backendRefs: [{name: cart-v2}]}]"), dryRun); warnings != "" {
			t.Errorf("dry run %t: expected no warning for a route that comes with its services, found %q", dryRun, warnings)
		}
	}
	spec := w.changeRequest(shopRoute("cart", "[{backendRefs: [{name: cart}]}]")).GetObjects()[0].GetSpec()
	w.do(&state.PutObject{ObjectKey: catalog.ObjectKey{Kind: "clusterhttproute", Name: "west-1/shop/cart"}, Spec: fmt.Appendf(nil, `{"spec":%s}`, spec)})
	list, err := w.objectsService().List(w.as(), &kindspb.ListRequest{Kind: "HTTPRoute", FromClusters: true})
	w.must(err)
	var found []string
	for _, o := range list.GetObjects() {
		found = append(found, o.GetCluster()+":"+o.GetName()+":"+o.GetStatus().GetReason())
	}
	if want := "[:shop/cart:Accepted :shop/nothing:NoMatchingParent west-1:shop/cart:Conflicted]"; fmt.Sprint(found) != want {
		t.Errorf("expected %s, found %s", want, found)
	}
}

func TestRoutesAreRefusedWhileAReplicaOfAnyRegionIsOld(t *testing.T) {
	w := newWorld(t)
	route := shopRoute("checkout", "[{backendRefs: [{name: checkout}]}]")
	w.applyDocuments(route, false)
	old := replicaOf("eu-central", "e1", "eu-1")
	old.MaxProtocol = state.TrafficProtocol - 1
	w.must(w.server.Catalog.Apply(catalog.Delta{Region: "eu-central", Version: catalog.Version{Epoch: 1, Seq: 2}, Upserts: []catalog.Record{{Replica: &old}}}, time.Now()))
	w.do(&state.RegisterRegion{Region: "south", Founder: "s"})

	_, err := w.objectsService().Apply(w.as(), w.changeRequest(route))
	if wants(t, err, codes.FailedPrecondition, "OLD_REPLICAS"); !strings.Contains(err.Error(), "upgrade eu-central/e1, region south") {
		t.Errorf("expected the old replica and the unknown region, found %v", err)
	}
	_, err = w.objectsService().Delete(w.as(), w.changeRequest(route))
	w.must(err)
}
