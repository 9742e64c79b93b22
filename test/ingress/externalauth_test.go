//go:build e2e

package ingress

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"regexp"
	"strings"
	"testing"

	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/ingresstest"
	"github.com/federator/federator/test/support/must"
)

// authorizing is a Gateway whose routes have the names of their hosts, and ask an authServer.
type authorizing struct {
	replica *ingresstest.Replica
	envoy   *ingresstest.Envoy
	client
	server  *authServer
	backend *backend
}

// asks returns the section externalAuth for a server and its further settings.
func asks(protocol, server, more string) string {
	return fmt.Sprintf("externalAuth: {protocol: %s, backendRef: {name: %s}, %s}", protocol, server, more)
}

// checkedBy returns that section as the filter of a rule.
func checkedBy(section string) string { return "filters: [{type: ExternalAuth, " + section + "}], " }

const namesTheUser = "http: {allowedResponseHeaders: [X-User, X-Group]}"

// post sends a body.
func (c client) post(t *testing.T, url, body string, headers ...string) answer {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), http.MethodPost, url, strings.NewReader(body))
	must.OK(t, err)
	for _, header := range headers {
		name, value, _ := strings.Cut(header, ": ")
		request.Header.Add(name, value)
	}
	response, err := c.transport.RoundTrip(request)
	must.OK(t, err)
	defer response.Body.Close()
	data, err := io.ReadAll(response.Body)
	must.OK(t, err)
	a := answer{Response: response, body: string(data)}
	_ = json.Unmarshal(data, &a.received) // Envoy's own answers are not JSON
	return a
}

// seen returns some headers as the backend has got them.
func (a answer) seen(names ...string) string {
	values := []string{a.received.Backend}
	for _, name := range names {
		values = append(values, strings.Join(a.received.Header.Values(name), "+"))
	}
	return strings.Join(values, "|")
}

func TestExternalAuthorization(t *testing.T) {
	t.Parallel()
	g := &authorizing{replica: ingresstest.NewReplica(t, withRateLimits), server: newAuthServer(t), backend: newBackend(t, "a", nil)}
	refusing := netip.MustParseAddrPort("127.0.0.1:1")
	for _, name := range []string{"shop/a", "shop/counted"} {
		g.replica.Export(ingresstest.HTTPSet(name, "west", g.backend.address))
	}
	for name, address := range map[string]netip.AddrPort{"shop/auth": g.server.http, "shop/grpc": g.server.grpc, "login/auth": g.server.http} {
		g.replica.Export(ingresstest.HTTPSet(name, "west", address))
		g.replica.Export(ingresstest.HTTPSet(name+"-far", "west", refusing))
		g.replica.Export(ingresstest.HTTPSet(name+"-far", "east", address))
	}
	g.replica.Export(ingresstest.HTTPSet("shop/down", "west", refusing))
	g.replica.Apply(gateway(httpListener) + padding() + route("public", "public", to("a")))
	g.envoy = g.replica.StartEnvoy("shop/edge")
	g.client = newClient(t, g.envoy.At(8080), nil)
	socket := openWebSocket(t, g.envoy.At(8080), "public", nil)

	t.Run("counted requests", g.sendCounted)
	t.Run("HTTP", g.overHTTP)
	t.Run("headers", g.headers)
	t.Run("gRPC", g.overGRPC)
	t.Run("body", g.body)
	t.Run("references", g.references)
	t.Run("failover", g.failover)
	t.Run("dry run", g.dryRun)
	t.Run("other policies", g.otherPolicies)
	t.Run("causes", g.causes)

	must.OK(t, socket.ping())
	equal(t, "changed listeners", g.statistic(t, `envoy_listener_manager_listener_modified\{\}`), "0")
	equal(t, "rejected responses", g.replica.Metric("federator_xds_refusals_total"), 0)
}

func (g *authorizing) statistic(t *testing.T, pattern string) string {
	stats, err := g.envoy.Status("/stats/prometheus")
	must.OK(t, err)
	if m := regexp.MustCompile(`(?m)^` + pattern + ` (\d+)$`).FindStringSubmatch(stats); m != nil {
		return m[1]
	}
	return "no such metric"
}

// protect adds a route with a policy, and waits until it refuses a request without credentials.
func (g *authorizing) protect(t *testing.T, name, settings string) {
	t.Helper()
	g.replica.Apply(route(name, name, to("a")) + policy(name, settings))
	g.await(t, "401", "http://"+name+"/")
}

