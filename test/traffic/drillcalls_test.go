//go:build e2e

package traffic

import (
	"crypto/tls"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"

	"github.com/federator/federator/failover/drill"
	"github.com/federator/federator/failover/ledger"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/suite"
)

func TestWhatIfFindsAnOverloadAndADependency(t *testing.T) {
	s := newScenario(t)
	for _, region := range []string{"west", "east"} {
		s.export(region, "checkout", s.server(region))
	}
	s.export("west", "ledger", s.server("ledger"))
	checkout := s.grpcClient("west", "checkout", "ledger")
	checkout.await(request{}, "an answer", served)
	checkout.load(request{}, 50*time.Millisecond)
	s.apply("west", `
apiVersion: federator.dev/v1alpha1
kind: ResolutionPolicy
metadata: {namespace: $NS, name: checkout}
spec:
  service: checkout
  capacity: {requestsPerEndpoint: 100, unreportedDemand: [{from: west, requestsPerSecond: 80}, {from: east, requestsPerSecond: 70}]}
`)
	// The region that answers has neither service, and must ask west for its calls.
	for _, command := range []string{"what-if west --service $NS/checkout", "drill plan --evacuate west --service $NS/checkout"} {
		await.Until(s, patience, command+" to find both", func() error {
			r := s.try("south", "", strings.Fields(command)...)
			dependency := strings.Contains(r.Out, s.expand("it calls $NS/ledger, which runs only in west"))
			overload := strings.Contains(r.Out, "east would get 150 requests a second, and can serve 100")
			if r.Code != 3 || !dependency || !overload {
				return fmt.Errorf("found the exit code %d and:\n%s", r.Code, r.Out)
			}
			return nil
		})
	}
	if err := s.try("south", "", "drill", "start", "--evacuate", "west", "--service", "$NS/checkout").Failure(); !strings.Contains(fmt.Sprint(err), "can serve 100") {
		t.Errorf("expected the drill to be refused, found %v", err)
	}
	s.run("west", "delete", "policy", "$NS/checkout")
}

func TestDrillJudgesTheCallsThatItMoves(t *testing.T) {
	suite.Full.Require(t)
	for _, kind := range []string{"envoy", "envoy-429", "grpc", "grpc-refused", "record-only"} {
		t.Run(kind, func(t *testing.T) {
			s := newScenario(t)
			standby := s.server("east")
			standby.setBehavior(func(echo) behavior { return behavior{status: http.StatusServiceUnavailable, code: codes.Unavailable} })
			if kind == "envoy-429" {
				standby.setBehavior(func(echo) behavior { return behavior{status: http.StatusTooManyRequests} })
			}
			if kind == "grpc-refused" {
				// It accepts the connections of health checks, but no client gets past the handshake.
				standby = s.grpcServer("east", grpc.Creds(credentials.NewTLS(&tls.Config{})))
			}
			active := s.server("west")
			s.export("west", "shop", active)
			s.export("east", "shop", standby)
			c := s.grpcClient("west", "front", "shop")
			if strings.HasPrefix(kind, "envoy") {
				c = s.envoy("west", "front").http("shop")
			}
			c.reaches(request{}, "west")
			c.load(request{}, 20*time.Millisecond)
			s.awaitOutput("south", `(?m) west +west +([3-9]|[1-9][0-9]+)\.`, "top", "$NS/shop")
			reported := len(active.requests()) // the baseline of a drill has only whole seconds
			await.True(s, patience, "more than a second of calls", func() bool { return len(active.requests()) > reported+60 })

			id := s.namespace + "-calls"
			start := []string{"drill", "start", "--id", id, "--evacuate", "west", "--service", "$NS/shop", "--ramp", "0s", "--return", "0s", "--objective", "0s"}
			outcome := "aborted"
			if kind == "record-only" {
				outcome = "succeeded"
				start = append(start, "--record-only", "--hold", "20s")
			}
			s.run("south", start...)
			var report drill.Report
			await.Until(s, 2*time.Minute, "the drill to end with a finding", func() error {
				must.OK(s, json.Unmarshal([]byte(s.runDespiteFindings("east", "drill", "report", id, "-o", "json").Out), &report))
				west := report.Regions[len(report.Regions)-1]
				if report.Outcome == "" || west.Calls == nil || !west.Calls.Complete {
					return fmt.Errorf("found the outcome %q and %+v", report.Outcome, west.Calls)
				}
				return nil
			})
			worse := report.Regions[len(report.Regions)-1].Calls.Worse
			if string(report.Outcome) != outcome || (report.Verdict == drill.Failed) != (outcome == "aborted") {
				t.Errorf("expected the outcome %s, found %s and the verdict %s: %v", outcome, report.Outcome, report.Verdict, report.Why)
			}
			if kind == "grpc-refused" {
				if l := report.Regions[len(report.Regions)-1].Calls.Ledger; !l.HasFailed() || l.Entries[0].Fate != ledger.Vanished {
					t.Errorf("expected a caller that has vanished, found %+v", l)
				}
			} else if len(worse) != 1 || worse[0].Service != s.expand("$NS/shop") || worse[0].Region != "east" || string(worse[0].Cause)+worse[0].Detail == "" {
				t.Errorf("expected a finding with the service, the place and the cause, found %v", worse)
			}
			c.reaches(request{}, "west")
		})
	}
}

func TestErrorStatusesCountAsErrors(t *testing.T) {
	suite.Full.Require(t)
	s := newScenario(t)
	west := s.server("west")
	s.export("west", "shop", west)
	s.export("east", "shop", s.server("east"))
	s.apply("west", `
apiVersion: federator.dev/v1alpha1
kind: TrafficPolicy
metadata: {namespace: $NS, name: shop}
spec:
  targetRefs: [{group: multicluster.x-k8s.io, kind: ServiceImport, name: shop}]
  objective: {errorStatuses: [429]}
  errorFailover: {}
`)
	c := s.envoy("west", "front").http("shop")
	c.reaches(request{}, "west")
	c.load(request{}, 20*time.Millisecond)
	west.setBehavior(func(echo) behavior { return behavior{status: http.StatusTooManyRequests} })
	s.awaitOutput("west", "objective counts as an error", "top", "$NS/shop", "--window", "1m")
	c.reaches(request{}, "east")
}
