//go:build e2e

package traffic

import (
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/federator/federator/test/support/await"
)

const headerRules = `
- filters:
  - type: RequestHeaderModifier
    requestHeaderModifier:
      set: [{name: X-Set, value: "100% %REQ(x-gone)%"}, {name: x-version, value: rule}]
      add: [{name: x-add, value: added}]
      remove: [X-Gone]
  - type: ResponseHeaderModifier
    responseHeaderModifier: {set: [{name: x-set, value: new}], add: [{name: x-add, value: added}], remove: [x-gone]}
  backendRefs:
  - {name: v1, port: 8080}
  - name: v2
    port: 8080
    weight: 3
    filters:
    - {type: RequestHeaderModifier, requestHeaderModifier: {set: [{name: x-version, value: backend}]}}
    - {type: ResponseHeaderModifier, responseHeaderModifier: {add: [{name: x-version, value: backend}]}}
- matches: [{path: {value: /one}}]
  filters:
  - {type: RequestHeaderModifier, requestHeaderModifier: {add: [{name: x-add, value: added}]}}
  - {type: ResponseHeaderModifier, responseHeaderModifier: {remove: [x-gone]}}
  backendRefs: [{name: v1, port: 8080}]`

func TestHeaderChanges(t *testing.T) {
	s := newScenario(t)
	old := headers("x-set", "old", "x-add", "old", "x-gone", "old")
	for _, server := range s.exportVersions("v1", "v2") {
		server.setBehavior(func(echo) behavior { return behavior{header: old} })
	}
	s.apply("west", routeYAML("HTTPRoute", "shop", headerRules))
	proxy := s.envoy("west", "client")
	show := func(h http.Header) string { return fmt.Sprint(h["X-Set"], h["X-Add"], h["X-Gone"], h["X-Version"]) }
	for _, c := range []*client{proxy.http("shop"), proxy.grpc("shop")} {
		for _, tt := range []struct{ path, server, request, response string }{
			{"/a/b", "v1", "[100% %REQ(x-gone)%] [old added] [] [rule]", "[new] [old added] [] []"},
			{"/a/b", "v2", "[100% %REQ(x-gone)%] [old added] [] [backend]", "[new] [old added] [] [backend]"},
			{"/one/b", "v1", "[old] [old added] [old] []", "[old] [old] [] []"},
		} {
			found := c.await(request{path: tt.path, header: old}, tt.server, func(r response) bool { return r.Server == tt.server })
			if show(found.Header) != tt.request || show(found.header) != tt.response {
				t.Errorf("%s: the request had %s and the response %s, want %+v", c.kind, show(found.Header), show(found.header), tt)
			}
		}
	}
	// gRPC ignores the filters, and keeps the weights.
	for _, c := range []*client{proxy.http("shop"), s.grpcClient("west", "client", "shop")} {
		c.awaitShares(request{}, map[string]float64{"v1": 0.25, "v2": 0.75})
	}
}

// filterRule returns a rule for a path prefix, with one filter.
func filterRule(prefix, filter, backends string) string {
	return fmt.Sprintf("- {matches: [{path: {value: %s}}], filters: [%s], backendRefs: [%s]}\n", prefix, filter, backends)
}

func TestRewritesAndRedirects(t *testing.T) {
	s := newScenario(t)
	s.exportVersions("v1")
	rewrite := func(prefix, spec string) string {
		return filterRule(prefix, "{type: URLRewrite, urlRewrite: {"+spec+"}}", "{name: v1, port: 8080}")
	}
	redirect := func(prefix, spec string) string {
		return filterRule(prefix, "{type: RequestRedirect, requestRedirect: {"+spec+"}}", "")
	}
	const prefix, full = "path: {type: ReplacePrefixMatch, replacePrefixMatch: %q}", "path: {type: ReplaceFullPath, replaceFullPath: /whole}"
	s.apply("west", routeYAML("HTTPRoute", "shop", rewrite("/a.b", fmt.Sprintf(prefix, "/new/"))+rewrite("/strip/", fmt.Sprintf(prefix, "/"))+
		rewrite("/empty", fmt.Sprintf(prefix, ""))+rewrite("/", fmt.Sprintf(prefix, "/base"))+rewrite("/full", full+", hostname: example.org")+
		redirect("/host", "hostname: example.org")+redirect("/secure", "hostname: example.org, scheme: https, statusCode: 301")+
		redirect("/scheme", "scheme: https, statusCode: 308")+redirect("/port", "port: 8443, statusCode: 307")+
		redirect("/default", "hostname: example.org, port: 80")+
		redirect("/moved", fmt.Sprintf(prefix, "/new")+", statusCode: 303")+redirect("/gone", full)))
	clients := s.clients("west", "client", "shop")
	proxyless, web := clients[0], clients[1]
	web.reaches(request{}, "v1")
	for path, want := range map[string]string{
		"/a.b": "/new", "/a.b/": "/new/", "/a.b/a.b?q=/a.b": "/new/a.b?q=/a.b", "/strip": "/", "/strip/": "/", "/strip/x": "/x", "/empty/x/": "/x/",
		"/x/y": "/base/x/y", "/full/x?q=1": "example.org/whole?q=1",
	} {
		if found := web.call(request{path: path}); strings.TrimPrefix(found.Host, s.host("shop"))+found.Path != want {
			t.Errorf("%s was rewritten to %s%s with the error %v, want %s", path, found.Host, found.Path, found.err, want)
		}
	}
	for path, want := range map[string]string{
		"/host/x": "302 http://example.org:8080/host/x", "/secure?q=1": "301 https://example.org/secure?q=1",
		"/scheme": "308 https://shop.$NS/scheme", "/port": "307 http://shop.$NS:8443/port", "/default": "302 http://example.org/default",
		"/moved/x?q=1": "303 http://shop.$NS/new/x?q=1", "/gone/x": "302 http://shop.$NS/whole",
	} {
		if found := web.call(request{path: path}); fmt.Sprint(found.status, " ", found.header.Get("Location")) != s.expand(want) {
			t.Errorf("%s got %d %s, want %s", path, found.status, found.header.Get("Location"), want)
		}
	}
	if found := proxyless.reaches(request{path: "/a.b/Call"}, "v1"); found.Path != "/a.b/Call" {
		t.Errorf("grpc-go called %s, want the method unchanged", found.Path)
	}
	if found := proxyless.call(request{path: "/host/Call"}); found.code != codes.Unavailable {
		t.Errorf("a redirected call reached %q with the error %v, want Unavailable", found.Server, found.err)
	}
}

