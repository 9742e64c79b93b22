//go:build e2e

package traffic

import (
	"encoding/json"
	"fmt"
	"net/http"
	"testing"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/federator/federator/catalog/policy/canary"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/ingresstest"
)

// In these tests an ingress gateway is the only caller, so every decision rests on its load reports.

const ingressYAML = `
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: edge, namespace: $NS}
spec: {gatewayClassName: federator, listeners: [{name: http, protocol: HTTP, port: 8080}]}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: public, namespace: $NS}
spec: {parentRefs: [{name: edge}], rules: [{backendRefs: [{name: shop, port: 8080}]}]}
`

// ingress starts a gateway in west that sends all requests to the service shop, and returns a client of it.
func (s *scenario) ingress() *client {
	s.Helper()
	s.apply("west", ingressYAML)
	return s.httpClient(ingresstest.StartPrinted(s.T, s.replica("west"), s.expand("$NS/edge")).At(8080), "shop.example.com")
}

func TestARolloutJudgesAndMovesTheRequestsOfAGateway(t *testing.T) {
	s := &rolloutScenario{scenario: newScenario(t)}
	broken := s.server("broken")
	failEvery(2, behavior{status: http.StatusInternalServerError}, broken)
	s.apply("west", serviceYAML("shop", "", s.server("v1"))+serviceYAML("broken", "", broken)+serviceYAML("shop-v2", "", s.server("v2")))
	c := s.ingress()
	c.reaches(request{}, "v1")
	c.load(request{}, 10*time.Millisecond)
	await.Until(s, patience, "the gateway's load reports", func() error {
		var plan canary.Plan
		result := s.try("west", "", "rollout", "plan", "$NS/shop", "--to", "broken", "--regions", "west", "-o", "json")
		if json.Unmarshal([]byte(result.Out), &plan) != nil || len(plan.Regions) == 0 || plan.Regions[0].PerSecond < 3 {
			return fmt.Errorf("found %+v", result)
		}
		return nil
	})

	s.start("west", "--to", "broken", "--steps", "50,100", "--interval", "10m", "--regions", "west")
	s.awaitEnd(1, canary.RolledBack)
	c.reaches(request{}, "v1")
	s.start("west", "--to", "shop-v2", "--steps", "50,100", "--interval", "1s", "--regions", "west")
	s.awaitEnd(2, canary.Finished)
	c.reaches(request{}, "v2")
}

func TestAGatewayLeavesARegionThatReturnsOnlyErrors(t *testing.T) {
	s := newScenario(t)
	west := s.server("west")
	s.export("west", "shop", west)
	s.export("east", "shop", s.server("east"))
	s.apply("west", errorFailoverPolicy)
	c := s.ingress()
	c.reaches(request{}, "west")
	c.load(request{}, 10*time.Millisecond)
	west.setBehavior(func(echo) behavior { return behavior{status: http.StatusInternalServerError} })
	s.awaitOutput("west", `service/$NS/shop.*the breaker of west is open`, "audit", "--limit", "1000")
	c.reaches(request{}, "east")
}

func TestAccessPoliciesAndFaultDrillsApplyToAGateway(t *testing.T) {
	s := newScenario(t)
	server, _ := s.sidecar("west", "shop", "meshed")
	s.export("west", "shop", server)
	s.run("west", "mtls", "require", "$NS/shop", "--force")
	allow := func(caller string) {
		s.enforce("west", accessYAML("shop", "allow: [{callers: [$NS/"+caller+"], paths: [/open]}]"))
	}
	open, refused := request{path: "/open"}, func(r response) bool { return r.status == http.StatusForbidden }
	allow("edge-gateway")
	c := s.ingress()
	c.reaches(open, "meshed")
	c.await(request{path: "/closed"}, "status 403", refused)

	id := s.namespace + "-fault"
	s.run("west", "drill", "start", "--id", id, "--fault", "west", "--service", "$NS/shop", "--abort", "418", "--percent", "50",
		"--ramp", "0s", "--hold", "10m", "--return", "0s")
	c.await(open, "the injected status", failsWith(http.StatusTeapot, codes.Unknown))
	s.run("west", "drill", "stop", id)
	c.reaches(open, "meshed")

	allow("other")
	c.await(open, "a refusal", func(r response) bool { return refused(r) || r.status == http.StatusServiceUnavailable })
}
