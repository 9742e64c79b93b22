//go:build e2e

package traffic

import (
	"fmt"
	"math"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/federator/federator/kinds"
	"github.com/federator/federator/replica/builtin"
	"github.com/federator/federator/test/support/await"
)

// everyProtocol returns clients of a service that speak HTTP/1.1, HTTP/2 and gRPC to Envoy.
func (e *envoyProxy) everyProtocol(service string) []*client {
	return []*client{e.http(service), e.s.http2Client(e.address, e.s.host(service)), e.grpc(service)}
}

// copies counts the requests for a path that a server has received.
func copies(server *echoServer, path string) (n int) {
	for _, seen := range server.requests() {
		if seen.Path == path {
			n++
		}
	}
	return n
}

func TestEveryFilterWorksInEveryPlaceWithEveryProtocol(t *testing.T) {
	s := newScenario(t)
	servers := s.exportVersions("v1", "v2", "shadow")
	filters := []struct {
		name, spec string
		// works reports whether a response to a path shows the filter.
		works func(path string, r response) bool
	}{
		{"request", `{type: RequestHeaderModifier, requestHeaderModifier: {set: [{name: x-seen, value: "1"}]}}`,
			func(_ string, r response) bool { return r.Header.Get("X-Seen") == "1" }},
		{"response", `{type: ResponseHeaderModifier, responseHeaderModifier: {set: [{name: x-seen, value: "1"}]}}`,
			func(_ string, r response) bool { return r.header.Get("X-Seen") == "1" }},
		{"rewrite", `{type: URLRewrite, urlRewrite: {hostname: a.org, path: {type: ReplacePrefixMatch, replacePrefixMatch: /new}}}`,
			func(path string, r response) bool {
				return r.Host == "a.org" && r.Path == "/new"+path[strings.LastIndex(path, "/"):]
			}},
		{"redirect", `{type: RequestRedirect, requestRedirect: {scheme: https, hostname: a.org}}`,
			func(path string, r response) bool {
				isGRPC := r.status == 0 // which cannot follow a redirect
				return r.Server == "" && r.err != nil && (isGRPC || r.status == http.StatusFound && r.header.Get("Location") == "https://a.org"+path)
			}},
		{"mirror", `{type: RequestMirror, requestMirror: {backendRef: {name: shadow, port: 8080}}}`,
			func(path string, r response) bool { return r.err == nil && copies(servers["shadow"], path) > 0 }},
	}
	places := map[string]string{
		"rule":    `filters: [%s], backendRefs: [{name: v1, port: 8080}]`,
		"backend": `backendRefs: [{name: v1, port: 8080, filters: [%s]}]`,
		"second":  `backendRefs: [{name: v2, port: 8080}, {name: v1, port: 8080, filters: [%s]}]`,
	}
	rules := "- backendRefs: [{name: v1, port: 8080}]\n"
	for _, f := range filters {
		for place, action := range places {
			if place == "rule" && f.name == "redirect" {
				action = `filters: [%s]`
			}
			rules += fmt.Sprintf("- {matches: [{path: {value: /%s.%s}}], "+action+"}\n", f.name, place, f.spec)
		}
	}
	s.apply("west", routeYAML("HTTPRoute", "shop", rules))
	for i, c := range s.envoy("west", "client").everyProtocol("shop") {
		c.reaches(request{}, "v1")
		for _, f := range filters {
			for place := range places {
				path := fmt.Sprintf("/%s.%s/Call%d", f.name, place, i)
				c.await(request{path: path}, "the filter's effect", func(r response) bool { return r.Server != "v2" && f.works(path, r) })
			}
			if f.name == "mirror" { // TestTheFiltersOfABackendApplyToItsShare counts the copies
				continue
			}
			path := fmt.Sprintf("/%s.second/Call%d", f.name, i)
			if r := c.await(request{path: path}, "v2", func(r response) bool { return r.Server == "v2" }); f.works(path, r) {
				t.Errorf("%s: the %s filter of v1 was applied to a request for v2", c.kind, f.name)
			}
		}
	}
}

func TestTheFiltersOfABackendApplyToItsShare(t *testing.T) {
	s := newScenario(t)
	servers := s.exportVersions("v1", "v2", "of-rule", "of-v1", "of-v2")
	s.apply("west", routeYAML("HTTPRoute", "shop", `
- filters:
  - {type: URLRewrite, urlRewrite: {hostname: a.org, path: {type: ReplaceFullPath, replaceFullPath: /counted}}}
  - {type: RequestMirror, requestMirror: {backendRef: {name: of-rule, port: 8080}, percent: 50}}
  matches: [{path: {value: /counted}}]
  backendRefs:
  - name: v1
    port: 8080
    filters: [{type: RequestMirror, requestMirror: {backendRef: {name: of-v1, port: 8080}, percent: 50}}]
  - name: v2
    port: 8080
    weight: 2
    filters:
    - {type: RequestMirror, requestMirror: {backendRef: {name: of-v2, port: 8080}, percent: 25}}
    - {type: URLRewrite, urlRewrite: {hostname: b.org}}
  - {name: missing, port: 8080}
- backendRefs: [{name: v1, port: 8080}]`))
	web := s.envoy("west", "client").http("shop")
	web.reaches(request{}, "v1")
	const sent = 800
	for range sent {
		found := web.call(request{path: "/counted/old"})
		if seen := fmt.Sprint(found.status, found.Server, found.Host); !slices.Contains([]string{"200v1a.org", "200v2b.org", "500"}, seen) {
			t.Fatalf("found %s with the error %v", seen, found.err)
		}
	}
	for name, share := range map[string]float64{"v1": 0.25, "v2": 0.5, "of-rule": 0.375, "of-v1": 0.125, "of-v2": 0.125} {
		await.Until(s, patience, "the requests at "+name, func() error {
			if n := copies(servers[name], "/counted"); math.Abs(float64(n)-sent*share) > 5*math.Sqrt(sent*share*(1-share)) {
				return fmt.Errorf("found %d, want about %.0f", n, sent*share)
			}
			return nil
		})
	}
}