func (g *authorizing) overHTTP(t *testing.T) {
	g.replica.Apply(route("filter", "filter", checkedBy(asks("HTTP", "auth", "http: {path: /check/, allowedHeaders: [X-Tenant]}"))+to("a")))
	g.await(t, "401", "http://filter/")
	g.expect(t, "a", "DELETE http://filter/x?y=%25", "Authorization: ann", "X-Tenant: 1", "Cookie: a=1", "X-Forwarded-Uri: "+forged)
	asked := g.server.last.Load()
	equal(t, "the check", asked.method+" "+asked.target, "DELETE /check/x?y=%25")
	for name, want := range map[string]string{
		"X-Tenant": "1", "Cookie": "", "X-Forwarded-Method": "DELETE", "X-Forwarded-Proto": "http", "X-Forwarded-Host": "filter",
		"X-Forwarded-Uri": "/x?y=%25", "X-Original-Url": "http://filter/x?y=%25", "X-Federator-Table": "",
	} {
		equal(t, name+" of the check", strings.Join(asked.header.Values(name), "+"), want)
	}

	g.protect(t, "fixed", asks("HTTP", "auth", "timeout: 1m, http: {fixedPath: '/auth?group=a', allowedHeaders: [cookie]}"))
	equal(t, "a renewed cookie", g.must(t, "http://fixed/x?y", "Authorization: ann", "Cookie: a=1").Header.Get("Set-Cookie"), "session=renewed")
	asked = g.server.last.Load()
	equal(t, "a check with a fixed path", asked.target+" "+asked.header.Get("Cookie"), "/auth?group=a a=1")

	for credential, want := range map[string]string{"202": "503", "204": "503", "403": "403", "500": "503", "502": "503"} {
		g.expect(t, want, "http://fixed/never", "Authorization: "+credential)
	}
	equal(t, "refused requests at the backend", g.backend.count("/never"), 0)
	login := g.must(t, "http://fixed/", "Authorization: 302")
	equal(t, "the start of a login", fmt.Sprint(login.StatusCode, login.Header["Location"], login.Header["Set-Cookie"]),
		"302 [https://login.test/] [state=1 nonce=2]")
	equal(t, "the body of a denial", g.must(t, "http://fixed/").body, "log in\n")
	equal(t, "the size of a long denial", len(g.must(t, "http://fixed/", "Authorization: verbose").body), 128<<10)

	g.replica.Apply(route("hasty", "hasty", to("a")) + policy("hasty", asks("HTTP", "auth", "timeout: 50ms")))
	g.awaitWith(t, "503", "http://hasty/", "Authorization: hang")
}

func (g *authorizing) headers(t *testing.T) {
	forgeries := []string{"X-User: " + forged, "X-Group: " + forged, "X-Group: " + forged}
	as := func(host, user string) answer {
		return g.post(t, "http://"+host+"/", "GET /smuggled HTTP/1.1\r\nHost: a\r\n\r\n", append(forgeries, "Authorization: "+user)...)
	}
	g.protect(t, "listed", asks("HTTP", "auth", namesTheUser))
	equal(t, "a user", as("listed", "ann").seen("X-User", "X-Group", "Authorization"), "a|ann|a+b|ann")
	equal(t, "a guest", as("listed", "guest").seen("X-User", "X-Group"), "a||")

	g.protect(t, "exchange", asks("HTTP", "auth", "http: {allowedResponseHeaders: [Authorization]}"))
	equal(t, "an exchanged credential", as("exchange", "ann").seen("Authorization", "X-Federator-Sent-Authorization"), "a|Bearer from-the-server|")
	equal(t, "a credential that is not replaced", as("exchange", "guest").seen("Authorization"), "a|")

	g.protect(t, "override", asks("HTTP", "auth", "http: {overrideHeaders: [Authorization]}"))
	equal(t, "an overridden credential", as("override", "ann").seen("Authorization"), "a|Bearer from-the-server")
	equal(t, "a credential that is not overridden", as("override", "guest").seen("Authorization"), "a|guest")

	g.protect(t, "none", asks("HTTP", "auth", "http: {}"))
	equal(t, "no list", as("none", "ann").seen("Authorization", "Set-Cookie", "Content-Length", "Content-Type", "X-Federator-Caller"), "a|ann||35||")
	g.expect(t, "a", "http://none/", "Authorization: ann")
	equal(t, "smuggled requests", g.backend.count("/smuggled"), 0)

	// The server's headers do not choose another rule, whose check the request would skip.
	g.replica.Apply(route("steered", "steered", "matches: [{headers: [{name: x-user, value: ann}]}], backendRefs: []",
		checkedBy(asks("HTTP", "auth", namesTheUser))+to("a")))
	g.awaitWith(t, "a", "http://steered/", "Authorization: ann")
}

