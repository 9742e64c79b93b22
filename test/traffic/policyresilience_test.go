//go:build e2e

package traffic

import (
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/federator/federator/test/support/await"
)

func TestResiliencePolicies(t *testing.T) {
	runPolicyCases(t, map[string]func(*policyCase){
		"request-timeout":      requestTimeoutEndsRequests,
		"try-timeout":          tryTimeoutOfAPostIsRetriedOnlyWith504,
		"rule-settings":        ruleSettingsOverridePolicies,
		"retry-codes":          onlyListedCodesAreRetried,
		"retry-grpc-codes":     grpcRetriesAreCapped,
		"retry-unsent":         unsentRequestsStillFailOver,
		"retry-limits":         backoffAndBudgetHoldRetriesBack,
		"max-requests":         maxRequestsFailsTheExcess,
		"max-connections":      connectionLimitsFailTheExcess,
		"consecutive-errors":   consecutiveErrorsEjectUpToTheMaximum,
		"failure-percentage":   failurePercentageEjectsForAWhile,
		"grpc-ejects-half":     grpcKeepsHalfOfItsEndpoints,
		"fault-shares":         faultsDelayAndAbortTheirShare,
		"fault-expires":        faultEndsWithoutAWrite,
		"route-level-settings": routeGetsItsOwnCircuitBreaker,
	})
}

var timedOut = failsWith(http.StatusGatewayTimeout, codes.DeadlineExceeded)

func requestTimeoutEndsRequests(c *policyCase) {
	c.policy("timeouts: {request: 200ms}")
	server := c.serve("west", "west")[0]
	for _, client := range c.both() {
		server.setBehavior(nil)
		client.await(request{}, "an answer", served)
		server.setBehavior(always(stalledAnswer))
		client.await(request{timeout: time.Hour}, "a timeout", timedOut)
	}
}

func tryTimeoutOfAPostIsRetriedOnlyWith504(c *policyCase) {
	c.policy("timeouts: {backendRequest: 100ms}, retry: {attempts: 2, codes: [503]}")
	server := c.serve("west", "west")[0]
	server.setBehavior(always(stalledAnswer))
	c.http().await(request{}, "a timeout", timedOut)
	c.http().awaitTries(request{}, server, 3)
	c.http().awaitTries(request{method: http.MethodPost}, server, 1)
	c.policy("timeouts: {backendRequest: 100ms}, retry: {attempts: 2, codes: [504]}")
	c.http().awaitTries(request{method: http.MethodPost}, server, 3)
}

func ruleSettingsOverridePolicies(c *policyCase) {
	c.policy("timeouts: {request: 1h}, retry: {attempts: 1, grpcCodes: [UNAVAILABLE]}")
	c.apply("west", routeYAML("HTTPRoute", c.service, strings.ReplaceAll(`
- matches: [{path: {type: Exact, value: /test.Echo/Slow}}]
  timeouts: {request: 200ms}
  backendRefs: [{name: SERVICE, port: 8080}]
- matches: [{path: {type: Exact, value: /test.Echo/SlowTry}}]
  timeouts: {backendRequest: 100ms}
  retry: {attempts: 1, codes: [504]}
  backendRefs: [{name: SERVICE, port: 8080}]
- matches: [{path: {type: Exact, value: /test.Echo/Flaky}}]
  retry: {attempts: 3, codes: [503], backoff: 1ms}
  backendRefs: [{name: SERVICE, port: 8080}]
- backendRefs: [{name: SERVICE, port: 8080}]`, "SERVICE", c.service)))
	behave := func(e echo) behavior {
		if strings.Contains(e.Path, "Slow") {
			return stalledAnswer
		}
		return unavailableAnswer
	}
	web, rpc := c.server("web"), c.grpcServer("rpc")
	web.setBehavior(behave)
	rpc.setBehavior(behave)

	c.export("west", c.service, web)
	c.http().awaitTries(request{path: "/test.Echo/Flaky"}, web, 4)
	c.http().awaitTries(request{}, web, 1)
	c.http().awaitTries(request{path: "/test.Echo/SlowTry"}, web, 2)
	c.http().await(request{path: "/test.Echo/Slow"}, "a timeout", timedOut)

	c.export("west", c.service, rpc)
	proxyless := c.proxyless()
	proxyless.awaitTries(request{path: "/test.Echo/Flaky"}, rpc, 4)
	proxyless.awaitTries(request{}, rpc, 2)
	proxyless.await(request{path: "/test.Echo/Slow", timeout: time.Hour}, "a timeout", timedOut)
}

