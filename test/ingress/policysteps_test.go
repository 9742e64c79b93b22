//go:build e2e

package ingress

import (
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/issuer"
	"github.com/federator/federator/test/support/suite"
)

// This file has the steps of TestNoRequestGetsAroundItsPolicy that are not random.

// longList returns 20,000 entries, the last of which is given.
func longList(last string) string {
	var list strings.Builder
	for i := range 19_999 {
		if i%2 == 0 {
			fmt.Fprintf(&list, "10.%d.%d.0/24, ", i>>8, i&255)
		} else {
			fmt.Fprintf(&list, "'2001:db8:%x::/48', ", i)
		}
	}
	return "[" + list.String() + last + "]"
}

// behindHAProxy lets HAProxy accept IPv4 clients on an IPv6 socket.
func (e *exposed) behindHAProxy(t *testing.T) {
	const welcome, banned, stranger = "127.0.1.1", "127.0.1.2", "127.0.2.1"
	type variant struct{ name, balancer, mode, server, allow, deny string }
	variants := []variant{
		{"X-Forwarded-For", "trustedHops: 1", "http\n option forwardfor", "", longList("127.0.1.0/24"), "[" + banned + "]"},
		{"PROXY version 2", "proxyProtocol: true", "tcp", "send-proxy-v2", "[127.0.1.0/24, '::/0']", "[" + banned + "]"},
	}
	if suite.Full.Selected() {
		variants = append(variants, variant{"PROXY version 1", "proxyProtocol: true", "tcp", "send-proxy", longList("127.0.1.0/24"), longList(banned)})
	}
	for _, v := range variants {
		t.Run(v.name, func(t *testing.T) {
			e.configure(t, policy("edge", "loadBalancer: {"+v.balancer+"}, clientAddresses: {deny: "+v.deny+"}")+
				route("members", "members.test", toReaders)+policy("members", "clientAddresses: {allow: "+v.allow+"}")+
				route("open", "open.test", toReaders)+
				"\n---\n{apiVersion: gateway.networking.k8s.io/v1, kind: TCPRoute, metadata: {namespace: shop, name: tcp}, "+
				"spec: {parentRefs: [{name: edge}], rules: [{"+toReaders+"}]}}")
			ip := e.Address()
			const proxy = "listen p%d\n mode %s\n bind [::ffff:%s]:%[1]d v4v6\n server envoy %[4]s %s\n"
			config := "defaults\n timeout connect 30s\n timeout client 30s\n timeout server 30s\n maxconn 100\n" +
				fmt.Sprintf(proxy, 8080, v.mode, ip, e.envoy.At(e.port), v.server) + fmt.Sprintf(proxy, 9000, v.mode, ip, e.envoy.At(e.port+2), v.server)
			launch(t, e.Fleet, ip+":9000", "haproxy", "-db", "-f", e.Write("haproxy.cfg", config))
			expect := func(want int, client, port, host string) {
				t.Helper()
				status, d := deliveryOf(from(client), ip+":"+port, "GET / HTTP/1.1\r\nHost: "+host+"\r\nX-Forwarded-For: "+welcome+"\r\n\r\n")
				equal(t, fmt.Sprintf("%s at %s:%s", client, host, port), status, want)
				if d != nil && port == "8080" {
					first, _, _ := strings.Cut(d.Header.Get("X-Forwarded-For"), ",")
					equal(t, "the address at the backend", first+d.Header.Get("X-Federator-Lists"), client)
				}
			}
			expect(http.StatusOK, welcome, "8080", "members.test")
			expect(http.StatusOK, stranger, "8080", "open.test")
			expect(http.StatusForbidden, stranger, "8080", "members.test")
			expect(http.StatusForbidden, banned, "8080", "members.test")
			expect(http.StatusForbidden, banned, "8080", "open.test")
			if v.server == "" {
				status, _ := deliveryOf(from(welcome), e.envoy.At(e.port), "GET / HTTP/1.1\r\nHost: open.test\r\n\r\n")
				equal(t, "a request without an address", status, http.StatusBadRequest)
				return
			}
			expect(http.StatusOK, stranger, "9000", "x")
			expect(0, banned, "9000", "x")
			status, _ := deliveryOf(from(welcome), e.envoy.At(e.port+2), "PROXY UNKNOWN\r\nGET / HTTP/1.1\r\nHost: x\r\n\r\n")
			equal(t, "a connection without an address", status, 0)
		})
	}
}

