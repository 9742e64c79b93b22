package operator

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/kindspb"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/peering/rpc"
	"github.com/federator/federator/test/support/must"
)

// forceDocuments is applyDocuments with --force.
func (f *fixture) forceDocuments(documents string) (warnings string) {
	f.t.Helper()
	request := f.changeRequest(documents)
	request.Force = true
	response, err := f.objectsService().Apply(f.localContext(), request)
	must.OK(f.t, err)
	for _, change := range response.GetChanges() {
		warnings += strings.Join(change.GetWarnings(), "\n")
	}
	return warnings
}

func TestApplyRefusesAProtectionThatProtectsNothing(t *testing.T) {
	const private = "clientAddresses: {allow: [10.0.0.0/8]}"
	targeting := func(kind, targets, settings string) string {
		return shopObject(kind, "guard", "{targetRefs: ["+targets+"], "+settings+"}")
	}
	inNamespace := func(namespace, document string) string {
		return strings.Replace(document, "namespace: shop", "namespace: "+namespace, 1)
	}
	named := func(port string) string {
		return shopObject("StaticService", "api", "{identities: [shop/api], ports: [{name: "+port+", port: 80}]}") +
			shopObject("MTLSPolicy", "api", "{}")
	}
	const limit = "rateLimits: [{requests: 1, unit: Second}]"
	const tls = "validation: {hostname: cart.example, wellKnownCACertificates: System}"
	const strictIn = "---\n{apiVersion: federator.dev/v1alpha1, kind: FederationPolicy, metadata: {name: guard}, " +
		"spec: {regions: [%s], mtls: {mode: Strict}}}"
	for name, c := range map[string]struct{ wrong, right, want string }{
		"the route of an edge policy": {
			targeting("EdgePolicy", "{kind: HTTPRoute, name: apy}", private),
			targeting("EdgePolicy", "{kind: HTTPRoute, name: api}", private), "apy"},
		"its rule": {
			targeting("EdgePolicy", "{kind: HTTPRoute, name: api, sectionName: al}", private),
			targeting("EdgePolicy", "{kind: HTTPRoute, name: api, sectionName: all}", private), "no rule named al"},
		"one of its targets": {
			targeting("EdgePolicy", "{kind: HTTPRoute, name: api}, {kind: Gateway, name: pubic}", private),
			targeting("EdgePolicy", "{kind: Gateway, name: pubic}", "compression: {}"), "pubic"},
		"the service of an access policy": {
			targeting("AccessPolicy", "{kind: Service, name: cart}, {kind: Service, name: card}", "defaultDeny: true"),
			targeting("AccessPolicy", "{kind: Service, name: card}", "defaultDeny: true, dryRun: true"), "shop/card"},
		"its servers": {
			targeting("AccessPolicy", "{kind: Service, name: cart}", "defaultDeny: true"),
			shopObject("MTLSPolicy", "cart", "{}") + targeting("AccessPolicy", "{kind: Service, name: cart}", "defaultDeny: true"), "10.1.0.1"},
		"its port, whose name says nothing": {
			named("tcp") + targeting("AccessPolicy", "{kind: Service, name: api}", "deny: [{paths: [/admin/*]}]"),
			named("redis") + targeting("AccessPolicy", "{kind: Service, name: api}", "deny: [{paths: [/admin/*]}]"), "appProtocol"},
		"that port, in a whole namespace": {
			named("tcp-api") + shopObject("AccessPolicy", "guard", "{deny: [{methods: [DELETE]}]}"),
			named("tcp-api") + shopObject("AccessPolicy", "guard", "{deny: [{methods: [DELETE], ports: [80]}]}"), "appProtocol"},
		"the port of its deny rule": {
			named("http") + targeting("AccessPolicy", "{kind: Service, name: api}", "deny: [{ports: [8080]}]"),
			named("http") + targeting("AccessPolicy", "{kind: Service, name: api}", "deny: [{ports: [80]}]"), "8080"},
		"a route that takes the requests of a protected one": {
			edgePolicyOfAPI(private) + routeNamed("a"), edgePolicyOfAPI(private), "takes the requests"},
		"its namespace": {
			inNamespace("shoq", shopObject("AccessPolicy", "guard", "{defaultDeny: true}")),
			shopObject("AccessPolicy", "guard", "{allow: [{callers: [shop/web]}]}"), "shoq"},
		"the service of a rate limit": {
			targeting("TrafficPolicy", "{kind: Service, name: card}", limit),
			targeting("TrafficPolicy", "{kind: Service, name: card}", "timeouts: {request: 1s}"), "card"},
		"its route": {
			targeting("TrafficPolicy", "{kind: HTTPRoute, name: apy}", limit),
			targeting("TrafficPolicy", "{kind: HTTPRoute, name: api}", limit), "apy"},
		"the service of TLS to a backend": {
			targeting("BackendTLSPolicy", "{group: '', kind: Service, name: card}", tls),
			targeting("BackendTLSPolicy", "{group: '', kind: Service, name: cart-v2}", tls), "card"},
		"its port": {
			targeting("BackendTLSPolicy", "{group: '', kind: Service, name: cart, sectionName: htp}", tls),
			targeting("BackendTLSPolicy", "{group: '', kind: Service, name: cart, sectionName: http}", tls), "htp"},
		"the region of a default": {fmt.Sprintf(strictIn, "wets"), fmt.Sprintf(strictIn, "us-west"), "wets"},
		"the namespace of a default": {
			inNamespace("shoq", shopObject("NamespacePolicy", "guard", "{mtls: {mode: Strict}}")),
			shopObject("NamespacePolicy", "guard", "{mtls: {mode: Strict}}"), "shoq"},
		"an egress policy that denies nothing": {
			shopObject("EgressPolicy", "guard", "{}"), shopObject("EgressPolicy", "guard", "{defaultDeny: true}"), "defaultDeny"},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t).withGateways()
			f.server.XDS = connectedClients{clients: []*pb.XDSClient{}} // xDS is served, and no server is connected
			site := cartVersions + publicGateway + routeNamed("api")
			for _, dryRun := range []bool{true, false} {
				request := f.changeRequest(site + c.wrong)
				request.DryRun = dryRun
				_, err := f.objectsService().Apply(f.localContext(), request)
				if rpc.Reason(err) != "NEEDS_FORCE" || !strings.Contains(err.Error(), c.want) {
					t.Fatalf("expected a refusal that names %q, found %v", c.want, err)
				}
			}
			f.expectListed("HTTPRoute")
			f.applyDocuments(site + c.right)
			f.forceDocuments(c.wrong)
		})
	}
}

