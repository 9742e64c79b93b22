//go:build e2e

package traffic

import (
	"fmt"
	"io"
	"net"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/catalog/policy/canary"
	"github.com/federator/federator/test/support/fleet"
	"github.com/federator/federator/test/support/must"
)

// startBlueGreen switches a grpc-go client in west to v2, in a step that cannot pass. It returns the new version.
func (s *rolloutScenario) startBlueGreen() *echoServer {
	s.Helper()
	v2 := s.server("v2")
	s.apply("west", serviceYAML("shop", "", s.server("v1"))+serviceYAML("shop-v2", rareCheck, v2))
	s.all = []*client{s.grpcClient("west", "client", "shop")}
	s.reach("v1")
	s.loads = append(s.loads, s.all[0].load(request{}, 10*time.Millisecond))
	s.awaitOutput("west", `$NS/client +west +west +([5-9]|\d\d+)\.`, "top", "$NS/shop")
	s.start("west", "--to", "shop-v2", "--blue-green", "--regions", "west", "--interval", "1h", "--min-requests", "1000000")
	s.reach("v2")
	return v2
}

// relayToReplica leads the scenario's clients to their replica through a relay. After stop they cannot reconnect,
// like gRPC clients that are still backing off.
func (s *scenario) relayToReplica() (stop func()) {
	var relay net.Listener
	s.editBootstrap = func(bootstrap string) string {
		host, _, err := net.SplitHostPort(s.replica("west").DNS)
		must.OK(s, err)
		relay, err = net.Listen("tcp", host+":0")
		must.OK(s, err)
		s.Cleanup(func() { _ = relay.Close() })
		go relayConnections(relay, host+":7444")
		return regexp.MustCompile(`"server_uri": *"[^"]*"`).ReplaceAllString(bootstrap, fmt.Sprintf(`"server_uri": "%s"`, relay.Addr()))
	}
	return func() { _ = relay.Close() }
}

func relayConnections(l net.Listener, to string) {
	pass := func(from, to net.Conn) {
		_, _ = io.Copy(to, from) // either side may end the connection
		_ = to.Close()
	}
	for {
		client, err := l.Accept()
		if err != nil {
			return
		}
		server, err := net.Dial("tcp", to)
		if err != nil {
			_ = client.Close()
			continue
		}
		go pass(client, server)
		go pass(server, client)
	}
}

func TestARolloutHoldsWhileItsClientsReconnectToARestartedReplica(t *testing.T) {
	s := &rolloutScenario{scenario: newScenario(t)}
	s.federation = fleet.New(t, s.federation.Binary())
	s.federation.Grow(1, "west")
	keepClientsAway := s.relayToReplica()
	s.startBlueGreen()

	keepClientsAway()
	s.replica("west").Stop()
	s.replica("west").Start()
	s.replica("west").Ready()
	restarted := time.Now()
	status := s.awaitStatus("west", "judged after a long silence", func(status canary.Status) bool {
		ballot := status.Ballot("west")
		silence := ballot.Current().Evidence.At.Sub(restarted)
		return status.State.Ended() || silence > 13*time.Second && silence.Seconds()*ballot.Baseline.PerSecond > 75
	})
	if reported := status.Ballot("west").Current().Evidence.Canary; status.State != canary.Running || reported.Requests > 0 {
		t.Errorf("expected the rollout to hold without reports, found it %s with %+v and %+v", status.State, reported, status.Abort)
	}
	s.noneFailed()
}

func TestTheLastStepIsRolledBackIfConnectedClientsGetNoAnswers(t *testing.T) {
	s := &rolloutScenario{scenario: newScenario(t)}
	v2 := s.startBlueGreen()
	s.awaitOutput("west", `$NS/shop-v2 +([5-9]|\d\d+)\.`, "top", "$NS/shop", "--by", "version")
	v2.stop()
	if reason := s.awaitEnd(1, canary.RolledBack).Abort.Reason; !strings.Contains(reason, "may refuse connections") {
		t.Errorf("expected a rollback for silence, found %s", reason)
	}
	s.reach("v1")
}

func TestCallersThroughAnotherServicesRouteTakePartInARollout(t *testing.T) {
	s := &rolloutScenario{scenario: newScenario(t)}
	v2 := s.server("v2")
	s.apply("west", serviceYAML("shop", "", s.server("v1"))+serviceYAML("shop-v2", "", v2)+serviceYAML("api", "", s.server("api")))
	s.apply("west", routeYAML("HTTPRoute", "api", `
- backendRefs: [{name: shop, port: 8080}]
- matches: [{headers: [{name: x-canary, value: "yes"}]}]
  backendRefs: [{name: shop, port: 8080}]`))
	s.all = s.clients("west", "client", "api")
	s.reach("v1")
	s.start("west", "--to", "shop-v2", "--steps", "25,100", "--regions", "west", "--interval", "1h")
	for _, c := range s.all {
		c.awaitShares(request{}, shares{"v1": 0.75, "v2": 0.25})
		c.awaitShares(canaryRequest, shares{"v1": 0.75, "v2": 0.25})
		c.load(request{}, 10*time.Millisecond)
	}
	v2.setBehavior(always(unavailableAnswer))
	s.awaitEnd(1, canary.RolledBack)
	s.reach("v1")
}

func TestADocumentSteersAndShowsItsRollout(t *testing.T) {
	s := &rolloutScenario{scenario: newScenario(t)}
	v1 := s.server("v1")
	s.apply("west", serviceYAML("shop", healthCheck, v1)+serviceYAML("shop-v2", "", s.server("v2")))
	document := func(to string) string {
		return fmt.Sprintf("{apiVersion: federator.dev/v1alpha1, kind: Rollout, metadata: {name: shop, namespace: $NS}, spec: {service: shop, to: %s}}", to)
	}
	expect := func(result fleet.Result, want string) {
		t.Helper()
		if output := result.Out + result.Err; result.Code != 0 || !strings.Contains(output, s.expand(want)) {
			t.Fatalf("expected %q, found the exit code %d and\n%s", want, result.Code, output)
		}
	}
	awaitRunning := func() { s.awaitOutput("west", `$NS/shop .* Running`, "get", "rollouts") }
	s.apply("west", document("shop-v2"))
	awaitRunning()
	expect(s.try("west", document("shop"), "apply", "-f", "-", "--dry-run"), "is aborted, because its document has changed")
	awaitRunning()
	expect(s.try("west", document("shop"), "apply", "-f", "-"), "is aborted, because its document has changed")
	s.awaitEnd(1, canary.Aborted)

	s.apply("west", document("shop-v2"))
	awaitRunning()
	v1.setHealthy(false)
	s.awaitOutput("west", `(?m)^$NS/shop .* 0/1 `, "services", "-n", "$NS")
	expect(s.try("west", "", "rollout", "abort", "$NS/shop"), "the stable version $NS/shop has no healthy endpoint")
	expect(s.try("west", document("shop-v2"), "apply", "-f", "-"), "ended as aborted")
	s.awaitOutput("west", `$NS/shop .* Aborted`, "get", "rollouts")
	s.awaitEnd(2, canary.Aborted)
}
