//go:build e2e

package traffic

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/suite"
)

const errorFailoverPolicy = `
apiVersion: federator.dev/v1alpha1
kind: TrafficPolicy
metadata: {name: shop, namespace: $NS}
spec:
  targetRefs: [{group: multicluster.x-k8s.io, kind: ServiceImport, name: shop}]
  errorFailover: {pause: 2s, maxPause: 2s, trialPercent: 30}
`

// failoverScenario has a service with failover on errors in every region, under steady load from a
// grpc-go client and an Envoy in west, and from grpc-go clients in the other regions.
type failoverScenario struct {
	*scenario
	servers map[string]*echoServer
	west    []*client
}

func newFailoverScenario(t *testing.T) *failoverScenario {
	s := &failoverScenario{scenario: newScenario(t), servers: map[string]*echoServer{}}
	for _, region := range regions {
		s.servers[region] = s.server(region)
		s.exportWithCheck(region, "shop", s.servers[region])
	}
	s.apply("west", errorFailoverPolicy)
	s.west = []*client{s.grpcClient("west", "grpc", "shop"), s.envoy("west", "envoy").http("shop")}
	for _, c := range s.west {
		c.reaches(request{}, "west")
		c.load(request{}, 20*time.Millisecond)
	}
	for _, region := range regions[1:] {
		c := s.grpcClient(region, "grpc", "shop")
		c.reaches(request{}, region)
		c.load(request{}, 20*time.Millisecond)
		s.awaitOutput("west", `(?m) `+region+` +`+region+` +([3-9]|[1-9][0-9]+)\.`, "top", "$NS/shop")
	}
	s.awaitOutput("west", `(?s)$NS/envoy.*$NS/grpc|$NS/grpc.*$NS/envoy`, "top", "$NS/shop")
	return s
}

// awaitRegion waits until DNS and both xDS clients in west lead to a region.
func (s *failoverScenario) awaitRegion(region string) {
	s.Helper()
	await.Until(s, patience, "DNS to answer with "+region, func() error {
		found, err := s.replica("west").Lookup(s.expand("shop.$NS.svc.clusterset.local."))
		if err == nil && !slices.Equal(found, []string{s.servers[region].ip}) {
			err = fmt.Errorf("found %v", found)
		}
		return err
	})
	for _, c := range s.west {
		c.reaches(request{}, region)
	}
}

// failAndHeal makes west fail every request while it passes its health checks, and then heals it.
// It returns how long the traffic took to leave and to return.
func (s *failoverScenario) failAndHeal(whileFailing func()) (left, returned time.Duration) {
	s.Helper()
	start := time.Now()
	s.servers["west"].setBehavior(func(echo) behavior { return behavior{status: http.StatusInternalServerError, code: codes.Internal} })
	s.awaitRegion("east")
	left = time.Since(start)
	whileFailing()
	start = time.Now()
	s.servers["west"].setBehavior(nil)
	s.awaitRegion("west")
	return left, time.Since(start)
}

func TestARegionThatReturnsOnlyErrorsLosesItsTrafficUntilItHeals(t *testing.T) {
	s := newFailoverScenario(t)
	left, returned := s.failAndHeal(func() {
		s.awaitOutput("west", `service/$NS/shop.*the breaker of west is open`, "audit", "--limit", "1000")
		s.awaitOutput("west", `the breaker for west is (half-)?open`, "resolve", "$NS/shop")
		await.Until(s, patience, "check to report the breaker", func() error {
			if out := s.try("west", "", "check").Out; !strings.Contains(out, s.expand("service $NS/shop in west, for clients in west")) {
				return fmt.Errorf("found\n%s", out)
			}
			return nil
		})
	})
	t.Logf("west left the xDS and DNS answers after %s, and returned %s after it healed", left, returned)
	s.awaitOutput("west", `service/$NS/shop.*the breaker of west is closed, because its requests succeed again`, "audit", "--limit", "1000")
}

// TestTimeOfFailoverOnErrors only measures.
func TestTimeOfFailoverOnErrors(t *testing.T) {
	suite.Full.Require(t)
	s := newFailoverScenario(t)
	var times []time.Duration
	for round := range 10 {
		// Let the reports of the previous round age, and vary the phase between fault and reports.
		time.Sleep(3*time.Second + time.Duration(round)*130*time.Millisecond)
		left, _ := s.failAndHeal(func() {})
		times = append(times, left.Round(10*time.Millisecond))
	}
	slices.Sort(times)
	t.Logf("from the first error until the region left the xDS and DNS answers: median %s, all %v", times[len(times)/2], times)
}
