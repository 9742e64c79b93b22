//go:build e2e

package traffic

import (
	"net/http"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
)

// exportVersions exports the service shop and a service for each name in west. Each has one
// server, which has the name of its service.
func (s *scenario) exportVersions(names ...string) map[string]*echoServer {
	s.Helper()
	servers, yaml := map[string]*echoServer{}, ""
	for _, name := range append(names, "shop") {
		servers[name] = s.server(name)
		yaml += serviceYAML(name, "", servers[name])
	}
	s.apply("west", yaml)
	return servers
}

// headers reads pairs of a name and a value.
func headers(pairs ...string) map[string]string {
	all := map[string]string{}
	for i := 0; i < len(pairs); i += 2 {
		all[pairs[i]] = pairs[i+1]
	}
	return all
}

// expectation names the server that a request must reach.
type expectation struct {
	request
	server string
}

// expect waits for each expectation in turn. Only the new routes may fulfil the first one.
func (c *client) expect(all ...expectation) {
	c.s.Helper()
	for _, want := range all {
		c.await(want.request, "an answer from "+want.server, func(r response) bool { return r.Server == want.server })
	}
}

// The rules are in the reverse of their precedence, and in two routes.
const pathRules = `
- backendRefs: [{name: other, port: 8080}]
- matches: [{path: {type: PathPrefix, value: /shop.Cart/}}]
  backendRefs: [{name: v1, port: 8080}]
- matches:
  - path: {type: RegularExpression, value: '/shop\.(Cart|Order)/Get[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}[a-z]{0,60}|/a/b'}
  backendRefs: [{name: v2, port: 8080}]
- matches: [{path: {type: Exact, value: /shop.Cart/Add}}]
  backendRefs: [{name: v3, port: 8080}]`

const conditionRules = `
- matches: [{queryParams: [{name: animal, value: whale}]}, {queryParams: [{name: id, type: RegularExpression, value: '[0-9]+'}]}]
  backendRefs: [{name: v1, port: 8080}]
- matches: [{headers: [{name: X-Color, value: blue}]}, {headers: [{name: x-user, type: RegularExpression, value: 'ann|bob'}]}]
  backendRefs: [{name: v2, port: 8080}]
- matches: [{headers: [{name: x-color, value: blue}, {name: x-size, value: large}]}]
  backendRefs: [{name: v3, port: 8080}]
- matches: [{method: DELETE}, {method: POST, headers: [{name: x-write, value: "yes"}]}]
  backendRefs: [{name: v1, port: 8080}]`

func TestHTTPRouteMatches(t *testing.T) {
	s := newScenario(t)
	s.exportVersions("v1", "v2", "v3", "other")
	second := strings.Replace(routeYAML("HTTPRoute", "shop", conditionRules), "{name: shop, namespace", "{name: conditions, namespace", 1)
	s.apply("east", routeYAML("HTTPRoute", "shop", pathRules)+second)
	proxy := s.envoy("south", "client")
	proxyless, web := s.grpcClient("south", "client", "shop"), proxy.http("shop")
	for _, c := range []*client{proxyless, web, proxy.grpc("shop")} {
		c.reaches(request{path: "/shop.Cart/Add"}, "v3")
		c.expect([]expectation{
			{request{header: headers("x-color", "blue")}, "v2"},
			{request{}, "other"},
			{request{path: "/shop.Cart/List"}, "v1"},
			{request{path: "/shop.Cart/AddAll"}, "v1"},
			{request{path: "/shop.Cart/add"}, "v1"},
			{request{path: "/shop.Carts/List"}, "other"},
			{request{path: "/shop.cart/List"}, "other"},
			{request{path: "/shop.Cart/Get123e4567-e89b-12d3-a456-426614174000"}, "v2"},
			{request{path: "/a/b"}, "v2"},
			{request{path: "/a/bc"}, "other"},
			{request{path: "/shop.Cart/List", header: headers("x-color", "blue")}, "v1"},
			{request{header: headers("x-color", "Blue")}, "other"},
			{request{header: headers("x-user", "bob")}, "v2"},
			{request{header: headers("x-user", "anna")}, "other"},
			{request{header: headers("x-size", "large")}, "other"},
			{request{header: headers("x-color", "blue", "x-size", "large")}, "v3"},
			{request{method: http.MethodPost, header: headers("x-write", "yes", "x-color", "blue")}, "v1"},
		}...)
	}
	web.expect([]expectation{
		{request{path: "/shop.Cart"}, "v1"},
		{request{path: "/shop.Cart/"}, "v1"},
		{request{path: "/shop.Cart/Add/"}, "v1"},
		{request{path: "/shop.Cart/Add?x=1"}, "v3"},
		{request{path: "/?animal=whale"}, "v1"},
		{request{path: "/?animal=whales"}, "other"},
		{request{path: "/?Animal=whale"}, "other"},
		{request{path: "/?a=b&id=12"}, "v1"},
		{request{path: "/?id=12a"}, "other"},
		{request{path: "/?animal=whale", header: headers("x-color", "blue")}, "v2"},
		{request{method: http.MethodDelete, header: headers("x-color", "blue")}, "v1"},
		{request{header: headers("x-write", "yes")}, "other"},
	}...)

	s.run("west", "delete", "httproute", "$NS/shop")
	s.run("west", "delete", "httproute", "$NS/conditions")
	proxyless.reaches(request{path: "/shop.Cart/Add"}, "shop")
	web.reaches(request{path: "/shop.Cart/Add"}, "shop")
}