func onlyListedCodesAreRetried(c *policyCase) {
	c.policy("retry: {attempts: 3}")
	west := c.serve("west", "west")[0]
	c.serve("east", "east")
	west.setBehavior(always(unavailableAnswer))
	c.http().awaitTries(request{}, west, 1)

	c.policy("retry: {codes: [503], backoff: 1ms}")
	c.http().awaitTries(request{}, west, 3) // no retry went to east
	west.setBehavior(always(behavior{status: http.StatusInternalServerError}))
	c.http().awaitTries(request{}, west, 1)

	west.setBehavior(func(e echo) behavior {
		if triesOf(e.Header.Get("x-id"), west) < 3 {
			return unavailableAnswer
		}
		return behavior{}
	})
	if answer := c.http().call(identified(request{})); answer.Server != "west" || answer.err != nil {
		c.Errorf("expected the third try to succeed in west, found %+v", answer)
	}
}

func grpcRetriesAreCapped(c *policyCase) {
	result := c.policy("retry: {attempts: 7, grpcCodes: [RESOURCE_EXHAUSTED], backoff: 1ms, maxBackoff: 2ms}")
	if !strings.Contains(result.Err, "gRPC clients do not support more than four retries") {
		c.Errorf("expected a warning about the attempts, found %q", result.Err)
	}
	server := c.grpcServer("west")
	c.export("west", c.service, server)
	proxyless, proxied := c.proxyless(), c.proxy.grpc(c.service)
	server.setBehavior(always(behavior{code: codes.ResourceExhausted}))
	proxyless.awaitTries(request{}, server, 5)
	proxied.awaitTries(request{}, server, 8)
	server.setBehavior(always(unavailableAnswer))
	proxyless.awaitTries(request{}, server, 1)
	proxied.awaitTries(request{}, server, 1)
}

func unsentRequestsStillFailOver(c *policyCase) {
	c.policy("retry: {backoff: 1ms}, timeouts: {request: 1h}")
	c.serve("east", "east")
	client := c.http()
	client.reaches(request{}, "east")
	west := c.serve("west", "west")[0]
	client.reaches(request{}, "west")
	west.stop()
	failures := 0
	for range 20 {
		if client.call(request{}).Server != "east" {
			failures++
		}
	}
	if failures > 1 { // one request may be sent before Envoy notices that its connection is closed
		c.Errorf("%d requests did not fail over", failures)
	}
	c.policy("retry: {codes: [503]}")
	client.reaches(request{}, "east")
}

func backoffAndBudgetHoldRetriesBack(c *policyCase) {
	const retry = "retry: {attempts: 2, grpcCodes: [UNAVAILABLE], "
	c.policy(retry + "backoff: 1ms}")
	server := c.grpcServer("west")
	server.setBehavior(always(unavailableAnswer))
	c.export("west", c.service, server)
	proxyless, proxied := c.proxyless(), c.proxy.grpc(c.service)
	proxyless.awaitTries(request{}, server, 3)
	proxied.awaitTries(request{}, server, 3)

	c.policy(retry + "backoff: 1ms, budget: {percent: 0, minConcurrency: 0}}")
	proxied.awaitTries(request{}, server, 1)
	c.policy(retry + "backoff: 1ms, budget: {percent: 0, minConcurrency: 1}}")
	proxied.awaitTries(request{}, server, 3)

	c.policy(retry + "backoff: 1h}")
	for _, client := range []*client{proxyless, proxied} {
		client.await(request{timeout: 300 * time.Millisecond}, "its deadline during the backoff", timedOut)
	}
}

var overLimit = failsWith(http.StatusServiceUnavailable, codes.Unavailable)

