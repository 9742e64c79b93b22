package compile

import (
	"strings"
	"testing"

	"github.com/federator/federator/catalog/policy/traffic"
)

func asking(server string) string {
	return "externalAuth: {protocol: HTTP, backendRef: {" + server + ", port: 80}}"
}

func withFilter(server string) string {
	return ", filters: [{type: ExternalAuth, " + asking(server) + "}]"
}

func TestAnAuthorizationServerThatCannotBeUsedFailsItsRequests(t *testing.T) {
	const foreign, all = "name: b, namespace: web", "name: x"
	byPolicy := func(server string, more ...string) []string {
		return append(more, threeListeners, routeOn("r", "main", "", all), policyOn("r", asking(server)))
	}
	byFilter := func(server string, more ...string) []string {
		return append(more, threeListeners, routeOn("r", "main", "", all+withFilter(server)))
	}
	const forPolicies = "ReferenceGrant web/g: from: [{group: federator.dev, kind: EdgePolicy, namespace: infra}], to: [{group: '', kind: Service}]"
	forRoutes := grant("web/g", "HTTPRoute", "infra", "Service", "")
	served, failed := expect{"x:80/": "r"}, expect{"x:80/": "500"}
	runScenarios(t, map[string]scenario{
		"a filter":                     {byFilter("name: b"), served},
		"a ServiceImport":              {byFilter("group: multicluster.x-k8s.io, kind: ServiceImport, name: global"), served},
		"a missing server":             {byFilter("name: missing"), failed},
		"another kind":                 {byFilter("kind: Pod, name: b"), failed},
		"no grant":                     {byFilter(foreign, forPolicies), failed},
		"a grant":                      {byFilter(foreign, forRoutes), served},
		"a policy's missing server":    {byPolicy("name: missing"), failed},
		"a policy without a grant":     {byPolicy(foreign, forRoutes), failed},
		"a policy with a grant":        {byPolicy(foreign, forPolicies), served},
		"a filter of a single backend": {[]string{threeListeners, routeOn("r", "main", "", "backendRefs: [{name: a, port: 80"+withFilter("name: b")+"}]")}, failed},
		"an invalid match": {[]string{threeListeners, httpRoute("r", "name: gw", "rules: [{matches: [{path: {type: RegularExpression, value: '/(?!a)'}}]"+
			withFilter("name: b")+", backendRefs: [{name: a, port: 80}]}, "+pathTo("/", "name: a, port: 80")+"]")}, failed},
	})

	w := newWorld(byFilter(foreign)...)
	if found := w.status("HTTPRoute r"); !strings.Contains(found, "ResolvedRefs=False/RefNotPermitted") {
		t.Errorf("expected the status to name the missing grant, found %s", found)
	}
	w = newWorld(threeListeners, routeOn("r", "main", "", all), "EdgePolicy p: targetRefs: [{kind: Gateway, name: gw}], "+asking("name: later"))
	if g := w.gateway(); w.answer("x:80/") != "500" || g.Edge.Default.Failure != "" {
		t.Errorf("expected requests to fail, and connections not to, found %s and %q", w.answer("x:80/"), g.Edge.Default.Failure)
	}
	w.Cluster().SetService(nameOf("later"), twoPorts)
	if found := w.answer("x:80/"); found != "r" {
		t.Errorf("expected the route to serve once the server exists, found %s", found)
	}
}

