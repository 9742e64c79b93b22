package operator

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/api/kindspb"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/api/routespb"
	"github.com/federator/federator/test/support/must"
)

func (f *fixture) remarksOn(service string) string {
	f.t.Helper()
	r, err := f.server.Resolve(f.localContext(), &pb.ResolveRequest{Service: service})
	must.OK(f.t, err)
	return strings.Join(r.GetRemarks(), "\n")
}

// expectText checks that found contains the wanted text.
func (f *fixture) expectText(found string, wanted ...string) {
	f.t.Helper()
	for _, want := range wanted {
		if !strings.Contains(found, want) {
			f.t.Errorf("expected %q in %q", want, found)
		}
	}
}

var cartSplit = shopRoute("cart", "[{backendRefs: [{name: cart}, {name: cart-v2}]}]")

// The first route matches only GET, and sends it to a port that cart-v2 lacks. Resolve must warn of both kinds of failure.
func TestResolveNamesRoutesAndTheRequestsThatTheyFail(t *testing.T) {
	f := newFixture(t)
	f.applyDocuments(cartVersions + shopRoute("cart", "[{matches: [{method: GET}], backendRefs: [{name: cart-v2, port: 81}]}]"))
	f.expectText(f.remarksOn("shop/cart"), "clients follow httproute/shop/cart", "that match no rule fail",
		"warning: all requests that match rule 1 of httproute/shop/cart fail: backend shop/cart-v2 has no TCP port 81")
	f.applyDocuments(cartSplit)
	if found := f.remarksOn("shop/cart"); strings.Contains(found, "warning") {
		t.Errorf("expected no warning for a working route, found %q", found)
	}
}

// shop/cart requires mTLS and routes to cart-v2, whose servers therefore enforce that policy. Direct calls to cart-v2 are in
// plaintext and fail, so every command advises requiring mTLS there too. After that, the list of callers of shop/cart still
// applies.
func TestParentPoliciesApplyToDirectCallersOfBackend(t *testing.T) {
	const remedy = "federator mtls require shop/cart-v2"
	f := newFixture(t)
	direct := func(caller string) string {
		e, err := f.server.Explainer.Explain(f.localContext(), &routespb.ExplainRequest{
			Resolve: &pb.ResolveRequest{Service: "shop/cart-v2"},
			Caller:  caller,
		})
		must.OK(f.t, err)
		return e.GetAccess()[0].GetDecision() + ": " + e.GetAccess()[0].GetReason()
	}
	f.applyDocuments(cartVersions + shopObject("MTLSPolicy", "cart", "{callers: [shop/web]}"))
	f.expectText(f.dryRunDocuments(cartSplit), remedy)
	f.expectText(f.applyDocuments(cartSplit), remedy)
	f.expectText(f.remarksOn("shop/cart-v2"), remedy)
	f.expectText(direct("shop/web"), "denied: ", remedy)

	f.applyDocuments(shopObject("MTLSPolicy", "cart-v2", "{}"))
	f.expectText(direct("shop/web"), "allowed: ")
	f.expectText(direct("shop/other"), "denied: ", "is a backend of shop/cart")
	if found := f.applyDocuments(cartSplit); found != "" {
		t.Errorf("expected no warning once the backend requires mTLS, found %q", found)
	}
}

// Requests that shop/cart routes to cart-v2 do not follow a TrafficPolicy that targets only cart-v2. Every command warns of
// that, until the policy also targets shop/cart or its route.
func TestPolicyOnABackendWarnsThatRoutedRequestsIgnoreIt(t *testing.T) {
	const want = "trafficpolicy/shop/p does not apply to the requests that shop/cart routes to shop/cart-v2"
	policy := func(targets string) string {
		return shopObject("TrafficPolicy", "p", "{targetRefs: [{kind: Service, name: cart-v2}"+targets+"], timeouts: {request: 1s}}")
	}
	f := newFixture(t)
	outputs := func(policy string) []string {
		return []string{f.dryRunDocuments(policy), f.applyDocuments(policy), f.applyDocuments(cartSplit),
			f.remarksOn("shop/cart"), f.remarksOn("shop/cart-v2"), f.explain(&routespb.ExplainRequest{}).Warnings}
	}
	f.applyDocuments(cartVersions + cartSplit)
	for _, found := range outputs(policy("")) {
		f.expectText(found, want)
	}
	for _, remedy := range []string{", {kind: Service, name: cart}", ", {kind: HTTPRoute, name: cart}"} {
		if found := fmt.Sprint(outputs(policy(remedy))); strings.Contains(found, want) {
			t.Errorf("expected no warning with %s, found %s", remedy, found)
		}
	}
}