func TestApplyRefusesToPruneAProtectedRouteForItsSuccessor(t *testing.T) {
	f := newFixture(t).withGateways()
	f.applyDocuments(cartVersions + publicGateway + routeNamed("api") + edgePolicyOfAPI("clientAddresses: {allow: [10.0.0.0/8]}"))
	request := f.changeRequest(routeNamed("api-v2"))
	request.Prune = &kindspb.Prune{Kinds: []string{"HTTPRoute"}, Namespace: "shop"}
	_, err := f.objectsService().ApplyAndPrune(f.localContext(), request)
	if rpc.Reason(err) != "NEEDS_FORCE" || !strings.Contains(err.Error(), "edgepolicy/shop/login") {
		t.Errorf("expected a refusal that names the policy, found %v", err)
	}
}

// What is stored without requireExpiration was written by release 0.7, so apply must always store that field.
func TestApplyRequiresAudiencesAndAnExpiryOfTokens(t *testing.T) {
	f := newFixture(t).withGateways()
	f.applyDocuments(cartVersions + publicGateway + routeNamed("api"))
	apply := func(more string) error {
		spec := `{"targetRefs": [{"kind": "HTTPRoute", "name": "api"}], "jwt": {"providers": [{"issuer": "a", ` + more +
			`"jwks": {"url": "https://a.example"}}]}}`
		object := &kindspb.Object{Kind: "EdgePolicy", Name: "shop/login", Spec: json.RawMessage(spec)}
		_, err := f.objectsService().Apply(f.localContext(), &kindspb.ChangeRequest{Objects: []*kindspb.Object{object}})
		return err
	}
	expectText(t, "no audiences", fmt.Sprint(apply("")), "anyAudience")
	must.OK(t, apply(`"audiences": ["shop"], `))
	stored := f.server.Catalog.Object(catalog.ObjectKey{Kind: "edgepolicy", Name: "shop/login"})
	expectText(t, "the stored policy", string(stored.Spec), `"requireExpiration":true`)
}