func TestReportsNameSettingsThatDoLessThanTheySeemTo(t *testing.T) {
	filter := func(settings string) string {
		return "filters: [{type: ExternalAuth, externalAuth: {protocol: HTTP, backendRef: {name: b, port: 80}, " + settings + "}}]"
	}
	policy := func(settings string) string {
		return "externalAuth: {protocol: HTTP, backendRef: {name: b, port: 80}, " + settings + "}"
	}
	header := func(name string) string {
		return routeOn("r", "main", "", "matches: [{headers: [{name: "+name+", value: a}]}]")
	}
	const body = "http: {allowedResponseHeaders: [X-User]}, forwardBody: {maxSize: 9}"
	plain := routeOn("r", "main", "", "name: x")
	for name, c := range map[string]struct {
		objects []string
		want    string
	}{
		"a filter without a list":   {[]string{routeOn("r", "main", "", filter("http: {}"))}, "gets no header of the server"},
		"a policy without a list":   {[]string{plain, policyOn("r", policy("http: {}"))}, "gets no header of the server"},
		"a filter with no header":   {[]string{routeOn("r", "main", "", filter("http: {allowedResponseHeaders: []}"))}, ""},
		"a policy with no header":   {[]string{plain, policyOn("r", policy("http: {allowedResponseHeaders: []}"))}, ""},
		"a header for proxies":      {[]string{routeOn("r", "main", "", filter("http: {allowedResponseHeaders: [Proxy-Authorization]}"))}, "remove it"},
		"a header of HTTP/2":        {[]string{plain, policyOn("r", policy("http: {allowedResponseHeaders: [HTTP2-Settings]}"))}, "remove it"},
		"a challenge of proxies":    {[]string{plain, policyOn("r", policy("http: {allowedResponseHeaders: [proxy-authenticate]}"))}, "remove it"},
		"the authority":             {[]string{plain, policyOn("r", policy("http: {allowedResponseHeaders: [Authority]}"))}, "remove it"},
		"the body of HTTP requests": {[]string{routeOn("r", "main", "", filter(body))}, ""},
		"the body for a gRPC port":  {[]string{routeOn("r", "main", "", filter(body)+", backendRefs: [{name: chat, port: 80}]")}, "stream"},
		"the body of one method": {[]string{
			"GRPCRoute r: parentRefs: [{name: gw}], rules: [{matches: [{method: {service: a.B, method: C}}], backendRefs: [{name: a, port: 80}]}]",
			"EdgePolicy p: targetRefs: [{kind: Gateway, name: gw}], " + policy(body),
		}, ""},
		"the body on a GRPCRoute": {[]string{
			"GRPCRoute r: parentRefs: [{name: gw}], rules: [{backendRefs: [{name: a, port: 80}]}]",
			"EdgePolicy p: targetRefs: [{kind: Gateway, name: gw}], " + policy(body),
		}, "stream"},
		"a match on a CDN's header":       {[]string{header("CF-Connecting-IP")}, "removes the header cf-connecting-ip"},
		"a match on a forwarded host":     {[]string{header("X-Forwarded-Host")}, "removes the header x-forwarded-host"},
		"a match on the gateway's header": {[]string{header("X-Forwarded-Proto")}, ""},
		"a match with an underscore":      {[]string{header("x_role")}, "removes the header x_role"},
		"a preserved underscore": {[]string{
			header("x_role"), "EdgePolicy p: targetRefs: [{kind: Gateway, name: gw}], preserve: {headersWithUnderscores: true}",
		}, ""},
	} {
		w := newWorld(append(c.objects, threeListeners)...)
		chat := &Service{Ports: []traffic.Port{{Number: 80}}}
		chat.Declare(80, "", "grpc")
		w.Cluster().SetService(nameOf("chat"), chat)
		var found []string
		for _, report := range w.Reports("") {
			if report.Origin.Kind != Gateway {
				found = append(found, report.Problems()...)
			}
		}
		if text := strings.Join(found, "\n"); !strings.Contains(text, c.want) || c.want == "" && text != "" {
			t.Errorf("%s: expected %q, found %q", name, c.want, text)
		}
	}
}

func TestABackendTLSPolicyCoversAnAuthorizationServer(t *testing.T) {
	w := newWorld(threeListeners, routeOn("r", "main", "", "name: x"), policyOn("r", asking("name: b")),
		"BackendTLSPolicy b: targetRefs: [{group: '', kind: Service, name: b}], validation: {hostname: b.test, wellKnownCACertificates: System}")
	if found := w.gateway().BackendTLS; len(found) != 1 {
		t.Errorf("expected TLS to the server, found %v", found)
	}
}

