//go:build e2e

package traffic

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"net"
	"net/http"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	orcav3 "github.com/cncf/xds/go/xds/data/orca/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/proto"

	"github.com/federator/federator/catalog/policy/canary"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/suite"
)

// This file has the table of the ways in which a version can fail. In each row the stable version runs in west and
// in east, and the canary in west. A rollout gives the canary a quarter of the requests of one client in west.
// The version that fails does so in west only, and has no health check, so no replica knows of it.
// failover/rollout/DESIGN.md prints the same table.

// The names of the servers.
const localStable, remoteStable, canaryServer = "stable", "stable in east", "canary"

// wayToFail breaks a server.
type wayToFail string

const (
	answersErrors  wayToFail = "errors"
	refuses        wayToFail = "refusal"
	resets         wayToFail = "reset"
	answersTooLate wayToFail = "no answer"              // to every second request; the caller gives up
	neverAnswers   wayToFail = "no answer, no deadline" // to every second request; the caller waits
	answersSlowly  wayToFail = "slow answers"
)

// What a rollout does.
const rollsBack, holds, passes = "rolls back", "holds", "passes"

const bothKinds = "Envoy, gRPC"

type shares = map[string]float64

type failingVersion struct {
	way wayToFail
	// version is the server that fails.
	version string
	// clients are the kinds of clients to which the row applies.
	clients string
	// traffic is where requests are answered while the step lasts.
	traffic shares
	rollout string
	// sampled names the kind of client with which the row runs without FULL=1.
	sampled string
}

var (
	configuredShares = shares{localStable: 0.75, canaryServer: 0.25}

	failingVersions = []failingVersion{
		{answersErrors, canaryServer, bothKinds, shares{localStable: 0.75, failed: 0.25}, rollsBack, ""},
		{refuses, canaryServer, bothKinds, shares{localStable: 1}, holds, "Envoy"},
		{resets, canaryServer, "gRPC", shares{localStable: 0.75, failed: 0.25}, rollsBack, ""},
		{resets, canaryServer, "Envoy", shares{localStable: 1}, holds, ""},
		{answersTooLate, canaryServer, bothKinds, shares{localStable: 0.75, canaryServer: 0.125, failed: 0.125}, rollsBack, "Envoy"},
		{neverAnswers, canaryServer, bothKinds, shares{localStable: 0.75, canaryServer: 0.125, failed: 0.125}, rollsBack, "gRPC"},
		{answersSlowly, canaryServer, bothKinds, configuredShares, rollsBack, ""},
		{answersErrors, localStable, bothKinds, shares{failed: 0.75, canaryServer: 0.25}, passes, ""},
		{refuses, localStable, bothKinds, shares{remoteStable: 0.75, canaryServer: 0.25}, passes, bothKinds},
		{resets, localStable, "gRPC", shares{failed: 0.75, canaryServer: 0.25}, passes, ""},
		{resets, localStable, "Envoy", shares{remoteStable: 0.75, canaryServer: 0.25}, passes, ""},
		{answersTooLate, localStable, bothKinds, shares{localStable: 0.375, failed: 0.375, canaryServer: 0.25}, passes, ""},
		{neverAnswers, localStable, bothKinds, shares{localStable: 0.375, failed: 0.375, canaryServer: 0.25}, passes, ""},
		{answersSlowly, localStable, bothKinds, configuredShares, passes, ""},
	}
)

// mostUnanswered limits the requests in progress while the rollout is judged.
//
// A canary that refuses or resets holds a rollout only if its client leaves it before 50 requests have failed. Envoy
// routes all requests that are waiting before it learns of the first failure. Without a limit, a pause of Envoy for two
// seconds would therefore send 50 requests to the canary, and a rollback would be the correct result.
func (row failingVersion) mostUnanswered() int {
	if row.rollout == holds {
		return 4
	}
	return 3000
}

func TestFailingVersions(t *testing.T) {
	t.Parallel()
	for _, row := range failingVersions {
		for _, kind := range strings.Split(row.clients, ", ") {
			t.Run(fmt.Sprintf("%s/%s/%s", row.version, row.way, kind), func(t *testing.T) {
				if !suite.Full.Selected() && !strings.Contains(row.sampled, kind) {
					t.Skip(suite.Full.Hint())
				}
				newFailingVersionScenario(t, row, kind).check()
			})
		}
	}
}

