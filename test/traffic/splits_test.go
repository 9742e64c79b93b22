//go:build e2e

package traffic

import (
	"context"
	"fmt"
	"testing"
)

func splitRoute(v1, v2 int) string {
	return routeYAML("HTTPRoute", "shop", fmt.Sprintf(`
- backendRefs: [{name: v1, port: 8080, weight: %d}, {name: v2, port: 8080, weight: %d}]
- matches: [{headers: [{name: x-canary, value: "yes"}]}]
  backendRefs: [{name: v2, port: 8080}]`, v1, v2))
}

var canaryRequest = request{header: headers("x-canary", "yes")}

// regionalSplit exports shop, v1 and v2 in every region, and gives v2 a quarter of the traffic. It
// returns the servers, whose names are like west-v1, and clients in west.
func regionalSplit(s *scenario) (map[string]*echoServer, []*client) {
	servers := map[string]*echoServer{}
	for _, region := range regions {
		yaml := ""
		for _, name := range []string{"shop", "v1", "v2"} {
			servers[region+"-"+name] = s.server(region + "-" + name)
			yaml += serviceYAML(name, healthCheck, servers[region+"-"+name])
		}
		s.apply(region, yaml)
	}
	s.apply("south", splitRoute(3, 1))
	return servers, s.clients("west", "client", "shop")
}

func awaitSplit(clients []*client, v1, v2 string) {
	for _, c := range clients {
		c.s.Helper()
		c.reaches(canaryRequest, v2)
		c.awaitShares(request{}, map[string]float64{v1: 0.75, v2: 0.25})
	}
}

func TestEachVersionFailsOverAndIsDrilled(t *testing.T) {
	s := newScenario(t)
	servers, clients := regionalSplit(s)
	awaitSplit(clients, "west-v1", "west-v2")
	servers["west-v2"].setHealthy(false)
	awaitSplit(clients, "west-v1", "east-v2")
	servers["west-v2"].setHealthy(true)
	awaitSplit(clients, "west-v1", "west-v2")

	const id = "$NS-drill"
	s.run("east", "drill", "start", "--id", id, "--evacuate", "west", "--service", "$NS/shop", "--ramp", "1s", "--hold", "5m", "--return", "1s")
	awaitSplit(clients, "east-v1", "east-v2")
	s.run("east", "drill", "stop", id)
	awaitSplit(clients, "west-v1", "west-v2")
}

func TestEvacuationMovesAllVersions(t *testing.T) {
	s := newExclusiveScenario(t)
	_, clients := regionalSplit(s)
	for _, c := range clients {
		c.reaches(canaryRequest, "west-v2")
	}
	s.runDespiteFindings("east", "evacuate", "west", "--for", "10m", "--reason", "test")
	defer func() {
		s.run("east", "evacuate", "west", "--stop")
		clients[0].reaches(canaryRequest, "west-v2")
	}()
	awaitSplit(clients, "east-v1", "east-v2")
}

func TestForwardedTCPFollowsTheSplit(t *testing.T) {
	s := newScenario(t)
	s.exportVersions("v1", "v2")
	s.apply("west", splitRoute(1, 3))
	address := s.local.Address() + ":9000"
	s.startEnvoy("west", "client", address, "--listen", "off", "--forward", address+"=shop.$NS")
	c := s.httpClient(address, "any")
	send := c.send
	c.send = func(ctx context.Context, r request) response {
		r.header = headers("connection", "close", "x-canary", "yes") // a TCP port ignores the header rule
		return send(ctx, r)
	}
	c.awaitShares(request{}, map[string]float64{"v1": 0.25, "v2": 0.75})
}
