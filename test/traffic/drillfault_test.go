//go:build e2e

package traffic

import (
	"encoding/json"
	"fmt"
	"net/http"
	"testing"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/federator/federator/failover/drill"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/must"
)

func TestDrillInjectsAFaultAndReportsRequests(t *testing.T) {
	s := newScenario(t)
	server := s.server("west")
	s.export("west", "shop", server)
	affected, elsewhere := s.clients("west", "client", "shop"), s.grpcClient("east", "client", "shop")
	for _, c := range append(affected, elsewhere) {
		c.await(request{}, "an answer", served)
		c.load(request{}, 50*time.Millisecond)
	}
	// It has no warning, so east knows of the traffic in west.
	s.awaitOutput("east", `\n\nnote: nothing judges.*\nPASSED`, "drill", "plan", "--fault", "west", "--service", "$NS/shop", "--delay", "1s")

	id := s.namespace + "-fault"
	s.run("east", "drill", "start", "--id", id, "--fault", "west", "--service", "$NS/shop", "--abort", "503", "--percent", "50", "--ramp", "0s", "--hold", "10m", "--return", "0s")
	for _, c := range affected {
		c.await(request{}, "the injected status", failsWith(http.StatusServiceUnavailable, codes.Unavailable))
	}
	elsewhere.reaches(request{}, "west")
	// Replicas take a sample every second, and have nothing to report of a shorter drill.
	s.awaitOutput("south", "running", "drill", "status", id)
	enough := len(server.requests()) + 150
	await.Until(s, patience, "the drill to last for a few samples", func() error {
		if n := len(server.requests()); n < enough {
			return fmt.Errorf("found %d of %d requests", n, enough)
		}
		return nil
	})
	s.run("south", "drill", "stop", id)
	for _, c := range affected {
		c.reaches(request{}, "west")
	}
	await.Until(s, patience, "the report to count the requests", func() error {
		var report drill.Report
		must.OK(s, json.Unmarshal([]byte(s.runDespiteFindings("east", "drill", "report", id, "-o", "json").Out), &report))
		if !report.Final || report.Verdict != drill.Unproven || report.Totals.Requests.Total == 0 { // nothing judges the fault's effect
			return fmt.Errorf("found the verdict %s (%v) and %+v", report.Verdict, report.Why, report.Totals)
		}
		return nil
	})
}
