//go:build e2e

package traffic

import (
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	orcav3 "github.com/cncf/xds/go/xds/data/orca/v3"
	"google.golang.org/protobuf/proto"

	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/requests"
)

func TestLoadBalancingPolicies(t *testing.T) {
	cases := map[string]func(*policyCase){
		"hash-header":   headerPinsAnEndpoint,
		"hash-cookie":   cookiePinsAnEndpoint,
		"least-request": leastRequestAvoidsTheBusyEndpoint,
		"random":        randomDoesNotAlternate,
		"orca":          orcaReportsSetTheWeights,
		"slow-start":    newEndpointStartsSlowly,
	}
	for name, settings := range map[string]string{
		"round-robin":   "type: RoundRobin, slowStart: {window: 1s}",
		"least-request": "type: LeastRequest, slowStart: {window: 1s}",
		"random":        "type: Random",
		"ring":          "consistentHash: {header: x-user}",
		"orca":          "type: BackendUtilization, slowStart: {window: 1s}",
	} {
		cases["localities-"+name] = func(c *policyCase) { algorithmKeepsLocalities(c, settings) }
	}
	runPolicyCases(t, cases)
}

// The locality with the smaller weight has more endpoints, so that weighting by endpoint would show.
func algorithmKeepsLocalities(c *policyCase, settings string) {
	c.policy("loadBalancer: {" + settings + "}")
	c.apply("west", requests.PolicyDocument("$NS/"+c.service, "{ramp: 0s, weights: [{place: west, weight: 3}, {place: east, weight: 1}]}"))
	active := []*echoServer{c.server("west"), c.server("east"), c.server("east"), c.server("east")}
	c.apply("west", serviceYAML(c.service, rareCheck, active[0]))
	c.apply("east", serviceYAML(c.service, rareCheck, active[1:]...))
	c.serve("south", "south")
	clients := c.both()
	for _, client := range clients {
		client.awaitShares(request{}, map[string]float64{"west": 0.75, "east": 0.25})
	}
	for _, server := range active { // the clients fail over by themselves
		server.stop()
	}
	for _, client := range clients {
		client.reaches(request{}, "south")
	}
}

// awaitPinned waits until each of 30 keys stays with one server, and the keys use all servers.
func awaitPinned(c *client, servers int, header func(key int) map[string]string) {
	c.s.Helper()
	await.Until(c.s, patience, c.kind+" to pin each key", func() error {
		used := map[string]bool{}
		for key := range 30 {
			r := request{header: header(key)}
			first := c.call(r)
			for range 3 {
				if again := c.call(r); again.err != nil || again.Server != first.Server {
					return fmt.Errorf("%v went to %q and %q, with the error %v", r.header, first.Server, again.Server, again.err)
				}
			}
			used[first.Server] = true
		}
		if len(used) != servers {
			return fmt.Errorf("the keys used only %v", used)
		}
		return nil
	})
}

func newUser(int) map[string]string {
	return map[string]string{"x-user": fmt.Sprint(requestIDs.Add(1))}
}

func headerPinsAnEndpoint(c *policyCase) {
	c.policy("loadBalancer: {type: ConsistentHash, consistentHash: {header: X-User}}")
	c.apply("west", requests.PolicyDocument("$NS/"+c.service, "{ramp: 0s, weights: [{place: west, weight: 1}, {place: east, weight: 1}]}"))
	c.serve("west", "a", "b")
	c.serve("east", "c")
	for _, client := range c.both() {
		awaitPinned(client, 3, newUser)
	}
}

