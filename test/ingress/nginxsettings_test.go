//go:build e2e

package ingress

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/ingresstest"
)

// converted has the shapes that ingress2gateway writes for use-regex, upstream-vhost and connection-proxy-header.
const converted = `
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {namespace: shop, name: converted}
spec:
  parentRefs: [{name: edge}]
  hostnames: [converted]
  rules:
    - matches: [{path: {type: RegularExpression, value: "(?i)/.*"}}]
      backendRefs: [{name: a, port: 80}]
    - matches: [{path: {type: RegularExpression, value: "(?i)/api/v[0-9]+.*"}}]
      filters:
        - {type: URLRewrite, urlRewrite: {path: {type: ReplaceFullPath, replaceFullPath: /new}}}
        - type: RequestHeaderModifier
          requestHeaderModifier:
            set: [{name: Host, value: "Internal.shop.svc:8080"}, {name: Connection, value: keep-alive}, {name: X-Forwarded-Prefix, value: /api}]
      backendRefs: [{name: a, port: 80}]
`

// TestWhatBackendsOfNginxExpect gives one Gateway all the settings that the guide for ingress-nginx names.
func TestWhatBackendsOfNginxExpect(t *testing.T) {
	t.Parallel()
	r := ingresstest.NewReplica(t)
	r.Export(ingresstest.HTTPSet("shop/a", "west", newBackend(t, "a", nil).address))
	r.Export(ingresstest.HTTPSet("shop/types", "west", serveTypes(t)))
	r.Export(ingresstest.HTTPSet("shop/health", "west", serveHealth(t)))
	const everywhere = "forwardingHeaders: {}, compression: {}, loadBalancer: {trustedNetworks: [127.0.3.0/24, 10.0.0.0/8, 10.0.0.0/8]}"
	r.Apply(gateway(httpListener, httpsListener) + converted + route("types", "types", to("types")) +
		route("app", "app", at("/admin")+"filters: [{type: ExternalAuth, "+asks("HTTP", "missing", "")+"}], "+to("a"),
			"filters: [{type: RequestHeaderModifier, requestHeaderModifier: {remove: [x-role]}}], "+to("a")) +
		strings.Replace(route("health", "health", to("health"))+policy("health", "grpcWeb: {}"), "HTTPRoute", "GRPCRoute", 2) +
		policy("edge", everywhere+", preserve: {escapedSlashes: true, repeatedSlashes: true, headersWithUnderscores: true}"))
	e := r.NewEnvoy("shop/edge")
	ca := ingresstest.NewAuthority(t)
	pair := ca.Issue("app", "app")
	e.WriteFile("shop/site", "tls.crt", pair.Chain)
	e.WriteFile("shop/site", "tls.key", pair.Key)
	e.Start()
	e.AwaitReady()
	c := newClient(t, e.At(8080), nil)

	t.Run("converted routes", func(t *testing.T) {
		for path, want := range map[string]string{"/API/V2/x": "Internal.shop.svc:8080/new a|/api", "/api/vx": "converted/api/vx a|"} {
			a := c.must(t, "http://converted"+path)
			equal(t, path, a.received.Host+a.received.Target+" "+a.seen("X-Forwarded-Prefix"), want)
		}
	})
	t.Run("spellings", func(t *testing.T) {
		for _, path := range []string{"/api/v4/projects/group%2Fproject", "/api/queues/%2F/a%5Cb", "/@scope%2fname", "/a//b///", "/a%2F.gitignore"} {
			equal(t, "the path at the backend", c.must(t, "http://app"+path).received.Target, path)
		}
		for _, path := range []string{"/admin%2Fx", "//admin", "/%2fadmin", "/x/..%2Fadmin", "/x%2F%2e%2E%5cadmin", "//host/admin"} {
			c.expect(t, "400", "http://app"+path)
		}
		a := c.must(t, "http://app/", "api_key: 1", "X_Role: "+forged, "X_Forwarded_For: "+forged, "X-Real_IP: "+forged, "x_verified-user: "+forged)
		equal(t, "underscores", a.seen("api_key", "X_Role", "X_Forwarded_For", "X-Real_IP", "x_verified-user"), "a|1||||")
	})
	t.Run("forwarding headers", func(t *testing.T) {
		secure := newClient(t, e.At(8443), &tls.Config{RootCAs: ca.Pool})
		for url, want := range map[string]string{"http://app/": "a|app|80", "http://app:81/": "a|app:81|81", "https://app/": "a|app|443"} {
			by := c
			if strings.HasPrefix(url, "https") {
				by = secure
			}
			a := by.must(t, url, "X-Forwarded-Host: "+forged, "X-Forwarded-Port: 1", "X-Real-IP: "+forged)
			equal(t, url, a.seen("X-Forwarded-Host", "X-Forwarded-Port", "X-Real-IP"), want+"|"+peer)
		}
	})
	t.Run("trusted networks", func(t *testing.T) { trustedNetworks(t, e, ca) })
	t.Run("compression", func(t *testing.T) {
		for contentType, want := range map[string]string{
			"application/problem+json": "gzip", "application/atom+xml; charset=utf-8": "gzip", "application/geo+json": "gzip", "image/svg+xml": "gzip",
			"application/json": "gzip", "text/html": "gzip", "text/javascript": "gzip", "application/xml": "gzip",
			"application/grpc+json": "", "text/event-stream": "", "image/png": "",
		} {
			a := c.must(t, "http://types/", "X-Type: "+contentType, "Accept-Encoding: gzip")
			equal(t, "the encoding of "+contentType, a.Header.Get("Content-Encoding"), want)
		}
	})
	t.Run("gRPC-Web", func(t *testing.T) {
		const empty, serving = "\x00\x00\x00\x00\x00", "\x00\x00\x00\x00\x02\x08\x01"
		a := c.post(t, "http://health/grpc.health.v1.Health/Check", empty, "Content-Type: application/grpc-web+proto")
		if !strings.HasPrefix(a.body, serving+"\x80") || !strings.Contains(a.body, "grpc-status:0") {
			t.Errorf("expected a message and the trailers, found %s with %q", a.Status, a.body)
		}
	})
	t.Run("old connections", func(t *testing.T) {
		// They keep the listener that preserves, and get the routes that no longer guard against its spellings.
		// Each has a single request, because a draining listener may close it after any response.
		old := map[string]client{}
		for _, path := range []string{"/admin%2Fx", "//admin", "/"} {
			old[path] = newClient(t, e.At(8080), nil)
			old[path].expect(t, "a", "http://app/")
		}
		r.Apply(policy("edge", everywhere))
		await.True(t, patience, "the new listener", func() bool {
			return newClient(t, e.At(8080), nil).outcome("http://app/a%2Fb") == "307"
		})
		for path, by := range old {
			a := by.must(t, "http://app"+path, "X_Role: "+forged)
			if reached := a.received.Backend != ""; reached != (path == "/") || a.received.Header.Get("X_Role") != "" {
				t.Errorf("%s got %s, and the backend %v", path, a.Status, a.received)
			}
		}
	})
	equal(t, "rejected responses", r.Metric("federator_xds_refusals_total"), 0)
}

