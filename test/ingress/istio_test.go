//go:build e2e

package ingress

import (
	"crypto/tls"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"testing"

	"github.com/federator/federator/convert/istio"
	"github.com/federator/federator/test/support/ingresstest"
	"github.com/federator/federator/test/support/issuer"
	"github.com/federator/federator/test/support/must"
)

// istioSite is behind a load balancer, admits an office, and has the usual login of oauth2-proxy with a JWT. Its first
// server names the port of the pods.
const istioSite = `
{apiVersion: apps/v1, kind: Deployment, metadata: {name: istio-edge}, spec: {template: {metadata: {labels: {istio: edge},
  annotations: {proxy.istio.io/config: "gatewayTopology: {numTrustedProxies: 1}"}}}}}
---
{apiVersion: v1, kind: Service, metadata: {name: istio-edge}, spec: {type: LoadBalancer, selector: {istio: edge},
  ports: [{port: 8080, targetPort: 9080}, {port: 8443, targetPort: 9443}]}}
---
{apiVersion: networking.istio.io/v1, kind: Gateway, metadata: {name: public}, spec: {selector: {istio: edge}, servers: [
  {port: {number: 9080, protocol: HTTP}, hosts: ["*"]},
  {port: {number: 8443, protocol: HTTPS}, hosts: [example.com, "*.example.com"], tls: {mode: SIMPLE, credentialName: site}}]}}
---
{apiVersion: networking.istio.io/v1, kind: VirtualService, metadata: {name: web}, spec: {hosts: ["*"], gateways: [public], http: [
  {match: [{uri: {prefix: /internal}, headers: {cf-connecting-ip: {regex: ".+"}}}], directResponse: {status: 410}},
  {match: [{uri: {exact: /plain}, port: 9080}], directResponse: {status: 418}},
  {route: [{destination: {host: web, port: {number: 80}}}]}]}}
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: istio, namespace: istio-system}, data: {mesh: "extensionProviders: [{name: sso,
  envoyExtAuthzHttp: {service: sso.shop.svc.cluster.local, port: 80, includeRequestHeadersInCheck: [cookie],
  headersToUpstreamOnAllow: [authorization, x-user]}}]"}}
---
{apiVersion: security.istio.io/v1, kind: AuthorizationPolicy, metadata: {name: sso},
  spec: {selector: {matchLabels: {istio: edge}}, action: CUSTOM, provider: {name: sso}, rules: [{}]}}
---
{apiVersion: security.istio.io/v1, kind: RequestAuthentication, metadata: {name: token},
  spec: {selector: {matchLabels: {istio: edge}}, jwtRules: [{issuer: login, jwks: %q}]}}
---
{apiVersion: security.istio.io/v1, kind: AuthorizationPolicy, metadata: {name: office}, spec: {selector: {matchLabels: {istio: edge}},
  rules: [{from: [{source: {requestPrincipals: ["*"], remoteIpBlocks: [10.0.0.0/8, 127.0.0.0/8]}}]}]}}
`

