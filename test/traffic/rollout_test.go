//go:build e2e

package traffic

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/federator/federator/catalog/policy/canary"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/fleet"
	"github.com/federator/federator/test/support/must"
)

// rolloutScenario has the services shop and shop-v2 in every region. A grpc-go client in every
// region and an Envoy in west call shop steadily. The servers are named v1 and v2.
type rolloutScenario struct {
	*scenario
	v1, v2 []*echoServer
	all    []*client
	loads  []func() (int, []error)
}

func newRolloutScenario(t *testing.T) *rolloutScenario {
	s := &rolloutScenario{scenario: newScenario(t)}
	for _, region := range regions {
		v1, v2 := s.server("v1"), s.server("v2")
		s.v1, s.v2 = append(s.v1, v1), append(s.v2, v2)
		s.apply(region, serviceYAML("shop", "", v1)+serviceYAML("shop-v2", "", v2))
		s.all = append(s.all, s.grpcClient(region, "grpc", "shop"))
	}
	s.all = append(s.all, s.envoy("west", "envoy").http("shop"))
	s.reach("v1")
	return s
}

// refuseConnections gives shop-v2 an endpoint in a region that has never listened. The default health check ignores it.
func (s *rolloutScenario) refuseConnections(region string) {
	s.Helper()
	server := s.server("v2")
	server.stop()
	s.apply(region, serviceYAML("shop-v2", "", server))
}

func (s *rolloutScenario) reach(server string) {
	s.Helper()
	for _, c := range s.all {
		c.reaches(request{}, server)
	}
}

// startLoad returns when every region has enough reports to know the stable version.
func (s *rolloutScenario) startLoad() {
	s.Helper()
	for _, c := range s.all {
		s.loads = append(s.loads, c.load(request{}, 10*time.Millisecond))
	}
	await.Until(s, patience, "load reports from all regions", func() error {
		var plan canary.Plan
		result := s.try("west", "", "rollout", "plan", "$NS/shop", "--to", "shop-v2", "-o", "json")
		if json.Unmarshal([]byte(result.Out), &plan) != nil || result.Code != 0 || slices.ContainsFunc(plan.Regions, func(r canary.RegionPlan) bool { return r.PerSecond < 3 }) {
			return fmt.Errorf("found %+v", result)
		}
		return nil
	})
}

// noneFailed stops the load, and requires that every request succeeded.
func (s *rolloutScenario) noneFailed() {
	s.Helper()
	for i, stop := range s.loads {
		if sent, errs := stop(); len(errs) > 0 {
			s.Errorf("%s: %d of %d requests failed, the first with %v", s.all[i].kind, len(errs), sent, errs[0])
		}
	}
}

func (s *rolloutScenario) start(region string, flags ...string) fleet.Result {
	s.Helper()
	if !slices.Contains(flags, "--min-requests") {
		flags = slices.Concat(flags, []string{"--min-requests", "20"})
	}
	return s.try(region, "", append([]string{"rollout", "start", "$NS/shop"}, flags...)...).OK(s.T)
}

// awaitStatus waits until a region's view of the latest rollout is accepted.
func (s *rolloutScenario) awaitStatus(region, what string, accept func(canary.Status) bool) (status canary.Status) {
	s.Helper()
	await.Until(s, patience, "the rollout in "+region+" to be "+what, func() error {
		result := s.try(region, "", "rollout", "status", "$NS/shop", "-o", "json")
		if status = (canary.Status{}); json.Unmarshal([]byte(result.Out), &status) != nil || !accept(status) {
			return fmt.Errorf("found\n%s%s", result.Out, result.Err)
		}
		return nil
	})
	return status
}

// awaitEnd waits until every region has seen a rollout end in a state.
func (s *rolloutScenario) awaitEnd(sequence uint64, want canary.State) (status canary.Status) {
	s.Helper()
	for _, region := range regions {
		status = s.awaitStatus(region, "over", func(status canary.Status) bool { return status.Sequence == sequence && status.State.Ended() })
		if status.State != want {
			s.Fatalf("expected the rollout to end as %s, found\n%s", want, s.try(region, "", "rollout", "report", "$NS/shop").Out)
		}
	}
	return status
}