// limits shows that a limit counts by what the gateway has verified.
func (e *exposed) limits(t *testing.T) {
	const once = "rateLimits: [{requests: 1, unit: Hour, failClosed: true, "
	e.configure(t, policy("edge", "loadBalancer: {trustedHops: 8}")+
		route("address", "address", toReaders)+policy("address", once+"per: ClientAddress}]")+
		route("user", "user", toReaders)+policy("user", e.jwt("forwardClaims: [{claim: sub, header: x-user}]")+", "+once+"per: Header, header: x-user}]"))
	c := newClient(t, e.envoy.At(e.port), nil)
	attempt := 0
	// On a busy machine a replica may answer too late, so each attempt has new clients.
	expect := func(host string, headers func(client int, form string) []string, forms ...string) {
		t.Helper()
		await.Until(t, patience, "separate counts by "+host, func() error {
			attempt++
			var got []string
			for client := 2 * attempt; client < 2*attempt+2; client++ {
				for _, form := range forms {
					got = append(got, c.outcome("http://"+host, headers(client, form)...))
				}
			}
			if attempt > 20 {
				t.Fatalf("the requests of two clients by %s got %s", host, got)
			}
			return expected("200 429 429 200 429 429", strings.Join(got, " "))
		})
	}
	expect("address", func(client int, form string) []string {
		return []string{"X-Forwarded-For: " + fmt.Sprintf(form, client) + strings.Repeat(", 10.0.0.1", 7)}
	}, "::ffff:192.0.2.%d", "192.0.2.%d", "192.0.2.%d:4000")
	expect("user", func(client int, own string) []string {
		return []string{"Authorization: Bearer " + e.login.Token(issuer.Claims{"sub": fmt.Sprint(client)}), own}
	}, "X-Other: a", "X-User: a", "X-User: b")
}

// checksOfEveryHost runs for few and for many hosts, because another table then makes the check.
func (e *exposed) checksOfEveryHost(t *testing.T, hosts int) {
	objects := route("others", "", toReaders)
	for i := range hosts {
		objects += route(fmt.Sprint("host", i), fmt.Sprintf("h%d.test", i), toReaders)
	}
	e.configure(t, objects)
	for want, authorities := range map[int][]string{
		http.StatusOK:         {"h0.test", "h0.test:80", "h0.test:", "other.test:80", "[::1]", "[::1]:80"},
		http.StatusBadRequest: {"h0.test:x", "h0.test:80:80", "h0.test:1@other.test", "other.test:x", "[::1]:x"},
	} {
		for _, authority := range authorities {
			got, _ := deliveryOf(from(peer), e.envoy.At(e.port), "GET / HTTP/1.1\r\nHost: "+authority+"\r\n\r\n")
			if got != want {
				t.Errorf("expected status %d for the host %s, found %d", want, authority, got)
			}
		}
	}
	for path, want := range map[string]int{"/a;b/c": http.StatusOK, "/x/%2e%2e;/admin": http.StatusBadRequest} {
		for _, host := range []string{"h0.test", "other.test"} {
			got, _ := deliveryOf(from(peer), e.envoy.At(e.port), "GET "+path+" HTTP/1.1\r\nHost: "+host+"\r\n\r\n")
			if got != want {
				t.Errorf("expected status %d for %s%s, found %d", want, host, path, got)
			}
		}
	}
}