func maxRequestsFailsTheExcess(c *policyCase) {
	c.policy("circuitBreaker: {maxRequests: 2}")
	server := c.serve("west", "west")[0]
	for _, client := range c.both() {
		client.await(request{}, "an answer", served)
		held, release := c.holdRequests(server)
		var holding sync.WaitGroup
		for range 2 {
			holding.Go(func() { client.call(request{path: holdPath, timeout: patience}) })
		}
		c.awaitCount("held requests", held, 2)
		if answer := client.call(request{}); !overLimit(answer) {
			c.Errorf("%s: expected the third request to fail, found %+v", client.kind, answer)
		}
		release()
		holding.Wait()
		client.await(request{}, "an answer", served)
	}
}

func connectionLimitsFailTheExcess(c *policyCase) {
	c.policy("circuitBreaker: {maxConnections: 1, maxPendingRequests: 2}")
	server := c.serve("west", "west")[0]
	client := c.http()
	client.await(request{}, "an answer", served)
	held, release := c.holdRequests(server)
	var refused atomic.Int32
	var sending sync.WaitGroup
	send := func() {
		if overLimit(client.call(request{path: holdPath, timeout: patience})) {
			refused.Add(1)
		}
	}
	sending.Go(send)
	c.awaitCount("held request", held, 1)
	for range 4 {
		sending.Go(send)
	}
	c.awaitCount("refused requests", &refused, 2)
	release()
	if sending.Wait(); refused.Load() != 2 || held.Load() != 3 {
		c.Errorf("expected 1 active, 2 pending and 2 refused requests, found %d served and %d refused", held.Load(), refused.Load())
	}
}

func routeGetsItsOwnCircuitBreaker(c *policyCase) {
	c.apply("west", routeYAML("HTTPRoute", c.service, strings.ReplaceAll(`
- name: limited
  matches: [{path: {type: Exact, value: `+holdPath+`}}, {path: {type: Exact, value: /test.Echo/Limited}}]
  backendRefs: [{name: SERVICE, port: 8080}]
- backendRefs: [{name: SERVICE, port: 8080}]`, "SERVICE", c.service))+
		trafficPolicyYAML(c.service, "kind: HTTPRoute, sectionName: limited, name: "+c.service, "circuitBreaker: {maxRequests: 1}"))
	server := c.serve("west", "west")[0]
	for _, client := range c.both() {
		limited := request{path: "/test.Echo/Limited"}
		client.await(limited, "an answer", served)
		held, release := c.holdRequests(server)
		var holding sync.WaitGroup
		holding.Go(func() { client.call(request{path: holdPath, timeout: patience}) })
		c.awaitCount("held request", held, 1)
		if same, other := client.call(limited), client.call(request{}); !overLimit(same) || !served(other) {
			c.Errorf("%s: expected only the limited rule to fail, found %v and %v", client.kind, same.err, other.err)
		}
		release()
		holding.Wait()
	}
}

func consecutiveErrorsEjectUpToTheMaximum(c *policyCase) {
	c.policy("outlierDetection: {consecutive5xxErrors: 3, baseEjectionTime: 1h, maxEjectionPercent: 40}")
	servers := c.serve("west", "good", "bad", "bad")
	servers[1].setBehavior(always(unavailableAnswer))
	servers[2].setBehavior(always(unavailableAnswer))
	c.http().awaitShares(request{}, map[string]float64{"good": 0.5, failed: 0.5})
	if fewest := min(len(servers[1].requests()), len(servers[2].requests())); fewest < 3 || fewest > 30 {
		c.Errorf("expected one endpoint to be ejected after 3 errors, found %d requests", fewest)
	}
	c.policy("outlierDetection: {consecutive5xxErrors: 3, baseEjectionTime: 1h}")
	c.http().reaches(request{}, "good")
}

func failurePercentageEjectsForAWhile(c *policyCase) {
	c.policy("outlierDetection: {failurePercentage: 100, minRequests: 2, interval: 200ms, baseEjectionTime: 500ms}")
	flaky := c.serve("west", "good", "flaky")[1]
	for _, client := range c.both() {
		reachesFlaky := func(r response) bool { return r.err == nil && r.Server == "flaky" }
		client.await(request{}, "the healthy endpoint", reachesFlaky)
		flaky.setBehavior(always(unavailableAnswer))
		await.Until(c, patience, client.kind+" to eject the endpoint", func() error {
			for range 10 { // reaches stops at the first error, which may stay below minRequests
				client.call(request{})
			}
			for range 10 {
				if answer := client.call(request{}); answer.err != nil {
					return answer.err
				}
			}
			return nil
		})
		flaky.setBehavior(nil)
		client.await(request{}, "the endpoint after its ejection", reachesFlaky)
	}
}

