package operator

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/api/kindspb"
	"github.com/federator/federator/internal/api/routespb"
	"github.com/federator/federator/peering/pb"
)

func (w *world) remarksOn(service string) string {
	w.t.Helper()
	r, err := w.server.Resolve(w.as(), &pb.ResolveRequest{Service: service})
	w.must(err)
	return strings.Join(r.GetRemarks(), "\n")
}

func (w *world) expectText(found string, wanted ...string) {
	w.t.Helper()
	for _, want := range wanted {
		if !strings.Contains(found, want) {
			w.t.Errorf("expected %q in %q", want, found)
		}
	}
}

var cartSplit = shopRoute("cart", "[{backendRefs: [{name: cart}, {name: cart-v2}]}]")

func TestResolveNamesRoutesAndTheRequestsThatTheyFail(t *testing.T) {
	w := newWorld(t)
	w.applyDocuments(cartVersions+shopRoute("cart", "[{matches: [{method: GET}], backendRefs: [{name: cart-v2, port: 81}]}]"), false)
	w.expectText(w.remarksOn("shop/cart"), "clients follow httproute/shop/cart", "that match no rule fail",
		"warning: all requests that match rule 1 of httproute/shop/cart fail: backend shop/cart-v2 has no TCP port 81")
	w.applyDocuments(cartSplit, false)
	if found := w.remarksOn("shop/cart"); strings.Contains(found, "warning") {
		t.Errorf("expected no warning for a working route, found %q", found)
	}
}

func TestTheDirectCallersOfABackendMeetThePoliciesOfItsParent(t *testing.T) {
	const remedy = "federator mtls require shop/cart-v2"
	w := newWorld(t)
	direct := func(caller string) string {
		e, err := w.server.RoutesServer().Explain(w.as(), &routespb.ExplainRequest{Resolve: &pb.ResolveRequest{Service: "shop/cart-v2"}, Caller: caller})
		w.must(err)
		return e.GetAccess()[0].GetDecision() + ": " + e.GetAccess()[0].GetReason()
	}
	w.applyDocuments(cartVersions+shopObject("MTLSPolicy", "cart", "{callers: [shop/web]}"), false)
	w.expectText(w.applyDocuments(cartSplit, true), remedy)
	w.expectText(w.applyDocuments(cartSplit, false), remedy)
	w.expectText(w.remarksOn("shop/cart-v2"), remedy)
	w.expectText(direct("shop/web"), "denied: ", remedy)

	w.applyDocuments(shopObject("MTLSPolicy", "cart-v2", "{}"), false)
	w.expectText(direct("shop/web"), "allowed: ")
	w.expectText(direct("shop/other"), "denied: ", "is a backend of shop/cart")
	if found := w.applyDocuments(cartSplit, false); found != "" {
		t.Errorf("expected no warning once the backend requires mTLS, found %q", found)
	}
}

func TestAPolicyOnABackendWarnsThatRoutedRequestsIgnoreIt(t *testing.T) {
	const want = "trafficpolicy/shop/p does not apply to the requests that shop/cart routes to shop/cart-v2"
	policy := func(targets string) string {
		return shopObject("TrafficPolicy", "p", "{targetRefs: [{kind: Service, name: cart-v2}"+targets+"], timeouts: {request: 1s}}")
	}
	w := newWorld(t)
	outputs := func(policy string) []string {
		return []string{w.applyDocuments(policy, true), w.applyDocuments(policy, false), w.applyDocuments(cartSplit, false),
			w.remarksOn("shop/cart"), w.remarksOn("shop/cart-v2"), w.explain(&routespb.ExplainRequest{})}
	}
	w.applyDocuments(cartVersions+cartSplit, false)
	for _, found := range outputs(policy("")) {
		w.expectText(found, want)
	}
	for _, remedy := range []string{", {kind: Service, name: cart}", ", {kind: HTTPRoute, name: cart}"} {
		if found := fmt.Sprint(outputs(policy(remedy))); strings.Contains(found, want) {
			t.Errorf("expected no warning with %s, found %s", remedy, found)
		}
	}
}