func trustedNetworks(t *testing.T, e *ingresstest.Envoy, ca *ingresstest.Authority) {
	const proxy, stranger = "127.0.3.1", "127.0.4.1"
	for _, c := range []struct{ peer, forwardedFor, want string }{
		{proxy, forged + ", 192.0.2.1", "192.0.2.1 https"},
		{proxy, forged + ", 192.0.2.1, 10.1.1.1,10.2.2.2", "192.0.2.1 https"},
		{proxy, forged + ", [::ffff:192.0.2.1]:4000", "192.0.2.1 https"},
		{proxy, "2001:db8::1, 10.1.1.1:4000", "2001:db8::1 https"},
		{proxy, "10.1.1.1, 10.2.2.2", "10.1.1.1 https"},
		{proxy, "", proxy + " https"},
		{proxy, forged + ", unknown, 10.1.1.1", "400"},
		{proxy, "::ffff:192.0.2.1, 10.1.1.1", "400"},
		{proxy, forged + ",", "400"},
		{stranger, forged, stranger + " SCHEME"},
	} {
		for scheme, port := range map[string]uint16{"http": 8080, "https": 8443} {
			by := newClientFrom(t, c.peer, e.At(port), &tls.Config{RootCAs: ca.Pool})
			headers := []string{"X-Forwarded-Proto: https", "X-Forwarded-For: " + c.forwardedFor}
			if c.forwardedFor == "" {
				headers = headers[:1]
			}
			a := by.must(t, scheme+"://app/", headers...)
			got := fmt.Sprint(a.StatusCode)
			if h := a.received.Header; h != nil {
				got = h.Get("X-Real-Ip") + " " + h.Get("X-Forwarded-Proto")
				equal(t, "X-Forwarded-For has a forged entry", strings.Contains(h.Get("X-Forwarded-For"), forged), false)
			}
			equal(t, fmt.Sprintf("%q from %s over %s", c.forwardedFor, c.peer, scheme), got, strings.Replace(c.want, "SCHEME", scheme, 1))
		}
	}
}

// newClientFrom connects from a loopback address.
func newClientFrom(t testing.TB, ip, address string, secure *tls.Config) client {
	c := newClient(t, address, secure)
	c.transport.DialContext = func(ctx context.Context, _, _ string) (net.Conn, error) {
		return from(ip).DialContext(ctx, "tcp", address)
	}
	return c
}

// serveTypes answers with the type in the header X-Type.
func serveTypes(t *testing.T) netip.AddrPort {
	l, address := listenOnLoopback(t)
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", r.Header.Get("X-Type"))
		_, _ = w.Write(make([]byte, 1000))
	})}
	go func() { _ = server.Serve(l) }()
	t.Cleanup(func() { _ = server.Close() })
	return address
}

func serveHealth(t *testing.T) netip.AddrPort {
	l, address := listenOnLoopback(t)
	server := grpc.NewServer()
	healthpb.RegisterHealthServer(server, health.NewServer())
	go func() { _ = server.Serve(l) }()
	t.Cleanup(server.Stop)
	return address
}