func cookiePinsAnEndpoint(c *policyCase) {
	c.policy("loadBalancer: {consistentHash: {cookie: {name: session, ttl: 1h, path: /shop}}}")
	c.serve("west", "a", "b")
	client := c.http()
	first := client.await(request{}, "an answer", served)
	cookie, err := http.ParseSetCookie(first.header.Get("Set-Cookie"))
	if err != nil || cookie.Name != "session" || cookie.MaxAge != 3600 || cookie.Path != "/shop" {
		c.Fatalf("expected Envoy to set the cookie, found %q", first.header.Get("Set-Cookie"))
	}
	client.reaches(request{header: map[string]string{"cookie": "session=" + cookie.Value}}, first.Server)
	awaitPinned(client, 2, func(int) map[string]string {
		return map[string]string{"cookie": fmt.Sprint("other=1; session=", requestIDs.Add(1))}
	})
	c.proxyless().awaitShares(request{}, map[string]float64{"a": 0.5, "b": 0.5}) // gRPC ignores the cookie
}

func leastRequestAvoidsTheBusyEndpoint(c *policyCase) {
	c.policy("loadBalancer: {type: LeastRequest}")
	busy := c.serve("west", "busy", "idle")[0]
	for _, client := range c.both() {
		held, release := c.holdRequests(busy)
		var holding sync.WaitGroup
		await.Until(c, patience, "a held request", func() error {
			if held.Load() > 0 {
				return nil
			}
			holding.Go(func() { client.call(request{path: holdPath, timeout: patience}) })
			return fmt.Errorf("%s has none", client.kind)
		})
		// Clients compare two random endpoints, which are both the busy one in a quarter of the cases.
		client.awaitShares(request{}, map[string]float64{"busy": 0.25, "idle": 0.75})
		release()
		holding.Wait()
	}
}

func randomDoesNotAlternate(c *policyCase) {
	c.policy("loadBalancer: {type: Random}")
	c.serve("west", "a", "b")
	client := c.http()
	client.awaitShares(request{}, map[string]float64{"a": 0.5, "b": 0.5})
	var order strings.Builder
	for range 200 {
		order.WriteString(client.call(request{}).Server)
	}
	if !strings.Contains(order.String(), "aaa") && !strings.Contains(order.String(), "bbb") {
		c.Errorf("expected a random order, found %s", &order)
	}
}

func orcaReportsSetTheWeights(c *policyCase) {
	c.policy("loadBalancer: {type: BackendUtilization}")
	for i, server := range c.serve("west", "hot", "cool") {
		utilization := []float64{0.8, 0.2}[i]
		report, err := proto.Marshal(&orcav3.OrcaLoadReport{CpuUtilization: utilization, RpsFractional: 100})
		must.OK(c, err)
		server.setBehavior(always(behavior{
			header:  map[string]string{"endpoint-load-metrics": fmt.Sprintf("TEXT cpu_utilization=%g, rps_fractional=100", utilization)},
			trailer: map[string]string{"endpoint-load-metrics-bin": string(report)},
		}))
	}
	clients := c.both()
	for _, client := range clients { // both start their blackout now
		client.await(request{}, "an answer", served)
		defer client.load(request{}, 50*time.Millisecond)()
	}
	for _, client := range clients {
		client.awaitShares(request{}, map[string]float64{"hot": 0.2, "cool": 0.8})
	}
}

func newEndpointStartsSlowly(c *policyCase) {
	// The new endpoint has less than a third for up to half of the window. The requests must fit into that on a busy machine.
	c.policy("loadBalancer: {slowStart: {window: 20s}}")
	old, added, client := c.server("old"), c.server("new"), c.http()
	// The old endpoint starts slowly too, so this is repeated until it has gained enough weight.
	await.Until(c, patience, "a new endpoint to get less than its share", func() error {
		c.export("west", c.service, old)
		client.reaches(request{}, "old")
		c.export("west", c.service, old, added)
		client.await(request{}, "the new endpoint", func(r response) bool { return r.Server == "new" })
		before := len(added.requests())
		for range 30 {
			if answer := client.call(request{}); answer.err != nil {
				return answer.err
			}
		}
		if share := len(added.requests()) - before; share > 10 {
			return fmt.Errorf("it got %d of 30 requests", share)
		}
		return nil
	})
}