func TestApplyWarnsOfTheLimitsOfDryRunsAndCookies(t *testing.T) {
	w := newWorld(t)
	w.applyDocuments(cartVersions+shopObject("TrafficPolicy", "p", "{targetRefs: [{kind: Service, name: cart}], loadBalancer: {consistentHash: {cookie: {name: s, ttl: 1h}}}}"), false)
	filtered := shopRoute("cart", "[{backendRefs: [{name: cart}, {name: cart-v2, filters: [{type: RequestHeaderModifier, requestHeaderModifier: {remove: [a]}}]}]}]")
	w.expectText(w.applyDocuments(filtered, false), "the request that creates a session's cookie")
	w.expectText(w.applyDocuments(shopObject("AccessPolicy", "p", "{defaultDeny: true, dryRun: true}"), false), "only to new connections")
}

func TestAnExpiredFaultIsShownAsExpired(t *testing.T) {
	w := newWorld(t)
	fault := shopObject("TrafficPolicy", "p", "{targetRefs: [{kind: Service, name: cart}], fault: {abort: {httpStatus: 503, percentage: 5}, duration: 1h}}")
	if found := w.applyDocuments(cartVersions+fault, false); found != "" {
		t.Errorf("expected no warning for a running fault, found %q", found)
	}
	later := w.server.Now().Add(2 * time.Hour)
	w.server.Now = func() time.Time { return later }
	w.expectText(w.applyDocuments(fault, false), "the fault expired at ", "delete the policy and apply it again")
	list, err := w.objectsService().List(w.as(), &kindspb.ListRequest{Kind: "TrafficPolicy"})
	w.must(err)
	w.expectText(list.GetObjects()[0].GetStatus().GetReason(), "Expired")
}

func staticService(name, identity, address string) string {
	spec := fmt.Sprintf("{identities: [%s], ports: [{name: http, port: 80}], endpoints: [{address: %s}]}", identity, address)
	return shopObject("StaticService", name, spec)
}

func TestAnExplanationHasThePoliciesOfEveryServiceThatSharesTheServers(t *testing.T) {
	w := newWorld(t)
	w.applyDocuments(cartVersions+staticService("alias", "shop/cart", "10.1.0.1")+
		shopObject("AccessPolicy", "p", "{targetRefs: [{kind: Service, name: alias}], deny: [{paths: [/admin]}]}"), false)
	w.expectText(w.explain(&routespb.ExplainRequest{Path: "/"}), "; allowed;")
	w.expectText(w.explain(&routespb.ExplainRequest{Path: "/admin"}), "; denied;")

	w.must(w.requireMTLS(&pb.RequireMTLSRequest{Service: "shop/alias", Force: true}))
	e, err := w.server.RoutesServer().Explain(w.as(), &routespb.ExplainRequest{Resolve: &pb.ResolveRequest{Service: "shop/cart"}})
	w.must(err)
	w.expectText(e.GetAccess()[0].GetReason(), "the call is in plaintext (the policies of shop/alias also apply to these servers)")
}

func TestACallToASidecarMeetsThePoliciesOfItsOtherParents(t *testing.T) {
	w := newWorld(t)
	sets := []catalog.EndpointSet{set("west-1", "file", "cart", "10.1.7.1"), set("west-1", "file", "cart-v2", "10.1.7.2")}
	sets[1].Endpoints[0].Sidecar = "cart"
	w.do(&state.PutSets{Cluster: "west-1", Source: "file", Upserts: sets})
	w.applyDocuments(cartSplit+shopObject("AccessPolicy", "p", "{targetRefs: [{kind: Service, name: cart}], defaultDeny: true}"), false)
	call := &routespb.ExplainCallRequest{Pod: routespb.MachinePrefix + "shop/web", Destination: "cart-v2.shop.svc.clusterset.local:80"}
	r, err := w.server.RoutesServer().ExplainCall(w.as(), call)
	w.must(err)
	w.expectText(r.GetAccess()[0].GetDecision(), routespb.Denied)
}

func TestMTLSIsRefusedIfTheServersOfABackendAreShared(t *testing.T) {
	w := newWorld(t)
	w.applyDocuments(cartVersions+cartSplit+staticService("other", "shop/cart-v2", "10.1.0.3"), false)
	err := w.requireMTLS(&pb.RequireMTLSRequest{Service: "shop/cart"})
	w.expectText(fmt.Sprint(err), "would also apply to port 80 of shop/other")
}
