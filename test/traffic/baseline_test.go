//go:build e2e

package traffic

import "testing"

func TestServiceWithoutRoutesFailsOver(t *testing.T) {
	s := newScenario(t)
	west, east := s.server("west"), s.server("east")
	s.exportWithCheck("west", "shop", west)
	s.export("east", "shop", east)
	proxy := s.envoy("west", "client")
	clients := []*client{s.grpcClient("west", "client", "shop"), proxy.http("shop"), proxy.grpc("shop")}
	for _, c := range clients {
		c.reaches(request{}, "west")
	}
	west.setHealthy(false)
	for _, c := range clients {
		c.reaches(request{}, "east")
	}
}

func TestServiceWithoutRoutesUsesMTLS(t *testing.T) {
	s := newScenario(t)
	behindEnvoy, _ := s.sidecar("west", "shop", "sidecar")
	s.export("west", "shop", s.xdsServer("west", "shop", "grpc"), behindEnvoy)
	s.run("west", "mtls", "require", "$NS/shop", "--allow", "$NS/client", "--force")
	c := s.grpcClient("west", "client", "shop")
	c.await(request{}, "an answer over mTLS", func(r response) bool { return r.Caller == s.expand("/ns/$NS/sa/client") })
	c.awaitShares(request{}, map[string]float64{"grpc": 0.5, "sidecar": 0.5})
}