// failEvery makes servers fail every nth gRPC call, and every nth HTTP request.
func failEvery(n int64, failure behavior, servers ...*echoServer) {
	for _, server := range servers {
		counts := map[string]*atomic.Int64{http.MethodPost: {}, http.MethodGet: {}}
		server.setBehavior(func(e echo) behavior {
			if counts[e.Method].Add(1)%n == 0 {
				return failure
			}
			return behavior{}
		})
	}
}

func TestRolloutWithErrorsIsRolledBackEverywhere(t *testing.T) {
	s := newRolloutScenario(t)
	failEvery(10, behavior{status: http.StatusInternalServerError, code: codes.Internal}, s.v2...)
	s.startLoad()
	s.start("east", "--to", "$NS/shop-v2", "--steps", "20,100", "--interval", "10m", "--min-requests", "100")
	await.Until(s, patience, "a region's new version to have enough requests", func() error {
		if !slices.ContainsFunc(s.v2, func(e *echoServer) bool { return len(e.requests()) >= 100 }) {
			return fmt.Errorf("found %d in west", len(s.v2[0].requests()))
		}
		return nil
	})
	enough := time.Now()
	status := s.awaitEnd(1, canary.RolledBack)
	s.reach("v1")
	t.Logf("all clients were back %s after the new version had enough requests: %s", time.Since(enough).Round(time.Millisecond), status.Abort.Reason)

	s.try("south", "", "rollout", "status", "$NS/shop", "--wait").Fails(t, 3)
	s.awaitOutput("west", `shop-v2 answered [1-9]\d{2,} requests; [1-9]\d* failed(?s:.*)failed\n`, "rollout", "report", "$NS/shop")
	s.awaitOutput("west", `(?s)<style>.*class="verdict failed"`, "rollout", "report", "$NS/shop", "-o", "html")
	s.awaitOutput(status.Abort.Region, "rollout/"+status.ID, "audit")
	if found := s.try("west", "", "status").Out; !strings.Contains(found, "rollout report "+status.ID) {
		t.Errorf("status does not report the rollback:\n%s", found)
	}
}

func TestRolloutThatRefusesConnectionsNeverAdvances(t *testing.T) {
	s := newRolloutScenario(t)
	for _, region := range regions {
		s.refuseConnections(region)
	}
	s.startLoad()
	// Envoy reports failed connections, which would roll the rollout back. grpc-go reports nothing.
	s.start("west", "--to", "shop-v2", "--steps", "50,100", "--interval", "1s", "--regions", "east,south")
	status := s.awaitStatus("west", "holding", func(status canary.Status) bool {
		return status.Ballot("east").Hold.Code == canary.HoldFewRequests && status.Ballot("south").Hold.Code == canary.HoldFewRequests
	})
	if want := map[string]int32{"west": 0, "east": 50, "south": 50}; fmt.Sprint(status.Percents) != fmt.Sprint(want) || status.Cost.Requests != 0 {
		t.Errorf("expected the shares %v and no request, found %v and %+v", want, status.Percents, status.Cost)
	}
	s.try("west", routeYAML("HTTPRoute", "shop", "- backendRefs: [{name: shop, port: 8080}]"), "apply", "-f", "-").Fails(t, 1, "rollout "+status.ID+" governs")
	s.try("west", "", "rollout", "start", "$NS/shop", "--to", "shop-v2").Fails(t, 1, "federator rollout abort "+status.ID)
	s.run("south", "rollout", "abort", "$NS/shop")
	s.awaitEnd(1, canary.Aborted)

	s.start("west", "--to", "shop-v2", "--steps", "50,100", "--interval", "1s", "--regions", "west")
	s.awaitEnd(2, canary.RolledBack)

	s.apply("west", routeYAML("HTTPRoute", "shop", "- backendRefs: [{name: shop, port: 8080}]"))
	s.try("west", "", "rollout", "start", "$NS/shop", "--to", "shop-v2").Fails(t, 1, "delete the route")
}

