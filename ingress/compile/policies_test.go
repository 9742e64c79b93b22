package compile

import (
	"fmt"
	"strings"
	"testing"
)

func TestAnInvalidMatchDoesNotPassTheRequestsOfAProtectedRuleOn(t *testing.T) {
	route := httpRoute("web/r", toGateway, "rules: [{name: admin, matches: [{path: {type: RegularExpression, value: '/admin/(?!open).*'}}], "+
		"backendRefs: [{name: a, port: 80}]}, "+pathTo("/", "name: a, port: 80")+"]")
	with := func(settings string) []string {
		policy := "EdgePolicy web/p: targetRefs: [{kind: HTTPRoute, name: r, sectionName: admin}], " + settings
		return objects(gatewayWith(openHTTP), route, policy)
	}
	runScenarios(t, map[string]scenario{
		"a restriction":  {with("clientAddresses: {allow: [10.0.0.0/8]}"), expect{"x:80/admin/users": "500"}},
		"no restriction": {with("compression: {}"), expect{"x:80/admin/users": "r"}},
	})
}

func TestTheCacheIsOffWhereClientsShowACertificate(t *testing.T) {
	const listener = "{name: p%d, port: %[1]d, protocol: HTTPS, tls: {certificateRefs: [{name: cert}]}}"
	listeners := "Gateway gw: listeners: [" + strings.Join(numbered(listener, 443, 2), ", ") + "]"
	w := newWorld(listeners, "EdgePolicy p: targetRefs: [{kind: Gateway, name: gw}], cache: {}",
		httpRoute("open", "name: gw, port: 443", toA), httpRoute("mutual", "name: gw, port: 444", toA))
	caches := func() string {
		return fmt.Sprint(ruleFor(w.gateway(), "x:443").Edge.Cache, ruleFor(w.gateway(), "x:444").Edge.Cache)
	}
	if found := caches(); found != "true true" {
		t.Errorf("expected both routes to cache, found %s", found)
	}
	w.put(listeners + ", tls: {frontend: {default: {}, perPort: [{port: 444, tls: {validation: {caCertificateRefs: " +
		"[{group: '', kind: ConfigMap, name: ca}]}}}]}}")
	if found := caches(); found != "true false" {
		t.Errorf("expected only the first route to cache, found %s", found)
	}
}

func TestTheEdgePoliciesOfARouteCountForTheirSize(t *testing.T) {
	const refused = "gw Accepted=False/LimitExceeded"
	networks := strings.Join(numbered("'2001:db8:1234:%d::/64'", 0, 256), ", ")
	lists := "clientAddresses: {allow: [" + networks + "], deny: [" + networks + "]}"
	for target, want := range map[string]string{
		"p%d: targetRefs: [{kind: Gateway, name: gw}], ":      "gw ok",
		"web/p%d: targetRefs: [{kind: HTTPRoute, name: r}], ": refused,
	} {
		w := newWorld(gatewayWith(openHTTP), wideRoute("web/r", numbered("h%d", 0, 16)...))
		w.put(numbered("EdgePolicy "+target+lists, 0, 2)...)
		if found := w.status("HTTPRoute web/r"); found != want {
			t.Errorf("%s: expected %s, found %s", target, want, found)
		}
	}
}