type failingVersionScenario struct {
	*rolloutScenario
	row    failingVersion
	client *client
	// reset counts the requests that the failing server has reset, and failed those that awaitTraffic saw fail.
	reset  atomic.Int64
	failed int64
	// impatient has the function that cancels a request, by its header x-id.
	impatient sync.Map
}

func newFailingVersionScenario(t *testing.T, row failingVersion, kind string) *failingVersionScenario {
	s := &failingVersionScenario{rolloutScenario: &rolloutScenario{scenario: newScenario(t)}, row: row}
	servers := map[string]*echoServer{}
	for _, name := range []string{localStable, remoteStable, canaryServer} {
		servers[name] = s.server(name)
	}
	s.export("east", "shop", servers[remoteStable])
	s.apply("west", serviceYAML("shop", "", servers[localStable])+serviceYAML("shop-v2", "", servers[canaryServer]))
	if kind == "Envoy" {
		s.client = s.envoy("west", "client").http("shop")
	} else {
		s.client = s.grpcClient("west", "client", "shop")
	}
	s.client.reaches(request{}, localStable)
	if row.way == answersSlowly {
		for _, server := range servers {
			server.setBehavior(func(echo) behavior { return timedAnswer(0) })
		}
	}
	if row.version == canaryServer && row.way == refuses {
		s.refuseConnections("west")
	}
	s.breakServer(servers[row.version], row.way)
	return s
}

// timedAnswer takes a time, and tells both kinds of client about it through ORCA.
func timedAnswer(delay time.Duration) behavior {
	seconds := (delay + time.Millisecond).Seconds()
	report, _ := proto.Marshal(&orcav3.OrcaLoadReport{NamedMetrics: map[string]float64{"latency_seconds": seconds}}) // it is valid
	return behavior{
		delay:   delay,
		header:  map[string]string{"endpoint-load-metrics": fmt.Sprint("TEXT named_metrics.latency_seconds=", seconds)},
		trailer: map[string]string{"endpoint-load-metrics-bin": string(report)},
	}
}

func (s *failingVersionScenario) breakServer(server *echoServer, way wayToFail) {
	switch way {
	case answersErrors:
		failEvery(1, behavior{status: http.StatusInternalServerError, code: codes.Internal}, server)
	case refuses:
		server.stop()
	case resets:
		server.stop()
		s.resetRequests(server.address())
	case answersTooLate, neverAnswers:
		s.hangEverySecondRequest(server)
	case answersSlowly:
		server.setBehavior(func(echo) behavior { return timedAnswer(50 * time.Millisecond) })
	}
}

// resetRequests serves connections that work until a request has arrived, and then resets that request.
//
// It resets requests in pairs. Envoy ejects an endpoint after two consecutive failures, but it counts the connection of
// each request as a success. So it ejects this server only if two requests overlap, which must not be left to chance.
func (s *failingVersionScenario) resetRequests(address string) {
	var l net.Listener
	await.Until(s, patience, "the port to be free", func() (err error) {
		l, err = net.Listen("tcp", address)
		return err
	})
	pair := make(chan struct{})
	abort := func(http.ResponseWriter, *http.Request) {
		select {
		case pair <- struct{}{}:
		case <-pair:
		case <-time.After(5 * time.Second): // no other request is coming
		}
		s.reset.Add(1)
		panic(http.ErrAbortHandler)
	}
	web := &http.Server{Protocols: new(http.Protocols), ReadHeaderTimeout: patience, Handler: http.HandlerFunc(abort)}
	web.Protocols.SetHTTP1(true)
	web.Protocols.SetUnencryptedHTTP2(true)
	go web.Serve(l)
	s.Cleanup(func() { _ = web.Close() })
}

// check observes the traffic during a step that cannot end, and then what a second rollout does.
func (s *failingVersionScenario) check() {
	flags := []string{"--to", "shop-v2", "--steps", "25,100", "--regions", "west"}
	s.start("west", append(flags, "--interval", "1h", "--min-requests", "1000000")...)
	s.awaitStatus("west", "at 25 %", func(status canary.Status) bool { return status.Percents["west"] == 25 })
	s.awaitTraffic()
	if reset := s.reset.Load(); reset > s.failed {
		s.Errorf("%d requests were reset and only %d failed, so a POST was repeated", reset, s.failed)
	}
	s.run("west", "rollout", "abort", "$NS/shop")
	s.awaitEnd(1, canary.Aborted)

	s.start("west", append(flags, "--interval", "4s", "--min-requests", "50")...)
	s.sendSteadily()
	status := s.awaitStatus("west", "judged", func(status canary.Status) bool { return s.outcome(status) != "" })
	if found := s.outcome(status); found != s.row.rollout {
		s.Errorf("expected that the rollout %s, found that it %s:\n%s", s.row.rollout, found, s.try("west", "", "rollout", "report", "$NS/shop").Out)
	}
	s.try("west", "", "rollout", "abort", "$NS/shop") // it may have ended
}