const rolloutYAML = `
apiVersion: federator.dev/v1alpha1
kind: Rollout
metadata: {name: second, namespace: $NS}
spec: {service: shop, to: shop-v2, steps: [50, 100], interval: 1s, analysis: {minRequests: 50, maxErrorIncreasePercent: 4.5}}
`

func TestGoodRolloutFinishesDespiteNotFoundAndOutlivesTheOldVersion(t *testing.T) {
	s := newRolloutScenario(t)
	failEvery(5, behavior{status: http.StatusNotFound, code: codes.NotFound}, slices.Concat(s.v1, s.v2)...)
	s.startLoad()
	s.apply("south", rolloutYAML)
	status := s.awaitEnd(1, canary.Finished)
	if steps := status.Ballot("east").Steps; len(steps) != 2 || steps[1].Verdict != canary.Passed || steps[1].Evidence.Canary.Errors == 0 {
		t.Errorf("expected two steps that passed with errors, found %+v", steps)
	}
	for _, server := range s.v2 {
		server.setBehavior(nil)
	}
	s.reach("v2")
	s.awaitOutput("west", `(?m)^$NS/shop .*active backend: $NS/shop-v2\n$NS/shop-v2 .*:1/1 +default[ -]*$`, "services", "-n", "$NS")
	s.awaitOutput("west", `active backend +$NS/shop-v2\n`, "get", "service", "$NS/shop")

	s.apply("south", rolloutYAML)
	s.run("south", "delete", "rollout", "$NS/second")
	s.apply("south", rolloutYAML)
	for _, region := range regions {
		s.run(region, "delete", "staticservice", "$NS/shop")
	}
	s.awaitEnd(1, canary.Finished)
	s.reach("v2")
	must.OK(s, s.replica("west").Answers(fleet.ServiceName(s.expand("$NS/shop")), s.v2[0].ip))
}

func TestBlueGreenRolloutFailsNoRequestInEitherDirection(t *testing.T) {
	s := newRolloutScenario(t)
	s.startLoad()
	timed := func(what, server string, command func()) {
		began := time.Now()
		command()
		for _, c := range s.all {
			c.await(request{}, server, func(r response) bool { return r.Server == server })
		}
		t.Logf("%s: all clients reached %s after %s", what, server, time.Since(began).Round(time.Millisecond))
		s.reach(server)
	}
	timed("switch", "v2", func() { s.start("west", "--to", "shop-v2", "--blue-green", "--interval", "10m") })
	timed("abort", "v1", func() { s.run("east", "rollout", "abort", "$NS/shop") })
	s.awaitEnd(1, canary.Aborted)

	timed("switch again", "v2", func() { s.start("south", "--to", "shop-v2", "--blue-green", "--interval", "10m") })
	s.run("west", "rollout", "promote", "$NS/shop")
	s.awaitEnd(2, canary.Finished)

	timed("switch back", "v1", func() { s.start("east", "--to", "shop", "--blue-green", "--interval", "1s") })
	s.try("east", "", "rollout", "status", "$NS/shop", "--wait").OK(t)
	s.awaitEnd(3, canary.Finished)
	s.reach("v1")
	s.noneFailed()
}

func TestRolloutKeepsMTLSWhenTheVersionsHaveDifferentIdentities(t *testing.T) {
	s := &rolloutScenario{scenario: newScenario(t)}
	s.export("west", "shop", s.xdsServer("west", "one", "v1"))
	s.export("west", "shop-v2", s.xdsServer("west", "two", "v2"))
	s.run("west", "mtls", "require", "$NS/shop", "--allow", "$NS/client", "--force")
	s.try("west", "", "rollout", "start", "$NS/shop", "--to", "shop-v2").Fails(t, 1, "requires mTLS")
	s.run("west", "mtls", "require", "$NS/shop-v2", "--allow", "$NS/client", "--force")
	secure := func(r response) bool { return r.Caller == s.expand("/ns/$NS/sa/client") }
	s.grpcClient("west", "client", "shop-v2").await(request{}, "an answer over mTLS", secure)
	s.all = []*client{s.grpcClient("west", "client", "shop")}
	s.all[0].await(request{}, "an answer over mTLS", secure)
	s.loads = append(s.loads, s.all[0].load(request{}, 10*time.Millisecond))

	s.start("west", "--to", "shop-v2", "--steps", "50,100", "--interval", "1s", "--region-by-region", "--regions", "west,east")
	s.awaitOutput("west", `(?s)no xDS client.*promote \S+ --without east`, "rollout", "status", "$NS/shop")
	s.run("west", "rollout", "promote", "$NS/shop", "--without", "east")
	s.awaitEnd(1, canary.Finished)
	s.run("west", "delete", "staticservice", "$NS/shop")
	s.all[0].await(request{}, "an answer of v2 over mTLS", func(r response) bool { return secure(r) && r.Server == "v2" })
	s.noneFailed()
}

