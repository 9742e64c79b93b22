package operator

import (
	"fmt"
	"strings"
	"testing"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/ingress"
	"github.com/federator/federator/test/support/must"
)

func routeNamed(name string) string {
	return shopObject("HTTPRoute", name, "{parentRefs: [{name: public}], rules: [{name: all, backendRefs: [{name: cart}]}]}")
}

func edgePolicyOfAPI(settings string) string {
	return shopObject("EdgePolicy", "login", "{targetRefs: [{kind: HTTPRoute, name: api}], "+settings+"}")
}

func (f *fixture) deleteDocuments(documents string) (warnings string) {
	f.t.Helper()
	response, err := f.objectsService().Delete(f.localContext(), f.changeRequest(documents))
	must.OK(f.t, err)
	f.server.Ingress.Sync()
	for _, change := range response.GetChanges() {
		warnings += strings.Join(change.GetWarnings(), "\n")
	}
	return warnings
}

// expectText checks that found contains want. An empty want requires that found is empty.
func expectText(t *testing.T, what, found, want string) {
	t.Helper()
	if !strings.Contains(found, want) || want == "" && found != "" {
		t.Errorf("%s: expected %q, found %q", what, want, found)
	}
}

// The EdgePolicy "login" protects the route "api" by name. Renaming the route to "a" would leave its requests unprotected, so
// every step of that warns. Expecting "" means expecting no warning.
func TestRenamingProtectedRouteWarns(t *testing.T) {
	f := newFixture(t).withGateways()
	policy := edgePolicyOfAPI("clientAddresses: {allow: [10.0.0.0/8]}")
	expectText(t, "the start", f.applyDocuments(cartVersions+publicGateway+routeNamed("api")+policy), "")
	expectText(t, "a route that comes first", f.forceDocuments(routeNamed("a")),
		"takes the requests of rule 1 of httproute/shop/api, but edgepolicy/shop/login does not protect it")
	edited := strings.Replace(routeNamed("a"), "name: cart", "name: cart-v2", 1)
	expectText(t, "an edit that takes no more", f.applyDocuments(edited), "takes the requests")
	expectText(t, "deleting the old route", f.deleteDocuments(routeNamed("api")), "edgepolicy/shop/login no longer protects")
	const orphan = "edgepolicy/shop/login: it protects nothing"
	expectText(t, "applying the new route again", f.applyDocuments(routeNamed("a")), orphan)
	expectText(t, "resolve", f.explainURL("https://a.example.com").Warnings, orphan)
	if got := f.listed("EdgePolicy")[0]; got.Reason != "TargetNotFound" || !strings.HasPrefix(got.Problems, "it protects nothing") {
		t.Errorf("expected a policy without a target, found %+v", got)
	}

	// There is no warning if the policy is deleted with its route, or if it does not restrict access.
	f.applyDocuments(routeNamed("api"))
	expectText(t, "deleting both", f.deleteDocuments(routeNamed("api")+policy), "")
	f.applyDocuments(routeNamed("api") + edgePolicyOfAPI("compression: {}"))
	expectText(t, "a policy that restricts nothing", f.deleteDocuments(routeNamed("api")), "")
}

// Apply warns of a rate limit tier that no client can have, and of a Secret that cannot be read. The first policy is valid.
func TestApplyExplainsInvalidEdgePolicy(t *testing.T) {
	f := newFixture(t).withGateways()
	f.applyDocuments(cartVersions + publicGateway + routeNamed("api"))
	keys := "apiKeys: {sources: [{tier: premium, digests: {acme: " + strings.Repeat("a", 64) + "}}]}, "
	limit := func(tier string) string {
		return "rateLimits: [{requests: 1, unit: Hour, tiers: [{name: " + tier + ", requests: 2}]}]"
	}
	// A client gets its tier from its API key or JWT. The second policy misspells the tier, and the third identifies no client. The
	// fourth names a Secret that the empty cluster lacks, so its requests would fail.
	for settings, want := range map[string]string{
		keys + limit("premium"):                "",
		keys + limit("premuim"):                "the tier premuim of rateLimits[0] has no effect, because no source",
		limit("premium"):                       "neither jwt nor apiKeys",
		"apiKeys: {sources: [{secret: keys}]}": "get status 500: the Secret keys",
	} {
		expectText(t, settings, f.applyDocuments(edgePolicyOfAPI(settings)), want)
	}
}

// Envoys of two Gateways named "public" report a fault. shop/public must show only the fault from its own namespace.
func TestGetAndResolveShowTheFaultsOfEnvoys(t *testing.T) {
	f := newFixture(t).withGateways()
	f.applyDocuments(publicGateway)
	f.server.Ingress.Faults = func() []ingress.Fault {
		return []ingress.Fault{
			{Gateway: traffic.Name{Namespace: "shop", Name: "public"}, Message: "no files"},
			{Gateway: traffic.Name{Namespace: "bank", Name: "public"}, Message: "of another Gateway"},
		}
	}
	f.expectListed("Gateway", listedObject{Name: "shop/public", Reason: "Accepted", Problems: "no files"})
	expectText(t, "resolve", f.explainURL("https://a.example.com").Warnings, "gateway/shop/public: no files")
}

// The new route "pages" takes requests from a route that an EdgePolicy protects. A forced dry run must warn exactly as the apply does.
func TestDryRunGivesTheWarningsOfGatewaysAndChangesNothing(t *testing.T) {
	f := newFixture(t).withGateways()
	protectedAPI := cartVersions + publicGateway + routeNamed("api") + edgePolicyOfAPI("clientAddresses: {allow: [10.0.0.0/8]}")
	const noWarnings = ""
	expectText(t, "a dry run with the services and the Gateway", f.dryRunDocuments(protectedAPI), noWarnings)
	f.applyDocuments(protectedAPI)
	public := shopObject("HTTPRoute", "pages", `{parentRefs: [{name: public}],
  rules: [{matches: [{path: {type: RegularExpression, value: "/[a-z]+"}}], backendRefs: [{name: cart}]}]}`)
	request := f.changeRequest(public)
	request.DryRun = true
	request.Force = true
	dry := strings.Join(must.Get(f.objectsService().Apply(f.localContext(), request)).GetChanges()[0].GetWarnings(), "\n")
	expectText(t, "the dry run", dry, "edgepolicy/shop/login does not protect it")
	if listed := f.listed("HTTPRoute"); strings.Contains(fmt.Sprint(listed), "pages") {
		t.Errorf("the dry run has left %s", listed)
	}
	if written := f.forceDocuments(public); written != dry {
		t.Errorf("the dry run warns %q, and the apply %q", dry, written)
	}
}

func TestDeletingOneOfTwoTargetsNamesWhatLosesItsProtection(t *testing.T) {
	f := newFixture(t).withGateways()
	policy := shopObject("EdgePolicy", "login",
		"{targetRefs: [{kind: HTTPRoute, name: api}, {kind: HTTPRoute, name: pages}], clientAddresses: {allow: [10.0.0.0/8]}}")
	f.applyDocuments(cartVersions + publicGateway + routeNamed("api") + routeNamed("pages") + policy)
	expectText(t, "the deletion", f.deleteDocuments(routeNamed("pages")),
		"edgepolicy/shop/login no longer protects the requests of httproute/shop/pages;")
	expectText(t, "get", f.listed("EdgePolicy")[0].Problems, "it does not protect one of its targets")
}