func TestOverlapsWithChecksAndPreservedSpellings(t *testing.T) {
	prefix := func(path string) string { return "matches: [{path: {value: '" + path + "'}}]" }
	regex := func(path string) string { return "matches: [{path: {type: RegularExpression, value: '" + path + "'}}]" }
	on := func(name, rule string) string { return routeOn(name, "main", "", rule) }
	preserving := func(fields string) string {
		return "EdgePolicy g: targetRefs: [{kind: Gateway, name: gw}], preserve: {" + fields + ": true}"
	}
	check := withFilter("name: b")
	private := on("p", prefix("/files/a/private")+check)
	oneSegment := on("q", regex("/files/[^/]+"))
	for name, c := range map[string]struct {
		objects []string
		// example is empty if nothing may be reported.
		example string
	}{
		"a filter":           {[]string{on("p", prefix("/")+check), on("q", prefix("/x"))}, "the ExternalAuth filter of httproute/"},
		"a policy":           {[]string{on("p", prefix("/")), policyOn("p", asking("name: b")), on("q", prefix("/x"))}, "*:80/x)"},
		"the same check":     {[]string{on("p", prefix("/")), policyOn("p", asking("name: b")), on("q", prefix("/x")+check)}, ""},
		"another server":     {[]string{on("p", prefix("/")+check), on("q", prefix("/x")+withFilter("name: a"))}, "*:80/x)"},
		"the server's pages": {[]string{on("p", prefix("/")+check), on("q", prefix("/oauth2")+", backendRefs: [{name: b, port: 80}]")}, ""},
		"an exemption":       {[]string{on("p", prefix("/")+check), on("q", prefix("/x")), policyOn("q", "exempt: [externalAuth]")}, ""},
		"a dry run protects nothing": {[]string{
			on("p", prefix("/")+check), on("q", prefix("/x")), policyOn("q", strings.TrimSuffix(asking("name: b"), "}")+", dryRun: true}"),
		}, "*:80/x)"},
		"any case":                      {[]string{on("p", regex("(?i)/admin.*")+check), on("q", "matches: [{path: {type: Exact, value: /ADMIN}}]")}, "/ADMIN)"},
		"a shorter converted rule":      {[]string{on("p", regex("(?i)/admin.*")+check), on("q", regex("(?i)/.*"))}, ""},
		"a converted rule and a prefix": {[]string{on("p", prefix("/admin")+check), on("q", regex("(?i)/.*"))}, "*:80/admin)"},
		"a rewritten Host header": {[]string{
			routeOn("p", "main", "a.test", prefix("/")+check),
			routeOn("q", "main", "c.test", "filters: [{type: RequestHeaderModifier, requestHeaderModifier: {set: [{name: Host, value: 'A.test:80'}]}}]"),
		}, "its rewrite leads to"},
		"no slash is preserved": {[]string{private, oneSegment}, ""},
		"an escaped slash":      {[]string{private, oneSegment, preserving("escapedSlashes")}, "/files/a%2fprivate)"},
		"only repeated slashes": {[]string{private, oneSegment, preserving("repeatedSlashes")}, ""},
		"a repeated slash":      {[]string{private, on("q", regex("/files//.*")), preserving("repeatedSlashes")}, "/files//a/private)"},
		"a later rule":          {[]string{private, on("q", prefix("/")), preserving("escapedSlashes: true, repeatedSlashes")}, ""},
	} {
		found := unprotected(newWorld(append([]string{threeListeners}, c.objects...)...).Reports(""))
		if len(found) != min(1, len(c.example)) || !strings.Contains(strings.Join(found, ""), c.example) {
			t.Errorf("%s: expected %q, found %q", name, c.example, found)
		}
	}
}

func TestChecksCountTowardsTheLimitOfTheirNamespace(t *testing.T) {
	w := newWorld(gatewayWith(openHTTP), wideRoute("web/r", numbered("h%d", 0, 16)...))
	check := "externalAuth: {protocol: HTTP, backendRef: {name: b, port: 80}, http: {path: /" + strings.Repeat("a", 600) + "}}"
	w.put(numbered("EdgePolicy web/p%d: targetRefs: [{kind: HTTPRoute, name: r}], "+check, 0, 8)...)
	if found := w.status("HTTPRoute web/r"); found != "gw Accepted=False/LimitExceeded" {
		t.Errorf("expected the route to exceed the limit, found %s", found)
	}
}

func TestATenantsServerAffectsOnlyItsOwnRoutes(t *testing.T) {
	w := newWorld(gatewayWith(openHTTP), httpRoute("own", "name: gw", "hostnames: [own], "+toA), httpRoute("web/r", toGateway, "hostnames: [tenant], "+toA))
	before := ruleFor(w.gateway(), "own:80")
	w.put("EdgePolicy web/p: targetRefs: [{kind: HTTPRoute, name: r}, {kind: HTTPRoute, name: own}], "+asking("name: a, namespace: infra"),
		"EdgePolicy web/g: targetRefs: [{kind: Gateway, name: gw}], preserve: {escapedSlashes: true}, "+asking("name: a"))
	if g := w.gateway(); w.answer("tenant:80") != "500" || ruleFor(g, "own:80") != before || g.Edge.Preserve.Slashes() {
		t.Errorf("expected only the tenant's route to fail, found %s and %+v", w.answer("tenant:80"), g.Edge)
	}
}
