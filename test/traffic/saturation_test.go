//go:build e2e

package traffic

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/ingresstest"
	"github.com/federator/federator/test/support/suite"
	"github.com/federator/federator/xds/ir"
)

func TestTopShowsHowFullACircuitBreakerIs(t *testing.T) {
	runPolicyCases(t, map[string]func(*policyCase){"queue": aQueueFillsAndOverflows})
}

func TestSaturationOfEveryKindOfClient(t *testing.T) {
	suite.Full.Require(t)
	runPolicyCases(t, map[string]func(*policyCase){
		"requests":  theFullestClientCounts,
		"retries":   retriesAndEjectionsAreKnownWithSignals,
		"gateway":   aGatewaysOwnBreakerCounts,
		"hang":      func(c *policyCase) { aHangingServerIsNamed(c, c.http()) },
		"hang-rpc":  func(c *policyCase) { aHangingServerIsNamed(c, c.proxyless()) },
		"hang-bare": func(c *policyCase) { aHangingServerIsNamed(c, c.envoyWithoutSignals().http(c.service)) },
	})
}

// envoyWithoutSignals starts an Envoy that gets no filters for golden signals, and whose retries and ejections are unknown.
func (c *policyCase) envoyWithoutSignals() *envoyProxy {
	c.editBootstrap = strings.NewReplacer(ir.SignalsMetadataKey, "other", ir.RetriesStatistic, "other").Replace
	defer func() { c.editBootstrap = nil }()
	return c.envoy("west", "bare")
}

// hold sends requests that the server keeps, with a pause after each. They end when the server releases them.
func (c *policyCase) hold(client *client, n int, pause time.Duration) {
	var holding sync.WaitGroup
	c.Cleanup(holding.Wait)
	for range n {
		holding.Go(func() { client.call(request{path: holdPath, timeout: 2 * patience}) })
		wait.For(c.Context(), pause)
	}
}

func (c *policyCase) awaitSaturation(region, row string) {
	c.Helper()
	c.awaitOutput(region, `(?m)^$NS/`+c.service+` +`+row+`$`, "top", "$NS/"+c.service, "--saturation", "--window", "5s")
}

// awaitProblem waits until check has, or no longer has, a text about the service.
func (c *policyCase) awaitProblem(text string, want bool) {
	c.Helper()
	await.Until(c, patience, fmt.Sprintf("%q to be %t", text, want), func() error {
		out := strings.Join(strings.Fields(c.try("west", "", "check", "--output", "json").Out), " ")
		for problem := range strings.SplitSeq(out, `"severity"`) {
			if strings.Contains(problem, c.expand("service $NS/"+c.service+`"`)) && strings.Contains(problem, text) {
				if want {
					return nil
				}
				return fmt.Errorf("found %s", problem)
			}
		}
		if want {
			return fmt.Errorf("found %s", out)
		}
		return nil
	})
}

func aQueueFillsAndOverflows(c *policyCase) {
	c.policy("circuitBreaker: {maxConnections: 1, maxPendingRequests: 2}")
	server := c.serve("west", "west")[0]
	client := c.http()
	client.await(request{}, "an answer", served)
	held, release := c.holdRequests(server)
	defer release()
	c.hold(client, 1, 0)
	c.awaitCount("held request", held, 1)
	c.hold(client, 7, 0)
	c.awaitProblem("refused 5 requests", true)
	c.awaitSaturation("west", `$NS/client +west +\S+ +\S+ +\S+ +2\.0 +1\.0 +100% +maxPendingRequests=2 +\S+ +0\.0 +0`)
}

func theFullestClientCounts(c *policyCase) {
	c.policy("circuitBreaker: {maxRequests: 10}")
	server := c.serve("west", "west")[0]
	envoy, proxyless := c.http(), c.proxyless()
	for _, client := range []*client{envoy, proxyless} {
		client.await(request{}, "an answer", served)
	}
	_, release := c.holdRequests(server)
	defer release()
	c.hold(envoy, 4, 0)
	c.hold(proxyless, 9, 0)
	c.awaitSaturation("west", `$NS/client +west +13\.0 .* 90% +maxRequests=10 .*`)
	c.awaitSaturation("south", `- +west +13\.0 .* 90% +maxRequests=10 .*`)
	c.awaitOutput("west", `a client has used 90% of circuitBreaker.maxRequests`, "top", "$NS/"+c.service)
	c.awaitProblem("one client uses 9 of the 10", true)
	release()
	c.awaitProblem("breaker-saturated", false)
}

func retriesAndEjectionsAreKnownWithSignals(c *policyCase) {
	c.policy("retry: {codes: [503], backoff: 1ms}")
	servers := []*echoServer{c.server("unavailable"), c.server("good"), c.server("dead")}
	servers[0].setBehavior(always(unavailableAnswer))
	servers[2].stop() // the default health check ignores an endpoint that has never listened
	c.export("west", c.service, servers...)
	c.http().load(request{}, 50*time.Millisecond)
	c.envoyWithoutSignals().http(c.service).load(request{}, 50*time.Millisecond)
	c.awaitSaturation("west", `$NS/client +west .* 0\.0 +[1-9][0-9.]* +1`)
	c.awaitSaturation("west", `$NS/bare +west .* 0\.0 +- +-`)
}

func aGatewaysOwnBreakerCounts(c *policyCase) {
	server := c.serve("west", "west")[0]
	c.apply("west", strings.ReplaceAll(ingressYAML, "name: shop", "name: "+c.service)+
		trafficPolicyYAML("public", "kind: HTTPRoute, name: public", "circuitBreaker: {maxRequests: 5}"))
	client := c.httpClient(ingresstest.StartPrinted(c.T, c.replica("west"), c.expand("$NS/edge")).At(8080), "shop.example.com")
	client.await(request{}, "an answer", served)
	_, release := c.holdRequests(server)
	defer release()
	c.hold(client, 4, 0)
	c.awaitSaturation("west", `$NS/edge-gateway +west +4\.0 .* 80% +maxRequests=5 .*`)
}

func aHangingServerIsNamed(c *policyCase, client *client) {
	server := c.serve("west", "west")[0]
	client.await(request{}, "an answer", served)
	stop := client.load(request{}, 20*time.Millisecond)
	c.awaitReported(10, c.label("destination_service", c.service))
	stop()
	_, release := c.holdRequests(server)
	defer release()
	began := time.Now()
	c.hold(client, 30, 500*time.Millisecond)
	c.awaitProblem("requests-hanging", true)
	c.Logf("check named the service after %s", time.Since(began).Round(time.Second))
	for _, region := range []string{"west", "south"} {
		c.awaitOutput(region, `(?s)\n$NS/`+c.service+` .* west +west +0\.0 .*its servers have stopped answering`, "top", "$NS/"+c.service)
	}
	release()
	c.awaitProblem("requests-hanging", false)
}
