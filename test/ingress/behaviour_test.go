//go:build e2e

package ingress

import (
	"crypto/tls"
	"fmt"
	"net/http"
	"net/netip"
	"os"
	"strings"
	"testing"

	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/ingresstest"
	"github.com/federator/federator/test/support/must"
)

// site is a running Gateway with the objects of testdata/behaviour.yaml.
type site struct {
	replica *ingresstest.Replica
	envoy   *ingresstest.Envoy
	ca      *ingresstest.Authority
	a, b    *backend
	http    client
}

// padding returns enough routes to divide the Gateway's hosts, and the paths of app.test, among several tables.
func padding() (routes string) {
	for i := range 60 {
		routes += route(fmt.Sprint("host-", i), fmt.Sprintf("app-%d.test", i), to("b"))
		routes += route(fmt.Sprint("path-", i), "app.test", at(fmt.Sprint("/pad/", i))+to("h2c"))
	}
	return routes
}

func newSite(t *testing.T, moreRoutes string) *site {
	r, ca := ingresstest.NewReplica(t), ingresstest.NewAuthority(t)
	s := &site{replica: r, ca: ca, a: newBackend(t, "a", nil), b: newBackend(t, "b", nil)}
	secure := newBackend(t, "secure", &tls.Config{
		Certificates: ca.IssueForGo("secure", "secure.test", "one.pass.test"), ClientAuth: tls.VerifyClientCertIfGiven, ClientCAs: ca.Pool,
	})
	r.CreateService("shop/a", "", s.a.address)
	r.CreateService("shop/b", "kubernetes.io/ws", s.b.address)
	r.CreateService("shop/h2c", "kubernetes.io/h2c", newBackend(t, "h2c", nil).address)
	r.CreateService("shop/secure", "", secure.address)
	r.CreateService("shop/impostor", "", secure.address)
	r.Export(ingresstest.HTTPSet("shop/imported", "east", newBackend(t, "imported", nil).address))
	r.CreateSecret("shop/site", ca.Issue("site", "app.test", "other.test", "end.test", "calls.test"))
	r.CreateSecret("shop/gateway-client", ca.Issue("the gateway"))
	r.Store.Cluster().SetConfigMap(ingresstest.Name("shop/ca"), &ca.PEM)
	objects, err := os.ReadFile("testdata/behaviour.yaml")
	must.OK(t, err)
	r.Create(string(objects) + moreRoutes)
	s.envoy = r.StartEnvoy("shop/edge")
	s.http = newClient(t, s.envoy.At(8080), nil)
	return s
}

func (s *site) https(t *testing.T, port uint16, serverName string, own ...tls.Certificate) client {
	config := &tls.Config{RootCAs: s.ca.Pool, ServerName: serverName}
	if len(own) > 0 { // whichever CAs the server names
		config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &own[0], nil }
	}
	return newClient(t, s.envoy.At(port), config)
}

// The first request follows the readiness at once, so every case also shows that Envoy is ready only with all of it.
func TestBehaviour(t *testing.T) {
	t.Parallel()
	for size, moreRoutes := range map[string]string{"few routes": "", "many routes": padding()} {
		t.Run(size, func(t *testing.T) {
			t.Parallel()
			s := newSite(t, moreRoutes)
			t.Run("matches", s.matches)
			t.Run("protocols", s.protocols)
			t.Run("invalid backends", s.invalidBackends)
			t.Run("filters", s.filters)
			t.Run("redirects", s.redirects)
			t.Run("timeouts and retries", s.timeoutsAndRetries)
			t.Run("CORS", s.cors)
			t.Run("listeners", s.listeners)
			t.Run("client certificates", s.clientCertificates)
			t.Run("backend TLS", s.backendTLS)
			t.Run("streams", s.streams)
			t.Run("defaults", s.defaults)
			t.Run("keys stay hidden", s.keysStayHidden)
			if moreRoutes != "" {
				t.Run("tables", s.tables)
			}
			if n := s.replica.Metric("federator_xds_refusals_total"); n > 0 {
				t.Errorf("Envoy has rejected %v responses", n)
			}
		})
	}
}