// Apply warns of two separate limitations: session cookies in a route whose backends have filters, and an AccessPolicy in
// dry-run mode.
func TestApplyWarnsOfTheLimitsOfDryRunsAndCookies(t *testing.T) {
	f := newFixture(t)
	f.applyDocuments(cartVersions + shopObject("TrafficPolicy", "p",
		"{targetRefs: [{kind: Service, name: cart}], loadBalancer: {consistentHash: {cookie: {name: s, ttl: 1h}}}}"))
	filtered := shopRoute("cart", "[{backendRefs: [{name: cart}, {name: cart-v2, filters: [{type: RequestHeaderModifier, requestHeaderModifier: {remove: [a]}}]}]}]")
	// Only one backend has a filter, so a session's first request may reach another backend than its later ones.
	f.expectText(f.applyDocuments(filtered), "the request that creates a session's cookie")
	// An explicit Envoy would have to close its open connections to apply a dry run to them.
	f.expectText(f.applyDocuments(shopObject("AccessPolicy", "p", "{defaultDeny: true, dryRun: true}")), "only to new connections")
}

// A policy injects faults for an hour. Applying it unchanged two hours later does not restart it, and both apply and get say so.
func TestExpiredFaultIsShownAsExpired(t *testing.T) {
	f := newFixture(t)
	fault := shopObject("TrafficPolicy", "p",
		"{targetRefs: [{kind: Service, name: cart}], fault: {abort: {httpStatus: 503, percentage: 5}, duration: 1h}}")
	if found := f.applyDocuments(cartVersions + fault); found != "" {
		t.Errorf("expected no warning for a running fault, found %q", found)
	}
	later := f.server.Now().Add(2 * time.Hour)
	f.server.Now = func() time.Time { return later }
	f.rewire()
	f.expectText(f.applyDocuments(fault), "the fault expired at ", "delete the policy and apply it again")
	list, err := f.objectsService().List(f.localContext(), &kindspb.ListRequest{Kind: "TrafficPolicy"})
	must.OK(f.t, err)
	f.expectText(list.GetObjects()[0].GetStatus().GetReason(), "Expired")
}

func staticService(name, identity, address string) string {
	spec := fmt.Sprintf("{identities: [%s], ports: [{name: http, port: 80}], endpoints: [{address: %s}]}", identity, address)
	return shopObject("StaticService", name, spec)
}

// shop/alias has the same server as shop/cart, so its access policy and its mTLS policy also decide calls to shop/cart.
func TestExplainIncludesPoliciesOfSharedServers(t *testing.T) {
	f := newFixture(t)
	f.applyDocuments(cartVersions + staticService("alias", "shop/cart", "10.1.0.1") +
		shopObject("AccessPolicy", "p", "{targetRefs: [{kind: Service, name: alias}], deny: [{paths: [/admin]}]}"))
	for path, want := range map[string]string{"/": routespb.Allowed, "/admin": routespb.Denied} {
		if got := f.explain(&routespb.ExplainRequest{Path: path}).Access; !slices.Contains(got, want) {
			t.Errorf("%s: got the decisions %q, want %s", path, got, want)
		}
	}

	must.OK(f.t, f.requireMTLS(&pb.RequireMTLSRequest{Service: "shop/alias", Force: true}))
	e, err := f.server.Explainer.Explain(f.localContext(), &routespb.ExplainRequest{Resolve: &pb.ResolveRequest{Service: "shop/cart"}})
	must.OK(f.t, err)
	f.expectText(e.GetAccess()[0].GetReason(), "the call is in plaintext (the policies of shop/alias also apply to these servers)")
}

// shop/cart routes to shop/cart-v2, so its policy also denies direct calls to shop/cart-v2.
func TestExplainIncludesPoliciesOfOtherParents(t *testing.T) {
	f := newFixture(t)
	sets := []catalog.EndpointSet{endpointSet("west-1", "file", "cart", "10.1.7.1"), endpointSet("west-1", "file", "cart-v2", "10.1.7.2")}
	sets[1].Endpoints[0].Sidecar = "cart" // the server has a sidecar with this account, which enforces the policy
	f.commit(&state.PutSets{Cluster: "west-1", Source: "file", Upserts: sets})
	f.applyDocuments(cartSplit + shopObject("AccessPolicy", "p", "{targetRefs: [{kind: Service, name: cart}], defaultDeny: true}"))
	call := &routespb.ExplainCallRequest{Pod: routespb.MachinePrefix + "shop/web", Destination: "cart-v2.shop.svc.clusterset.local:80"}
	r, err := f.server.Explainer.ExplainCall(f.localContext(), call)
	must.OK(f.t, err)
	f.expectText(r.GetAccess()[0].GetDecision(), routespb.Denied)
}

// shop/cart routes to shop/cart-v2, which has the same identity and port as shop/other.
func TestMTLSIsRefusedIfTheServersOfABackendAreShared(t *testing.T) {
	f := newFixture(t)
	f.applyDocuments(cartVersions + cartSplit + staticService("other", "shop/cart-v2", "10.1.0.3"))
	err := f.requireMTLS(&pb.RequireMTLSRequest{Service: "shop/cart"})
	f.expectText(fmt.Sprint(err), "would also apply to port 80 of shop/other")
}
