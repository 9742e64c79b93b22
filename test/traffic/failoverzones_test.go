//go:build e2e

package traffic

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/suite"
)

// TestTimeOfFailoverOnErrorsWithZones has three zones in west, and one grpc-go client in the first.
// The client has slowed its reports down before the policy is applied.
func TestTimeOfFailoverOnErrorsWithZones(t *testing.T) {
	suite.Full.Require(t)
	s := &failoverScenario{scenario: newScenario(t), servers: map[string]*echoServer{}}
	zones := []*echoServer{s.server("west"), s.server("west"), s.server("west")}
	service := serviceYAML("shop", "", zones...)
	for i, server := range zones {
		service = strings.Replace(service, server.ip+"}", fmt.Sprintf("%s, zone: z%d}", server.ip, i), 1)
	}
	s.apply("west", service)
	s.servers["east"] = s.server("east")
	s.export("east", "shop", s.servers["east"])
	east := s.grpcClient("east", "grpc", "shop")
	east.reaches(request{}, "east")
	east.load(request{}, 10*time.Millisecond)
	west := s.grpcClient("west", "grpc", "shop", "--from", "west/z0")
	west.reaches(request{}, "west")
	west.load(request{}, 10*time.Millisecond)
	s.west = []*client{west}

	time.Sleep(time.Minute) // a new identity reports every second for that long
	s.awaitReportInterval(2500 * time.Millisecond)
	s.apply("west", strings.Replace(errorFailoverPolicy, "pause: 2s, maxPause: 2s", "pause: 1m", 1)) // no trial during the measurement
	s.awaitReportInterval(time.Second)
	if out := s.run("west", "top", "$NS/shop", "--by", "zone").Out; !strings.Contains(out, "z0") || strings.Contains(out, "z1") {
		t.Fatalf("expected requests only in the client's zone, found\n%s", out)
	}
	start := time.Now()
	for _, server := range zones {
		server.setBehavior(func(echo) behavior { return behavior{code: codes.Internal} })
	}
	s.awaitRegion("east")
	t.Logf("a region of three zones left the xDS and DNS answers after %s", time.Since(start).Round(10*time.Millisecond))
}

// awaitReportInterval waits until two reports of the only client in west are that far apart.
func (s *failoverScenario) awaitReportInterval(want time.Duration) {
	s.Helper()
	metrics := s.httpClient(s.replica("west").HTTP, "replica")
	var counted float64
	var gaps []time.Duration
	last := time.Now()
	await.Until(s, patience, fmt.Sprint("a report every ", want), func() error {
		if n := sumOfMetric(metrics.call(request{path: "/metrics"}).body, "federator_load_requests_total{", `caller="`+s.identity("grpc")); n != counted {
			counted, gaps, last = n, append(gaps, time.Since(last).Round(500*time.Millisecond)), time.Now()
		}
		if len(gaps) < 3 || !slices.Contains(gaps[2:], want) { // the first two began before the wait
			return fmt.Errorf("found the intervals %v", gaps)
		}
		return nil
	})
}