func (g *authorizing) overGRPC(t *testing.T) {
	g.protect(t, "grpc", asks("GRPC", "grpc", "grpc: {}"))
	a := g.post(t, "http://grpc/x", "body", "Authorization: ann", "X-Any: 1", "X-Verified-User: "+forged)
	equal(t, "a user", a.seen("X-Verified-User", "Content-Length", "X-Federator-Caller")+a.received.Host+a.received.Target, "a|ann|4|grpc/x")
	asked := g.server.last.Load()
	equal(t, "the check", asked.method+asked.target+asked.header.Get("X-Any")+asked.header.Get("X-Federator-Table")+asked.body, "POST/x1")
	equal(t, "a guest", g.must(t, "http://grpc/", "Authorization: guest", "X-Verified-User: "+forged).seen("X-Verified-User"), "a|")
	g.expect(t, "500", "http://grpc/", "Authorization: invalid")
	for _, change := range []string{"content-length: 0", "x-federator-caller: " + forged, ":path: /other", "host: other"} {
		g.expect(t, "500", "http://grpc/", "Authorization: forbidden", "X-Change: "+change)
	}
	g.expect(t, "503", "http://grpc/", "Authorization: 500")
	g.expect(t, "503", "http://grpc/", "Authorization: 200")

	g.replica.Apply(route("some", "some", checkedBy(asks("GRPC", "grpc", "grpc: {allowedHeaders: [Authorization]}"))+to("a")))
	g.awaitWith(t, "a", "http://some/", "Authorization: guest", "X-Any: 1")
	equal(t, "a header that is not listed", g.server.last.Load().header.Get("X-Any"), "")
}

func (g *authorizing) body(t *testing.T) {
	for protocol, server := range map[string]string{"HTTP": "auth", "GRPC": "grpc"} {
		host := "body-" + server
		g.protect(t, host, "maxBodyBytes: 100, "+asks(protocol, server, "forwardBody: {maxSize: 8}"))
		for _, body := range []string{"12345678", map[string]string{"HTTP": "\xff\x00", "GRPC": "é"}[protocol]} {
			equal(t, "a body within the limit", g.post(t, "http://"+host+"/", body, "Authorization: ann").seen(), "a")
			equal(t, "the body of the check", g.server.last.Load().body, body)
		}
		equal(t, "a larger body", g.post(t, "http://"+host+"/", "123456789", "Authorization: ann").StatusCode, http.StatusRequestEntityTooLarge)
		// The limit of the body skips upgrades, and the check must not.
		upgrade := "GET / HTTP/1.1\r\nHost: " + host + "\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n"
		for credential, want := range map[string]int{"": http.StatusUnauthorized, "Authorization: ann\r\n": http.StatusSwitchingProtocols} {
			status, _ := deliveryOf(from(peer), g.envoy.At(8080), upgrade+credential+"\r\n")
			equal(t, "an upgrade with "+credential, status, want)
		}
	}
}

func (g *authorizing) references(t *testing.T) {
	foreign := asks("HTTP", "auth, namespace: login", namesTheUser)
	g.replica.Apply(route("by-filter", "by-filter", checkedBy(foreign)+to("a")) + route("by-policy", "by-policy", to("a")) + policy("by-policy", foreign) +
		route("missing", "missing", checkedBy(asks("HTTP", "missing", ""))+to("a")) +
		route("port", "port", checkedBy(asks("HTTP", "auth, port: 81", ""))+to("a")))
	for _, host := range []string{"by-filter", "by-policy", "missing", "port"} {
		g.awaitWith(t, "500", "http://"+host+"/", "Authorization: ann")
	}
	grant := func(from string) {
		g.replica.Apply("{apiVersion: gateway.networking.k8s.io/v1, kind: ReferenceGrant, metadata: {namespace: login, name: auth}, " +
			"spec: {from: [{" + from + ", namespace: shop}], to: [{group: '', kind: Service}]}}")
	}
	grant("group: gateway.networking.k8s.io, kind: HTTPRoute")
	g.awaitWith(t, "a", "http://by-filter/", "Authorization: ann")
	g.expect(t, "500", "http://by-policy/", "Authorization: ann")
	grant("group: federator.dev, kind: EdgePolicy")
	g.awaitWith(t, "a", "http://by-policy/", "Authorization: ann")
	g.awaitWith(t, "500", "http://by-filter/", "Authorization: ann")
}

// failover has a server that refuses connections in the gateway's region, and still counts as healthy.
func (g *authorizing) failover(t *testing.T) {
	for protocol, server := range map[string]string{"HTTP": "auth-far", "GRPC": "grpc-far"} {
		g.replica.Apply(route(server, server, to("a")) + policy(server, asks(protocol, server, "timeout: 1m")))
		await.True(t, patience, "the route", func() bool {
			outcome := g.outcome("http://"+server+"/", "Authorization: ann")
			if outcome != "404" {
				equal(t, "the first request over "+protocol, outcome, "a")
			}
			return outcome != "404"
		})
	}
}