func equal[T comparable](t *testing.T, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Errorf("%s: got %v, want %v", what, got, want)
	}
}

func (s *site) matches(t *testing.T) {
	s.http.expect(t, "a", "http://app.test/")
	s.http.expect(t, "a", "http://APP.test.:1234/bb")
	s.http.expect(t, "b", "http://app.test/b/c?d")
	s.http.expect(t, "b", "http://app.test/", "version: two")
	s.http.expect(t, "b", "http://app.test/pad/999/id/"+strings.Repeat("f", 32))
	s.http.expect(t, "imported", "http://app.test/imported")
	s.http.expect(t, "404", "http://unknown.test/")
}

func (s *site) tables(t *testing.T) {
	for i := range 60 {
		s.http.expect(t, "b", fmt.Sprintf("http://app-%d.test:8080/", i))
		s.http.expect(t, "h2c", fmt.Sprintf("http://app.test/pad/%d/x", i))
	}
	s.repeatsOnlyIdempotentRequests(t, "b", "http://app-25.test/")
	s.http.expect(t, "404", "http://app-60.test/")
	s.http.expect(t, "a", "http://app.test/pad/60")
	s.http.expect(t, "b", "http://app-1.wild.test/")
	for _, kind := range []string{"port-8080/hosts-", "port-8080/paths-"} {
		for config := range s.replica.Configs("shop/edge-gateway", kind) {
			if len(config.GetResources()) == 0 {
				t.Errorf("no table is named %s", kind)
			}
		}
	}
}

func (s *site) protocols(t *testing.T) {
	secure := s.https(t, 8443, "app.test")
	a := secure.must(t, "https://app.test/")
	equal(t, "the client's protocol", a.Proto, "HTTP/2.0")
	equal(t, "the protocol of an undeclared port", a.received.Protocol, "HTTP/1.1")
	equal(t, "the protocol of h2c", s.http.must(t, "http://app.test/h2c").received.Protocol, "HTTP/2.0")
	equal(t, "the protocol of a GRPCRoute", secure.must(t, "POST https://calls.test/shop.Cart/Add").received.Protocol, "HTTP/2.0")
	secure.expect(t, "404", "POST https://calls.test/shop.Till/Pay")
	must.OK(t, openWebSocket(t, s.envoy.At(8080), "app.test", nil).ping())
}

func (s *site) invalidBackends(t *testing.T) {
	s.http.expect(t, "500", "http://app.test/none")
	if a := s.http.must(t, "http://app.test/missing"); a.StatusCode != http.StatusInternalServerError || strings.Contains(a.body, "shop") {
		t.Errorf("got %s %q, want 500 without the names of objects", a.Status, a.body)
	}
	seen := map[string]bool{}
	for range 100 {
		seen[s.http.outcome("http://app.test/weights")] = true
	}
	equal(t, "the outcomes", fmt.Sprint(seen), "map[500:true a:true b:true]")
}

func (s *site) filters(t *testing.T) {
	a := s.http.must(t, "http://app.test/old/x?y", "secret: s")
	equal(t, "the URL", a.received.Host+a.received.Target, "inner.test/new/x?y")
	sent := a.received.Header
	equal(t, "the headers", sent.Get("of-rule")+sent.Get("of-backend")+sent.Get("secret")+a.Header.Get("answered"), "12yes")
	s.http.expect(t, "a", "http://app.test/mirror")
	await.True(t, patience, "the copy", func() bool { return s.b.count("/mirror") == 1 })
}