func TestRolloutObeysDrillsAlarmsAndTheLatencyQuery(t *testing.T) {
	s := &rolloutScenario{scenario: newScenario(t)}
	v1, v2, watched := s.server("v1"), s.server("v2"), s.server("watched")
	s.apply("west", serviceYAML("shop", "", v1)+serviceYAML("shop-v2", "", v2))
	s.export("east", "shop", s.server("v1"))
	s.all = []*client{s.grpcClient("west", "client", "shop")}
	s.all[0].load(request{}, 10*time.Millisecond)
	prometheus := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		seconds := map[string]string{"shop in west": "0.02", "shop-v2 in west": "0.2"}[r.FormValue("query")]
		fmt.Fprintf(w, `{"status": "success", "data": {"resultType": "scalar", "result": [0, %q]}}`, seconds)
	}))
	t.Cleanup(prometheus.Close)
	flags := []string{"--to", "shop-v2", "--steps", "50,100", "--regions", "west"}

	s.start("west", append(flags, "--interval", "1s", "--latency-prometheus", prometheus.URL, "--latency-query", "$version in $region")...)
	if reason := s.awaitEnd(1, canary.RolledBack).Abort.Reason; !strings.Contains(reason, "latency is 200ms, and the stable version's is 20ms") {
		t.Errorf("expected a rollback for latency, found %s", reason)
	}

	s.start("west", append(flags, "--interval", "10m", "--alarm-url", "shop=http://"+watched.address()+healthPath)...)
	s.awaitStatus("west", "at 50 %", func(status canary.Status) bool { return status.Percents["west"] == 50 })
	s.run("west", "drill", "start", "--id", "$NS", "--evacuate", "east", "--service", "$NS/shop", "--force")
	s.awaitStatus("west", "paused", func(status canary.Status) bool {
		return strings.HasPrefix(status.Ballot("west").Hold.Message, "drill ")
	})
	watched.setHealthy(false)
	if reason := s.awaitEnd(2, canary.RolledBack).Abort.Reason; !strings.Contains(reason, "alarm shop") {
		t.Errorf("expected a rollback for the alarm, found %s", reason)
	}
	s.run("west", "drill", "stop", "$NS")
}

func TestACanaryThatIsSlowInOneRequestOfTwentyIsRolledBack(t *testing.T) {
	s := &rolloutScenario{scenario: newScenario(t)}
	slow := s.server("slow")
	failEvery(20, behavior{delay: time.Second}, slow)
	s.apply("west", serviceYAML("shop", "", s.server("v1"))+serviceYAML("slow", "", slow))
	c := s.envoy("west", "envoy").http("shop")
	c.reaches(request{}, "v1")
	for range 4 {
		c.load(request{}, 10*time.Millisecond)
	}
	s.start("west", "--to", "slow", "--steps", "50,100", "--interval", "5s", "--regions", "west", "--min-requests", "100")
	status := s.awaitEnd(1, canary.RolledBack)
	if !strings.Contains(status.Abort.Reason, "99th percentile") {
		t.Errorf("the rollout was rolled back for another reason: %s", status.Abort.Reason)
	}
	t.Log(s.awaitOutput("west", `p99 [\d.]+m?s +p99 [\d.]+m?s .*failed`, "rollout", "report", "$NS/shop").Out)
}
