//go:build e2e

package traffic

import (
	"testing"

	"google.golang.org/grpc/codes"
)

func TestCanaryWithAnotherServiceAccount(t *testing.T) {
	s := newScenario(t)
	stable, canary := s.xdsServer("west", "stable", "stable"), s.xdsServer("west", "canary", "canary")
	s.apply("west", serviceYAML("shop", "", stable)+serviceYAML("v1", "", stable)+serviceYAML("v2", "", canary))
	s.run("west", "mtls", "require", "$NS/shop", "--allow", "$NS/client", "--force")
	s.apply("west", splitRoute(1, 0))
	for _, c := range []*client{s.grpcClient("west", "client", "shop"), s.envoy("west", "client").grpc("shop")} {
		c.reaches(request{}, "stable")
		if found := c.reaches(canaryRequest, "canary"); found.Caller != s.expand("/ns/$NS/sa/client") {
			t.Errorf("%s: the canary saw the caller %q, want the client's identity", c.kind, found.Caller)
		}
	}
	s.grpcClient("west", "stranger", "shop").await(canaryRequest, "PermissionDenied", func(r response) bool { return r.code == codes.PermissionDenied })
}
