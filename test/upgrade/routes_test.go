//go:build e2e

package upgrade

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/test/support/fleet"
)

const route = `apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: checkout, namespace: shop}
spec:
  parentRefs: [{group: "", kind: Service, name: checkout}]
  rules: [{backendRefs: [{name: checkout}]}]
`

// routes checks that a route is refused while another region runs the old build, and that neither
// an old region nor an old replica can join once the route exists. It checks the same for a second
// network.
func (b builds) routes(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "route.yaml")
	if err := os.WriteFile(file, []byte(route), 0o600); err != nil {
		t.Fatal(err)
	}
	f := fleet.New(t, b.old)
	f.Serve("west", fleet.ServicesFile(checkout, f.Endpoints(1)...))
	f.Grow(1, "west", "east")
	west, east := f.Replicas("west")[0], f.Replicas("east")[0]

	replace(f, east, b.current)
	f.Until(patience, "east to name the old replica", func() error {
		return says(east.CLI("apply", "-f", file), "upgrade west/"+west.Name+" first")
	})
	refusesSecondNetwork(f, west, east)
	replace(f, west, b.current)
	succeedsWithin(f, east, "apply", "-f", file)
	f.Until(patience, "west to adopt the route", func() error { return west.CLI("get", "httproute", checkout, "--consistent").Failure() })

	// West has only adopted the route, and that must have put the protocol in force there too.
	for region, refusal := range map[string]string{"west": fmt.Sprintf("has %d in force", state.TrafficProtocol), "south": "uses routes or access policies"} {
		refusesOldBuild(f, west, region, refusal)
	}
	admitsSecondNetwork(f, east)
}

// refusesOldBuild checks that a replica of the old build cannot join a region.
func refusesOldBuild(f *fleet.Fleet, issuer *fleet.Replica, region, refusal string) {
	f.Helper()
	old := f.Place(region, region+"-9")
	f.Until(patience, old.String()+" to be refused", func() error {
		token := issuer.CLI("token", "create")
		if err := token.Failure(); err != nil {
			return err
		}
		joined := old.Join(strings.TrimSpace(token.Out))
		if joined.Code == 0 {
			f.Fatalf("%s joined, expected the refusal %q", old, refusal)
		}
		return says(joined, refusal)
	})
}
