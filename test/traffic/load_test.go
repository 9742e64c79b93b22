//go:build e2e

package traffic

import (
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	orcav3 "github.com/cncf/xds/go/xds/data/orca/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/proto"

	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/must"
)

// sumOfMetric adds the series of a metrics page that start with a prefix and have all of the labels.
func sumOfMetric(page, prefix string, labels ...string) (sum float64) {
	for line := range strings.Lines(page) {
		if strings.HasPrefix(line, prefix) && !slices.ContainsFunc(labels, func(label string) bool { return !strings.Contains(line, label) }) {
			value, _ := strconv.ParseFloat(strings.Fields(line)[1], 64)
			sum += value
		}
	}
	return sum
}

func TestClientsReportRequestsErrorsAndLatency(t *testing.T) {
	s := newScenario(t)
	server := s.server("east")
	orca, err := proto.Marshal(&orcav3.OrcaLoadReport{NamedMetrics: map[string]float64{"latency_seconds": 0.25}})
	must.OK(s, err)
	server.setBehavior(func(e echo) behavior {
		b := behavior{trailer: map[string]string{"endpoint-load-metrics-bin": string(orca)}, header: map[string]string{"endpoint-load-metrics": "TEXT named_metrics.latency_seconds=0.25"}}
		if strings.HasSuffix(e.Path, "/Fail") {
			b.status, b.code = http.StatusInternalServerError, codes.Internal
		}
		return b
	})
	s.export("east", "shop", server)
	clients := map[string]*client{"grpc": s.grpcClient("west", "grpc", "shop"), "envoy": s.envoy("west", "envoy").http("shop")}
	for _, c := range clients {
		c.reaches(request{}, "east")
		c.load(request{}, 50*time.Millisecond)
	}
	for kind, c := range clients {
		s.awaitOutput("west", `(?m)^$NS/shop +$NS/`+kind+` +west +east +[1-9][0-9.]* +0\.0 +0\.0% +250\.0ms( |$)`, "top", "$NS/*")
		for range 7 {
			c.call(request{path: "/test.Echo/Fail"})
		}
		await.Until(s, patience, "seven errors of "+kind, func() error {
			page := s.httpClient(s.replica("west").HTTP, "replica").call(request{path: "/metrics"}).body
			if n := sumOfMetric(page, "federator_load_errors_total{", `caller="`+s.identity(kind), `client_kind="`+kind, `destination_region="east"`); n != 7 {
				return fmt.Errorf("found %v", n)
			}
			return nil
		})
	}
	summary := s.awaitOutput("south", `(?m)^$NS/shop +- +west +east +[1-9]`, "top", "$NS/shop").Out
	if !strings.Contains(summary, "Callers are named only for region south") {
		t.Errorf("expected a note on the callers of other regions, found\n%s", summary)
	}
	s.awaitOutput("west", `(?m)^$NS/shop +$NS/envoy .* 250\.0ms( +[0-9.]+m?s){3} +none$`, "top", "$NS/shop")
	s.awaitOutput("west", `(?m)^$NS/shop +$NS/grpc .* 250\.0ms( +-){4}$`, "top", "$NS/shop")
	s.awaitOutput("west", `There is no .* named $NS/shpo; did you mean .*$NS/shop`, "top", "$NS/shpo")
	s.awaitOutput("west", `$NS/envoy .* plaintext +yes `, "xds", "clients")
	s.awaitOutput("west", `$NS/grpc .* plaintext +yes `, "xds", "clients")
}
