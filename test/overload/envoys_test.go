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

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/test/internal/load"
	"github.com/federator/federator/test/internal/network/wan"
	"github.com/federator/federator/test/internal/world"
	"github.com/federator/federator/test/support/fleet"
	"github.com/federator/federator/test/support/ingresstest"
	"github.com/federator/federator/test/support/suite"
)

const (
	// guaranteedMilliCPU is the limit of a sidecar in a pod of the class Guaranteed. A test of cheaper calls uses envoyMilliCPU,
	// because its clients do ten times the Envoy's work, and must fit into the machine.
	guaranteedMilliCPU, envoyMilliCPU = 250, 100
	// callerPatience is the deadline of each call.
	callerPatience = 5 * time.Second
	envoyRecovery  = 10 * time.Second
	// burstBacklog is how many abandoned connections a sidecar or a gateway may have to serve before it has recovered. The kernel's
	// accept queue and its SYN queue each hold 4,096. The rest is for the varying speed of the machine.
	burstBacklog = 12_000
	webPort      = 8080
)

// limitedEnvoy is the Envoy that a test overloads.
type limitedEnvoy struct {
	pid, milliCPU int
	world         *world.World
	machine       *world.Machine
	// account is the last part of its identity.
	account string
}

// server waits until a call succeeds, and returns the Envoy as a server that check must name while it is overloaded.
func (e limitedEnvoy) server(call load.Call, backlog int) server {
	w := e.world
	call = call.Within(callerPatience)
	w.AwaitAnswer(call, "")
	replica := w.Replica(e.machine.Region())
	isQuiet := func() error { return reports(replica, "envoy-overloaded", "") }
	w.Must(isQuiet())
	return server{
		pid:      e.pid,
		milliCPU: e.milliCPU,
		call:     call,
		recovery: envoyRecovery,
		backlog:  backlog,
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

// gateways connects clients in west to servers in east. Both gateways have been told of a CPU limit, which the test must enforce.
type gateways struct {
	*world.World
	envoys map[string]limitedEnvoy
	client *world.Program
	lanes  []string
}

func startGateways(t *testing.T, lanes int) gateways {
	w := world.Start(t, world.Region{Name: "east", Network: "east"}, world.Region{Name: "west", Network: "west"})
	serveWeb(w, lanes)
	w.Link(w.Machine("west", "gateway"), w.Machine("east", "gateway"), wan.Link{Delay: 40 * time.Millisecond})
	g := gateways{World: w, envoys: map[string]limitedEnvoy{}}
	for _, region := range []string{"east", "west"} {
		p := w.Machine(region, "gateway").EastWestGateway(world.Gateway{
			Flags:      []string{"--cpu", fmt.Sprint(guaranteedMilliCPU, "m")},
			EnvoyFlags: []string{"--concurrency", "2"},
		})
		g.envoys[region] = limitedEnvoy{pid: p.PID(), world: w, machine: p.Machine, milliCPU: guaranteedMilliCPU, account: catalog.GatewayAccount}
	}
	// A program dials for the test, because a machine needs a thread for each connection that it waits for.
	g.client = w.NewMachine("west").As("shop/frontend").Program("--service", "shop/frontend", "--port", "unused=1")
	g.lanes = awaitLanes(w, g.client, lanes)
	return g
}

func TestFloodOfGatewaysBetweenNetworks(t *testing.T) {
	suite.Full.Require(t)
	for name, region := range map[string]string{"accepting": "east", "calling": "west"} {
		t.Run(name, func(t *testing.T) {
			g := startGateways(t, 2)
			flooded := g.envoys[region]
			if name == "accepting" { // with more CPU, the calling gateway could not overload it on two cores
				flooded.milliCPU = envoyMilliCPU
			}
			flooded.server(get(g.client, g.lanes...), burstBacklog).flood(t)
			for name, e := range g.envoys {
				e.expectBoundedMemory(t, name)
			}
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

// sidecars has a program of the account frontend that calls one of the account web. On a TCP port each call needs a handshake,
// and on an HTTP port the sidecars reuse their connections. Both have been told of a CPU limit, which the test must enforce.
type sidecars struct {
	*world.World
	envoys  map[string]limitedEnvoy
	client  *world.Program
	address string
}

func startProgram(w *world.World, account string, flags ...string) *world.Program {
	return w.NewMachine("west").As("shop/" + account).Program(append(flags, "--mesh", "--envoy-cpu", fmt.Sprint(guaranteedMilliCPU, "m"))...)
}

func guaranteed(w *world.World, p *world.Program, account string) limitedEnvoy {
	return limitedEnvoy{pid: p.SidecarPID(), world: w, machine: p.Machine, milliCPU: guaranteedMilliCPU, account: account}
}

// startWeb starts an endpoint of shop/web with a sidecar.
func startWeb(w *world.World, protocol string) *world.Program {
	server := startProgram(w, "web", "--service", "shop/web", "--port", fmt.Sprint(protocol, "=", webPort))
	listener, err := server.Listen("tcp", fmt.Sprint(":", webPort))
	w.Must(err)
	w.Cleanup(func() { _ = listener.Close() })
	go func() { _ = http.Serve(listener, http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})) }()
	server.AwaitRegistration("shop/web")
	return server
}

func startSidecars(t testing.TB, protocol string, policies ...string) sidecars {
	w := world.Start(t, world.Region{Name: "west"})
	for _, policy := range policies {
		w.Apply(policy)
	}
	s := sidecars{World: w, envoys: map[string]limitedEnvoy{}}
	s.envoys["web"] = guaranteed(w, startWeb(w, protocol), "web")
	s.client = startProgram(w, "frontend")
	s.envoys["frontend"] = guaranteed(w, s.client, "frontend")
	var resolved net.Conn
	w.Await("the address of the service", func() (err error) {
		resolved, err = s.client.DialContext(w.Context(), "tcp", fmt.Sprint(fleet.ServiceName("shop/web"), ":", webPort))
		return err
	})
	w.Must(resolved.Close())
	s.address = resolved.RemoteAddr().String()
	w.AwaitAnswer(get(s.client, s.address), "")
	return s
}

func TestFloodOfASidecar(t *testing.T) {
	suite.Full.Require(t)
	for _, account := range []string{"web", "frontend"} {
		t.Run(account, func(t *testing.T) {
			s := startSidecars(t, "tcp")
			s.envoys[account].server(get(s.client, s.address), burstBacklog).flood(t)
			s.envoys[account].expectBoundedMemory(t, account)
		})
	}
	t.Run("http", func(t *testing.T) {
		s := startSidecars(t, "http")
		caller := s.envoys["frontend"]
		caller.milliCPU = envoyMilliCPU
		caller.server(get(s.client, s.address), burstBacklog).flood(t)
	})
}

func TestFloodOfAnIngressGateway(t *testing.T) {
	suite.Full.Require(t)
	gateway, call := startIngressGateway(t)
	gateway.server(call, 0).flood(t)
}

func startIngressGateway(t *testing.T) (limitedEnvoy, load.Call) {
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
	call := get(client, p.Machine.Address()+":8443")
	w.AwaitAnswer(call.Within(callerPatience), "")
	return limitedEnvoy{pid: p.PID(), world: w, machine: p.Machine, milliCPU: envoyMilliCPU, account: "edge-gateway"}, call
}
