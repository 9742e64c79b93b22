//go:build e2e

package traffic

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/must"
)

func TestResolveAgreesWithEnvoy(t *testing.T) {
	s := newScenario(t)
	s.exportVersions()
	joined := []string{"accept", "cache-control", "user-agent", "via", "x-forwarded-for"}
	long := strings.Repeat("z/", 512)
	matches := `{headers: [{name: x-c, value: "yes"}]}, {headers: [{name: x-d, value: "yes,no"}]}, {queryParams: [{name: q, value: a b}]}, ` +
		`{queryParams: [{name: r, type: RegularExpression, value: '^[Aa] .{1,64}$|[^\s\S]'}]}, {queryParams: [{name: long, value: ` + long + `}]}`
	for _, name := range joined {
		matches += fmt.Sprintf(`, {headers: [{name: %s, value: "yes,no"}]}`, name)
	}
	s.apply("west", routeYAML("HTTPRoute", "shop", "- matches: ["+matches+"]\n  backendRefs: [{name: shop, port: 8080}]"))
	proxy := s.envoy("west", "client")
	web := proxy.http("shop")
	web.await(request{}, "status 404", func(r response) bool { return strings.Contains(r.body, "no rule") })
	for _, path := range []string{"/?q=a%20b", "/?q=a+b", "/?r=a+%C3%A9", "/?long=" + long} {
		web.reaches(request{path: path}, "shop")
	}
	if found := web.call(request{path: "/?q=a%2Bb"}); found.status != http.StatusNotFound {
		t.Errorf("an encoded plus sign got the status %d, want 404", found.status)
	}
	for _, name := range append(joined, "x-c", "x-d") {
		r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+proxy.address, nil)
		must.OK(s, err)
		r.Host, r.Header[name], r.Close = s.expand("shop.$NS"), []string{"yes", "no"}, true
		if name == "user-agent" {
			r.Header["User-Agent"] = nil // Go would add its own
		}
		answer, err := new(http.Transport).RoundTrip(r)
		must.OK(s, err)
		must.OK(s, answer.Body.Close())
		if matched := answer.StatusCode == http.StatusOK; matched == (name == "x-d") {
			t.Errorf("a repeated header %s got the status %d", name, answer.StatusCode)
		}
	}
	s.awaitOutput("west", "route +rule 1", "resolve", "$NS/shop", "--query", "q=a b")
	s.awaitOutput("west", "route +rule 1", "resolve", "$NS/shop", "--header", "x-c=yes", "--header", "x-c=no")

	s.enforce("west", accessYAML("shop", "defaultDeny: true"))
	s.awaitOutput("west", "access +not-enforced: .* accept the request", "resolve", "$NS/shop", "--as", "$NS/client", "--query", "q=a b")
	web.reaches(request{path: "/?q=a+b"}, "shop")
}

func TestSessionsStayWithBackendsThatHaveDifferentFilters(t *testing.T) {
	s := newScenario(t)
	s.exportVersions("v1", "v2")
	s.apply("west", routeYAML("HTTPRoute", "shop", `
- backendRefs:
  - {name: v1, port: 8080}
  - {name: v2, port: 8080, filters: [{type: RequestHeaderModifier, requestHeaderModifier: {set: [{name: x-canary, value: "yes"}]}}]}`)+`
---
apiVersion: federator.dev/v1alpha1
kind: TrafficPolicy
metadata: {name: sticky, namespace: $NS}
spec: {targetRefs: [{kind: Service, name: shop}], loadBalancer: {consistentHash: {header: x-user}}}`)
	for _, c := range s.clients("west", "client", "shop") {
		await.Until(s, patience, c.kind+" to keep each user on one of both backends", func() error {
			reached := map[string]bool{}
			for user := range 30 {
				r := request{header: headers("x-user", fmt.Sprint("user-", user))}
				first := c.call(r).Server
				if second := c.call(r).Server; first != second {
					return fmt.Errorf("user %d reached %q and %q", user, first, second)
				}
				reached[first] = true
			}
			if !reached["v1"] || !reached["v2"] {
				return fmt.Errorf("the users reached %v", reached)
			}
			return nil
		})
	}
}