func TestGRPCRouteMatches(t *testing.T) {
	s := newScenario(t)
	s.exportVersions("v1", "v2", "v3")
	s.apply("west", routeYAML("GRPCRoute", "shop", `
- matches: [{method: {service: shop.Cart}}, {method: {method: Ping}}]
  backendRefs: [{name: v1, port: 8080}]
- matches: [{method: {service: shop.Cart, method: Add}}, {method: {type: RegularExpression, service: 'bank\.(A|B)', method: 'Get.*|List'}}]
  backendRefs: [{name: v2, port: 8080}]
- matches: [{method: {service: shop.Cart}, headers: [{name: x-canary, value: "yes"}]}]
  backendRefs: [{name: v3, port: 8080}]
- matches: [{method: {service: shop.Missing}}]
  backendRefs: [{name: missing, port: 8080}]`))
	proxyless, proxied := s.grpcClient("east", "client", "shop"), s.envoy("east", "client").grpc("shop")
	for c, unmatched := range map[*client]codes.Code{proxyless: codes.Unavailable, proxied: codes.Unimplemented} {
		c.expect([]expectation{
			{request{path: "/shop.Cart/List"}, "v1"},
			{request{path: "/any.Service/Ping"}, "v1"},
			{request{path: "/shop.Cart/Add"}, "v2"},
			{request{path: "/bank.B/GetAll"}, "v2"},
			{request{path: "/bank.A/List"}, "v2"},
			{request{path: "/shop.Cart/List", header: headers("x-canary", "yes")}, "v3"},
			{request{path: "/shop.Cart/Add", header: headers("x-canary", "yes")}, "v2"},
		}...)
		for path, want := range map[string]codes.Code{
			"/shop.Carts/List": unmatched, "/any.Service/Pings": unmatched, "/bank.A/ListAll": unmatched, "/bank.C/List": unmatched,
			"/shop.Missing/List": codes.Unavailable,
		} {
			if found := c.call(request{path: path}); found.code != want {
				t.Errorf("%s: %s reached %q with the error %v, want %v", c.kind, path, found.Server, found.err, want)
			}
		}
	}
}

func TestRulesWithoutUsableBackendsFail(t *testing.T) {
	s := newScenario(t)
	servers := s.exportVersions("v1")
	s.apply("west", strings.ReplaceAll(serviceYAML("vault", "", s.server("vault")), "$NS", "$NS-bank")+routeYAML("HTTPRoute", "shop", `
- matches: [{path: {value: /half}}]
  backendRefs: [{name: v1, port: 8080}, {name: missing, port: 8080}]
- matches: [{path: {value: /idle}}]
  backendRefs: [{name: v1, port: 8080}, {name: missing, port: 8080, weight: 0}]
- matches: [{path: {value: /zero}}]
  backendRefs: [{name: v1, port: 8080, weight: 0}]
- matches: [{path: {value: /missing}}]
  backendRefs: [{name: missing, port: 8080}]
- matches: [{path: {value: /none}}]
- matches: [{path: {value: /foreign}}]
  backendRefs: [{name: vault, namespace: $NS-bank, port: 8080}]`))
	clients := s.clients("west", "client", "shop")
	proxyless, web := clients[0], clients[1]
	for _, c := range clients {
		c.reaches(request{path: "/idle/call"}, "v1")
		c.awaitShares(request{path: "/half/call"}, map[string]float64{"v1": 0.5, failed: 0.5})
	}
	web.await(request{path: "/half"}, "status 500", func(r response) bool { return r.status == http.StatusInternalServerError })
	before := len(servers["shop"].requests())
	for path, want := range map[string]struct {
		status int
		reason string
	}{
		"/zero/call": {500, "weight 0"}, "/missing/call": {500, "no cluster exports"}, "/none/call": {500, "has no backend"},
		"/foreign/call": {500, "ReferenceGrant"}, "/unmatched/call": {404, "no rule"},
	} {
		if found := web.call(request{path: path}); found.status != want.status || !strings.Contains(found.body, want.reason) {
			t.Errorf("Envoy answers %s with %d %q, want %+v", path, found.status, found.body, want)
		}
		if found := proxyless.call(request{path: path}); found.code != codes.Unavailable {
			t.Errorf("grpc-go: %s reached %q with the error %v, want Unavailable", path, found.Server, found.err)
		}
	}
	if n := len(servers["shop"].requests()) - before; n > 0 {
		t.Errorf("%d requests fell through to the parent", n)
	}

	s.apply("west", serviceYAML("missing", "", s.server("found"))+`
---
apiVersion: gateway.networking.k8s.io/v1beta1
kind: ReferenceGrant
metadata: {name: shop, namespace: $NS-bank}
spec:
  from: [{group: gateway.networking.k8s.io, kind: HTTPRoute, namespace: $NS}]
  to: [{group: "", kind: Service}]`)
	for _, c := range clients {
		c.reaches(request{path: "/foreign/call"}, "vault")
		c.reaches(request{path: "/missing/call"}, "found")
	}
}