func (e *exposed) content(t *testing.T) {
	var visits atomic.Int64
	ip := e.Address()
	serveAt(t, ip+":8080", func(w http.ResponseWriter, r *http.Request) {
		visit := fmt.Sprint(visits.Add(1))
		w.Header().Set("Visit", visit)
		w.Header().Set("Seen", r.URL.Path+" "+r.Header.Get("X-Envoy-Internal")+r.Header.Get("X-Federator-Table")+
			fmt.Sprint(strings.Count(r.Header.Get("X-Forwarded-For"), ",")))
		w.Header().Set("Cache-Control", "max-age=600")
		w.Header().Set("Etag", `"1"`)
		revalidates := r.Header.Get("If-None-Match") != ""
		if r.URL.Path == "/session" || revalidates {
			w.Header().Set("Set-Cookie", "session="+visit)
		}
		if revalidates {
			w.WriteHeader(http.StatusNotModified)
		}
		_, _ = w.Write([]byte("page"))
	})
	const toPages, web = "backendRefs: [{name: pages, port: 8080}]", "https://web.test"
	const cors = "filters: [{type: CORS, cors: {allowOrigins: ['" + web + "'], allowHeaders: [x-version]}}], "
	output := e.configure(t, service("pages", ip)+policy("edge", "cache: {}")+
		route("pages", "pages", toPages,
			at("/old")+"filters: [{type: URLRewrite, urlRewrite: {path: {type: ReplaceFullPath, replaceFullPath: /$2}}}], "+toPages)+
		route("cors", "cors", at("/plain")+cors+toPages, `matches: [{headers: [{name: x-version, value: "2"}]}], `+cors+toPages))
	c := newClient(t, e.envoy.At(e.port), nil)
	header := func(name, line string, headers ...string) string {
		return strings.Join(c.must(t, line, headers...).Header.Values(name), ", ")
	}
	await.True(t, patience, "a cached page", func() bool {
		first := header("Visit", "http://pages/page")
		return first != "" && first == header("Visit", "http://pages/page")
	})
	equal(t, "the request of the cache", header("Seen", "http://pages/page"), "/page 0")
	if first := header("Set-Cookie", "http://pages/session"); first == "" || first == header("Set-Cookie", "http://pages/session") {
		t.Errorf("two visitors got the cookie %q", first)
	}
	header("Visit", "http://pages/page", "Cache-Control: no-cache")
	equal(t, "the cookie of a revalidation", header("Set-Cookie", "http://pages/page"), "")
	equal(t, "a rewrite under the cache", header("Seen", "http://pages/old"), "/$2 0")
	for _, warning := range []string{"$2 is sent as it is written", "the cache is off on rule 2"} {
		equal(t, "apply says "+warning, strings.Contains(output, warning), true)
	}

	for _, origin := range []string{"Origin: " + web, "Origin: https://other.test", "X-No-Origin: 1"} {
		equal(t, "Vary for "+origin, header("Vary", "http://cors/plain", origin), "Origin")
	}
	preflight := c.must(t, "OPTIONS http://cors/", "Origin: "+web, "Access-Control-Request-Method: PUT", "Access-Control-Request-Headers: a,x-version")
	equal(t, "the preflight", preflight.Header.Get("Access-Control-Allow-Origin")+" "+preflight.Header.Get("Vary"), web+" Origin")
	c.expect(t, "404", "OPTIONS http://cors/", "Origin: "+web, "Access-Control-Request-Method: PUT")

	refused := e.agent.CLI("apply", "-f", e.Write("refused.yaml", route("auth", "auth",
		"filters: [{type: ExtensionRef, extensionRef: {group: example.org, kind: Login, name: staff}}], "+toPages)))
	if printed := refused.Out + refused.Err; refused.Code == 0 || strings.Contains(printed, "remove it") || !strings.Contains(printed, "public") {
		t.Errorf("expected a refusal that does not advise to remove the filter, found %+v", refused)
	}
}
