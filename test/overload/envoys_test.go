//go:build e2e

package overload

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/test/fleet"
	"github.com/federator/federator/internal/test/ingresstest"
	"github.com/federator/federator/internal/test/suite"
	"github.com/federator/federator/peering/pb"
	"github.com/federator/federator/test/internal/load"
	"github.com/federator/federator/test/internal/network/wan"
	"github.com/federator/federator/test/internal/world"
)

const (
	// guaranteedMilliCPU is the limit of a sidecar in a pod of the class Guaranteed. A test of cheaper calls uses envoyMilliCPU,
	// because its clients do ten times the Envoy's work, and must fit into the machine.
	guaranteedMilliCPU, envoyMilliCPU = 250, 100
	// callerPatience is the deadline of each call.
	callerPatience = 5 * time.Second
	webPort        = 8080
)

// limitedEnvoy is the Envoy that a test overloads.
type limitedEnvoy struct {
	pid, milliCPU int
	machine       *world.Machine
	// account is the last part of its identity.
	account string
}

// server waits until a call succeeds, and returns the Envoy as a server that check must name while it is overloaded.
func (e limitedEnvoy) server(w *world.World, call load.Call) server {
	call = call.Within(callerPatience)
	w.AwaitAnswer(call, "")
	replica := w.Replica(e.machine.Region())
	isQuiet := func() error { return reports(replica, "envoy-overloaded", "") }
	w.Must(isQuiet())
	return server{
		pid:      e.pid,
		milliCPU: e.milliCPU,
		call:     call,
		expectReported: func() {
			problems, err := replica.AllProblems()
			w.Must(err)
			namesEnvoy := func(p *pb.Problem) bool { // the Envoy at the other end may be overloaded too
				return p.GetCode() == "envoy-overloaded" && strings.Contains(p.GetSubject(), "/sa/"+e.account+" at ")
			}
			if !slices.ContainsFunc(problems, namesEnvoy) {
				w.Errorf("expected check to name the Envoy of %s, found %v", e.account, problems)
			}
		},
		expectUnharmed: func() {
			w.Await("check to be quiet", isQuiet)
			if log := w.Replica("west").Log(1000); strings.Contains(log, "a gateway is unreachable") {
				w.Errorf("expected all gateways to answer their probes all the time, found:\n%s", log)
			}
		},
	}
}

// get returns a call that sends one request on a new connection, to each address in turn. It costs less than an http.Client.
func get(from fleet.Dialer, addresses ...string) load.Call {
	var calls atomic.Int64
	return func(ctx context.Context) (string, error) {
		conn, err := from.DialContext(ctx, "tcp", addresses[int(calls.Add(1))%len(addresses)])
		if err != nil {
			return "", err
		}
		defer conn.Close()
		defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
		if _, err := io.WriteString(conn, "GET / HTTP/1.1\r\nHost: web.shop\r\n\r\n"); err != nil {
			return "", err
		}
		response := make([]byte, 512)
		n, err := conn.Read(response)
		if err == nil && !strings.HasPrefix(string(response), "HTTP/1.1 200") {
			err = fmt.Errorf("expected status 200, found %q", response[:n])
		}
		return "", err
	}
}

// serveWeb starts endpoints of the service shop/web in the world's first region.
func serveWeb(w *world.World, endpoints int) {
	var addresses []string
	for range endpoints {
		m := w.NewMachine(w.Replica("").Region)
		m.ServeText(webPort, "hello")
		addresses = append(addresses, "{address: "+m.Address()+"}")
	}
	w.Apply(fmt.Sprintf(`apiVersion: federator.dev/v1alpha1
kind: StaticService
metadata: {name: web, namespace: shop}
spec: {ports: [{name: http, port: %d}], endpoints: [%s]}
`, webPort, strings.Join(addresses, ", ")))
}

// gatewayCase has clients in west, and servers in east.
type gatewayCase struct {
	name, limitedRegion string
	lanes, milliCPU     int
}

