package operator

import (
	"strings"
	"testing"

	"github.com/federator/federator/internal/ingress"
	"github.com/federator/federator/internal/policy/traffic"
)

func routeNamed(name string) string {
	return shopObject("HTTPRoute", name, "{parentRefs: [{name: public}], rules: [{name: all, backendRefs: [{name: cart}]}]}")
}

func edgePolicyOfAPI(settings string) string {
	return shopObject("EdgePolicy", "login", "{targetRefs: [{kind: HTTPRoute, name: api}], "+settings+"}")
}

func (w *world) deleteDocuments(documents string) (warnings string) {
	w.t.Helper()
	response, err := w.objectsService().Delete(w.as(), w.changeRequest(documents))
	w.must(err)
	w.server.Ingress.Sync()
	for _, change := range response.GetChanges() {
		warnings += strings.Join(change.GetWarnings(), "\n")
	}
	return warnings
}

func expectText(t *testing.T, what, found, want string) {
	t.Helper()
	if !strings.Contains(found, want) || want == "" && found != "" {
		t.Errorf("%s: expected %q, found %q", what, want, found)
	}
}

func TestEveryStepOfRenamingAProtectedRouteWarns(t *testing.T) {
	w, policy := newWorld(t).withGateways(), edgePolicyOfAPI("clientAddresses: {allow: [10.0.0.0/8]}")
	expectText(t, "the start", w.applyDocuments(cartVersions+publicGateway+routeNamed("api")+policy, false), "")
	expectText(t, "a route that comes first", w.applyDocuments(routeNamed("a"), false),
		"takes the requests of rule 1 of httproute/shop/api, but edgepolicy/shop/login does not protect it")
	expectText(t, "deleting the old route", w.deleteDocuments(routeNamed("api")), "edgepolicy/shop/login no longer protects")
	const orphan = "edgepolicy/shop/login: it protects nothing"
	expectText(t, "applying the new route again", w.applyDocuments(routeNamed("a"), false), orphan)
	expectText(t, "resolve", w.explainURL("https://a.example.com"), orphan)
	expectText(t, "get", w.listed("EdgePolicy"), "TargetNotFound[it protects nothing")

	w.applyDocuments(routeNamed("api"), false)
	expectText(t, "deleting both", w.deleteDocuments(routeNamed("api")+policy), "")
	w.applyDocuments(routeNamed("api")+edgePolicyOfAPI("compression: {}"), false)
	expectText(t, "a policy that restricts nothing", w.deleteDocuments(routeNamed("api")), "")
}

func TestApplySaysWhatAMistakeInAnEdgePolicyDoes(t *testing.T) {
	w := newWorld(t).withGateways()
	w.applyDocuments(cartVersions+publicGateway+routeNamed("api"), false)
	keys := "apiKeys: {sources: [{tier: premium, digests: {acme: " + strings.Repeat("a", 64) + "}}]}, "
	limit := func(tier string) string {
		return "rateLimits: [{requests: 1, unit: Hour, tiers: [{name: " + tier + ", requests: 2}]}]"
	}
	for settings, want := range map[string]string{
		keys + limit("premium"):                "",
		keys + limit("premuim"):                "the tier premuim of rateLimits[0] has no effect, because no source",
		limit("premium"):                       "neither jwt nor apiKeys",
		"apiKeys: {sources: [{secret: keys}]}": "get status 500: the Secret keys",
	} {
		expectText(t, settings, w.applyDocuments(edgePolicyOfAPI(settings), false), want)
	}
}

func TestGetAndResolveShowTheFaultsOfEnvoys(t *testing.T) {
	w := newWorld(t).withGateways()
	w.applyDocuments(publicGateway, false)
	w.server.Ingress.Faults = func() []ingress.Fault {
		return []ingress.Fault{
			{Gateway: traffic.Name{Namespace: "shop", Name: "public"}, Message: "no files"},
			{Gateway: traffic.Name{Namespace: "bank", Name: "public"}, Message: "of another Gateway"},
		}
	}
	expectText(t, "get", w.listed("Gateway"), "Accepted[no files]")
	expectText(t, "resolve", w.explainURL("https://a.example.com"), "gateway/shop/public: no files")
}

func TestADryRunGivesTheWarningsOfGatewaysAndChangesNothing(t *testing.T) {
	w := newWorld(t).withGateways()
	start := cartVersions + publicGateway + routeNamed("api") + edgePolicyOfAPI("clientAddresses: {allow: [10.0.0.0/8]}")
	expectText(t, "a dry run with the services and the Gateway", w.applyDocuments(start, true), "")
	w.applyDocuments(start, false)
	public := shopObject("HTTPRoute", "pages", `{parentRefs: [{name: public}],
  rules: [{matches: [{path: {type: RegularExpression, value: "/[a-z]+"}}], backendRefs: [{name: cart}]}]}`)
	dry := w.applyDocuments(public, true)
	expectText(t, "the dry run", dry, "edgepolicy/shop/login does not protect it")
	if listed := w.listed("HTTPRoute"); strings.Contains(listed, "pages") {
		t.Errorf("the dry run has left %s", listed)
	}
	if written := w.applyDocuments(public, false); written != dry {
		t.Errorf("the dry run warns %q, and the apply %q", dry, written)
	}
}

func TestDeletingOneOfTwoTargetsNamesWhatLosesItsProtection(t *testing.T) {
	w := newWorld(t).withGateways()
	policy := shopObject("EdgePolicy", "login",
		"{targetRefs: [{kind: HTTPRoute, name: api}, {kind: HTTPRoute, name: pages}], clientAddresses: {allow: [10.0.0.0/8]}}")
	w.applyDocuments(cartVersions+publicGateway+routeNamed("api")+routeNamed("pages")+policy, false)
	expectText(t, "the deletion", w.deleteDocuments(routeNamed("pages")),
		"edgepolicy/shop/login no longer protects the requests of httproute/shop/pages;")
	expectText(t, "get", w.listed("EdgePolicy"), "it does not protect one of its targets")
}