func (g *authorizing) dryRun(t *testing.T) {
	g.replica.Apply(route("dry", "dry", to("a")) + policy("dry", asks("HTTP", "auth", "dryRun: true, forwardBody: {maxSize: 2}, "+namesTheUser)) +
		route("dry-missing", "dry-missing", to("a")) + policy("dry-missing", asks("GRPC", "missing", "dryRun: true")))
	g.await(t, "a", "http://dry-missing/")
	g.awaitWith(t, "a", "http://dry/", "Authorization: ann")
	equal(t, "a request that would be denied", g.post(t, "http://dry/", "longer", "X-User: "+forged).seen("X-User"), "a|")
	await.Until(t, patience, "the count", func() error {
		return expected("1", g.statistic(t, `envoy_http_ext_authz_shadow_denied\{envoy_ext_authz_prefix="shop_dry".*`))
	})
}

func (g *authorizing) otherPolicies(t *testing.T) {
	// What a check refuses does not use up a limit.
	g.protect(t, "limited", asks("HTTP", "auth", "")+", rateLimits: [{requests: 1, unit: Hour}]")
	g.expect(t, "a", "http://limited/", "Authorization: ann")
	g.awaitWith(t, "429", "http://limited/", "Authorization: ann")

	// The limit of the body also holds for one that arrives during the check.
	g.protect(t, "small", asks("HTTP", "auth", "")+", maxBodyBytes: 4")
	status, _ := deliveryOf(from(peer), g.envoy.At(8080),
		"POST /?hang HTTP/1.1\r\nHost: small\r\nAuthorization: ann\r\nTransfer-Encoding: chunked\r\n\r\n5\r\n12345\r\n0\r\n\r\n")
	equal(t, "a large body", status, http.StatusRequestEntityTooLarge)

	// Each of two checks must allow a request.
	g.replica.Apply(route("both", "both", checkedBy(asks("HTTP", "auth", namesTheUser))+to("a")) +
		policy("both", asks("GRPC", "grpc", "")))
	g.await(t, "401", "http://both/")
	g.expect(t, "401", "http://both/", "Authorization: 302")
	equal(t, "the headers of both servers", g.must(t, "http://both/", "Authorization: ann").seen("X-Verified-User", "X-User"), "a|ann|ann")
	g.expect(t, "403", "http://both/", "Authorization: 403")

	// A redirect is checked too, and an exempt rule gets no forged header.
	g.replica.Apply(route("rules", "rules", "name: open, "+at("/open")+to("a"), "filters: [{type: RequestRedirect, requestRedirect: {scheme: https}}]") +
		policy("rules", asks("HTTP", "auth", namesTheUser)) + "\n---\n{apiVersion: federator.dev/v1alpha1, kind: EdgePolicy, " +
		"metadata: {namespace: shop, name: open}, spec: {targetRefs: [{kind: HTTPRoute, name: rules, sectionName: open}], exempt: [externalAuth]}}")
	g.await(t, "401", "http://rules/")
	g.await(t, "a", "http://rules/open")
	g.expect(t, "302", "http://rules/", "Authorization: ann")
	equal(t, "an exempt rule", g.must(t, "http://rules/open", "X-User: "+forged).seen("X-User"), "a|")
}

// sendCounted comes first, so that Envoy reports its requests while the other steps run.
func (g *authorizing) sendCounted(t *testing.T) {
	g.replica.Apply(route("counted", "counted", at("/down")+checkedBy(asks("HTTP", "down", ""))+to("counted"),
		checkedBy(asks("HTTP", "auth", ""))+to("counted")))
	g.await(t, "401", "http://counted/")
	g.expect(t, "302", "http://counted/", "Authorization: 302")
	g.expect(t, "503", "http://counted/", "Authorization: 500")
	g.expect(t, "503", "http://counted/", "Authorization: 202")
	g.expect(t, "503", "http://counted/down", "Authorization: ann")
}

func (g *authorizing) causes(t *testing.T) {
	const from, filter = "shop/edge-gateway in west: federated shop/counted ", " the ExternalAuth filter of httproute/shop/counted]: "
	g.replica.Received.Await(t, "shop/counted",
		from+"[auth-unavailable"+filter+"5xx=3 errors=3", from+"[edge-auth-denied"+filter+"4xx=1", from+"[edge-auth-denied]: 3xx=1")
}