func (c gatewayCase) start(t *testing.T) server {
	w := world.Start(t, world.Region{Name: "east", Network: "east"}, world.Region{Name: "west", Network: "west"})
	serveWeb(w, c.lanes)
	w.Link(w.Machine("west", "gateway"), w.Machine("east", "gateway"), wan.Link{Delay: 40 * time.Millisecond})
	var limited limitedEnvoy
	for _, region := range []string{"east", "west"} {
		g := world.Gateway{EnvoyFlags: []string{"--concurrency", "2"}}
		if region != c.limitedRegion {
			w.Machine(region, "gateway").EastWestGateway(g)
			continue
		}
		g.Flags = []string{"--cpu", fmt.Sprint(c.milliCPU, "m")}
		p := w.Machine(region, "gateway").EastWestGateway(g)
		limited = limitedEnvoy{pid: p.PID(), machine: p.Machine, milliCPU: c.milliCPU, account: catalog.GatewayAccount}
	}
	// A program dials for the test, because a machine needs a thread for each connection that it waits for.
	client := w.NewMachine("west").As("shop/frontend").Program("--service", "shop/frontend", "--port", "unused=1")
	return limited.server(w, get(client, awaitLanes(w, client, c.lanes)...))
}

func TestGatewaysBetweenNetworks(t *testing.T) {
	suite.Full.Require(t)
	for _, c := range []gatewayCase{
		{name: "accepting", limitedRegion: "east", lanes: 4, milliCPU: 100},
		{name: "calling with one lane", limitedRegion: "west", lanes: 1, milliCPU: 200},
		{name: "calling with many lanes", limitedRegion: "west", lanes: 24, milliCPU: 200},
	} {
		t.Run(c.name, func(t *testing.T) {
			percent := float64(usefulPercent)
			if c.limitedRegion == "west" {
				percent = 50 // it spends CPU on each refusal, which other Envoys leave to the kernel
			}
			outcomes := surge(t, percent, func() server { return c.start(t) })
			expectQuickRefusals(t, outcomes, 3*time.Second)
		})
	}
}

// awaitLanes returns the addresses of the lanes of west's gateway, when so many of them lead to an endpoint.
func awaitLanes(w *world.World, client fleet.Dialer, want int) (lanes []string) {
	w.Await("the lanes", func() error {
		lanes = nil
		for i := range want + 1 { // one is a spare
			lane := fmt.Sprint(w.Machine("west", "gateway").Address(), ":", catalog.FirstLanePort+2*i)
			if world.Expect(get(client, lane).Within(time.Second), "") == nil {
				lanes = append(lanes, lane)
			}
		}
		if len(lanes) != want {
			return fmt.Errorf("found %v", lanes)
		}
		return nil
	})
	return lanes
}

// sidecarCase is a program of the account frontend that calls one of the account web. On a TCP port each call needs a handshake,
// and on an HTTP port the sidecars reuse their connections.
type sidecarCase struct{ limitedAccount, protocol string }

// start tells one sidecar of a CPU limit, which the caller must then enforce. It returns the program that calls, and its target.
func (c sidecarCase) start(
	w *world.World, milliCPU int, callerFlags ...string,
) (limited limitedEnvoy, client *world.Program, address string) {
	start := func(account string, flags ...string) *world.Program {
		workload := w.NewMachine("west").As("shop/" + account)
		if account != c.limitedAccount {
			return workload.Program(flags...)
		}
		p := workload.Program(append(flags, "--envoy-cpu", fmt.Sprint(milliCPU, "m"))...)
		limited = limitedEnvoy{pid: p.SidecarPID(), machine: p.Machine, milliCPU: milliCPU, account: account}
		return p
	}
	server := start("web", "--mesh", "--service", "shop/web", "--port", fmt.Sprint(c.protocol, "=", webPort))
	listener, err := server.Listen("tcp", fmt.Sprint(":", webPort))
	w.Must(err)
	w.Cleanup(func() { _ = listener.Close() })
	go func() { _ = http.Serve(listener, http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})) }()
	server.AwaitRegistration("shop/web")

	client = start("frontend", append(callerFlags, "--mesh")...)
	var resolved net.Conn
	w.Await("the address of the service", func() (err error) {
		resolved, err = client.DialContext(w.Context(), "tcp", fmt.Sprint(fleet.ServiceName("shop/web"), ":", webPort))
		return err
	})
	w.Must(resolved.Close())
	return limited, client, resolved.RemoteAddr().String()
}

// On two cores, the load for the server's sidecar overloads the caller's too, so calls wait in the queues of both.
func TestSidecarsOnATCPPort(t *testing.T) {
	suite.Full.Require(t)
	for _, account := range []string{"web", "frontend"} {
		t.Run(account, func(t *testing.T) {
			w := world.Start(t, world.Region{Name: "west"})
			limited, client, address := sidecarCase{account, "tcp"}.start(w, guaranteedMilliCPU)
			outcomes := surgeAlone(t, usefulPercent, limited.server(w, get(client, address)))
			if account == "frontend" { // a call that the server's sidecar drops is retried by the caller's
				expectQuickRefusals(t, outcomes, 2*time.Second)
			}
		})
	}
}