// gRPC counts application errors as failures, and fails all calls once every endpoint is ejected.
func grpcKeepsHalfOfItsEndpoints(c *policyCase) {
	c.policy("outlierDetection: {failurePercentage: 50, minRequests: 2, interval: 100ms, baseEjectionTime: 1h, maxEjectionPercent: 100}")
	servers := c.serve("west", "a", "b")
	client := c.proxyless()
	for _, server := range servers {
		client.await(request{}, "each endpoint", func(r response) bool { return r.Server == server.name })
	}
	for _, server := range servers {
		server.setBehavior(always(behavior{code: codes.NotFound}))
	}
	await.Until(c, patience, "one endpoint to be ejected", func() error {
		answers := map[string]bool{}
		for range 50 {
			answer := client.call(request{})
			answers[answer.err.Error()] = true
			if answer.code != codes.NotFound {
				c.Fatalf("expected the server's NOT_FOUND, found %v", answer.err)
			}
		}
		if len(answers) > 1 {
			return fmt.Errorf("found %v", answers)
		}
		return nil
	})
}

func faultsDelayAndAbortTheirShare(c *policyCase) {
	c.policy("fault: {abort: {httpStatus: 403, percentage: 50}, duration: 1h}")
	c.serve("west", "west")
	clients := c.both()
	for _, client := range clients {
		client.await(request{}, "the injected status", failsWith(http.StatusForbidden, codes.PermissionDenied))
		client.awaitShares(request{}, map[string]float64{"west": 0.5, failed: 0.5})
	}
	expiry := ", expiresAt: " + time.Now().Add(time.Hour).Format(time.RFC3339) + "}"
	c.policy("fault: {abort: {grpcStatus: DATA_LOSS, percentage: 100}" + expiry)
	for _, client := range []*client{clients[1], c.proxy.grpc(c.service)} {
		client.await(request{}, "the injected code", func(r response) bool { return r.code == codes.DataLoss })
	}
	c.policy("fault: {delay: {fixedDelay: 150ms, percentage: 100}" + expiry)
	for _, client := range clients {
		// Envoy sends the earlier gRPC status with the HTTP status 200, so that is not enough.
		client.await(request{}, "the server's answer", func(r response) bool { return r.Server == "west" })
		for range 2 {
			if start := time.Now(); client.call(request{}).err != nil || time.Since(start) < 140*time.Millisecond {
				c.Errorf("%s: expected an answer after the delay, found one after %s", client.kind, time.Since(start))
			}
		}
	}
}

func faultEndsWithoutAWrite(c *policyCase) {
	c.serve("west", "west")
	clients := c.both()
	for _, client := range clients {
		client.await(request{}, "an answer", served)
	}
	// A busy machine can miss a short fault, so each attempt injects a longer one.
	var settings string
	duration := time.Second
	await.Until(c, patience, "both clients to see the fault", func() error {
		duration *= 2
		settings = fmt.Sprintf("fault: {abort: {httpStatus: 503, percentage: 100}, duration: %s}", duration)
		c.policy(settings)
		for end := time.Now().Add(duration); time.Now().Before(end); {
			if overLimit(clients[0].call(request{})) && overLimit(clients[1].call(request{})) {
				return nil
			}
		}
		return fmt.Errorf("they did not within %s", duration)
	})
	for _, client := range clients {
		client.await(request{}, "an answer after the expiry", served)
	}
	if result := c.policy(settings); !strings.Contains(result.Out, "unchanged") {
		c.Errorf("expected the same file to change nothing, found %q", result.Out)
	}
	for _, client := range clients {
		if answer := client.call(request{}); answer.err != nil {
			c.Errorf("%s: the fault has restarted: %v", client.kind, answer.err)
		}
	}
}
