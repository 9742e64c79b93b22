//go:build e2e

package upgrade

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/federator/federator/dataplane/envoyprocess"
	"github.com/federator/federator/test/internal/load"
	harness "github.com/federator/federator/test/internal/world"
	"github.com/federator/federator/test/support/fleet"
	"github.com/federator/federator/test/support/suite"
)

const shopPort = 8080

const shopIngress = `
{apiVersion: gateway.networking.k8s.io/v1, kind: Gateway, metadata: {namespace: shop, name: edge},
  spec: {gatewayClassName: federator, listeners: [{name: http, protocol: HTTP, port: 8080}]}}
---
{apiVersion: gateway.networking.k8s.io/v1, kind: HTTPRoute, metadata: {namespace: shop, name: www},
  spec: {parentRefs: [{name: edge}], rules: [
    {matches: [{path: {value: /west}}], backendRefs: [{group: multicluster.x-k8s.io, kind: ServiceImport, name: west, port: 8080}]},
    {matches: [{path: {value: /east}}], backendRefs: [{group: multicluster.x-k8s.io, kind: ServiceImport, name: east, port: 8080}]}]}}
`

// otherHosts returns so many routes that the gateway has several tables, which releases may name and fill differently.
func otherHosts() (routes string) {
	const route = `---
{apiVersion: gateway.networking.k8s.io/v1, kind: HTTPRoute, metadata: {namespace: shop, name: %[1]s},
  spec: {parentRefs: [{name: edge}], hostnames: [%[1]s.test], rules: [{backendRefs: []}]}}
`
	for i := range 60 {
		routes += fmt.Sprintf(route, fmt.Sprintf("%c%d", 'a'+i%3, i))
	}
	return routes
}

// shop is two regions in separate networks. Each has two east-west gateways, and a strict service of its own name on two
// machines. All callers are in the west.
type shop struct {
	*harness.World
	servers  []shopServer
	gateways []*harness.Process
	loads    map[string]*load.Load
}

type shopServer struct {
	workload *harness.Workload
	process  *harness.Process
}

func shopRegions() []string { return []string{"west", "east"} }

// The steps are those of the manual and the changelog. The callers of the old release run until the end.
func TestARollingUpgradeFromTheLatestReleaseFailsNoRequest(t *testing.T) {
	suite.Full.Require(t)
	current := fleet.Program(t)
	s := startShop(t, buildRelease(t, released))
	s.startCallers("old")

	for _, region := range shopRegions() {
		leader := s.Voters(region)
		followers := slices.DeleteFunc(s.Replicas(region), func(r *fleet.Replica) bool { return r == leader })
		for _, r := range append(followers, leader) {
			s.during(fmt.Sprint("the upgrade of ", r), func() { replace(s.Fleet, r, current) })
		}
	}
	s.Use(current)
	s.during("the start of new callers", func() { s.startCallers("new") })
	for _, server := range s.servers {
		s.during(fmt.Sprint("the restart of ", server.workload), func() {
			server.process.Signal(syscall.SIGTERM)
			server.process.AwaitExit("signal: terminated")
			s.serve(server.workload)
		})
	}
	for _, gateway := range s.gateways {
		s.during(fmt.Sprint("the restart of ", gateway.Machine), func() {
			gateway.Machine.Exec(current, "gateway", "drain").OK(t)
			gateway.Signal(syscall.SIGTERM)
			gateway.AwaitExit("exit status 0")
			s.startGateway(gateway.Machine)
		})
	}
	requests := 0
	for name, l := range s.loads {
		outcomes := l.Stop()
		requests += len(outcomes)
		if failures := outcomes.Failures(); len(failures) > 0 {
			t.Errorf("%s: %d of %d requests failed: %v", name, len(failures), len(outcomes), failures[:min(5, len(failures))])
		}
	}
	t.Logf("%d requests of %d clients", requests, len(s.loads))
}

func startShop(t *testing.T, binary string) *shop {
	s := &shop{World: harness.New(t, shopRegions()...), loads: map[string]*load.Load{}}
	s.Outside("west")
	s.Use(binary)
	s.Federate(harness.Region{Name: "west", Network: "a", Replicas: 3}, harness.Region{Name: "east", Network: "b", Replicas: 3})
	for i := range 2 {
		for _, region := range shopRegions() {
			s.gateways = append(s.gateways, s.startGateway(s.Machine(region, fmt.Sprint(region, "-gateway-", i))))
			workload := s.Machine(region, fmt.Sprint(region, "-server-", i)).As("shop/" + region)
			s.servers = append(s.servers, shopServer{workload, s.serve(workload)})
		}
	}
	for _, region := range shopRegions() {
		s.Admin(region, "mtls", "require", "shop/"+region, "--force")
	}
	s.Admin("west", "apply", "-f", s.File("ingress.yaml", shopIngress+otherHosts()))
	return s
}

func (s *shop) serve(workload *harness.Workload) *harness.Process {
	return workload.Serve("shop/"+workload.Region(), shopPort, workload.Region(), "--mesh")
}

// startGateway returns when the gateway is ready.
func (s *shop) startGateway(m *harness.Machine) *harness.Process {
	p := m.EastWestGateway(harness.Gateway{EnvoyFlags: envoyprocess.GatewayFlags()})
	s.AwaitAnswer(m.Get(m.URL(7447)+"/ready"), "federator: ready\n")
	return p
}

// startCallers calls both services through a new sidecar and a new ingress gateway, on new and on lasting connections. It sends
// POST requests, which neither Go nor Envoy repeats once a server may have received them.
func (s *shop) startCallers(build string) {
	program := s.Machine("west", build+"-caller").As("shop/frontend").Program("--mesh")
	edge := s.Machine("west", build+"-edge")
	edge.IngressGateway(harness.Ingress{Gateway: "shop/edge", EnvoyFlags: envoyprocess.IngressFlags()})
	start := func(name string, dial func(context.Context, string, string) (net.Conn, error), url, want string) {
		for connections, closes := range map[string]bool{"new": true, "lasting": false} {
			client := &http.Client{Timeout: 30 * time.Second, Transport: &http.Transport{DialContext: dial, DisableKeepAlives: closes}}
			call := harness.Request(client, http.MethodPost, url, "")
			s.AwaitAnswer(call, want)
			s.loads[fmt.Sprintf("the %s %s to the %s, on %s connections", build, name, want, connections)] = load.Start(s, 250*time.Millisecond, call)
		}
	}
	for _, region := range shopRegions() {
		start("sidecar", program.DialContext, harness.URL("shop/"+region, shopPort), region)
		start("ingress gateway", s.Outside("west").DialContext, edge.URL(shopPort)+"/"+region, region)
	}
}

// during takes a step, and waits until every client has made some more calls.
func (s *shop) during(what string, step func()) {
	s.Log(time.Now().Format(time.TimeOnly), what)
	step()
	for _, l := range s.loads {
		l.AwaitMore(3)
	}
}