func TestSidecarOnAnHTTPPort(t *testing.T) {
	suite.Full.Require(t)
	outcomes := surge(t, usefulPercent, func() server {
		w := world.Start(t, world.Region{Name: "west"})
		limited, client, address := sidecarCase{"frontend", "http"}.start(w, envoyMilliCPU)
		return limited.server(w, get(client, address))
	})
	expectQuickRefusals(t, outcomes, 2*time.Second)
}

// The caller's sidecar has so little CPU that its retries at the overloaded server compete with its useful work.
func TestBothSidecars(t *testing.T) {
	suite.Full.Require(t)
	for _, c := range []struct {
		name           string
		callerMilliCPU int
		callerFlags    []string
		keepsPercent   float64
	}{
		{"with a limit", 500, []string{"--envoy-cpu", "500m"}, usefulPercent},
		// This sidecar has the queue for two cores, so some answers come too late. Its useful work must still not collapse.
		{"on a busy node", 400, nil, 60},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := world.Start(t, world.Region{Name: "west"})
			limited, client, address := sidecarCase{"web", "tcp"}.start(w, guaranteedMilliCPU, c.callerFlags...)
			s := limited.server(w, get(client, address))
			limitCPU(t, client.SidecarPID(), c.callerMilliCPU)
			surgeAlone(t, c.keepsPercent, s)
		})
	}
}

// The short queues must not fail a single burst, such as that of a failover.
func TestBurstAtASidecar(t *testing.T) {
	suite.Full.Require(t)
	const connections = 200 // more than twice its inbound queue
	for _, c := range []sidecarCase{{"web", "tcp"}, {"web", "http"}, {"frontend", "tcp"}} {
		t.Run(c.limitedAccount+" "+c.protocol, func(t *testing.T) {
			w := world.Start(t, world.Region{Name: "west"})
			limited, client, address := c.start(w, guaranteedMilliCPU)
			call := get(client, address)
			w.AwaitAnswer(call, "")
			limitCPU(t, limited.pid, guaranteedMilliCPU)
			if failed := offer(call.Within(30*time.Second), connections, 0).Failures(); len(failed) > 0 {
				t.Errorf("expected all %d calls to succeed, found %d failures such as %v", connections, len(failed), failed[0])
			}
		})
	}
}

func TestIngressGateway(t *testing.T) {
	suite.Full.Require(t)
	surge(t, usefulPercent, func() server { return startIngressGateway(t) })
}

func startIngressGateway(t *testing.T) server {
	w := world.OnLoopback(t)
	w.Federate(world.Region{Name: "west"})
	serveWeb(w, 1)
	certificates := w.Path("certificates")
	dir := filepath.Join(certificates, "shop", "edge")
	pair := ingresstest.NewAuthority(t).Issue("edge", "web.shop")
	w.Must(os.MkdirAll(dir, 0o700))
	w.Must(os.WriteFile(filepath.Join(dir, "tls.crt"), pair.Chain, 0o600))
	w.Must(os.WriteFile(filepath.Join(dir, "tls.key"), pair.Key, 0o600))
	w.Apply(`apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: edge, namespace: shop}
spec:
  gatewayClassName: federator
  listeners: [{name: https, protocol: HTTPS, port: 8443, tls: {certificateRefs: [{name: edge}]}}]
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: web, namespace: shop}
spec: {parentRefs: [{name: edge}], rules: [{backendRefs: [{name: web, port: 8080}]}]}
`)
	p := w.NewMachine("west").IngressGateway(world.Ingress{
		Gateway:    "shop/edge",
		Flags:      []string{"--certificates", certificates, "--cpu", fmt.Sprint(envoyMilliCPU, "m")},
		EnvoyFlags: []string{"--concurrency", "2"},
	})
	client := &tls.Dialer{Config: &tls.Config{InsecureSkipVerify: true, ServerName: "web.shop"}}
	limited := limitedEnvoy{pid: p.PID(), machine: p.Machine, milliCPU: envoyMilliCPU, account: "edge-gateway"}
	return limited.server(w, get(client, p.Machine.Address()+":8443"))
}