func (s *site) redirects(t *testing.T) {
	secure := s.https(t, 8443, "app.test")
	for from, want := range map[string]string{
		"http://app.test/to/https?q":    "308 https://app.test/to/https?q",
		"http://app.test:8080/to/https": "308 https://app.test:443/to/https",
		"http://app.test/to/host":       "302 http://example.org:8080/to/host",
		"https://app.test/to/host":      "302 https://example.org:8443/to/host",
		"http://app.test:8080/to/80":    "302 http://example.org/",
		"https://app.test/to/80":        "302 https://example.org:80/",
	} {
		c := s.http
		if strings.HasPrefix(from, "https") {
			c = secure
		}
		a := c.must(t, from)
		equal(t, from, fmt.Sprint(a.StatusCode, " ", a.Header.Get("Location")), want)
	}
}

func (s *site) timeoutsAndRetries(t *testing.T) {
	s.http.expect(t, "504", "http://app.test/timeout?hang")
	s.http.expect(t, "504", "http://app.test/try?hang")
	if n := s.a.count("/try?hang"); n > 1 {
		t.Errorf("a try that timed out was sent %d times", n)
	}
	s.http.expect(t, "a", "http://app.test/retry?fail=2")
	s.http.expect(t, "503", "http://app.test/retry?fail=3")
	s.http.expect(t, "503", "http://app.test/?fail=1", "x-envoy-retry-on: 5xx")
	s.repeatsOnlyIdempotentRequests(t, "a", "http://app.test/")
	s.repeatsOnlyIdempotentRequests(t, "b", "http://app.test/b/")
	s.repeatsOnlyIdempotentRequests(t, "b", "http://x.y.wild.test/")
}

// repeatsOnlyIdempotentRequests lets the backend close the connection of each request's first attempt.
func (s *site) repeatsOnlyIdempotentRequests(t *testing.T, backend, url string) {
	t.Helper()
	for method, want := range map[string]string{"GET": backend, "DELETE": backend, "POST": "503", "PATCH": "503"} {
		s.http.expect(t, want, fmt.Sprintf("%s %s?reset&fail=1&id=%x", method, url, method+url))
		s.http.must(t, url) // so that the backend is not ejected
	}
}

func (s *site) cors(t *testing.T) {
	const friend = "https://a.b.friend.test"
	allowed := func(a answer) string {
		var values []string
		for _, name := range []string{"Origin", "Methods", "Headers", "Credentials"} {
			values = append(values, a.Header.Get("Access-Control-Allow-"+name))
		}
		return fmt.Sprint(a.StatusCode, a.received.Backend, values)
	}
	asking := []string{"Access-Control-Request-Method: PUT", "Access-Control-Request-Headers: x-a"}
	equal(t, "a friend's preflight", allowed(s.http.must(t, "OPTIONS http://app.test/cors", append(asking, "Origin: "+friend)...)),
		"200["+friend+" PUT x-a true]")
	other := s.http.must(t, "OPTIONS http://app.test/cors", append(asking, "Origin: https://unfriend.test")...)
	equal(t, "another preflight", other.received.Backend+other.Header.Get("Access-Control-Allow-Origin"), "")
	equal(t, "a friend's request", allowed(s.http.must(t, "PUT http://app.test/cors", "Origin: "+friend)), "200b["+friend+"   true]")
	equal(t, "a rule without the filter", allowed(s.http.must(t, "http://app.test/", "Origin: "+friend)), "200a[   ]")
}

func (s *site) listeners(t *testing.T) {
	s.http.expect(t, "b", "http://x.y.wild.test/")
	s.http.expect(t, "404", "http://alone.wild.test/")
	general, other := s.https(t, 8443, "app.test"), s.https(t, 8443, "other.test")
	other.expect(t, "b", "https://other.test/")
	other.expect(t, "421", "https://app.test/", "x-federator-listener: *")
	other.expect(t, "421", "https://unknown.test/")
	general.expect(t, "421", "https://other.test/")
	general.expect(t, "404", "https://unknown.test/")
	s.http.expect(t, "404", "http://other.test/", "x-federator-table: port-8444")
}

