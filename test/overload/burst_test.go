//go:build e2e

package overload

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/test/internal/load"
	"github.com/federator/federator/test/support/fleet"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/suite"
)

const (
	largestBurst = 5000
	// programPatience is how long the program of a burst waits for each call.
	programPatience = 100 * time.Second
)

// burstCase limits some Envoys to the CPU of a Guaranteed pod.
type burstCase struct {
	name    string
	limited []string
}

// playBursts makes the bursts with the SYN retransmissions of Linux before 6.5, and with those since then.
func playBursts(t *testing.T, envoys map[string]limitedEnvoy, limited []string, from fleet.Dialer, addresses ...string) {
	call := get(from, addresses...)
	for _, name := range limited {
		limitCPU(t, envoys[name].pid, guaranteedMilliCPU)
	}
	for _, connections := range []int{1000, largestBurst} {
		for _, linear := range []int{0, 4} {
			t.Run(fmt.Sprintf("%d with %d linear timeouts", connections, linear), func(t *testing.T) {
				for _, e := range envoys {
					const setting = "/proc/sys/net/ipv4/tcp_syn_linear_timeouts"
					set := exec.Command("sh", "-c", fmt.Sprintf("[ ! -e %s ] || echo %d >%[1]s", setting, linear))
					must.OK(t, e.machine.Start(set))
					must.OK(t, set.Wait())
				}
				open := load.StartSerial(t, 100*time.Millisecond, onOneConnection(t, from, addresses[0]))
				open.AwaitMore(1)
				expectBurst(t, call, connections)
				expectServed(t, open.Stop())
				for name, e := range envoys {
					e.expectBoundedMemory(t, name)
				}
			})
		}
	}
}

func expectBurst(t *testing.T, call load.Call, connections int) {
	start := time.Now()
	failed := offer(call.Within(programPatience), connections, 0).Failures()
	t.Logf("%d of %d calls have succeeded in %.1f s", connections-len(failed), connections, time.Since(start).Seconds())
	if len(failed) > 0 {
		t.Errorf("expected no failure, found %v", failed[0])
	}
}

// onOneConnection returns a call that sends its requests on a connection which stays open.
func onOneConnection(t testing.TB, from fleet.Dialer, address string) load.Call {
	conn := must.Get(from.DialContext(t.Context(), "tcp", address))
	t.Cleanup(func() { _ = conn.Close() })
	responses := bufio.NewReader(conn)
	return func(context.Context) (string, error) {
		_ = conn.SetDeadline(time.Now().Add(callerPatience)) // the write reports a closed connection
		if _, err := io.WriteString(conn, "GET / HTTP/1.1\r\nHost: web.shop\r\n\r\n"); err != nil {
			return "", err
		}
		response, err := http.ReadResponse(responses, nil)
		if err != nil {
			return "", err
		}
		if response.StatusCode != http.StatusOK {
			return "", fmt.Errorf("expected status 200, found %s", response.Status)
		}
		return "", response.Body.Close()
	}
}

func slowestOf(outcomes load.Outcomes) (slowest time.Duration) {
	for _, o := range outcomes {
		slowest = max(slowest, o.Ended.Sub(o.Began))
	}
	return slowest.Round(time.Millisecond)
}

func expectServed(t *testing.T, onOpenConnection load.Outcomes) {
	t.Logf("the slowest request on an open connection took %v", slowestOf(onOpenConnection))
	if failed := onOpenConnection.Failures(); len(failed) > 0 {
		t.Errorf("expected the open connection to go on, found %v", failed[0])
	}
}

var peakMemory = regexp.MustCompile(`VmHWM:\s+(\d+) kB`)

// expectBoundedMemory checks that an Envoy has stayed within the memory limit of a gateway's pod, or of a Guaranteed pod's sidecar.
func (e limitedEnvoy) expectBoundedMemory(t *testing.T, name string) {
	limitMiB := 256
	if e.account == catalog.GatewayAccount {
		limitMiB = 1024
	}
	status := string(must.Get(os.ReadFile(fmt.Sprintf("/proc/%d/status", e.pid))))
	used := must.Get(strconv.Atoi(peakMemory.FindStringSubmatch(status)[1])) >> 10
	t.Logf("the Envoy of %s has used up to %d MiB", name, used)
	if used > limitMiB {
		t.Errorf("expected at most %d MiB", limitMiB)
	}
}

// A connection that waited patiently for the dead endpoint would take at least 15 seconds.
func TestPatienceDoesNotDelayAFailover(t *testing.T) {
	suite.Full.Require(t)
	s := startSidecars(t, "tcp")
	startWeb(s.World, "tcp")
	call := get(s.client, s.address)
	offer(call, 20, time.Second) // meanwhile the caller learns of the second endpoint
	must.OK(t, s.envoys["web"].machine.Host().Freeze())
	if failed := offer(call.Within(10*time.Second), 200, 5*time.Second).Failures(); len(failed) > 0 {
		t.Errorf("expected all calls to reach the other endpoint, found %d failures such as %v", len(failed), failed[0])
	}
	must.OK(t, s.envoys["web"].machine.Host().Thaw())
}

// Without sidecars, a program would wait for two minutes.
func TestPatienceEndsWhileTheOnlyEndpointIsSilent(t *testing.T) {
	suite.Full.Require(t)
	const limit = 45 * time.Second
	for _, calls := range []int{1, 20} {
		t.Run(fmt.Sprint(calls, " calls"), func(t *testing.T) {
			s := startSidecars(t, "tcp")
			server := s.envoys["web"].machine.Host()
			must.OK(t, server.Freeze())
			slowest := slowestOf(offer(get(s.client, s.address).Within(programPatience), calls, 20*time.Second))
			must.OK(t, server.Thaw())
			t.Logf("the sidecar has closed each connection within %v", slowest)
			if slowest > limit {
				t.Errorf("expected at most %v", limit)
			}
		})
	}
}

// An access log puts another listener into the caller's sidecar.
func TestBurstWithAnAccessLog(t *testing.T) {
	suite.Full.Require(t)
	s := startSidecars(t, "tcp", `apiVersion: federator.dev/v1alpha1
kind: TelemetryPolicy
metadata: {name: log, namespace: shop}
spec: {accessLog: {errorsOnly: true}}
`)
	limitCPU(t, s.envoys["web"].pid, guaranteedMilliCPU)
	expectBurst(t, get(s.client, s.address), largestBurst)
}

func TestBurstThroughAnIngressGateway(t *testing.T) {
	suite.Full.Require(t)
	gateway, call := startIngressGateway(t)
	limitCPU(t, gateway.pid, guaranteedMilliCPU)
	expectBurst(t, call, largestBurst)
	gateway.expectBoundedMemory(t, "the gateway")
}

func TestBurstThroughSidecars(t *testing.T) {
	suite.Full.Require(t)
	for _, protocol := range []string{"tcp", "http"} {
		for _, c := range []burstCase{{"both", []string{"web", "frontend"}}, {"server", []string{"web"}}} {
			t.Run(protocol+" "+c.name, func(t *testing.T) {
				s := startSidecars(t, protocol)
				playBursts(t, s.envoys, c.limited, s.client, s.address)
			})
		}
	}
}

func TestBurstThroughGateways(t *testing.T) {
	suite.Full.Require(t)
	for _, c := range []burstCase{{"both", []string{"east", "west"}}, {"accepting", []string{"east"}}} {
		t.Run(c.name, func(t *testing.T) {
			g := startGateways(t, 2)
			playBursts(t, g.envoys, c.limited, g.client, g.lanes...)
		})
	}
}