func TestAConvertedGatewayAnswersAsIstioDoes(t *testing.T) {
	t.Parallel()
	login := issuer.New("login")
	session := "Bearer " + login.Token(issuer.Claims{"sub": "ann"})
	own := "Bearer " + login.Token(issuer.Claims{"sub": "program"})
	sso := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.Header.Get("Cookie") != "":
			w.Header().Set("Authorization", session)
		case r.Header.Get("Authorization") == "":
			http.Redirect(w, r, "https://login.test/", http.StatusFound)
		}
	}))
	defer sso.Close()
	result, err := istio.Convert([]istio.File{{Name: "site", Data: fmt.Appendf(nil, istioSite, login.JWKS())}}, istio.Options{Namespace: "shop"})
	must.OK(t, err)

	replica := ingresstest.NewReplica(t)
	replica.Export(ingresstest.HTTPSet("shop/web", "west", newBackend(t, "web", nil).address))
	replica.Export(ingresstest.HTTPSet("shop/sso", "west", netip.MustParseAddrPort(sso.Listener.Addr().String())))
	replica.Apply(string(result.YAML()) + padding())
	authority := ingresstest.NewAuthority(t)
	pair := authority.Issue("site", "example.com", "*.example.com")
	envoy := replica.NewEnvoy("shop/edge")
	envoy.WriteFile("shop/site", "tls.crt", pair.Chain)
	envoy.WriteFile("shop/site", "tls.key", pair.Key)
	envoy.Start()

	const office, cookie = "X-Forwarded-For: 10.1.2.3", "Cookie: session=1"
	secure := newClient(t, envoy.At(8443), &tls.Config{RootCAs: authority.Pool, ServerName: "example.com"})
	secure.awaitWith(t, "web", "https://example.com/", office, cookie, "Authorization: "+own)
	secure.expect(t, "web", "https://app.example.com/", office, cookie, "Authorization: "+own)
	secure.expect(t, "404", "https://other.test/", office, cookie, "Authorization: "+own)
	secure.expect(t, "403", "https://example.com/", "X-Forwarded-For: 203.0.113.9", cookie, "Authorization: "+own)
	secure.expect(t, "410", "https://example.com/internal", office, cookie, "Authorization: "+own, "CF-Connecting-IP: 203.0.113.9")
	secure.expect(t, "302", "https://example.com/", office)
	secure.expect(t, "401", "https://example.com/", office, "Authorization: Bearer "+issuer.New("login").Token(nil))
	equal(t, "a browser", secure.must(t, "https://example.com/", office, cookie).seen("Authorization", "X-Federator-Asked"), "web|"+session+"|")
	program := secure.must(t, "https://example.com/", office, "Authorization: "+own, "X-User: "+forged)
	equal(t, "a program", program.seen("Authorization", "X-User"), "web|"+own+"|")

	plain := newClient(t, envoy.At(8080), nil)
	plain.expect(t, "web", "http://example.com/", office, cookie)
	plain.expect(t, "418", "http://example.com/plain", office, cookie)
}

// istioByPlace protects a host by addresses, and a part of a rewritten rule by a token.
const istioByPlace = `
{apiVersion: networking.istio.io/v1, kind: Gateway, metadata: {name: public},
  spec: {selector: {istio: edge}, servers: [{port: {number: 8080, protocol: HTTP}, hosts: ["*"]}]}}
---
{apiVersion: networking.istio.io/v1, kind: VirtualService, metadata: {name: web}, spec: {hosts: ["*"], gateways: [public], http: [
  {match: [{uri: {prefix: /old}}], rewrite: {uri: /new}, route: [{destination: {host: web, port: {number: 80}}}]}]}}
---
{apiVersion: security.istio.io/v1, kind: RequestAuthentication, metadata: {name: token},
  spec: {selector: {matchLabels: {istio: edge}}, jwtRules: [{issuer: login, jwks: %q}]}}
---
{apiVersion: security.istio.io/v1, kind: AuthorizationPolicy, metadata: {name: places}, spec: {selector: {matchLabels: {istio: edge}},
  action: DENY, rules: [
    {from: [{source: {notIpBlocks: [192.0.2.0/24]}}], to: [{operation: {hosts: [admin.test]}}]},
    {from: [{source: {notRequestPrincipals: ["*"]}}], to: [{operation: {paths: [/old/api/*], notPaths: ["*/health"]}}]}]}}
`

func TestConvertedPoliciesCoverOnlyTheirHostsAndPaths(t *testing.T) {
	t.Parallel()
	login := issuer.New("login")
	result, err := istio.Convert([]istio.File{{Name: "site", Data: fmt.Appendf(nil, istioByPlace, login.JWKS())}}, istio.Options{Namespace: "shop"})
	must.OK(t, err)
	replica := ingresstest.NewReplica(t)
	replica.Export(ingresstest.HTTPSet("shop/web", "west", newBackend(t, "web", nil).address))
	replica.Apply(string(result.YAML()))
	c := newClient(t, replica.StartEnvoy("shop/edge").At(8080), nil)
	c.await(t, "web", "http://www.test/old")
	equal(t, "a rewritten path", c.must(t, "http://www.test/older").received.Target, "/newer")
	for url, want := range map[string]string{
		"admin.test/old": "403", "ADMIN.test:8080/old": "403", "www.test/old/api/x": "401", "www.test/old/%61pi/x": "401",
		"www.test/old/api;a/x": "400", "www.test/old/api/health": "web", "www.test/old/api/x/health": "web",
	} {
		c.expect(t, want, "http://"+url)
	}
	c.expect(t, "web", "http://www.test/old/api/x", "Authorization: Bearer "+login.Token(issuer.Claims{"sub": "ann"}))
	c.expect(t, "401", "http://www.test/old", "Authorization: Bearer "+issuer.New("login").Token(nil))
}