func TestMirrors(t *testing.T) {
	s := newScenario(t)
	servers := s.exportVersions("all", "half", "quarter")
	servers["all"].setBehavior(func(echo) behavior { return behavior{status: http.StatusInternalServerError} })
	s.apply("west", routeYAML("HTTPRoute", "shop", `
- filters:
  - {type: RequestMirror, requestMirror: {backendRef: {name: all, port: 8080}}}
  - {type: RequestMirror, requestMirror: {backendRef: {name: half, port: 8080}, percent: 50}}
  - {type: RequestMirror, requestMirror: {backendRef: {name: quarter, port: 8080}, fraction: {numerator: 1, denominator: 4}}}
  - {type: RequestMirror, requestMirror: {backendRef: {name: missing, port: 8080}}}
  backendRefs: [{name: shop, port: 8080}]`))
	web := s.envoy("west", "client").http("shop")
	web.await(request{}, "a copy", func(response) bool { return len(servers["all"].requests()) > 0 })
	const sent = 400
	for range sent {
		if found := web.call(request{path: "/counted"}); found.Server != "shop" || found.err != nil {
			t.Fatalf("the response came from %q with the error %v, want shop", found.Server, found.err)
		}
	}
	// The margins are more than five standard deviations.
	for name, want := range map[string][2]int{"all": {sent, sent}, "half": {145, 255}, "quarter": {52, 148}} {
		await.Until(s, patience, "the copies at "+name, func() error {
			copies := 0
			for _, seen := range servers[name].requests() {
				if seen.Path == "/counted" && seen.Host == s.host("shop") {
					copies++
				}
			}
			if copies < want[0] || copies > want[1] {
				return fmt.Errorf("found %d, want %d to %d", copies, want[0], want[1])
			}
			return nil
		})
	}
}

func TestRuleTimeoutsAndRetries(t *testing.T) {
	s := newScenario(t)
	var tries atomic.Int32
	s.exportVersions("v1")["v1"].setBehavior(func(seen echo) behavior {
		switch {
		case seen.Header.Get("X-Hang") != "":
			return behavior{delay: patience}
		case seen.Header.Get("X-Fail") != "" && tries.Add(1)%3 != 0:
			return behavior{status: http.StatusBadGateway}
		}
		return behavior{}
	})
	s.apply("west", routeYAML("HTTPRoute", "shop", `
- backendRefs: [{name: v1, port: 8080}]
- {matches: [{path: {value: /request}}], timeouts: {request: 100ms}, backendRefs: [{name: v1, port: 8080}]}
- {matches: [{path: {value: /try}}], timeouts: {backendRequest: 100ms}, backendRefs: [{name: v1, port: 8080}]}
- {matches: [{path: {value: /retry}}], retry: {codes: [502], attempts: 2, backoff: 5ms}, backendRefs: [{name: v1, port: 8080}]}`))
	clients := s.clients("west", "client", "shop")
	proxyless, web := clients[0], clients[1]
	web.reaches(request{}, "v1")
	proxyless.reaches(request{}, "v1")
	hang, fail := headers("x-hang", "yes"), headers("x-fail", "yes")
	for _, tt := range []struct {
		request
		status int
	}{
		{request{path: "/request", header: hang}, http.StatusGatewayTimeout}, {request{path: "/try", header: hang}, http.StatusGatewayTimeout},
		{request{path: "/retry", header: fail}, http.StatusOK}, {request{path: "/other", header: fail}, http.StatusBadGateway},
	} {
		if found := web.call(tt.request); found.status != tt.status {
			t.Errorf("%s got the error %v, want status %d", tt.path, found.err, tt.status)
		}
	}
	// Without the rule's timeout the server would answer before the caller's deadline.
	if found := proxyless.call(request{path: "/request/call", header: hang, timeout: 2 * patience}); found.code != codes.DeadlineExceeded {
		t.Errorf("grpc-go got the error %v, want DeadlineExceeded", found.err)
	}
	if found := web.call(request{path: "/other", header: hang, timeout: 300 * time.Millisecond}); found.status != 0 {
		t.Errorf("a rule without a timeout got status %d, want no response before the caller's deadline", found.status)
	}
}