func (s *site) clientCertificates(t *testing.T) {
	const url, forged = "https://other.test/", "x-forwarded-client-cert: forged"
	known, stranger := s.ca.IssueForGo("alice"), ingresstest.NewAuthority(t).IssueForGo("mallory")
	told := s.https(t, 8444, "other.test", known...).must(t, url, forged).received.Header.Get("x-forwarded-client-cert")
	if !strings.Contains(told, `Subject="CN=alice"`) || strings.Contains(told, "forged") {
		t.Errorf("the backend was told %q about the client", told)
	}
	s.https(t, 8444, "other.test").expect(t, "closed", url)
	s.https(t, 8444, "other.test", stranger...).expect(t, "closed", url)
	s.https(t, 8445, "other.test").expect(t, "b", url)
	a := s.https(t, 8445, "other.test", stranger...).must(t, url, forged).received
	equal(t, "an unverified client", a.Backend+a.Header.Get("x-forwarded-client-cert"), "b")
}

func (s *site) backendTLS(t *testing.T) {
	a := s.http.must(t, "http://app.test/secure").received
	equal(t, "the handshake", a.ServerName+", "+a.Client, "secure.test, the gateway")
	s.http.expect(t, "503", "http://app.test/impostor")
}

func (s *site) streams(t *testing.T) {
	equal(t, "the server name", s.https(t, 9443, "one.pass.test").must(t, "https://x/").received.ServerName, "one.pass.test")
	s.https(t, 9443, "end.test").expect(t, "b", "https://x/")
	for _, name := range []string{"two.pass.test", "app.test"} {
		newClient(t, s.envoy.At(9443), &tls.Config{ServerName: name, InsecureSkipVerify: true}).expect(t, "closed", "https://x/")
	}
	newClient(t, s.envoy.At(9000), nil).expect(t, "a", "http://x/")
}

func (s *site) defaults(t *testing.T) {
	var forged []string
	for _, name := range strings.Fields("forwarded x-forwarded-for x-forwarded-host x-forwarded-port x-forwarded-proto x-real-ip " +
		"x_forwarded_for x-envoy-external-address x-federator-source-region x-federator-table x-federator-listener") {
		forged = append(forged, name+": 192.0.2.1")
	}
	sent := s.http.must(t, "http://app.test/", forged...).received.Header
	if text := fmt.Sprint(sent); strings.Contains(text, "192.0.2.1") || strings.Contains(text, "Federator") {
		t.Errorf("the backend got %s", text)
	}
	equal(t, "the scheme", sent.Get("x-forwarded-proto"), "http")
	_, err := netip.ParseAddr(sent.Get("x-forwarded-for"))
	must.OK(t, err)
	a := s.http.must(t, "http://app.test/x/%2e%2e//b/./c").received
	equal(t, "a normalised path", a.Backend+" "+a.Target, "b /b/c")
	equal(t, "an escaped slash", s.http.must(t, "http://app.test/b%2Fc").Header.Get("Location"), "/b/c")
	s.https(t, 8443, "app.test").expect(t, "a", "https://app.test/", "large: "+strings.Repeat("x", 60<<10))
	if got := s.http.outcome("http://app.test/", "large: "+strings.Repeat("x", 65<<10)); got != "431" && got != "closed" {
		t.Errorf("65 KiB of headers: got %s", got)
	}
	old := &tls.Config{RootCAs: s.ca.Pool, MinVersion: tls.VersionTLS10, MaxVersion: tls.VersionTLS11}
	newClient(t, s.envoy.At(8443), old).expect(t, "closed", "https://app.test/")
	newClient(t, s.envoy.At(8443), &tls.Config{RootCAs: s.ca.Pool, MaxVersion: tls.VersionTLS12}).expect(t, "a", "https://app.test/")
}

func (s *site) keysStayHidden(t *testing.T) {
	var shown string
	for config := range s.replica.Configs("shop/edge-gateway", "keypair/") {
		shown += strings.Join(config.GetResources(), "\n")
	}
	if !strings.Contains(shown, "keypair/shop/site") || strings.Contains(shown, "inline_bytes") {
		t.Errorf("expected the key pairs without their bytes, found %s", shown)
	}
}