func TestARedirectLeavesOutTheWellKnownPort(t *testing.T) {
	s := newScenario(t)
	s.exportVersions("v1")
	redirect := func(prefix, spec string) string {
		return filterRule(prefix, "{type: RequestRedirect, requestRedirect: {"+spec+"}}", "")
	}
	s.apply("west", routeYAML("HTTPRoute", "shop", redirect("/a", "scheme: https")+redirect("/b", "scheme: https, port: 443")+
		redirect("/c", "scheme: http")+redirect("/d", "port: 80")+redirect("/e", "scheme: https, port: 80")+"- backendRefs: [{name: v1, port: 8080}]"))
	proxy := s.envoy("west", "client")
	proxy.http("shop").reaches(request{}, "v1")
	for _, host := range []string{s.host("shop"), s.host("shop") + ".svc.clusterset.local"} {
		for _, c := range []*client{s.httpClient(proxy.address, host), s.httpClient(proxy.address, host+":8080"), s.http2Client(proxy.address, host+":8080")} {
			for path, want := range map[string]string{"/a": "https://%s", "/b": "https://%s", "/c": "http://%s", "/d": "http://%s", "/e": "https://%s:80"} {
				if found, want := c.call(request{path: path}).header.Get("Location"), fmt.Sprintf(want, host)+path; found != want {
					t.Errorf("%s: found %q, want %s", c.kind, found, want)
				}
			}
		}
	}
}

func TestAFaultAppliesToARuleThatRedirects(t *testing.T) {
	s := newScenario(t)
	s.exportVersions("v1")
	s.apply("west", routeYAML("HTTPRoute", "shop", "- filters: [{type: RequestRedirect, requestRedirect: {hostname: a.org}}]")+`
---
apiVersion: federator.dev/v1alpha1
kind: TrafficPolicy
metadata: {name: shop, namespace: $NS}
spec:
  targetRefs: [{kind: HTTPRoute, name: shop}]
  fault: {duration: 1h, abort: {httpStatus: 418, percentage: 100}}`)
	s.envoy("west", "client").http("shop").await(request{}, "the fault", func(r response) bool { return r.status == http.StatusTeapot })
}

// Envoy reads or writes these headers itself.
func TestAChangeOfAWellKnownHeaderTakesEffectOrIsReported(t *testing.T) {
	s := newScenario(t)
	names := []string{
		"accept-encoding", "authorization", "content-type", "cookie", "date", "grpc-timeout", "location", "set-cookie", "user-agent", "via",
		"x-envoy-expected-rq-timeout-ms", "x-envoy-upstream-service-time", "x-forwarded-for", "x-forwarded-proto", "x-request-id",
	}
	old := map[string]string{}
	s.exportVersions("v1")["v1"].setBehavior(func(echo) behavior { return behavior{header: old} })
	routes, accepted := "", map[string]bool{}
	for _, name := range names {
		old[name] = "1S"
		rules := ""
		for _, side := range []string{"request", "response"} {
			for change, spec := range map[string]string{"set": "[{name: " + name + ", value: 2S}]", "remove": "[" + name + "]"} {
				path := "/" + side + "/" + change + "/" + name
				filter := fmt.Sprintf("{type: R%sHeaderModifier, %sHeaderModifier: {%s: %s}}", side[1:], side, change, spec)
				rule := filterRule(path, filter, "{name: v1, port: 8080}")
				if !reported(s.expand(routeYAML("HTTPRoute", "shop", rule))) {
					rules, accepted[path] = rules+rule, true
				}
			}
		}
		if rules != "" {
			routes += strings.Replace(routeYAML("HTTPRoute", "shop", rules), "name: shop", "name: "+name, 1)
		}
	}
	s.apply("west", routes)
	proxy := s.envoy("west", "client")
	for _, c := range proxy.everyProtocol("shop")[:2] {
		for path := range accepted {
			parts := strings.Split(path, "/")
			side, change, name := parts[1], parts[2], parts[3]
			sent := request{path: path, header: headers(name, "1S")}
			found := c.await(sent, "an answer", func(r response) bool { return r.status != http.StatusNotFound })
			seen := map[string]http.Header{"request": found.Header, "response": found.header}[side]
			if want := map[string]string{"set": "2S"}[change]; strings.Join(seen.Values(name), ",") != want || found.err != nil {
				t.Errorf("%s: %s was accepted, but the header is %q, and the error is %v", c.kind, path, seen.Values(name), found.err)
			}
		}
	}
}

// reported is true if a document is invalid, or if a warning says that a part of it is ignored.
func reported(document string) bool {
	l := &kinds.Loader{Kinds: builtin.Kinds()}
	l.Load("route", []byte(document), nil)
	return len(l.Errors) > 0 || slices.ContainsFunc(l.Warnings, func(w kinds.Problem) bool { return strings.Contains(w.Reason, ": ignored") })
}
