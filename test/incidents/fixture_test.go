//go:build e2e

package incidents

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/federator/federator/test/internal/load"
	"github.com/federator/federator/test/internal/world"
	"github.com/federator/federator/test/support/fleet"
)

func TestMain(m *testing.M) { world.Main(m, roles...) }

const (
	// callInterval is the pause between the calls of a row's client, and callTimeout is when it gives up.
	callInterval = 250 * time.Millisecond
	callTimeout  = 20 * time.Second
	// rowsAtOnce stays below the number of problems of one code that check lists.
	rowsAtOnce = 16

	port        = 8080
	gatewayPort = 8088
	caller      = "shop/frontend"
)

// testbed is the world that the rows of a table share. Clients are in the region west.
type testbed struct {
	*world.World
	replica *fleet.Replica
	// frontend is a program with a sidecar, and visitor is a machine without one.
	frontend *world.Program
	visitor  *world.Machine
	// edge is the machine of the Gateway shop/edge.
	edge *world.Machine
	// countingEdge is held by a row whose failures count for that Gateway, since the views cannot tell two such rows apart.
	countingEdge sync.Mutex
	// exactEnvoy is the program for a sidecar whose counts a row compares.
	exactEnvoy string

	checks     *checks
	prometheus *prometheus
	tap        *tap
	page       *page
	names      *names
}

func newTestbed(t *testing.T, regions ...world.Region) *testbed {
	w := world.Start(t, regions...)
	s := &testbed{World: w, replica: w.Replica("west"), visitor: w.Machine("west", "visitor"), edge: w.Machine("west", "edge")}
	s.names = &names{outside: w.Outside("west"), records: map[string]string{}}
	w.Apply(gatewayObject("edge"))
	// A namespace needs a service before it can be tapped.
	w.Apply(object("StaticService", "unused", fmt.Sprintf("{ports: [{port: %d}], endpoints: [{address: %s}]}", port, s.visitor.IP())))
	s.edge.IngressGateway(world.Ingress{Gateway: "shop/edge", EnvoyFlags: []string{"--config-yaml", noEviction}})
	s.exactEnvoy = envoyWithoutEviction(w)
	s.frontend = w.Machine("west", "frontend").AsCaller(caller).Program("--mesh", "--envoy", s.exactEnvoy)
	w.Await("the gateway to listen", func() error { return s.visitor.Connect(fmt.Sprint(s.edge.IP(), ":", gatewayPort), time.Second) })
	s.prometheus = startPrometheus(w)
	s.checks = startChecks(w, s.replica)
	s.tap = startTap(w)
	s.page = startPage(w)
	return s
}

// fixture is the part of a testbed that belongs to one row. Its service has the row's name.
type fixture struct {
	*testbed
	// World reports to the row's subtest.
	*world.World
	name, service string
	// chain is set if that service calls others.
	chain *chain
}

// playAll runs the rows as subtests beside each other. They wait most of the time, so they ignore the flag -parallel.
func (s *testbed) playAll(t *testing.T, names []string, play func(int, *fixture)) {
	var rows sync.WaitGroup
	defer rows.Wait()
	turns := make(chan struct{}, rowsAtOnce)
	for i, name := range names {
		turns <- struct{}{}
		rows.Go(func() {
			defer func() { <-turns }()
			t.Run(name, func(t *testing.T) {
				view := *s.World
				view.TB = t
				play(i, &fixture{testbed: s, World: &view, name: name, service: "shop/" + name})
			})
		})
	}
}

// machine returns a new machine in west.
func (s *fixture) machine() *world.Machine { return s.NewMachine("west") }

// apply applies an object with the row's name, and returns what deletes it.
func (s *fixture) apply(kind, spec string) (remove func()) {
	s.Helper()
	return s.applyNamed(kind, s.name, spec)
}

func (s *fixture) applyNamed(kind, name, spec string) (remove func()) {
	s.Helper()
	s.Apply(object(kind, name, spec))
	return func() { s.Admin("west", "delete", kind, "shop/"+name) }
}

// policy returns the fault of a policy for the row's service, which the repair deletes.
func (s *fixture) policy(kind, fields string) fault {
	return func() func() {
		return s.apply(kind, fmt.Sprintf("{targetRefs: [{kind: Service, name: %s}], %s}", s.name, fields))
	}
}

// route returns the fault of a route for the row's service, which the repair deletes.
func (s *fixture) route(backends string) fault {
	return func() func() {
		parent := fmt.Sprintf("{group: multicluster.x-k8s.io, kind: ServiceImport, name: %s}", s.name)
		return s.apply("HTTPRoute", fmt.Sprintf("{parentRefs: [%s], rules: [{backendRefs: %s}]}", parent, backends))
	}
}

// publish routes the host NAME.example of a Gateway to a service.
func (s *fixture) publish(gateway, backend string) {
	s.Helper()
	const spec = "{parentRefs: [{name: %s}], hostnames: [%s.example], rules: [{backendRefs: [{name: %s, port: %d}]}]}"
	s.apply("HTTPRoute", fmt.Sprintf(spec, gateway, s.name, backend, port))
}

// startCalls starts the row's client.
func (s *fixture) startCalls(call load.Call) *load.Load {
	return load.Start(s, callInterval, call.Within(callTimeout))
}

func object(kind, name, spec string) string {
	version := "federator.dev/v1alpha1"
	if kind == "Gateway" || kind == "HTTPRoute" {
		version = "gateway.networking.k8s.io/v1"
	}
	return fmt.Sprintf("apiVersion: %s\nkind: %s\nmetadata: {name: %s, namespace: shop}\nspec: %s\n", version, kind, name, spec)
}

func gatewayObject(name string) string {
	return object("Gateway", name, fmt.Sprintf("{gatewayClassName: federator, listeners: [{name: http, protocol: HTTP, port: %d}]}", gatewayPort))
}

// names are the records of the world's name server.
type names struct {
	outside *world.Outside

	mu      sync.Mutex
	records map[string]string
}

// set gives a host an address, or with an empty one removes it.
func (n *names) set(host, address string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.records[host] = address
	var lines []string
	for host, address := range n.records {
		if address != "" {
			lines = append(lines, host+". 1 A "+address)
		}
	}
	n.outside.Names.Set(lines...)
}