// outcome returns what the second rollout has done about its first step, or "" if that is still open.
func (s *failingVersionScenario) outcome(status canary.Status) string {
	ballot := status.Ballot("west")
	switch {
	case status.Sequence != 2 || len(ballot.Steps) == 0:
		return ""
	case ballot.Steps[0].Verdict == canary.Passed:
		return passes
	case ballot.Steps[0].Verdict == canary.Failed:
		return rollsBack
	case s.row.rollout != holds:
		return ""
	case ballot.Hold.Code == canary.HoldFewRequests && ballot.Steps[0].Evidence.Stable.Requests >= 400:
		return holds
	}
	return ""
}

// hangEverySecondRequest makes a server leave half of its requests unanswered. Their callers give up at once, if they
// do at all. A deadline would also end good requests on a busy machine.
func (s *failingVersionScenario) hangEverySecondRequest(server *echoServer) {
	var received atomic.Int64
	server.setBehavior(func(e echo) behavior {
		if received.Add(1)%2 == 1 {
			return behavior{}
		}
		if giveUp, impatient := s.impatient.Load(e.Header.Get("x-id")); impatient {
			giveUp.(context.CancelFunc)()
		}
		return behavior{delay: time.Hour}
	})
}

// send sends a POST, which Envoy does not repeat after a reset.
func (s *failingVersionScenario) send(givesUp bool) response {
	ctx, cancel := context.WithTimeout(s.Context(), 2*patience)
	defer cancel()
	r := identified(request{method: http.MethodPost, path: defaultPath})
	if givesUp {
		s.impatient.Store(r.header["x-id"], cancel)
		defer s.impatient.Delete(r.header["x-id"])
	}
	answer := s.client.send(ctx, r)
	_ = json.Unmarshal([]byte(answer.body), &answer.echo) // a failure has no echo
	return answer
}

// awaitTraffic waits until 400 concurrent requests are answered as the row says, within four standard deviations.
func (s *failingVersionScenario) awaitTraffic() {
	const calls = 400
	await.Until(s, patience, fmt.Sprint("the traffic to be ", s.row.traffic), func() error {
		answers := make([]response, calls)
		var sent sync.WaitGroup
		for i := range answers {
			sent.Go(func() { answers[i] = s.send(true) })
			wait.For(s.Context(), 3*time.Millisecond)
		}
		sent.Wait()
		found := shares{}
		for _, answer := range answers {
			if answer.err != nil {
				answer.Server = failed
				s.failed++
			}
			found[answer.Server]++
		}
		for _, server := range []string{localStable, remoteStable, canaryServer, failed} {
			if p := s.row.traffic[server]; math.Abs(found[server]/calls-p) > 4*math.Sqrt(p*(1-p)/calls)+0.02 {
				return fmt.Errorf("found %v of %d requests", found, calls)
			}
		}
		return nil
	})
}

// sendSteadily starts a request every 10 ms until the test ends, within the row's limit of unanswered ones.
func (s *failingVersionScenario) sendSteadily() {
	slots := make(chan struct{}, s.row.mostUnanswered())
	var running sync.WaitGroup
	s.Cleanup(running.Wait)
	running.Go(func() {
		for wait.For(s.Context(), 10*time.Millisecond) {
			slots <- struct{}{}
			running.Go(func() {
				s.send(s.row.way != neverAnswers)
				<-slots
			})
		}
	})
}

func TestTheManualHasTheTableOfFailingVersions(t *testing.T) {
	manual, err := os.ReadFile("../../failover/rollout/DESIGN.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, row := range failingVersions {
		line := fmt.Sprintf("| %s | %s | %s |", row.version, row.way, row.clients)
		for _, server := range []string{localStable, remoteStable, canaryServer, failed} {
			line += fmt.Sprintf(" %g %% |", 100*row.traffic[server])
		}
		if line += " " + row.rollout + " |"; !strings.Contains(string(manual), line) {
			t.Errorf("failover/rollout/DESIGN.md lacks the line\n%s", line)
		}
	}
}
