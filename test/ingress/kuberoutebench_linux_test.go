//go:build e2e

package ingress

import (
	"context"
	"crypto"
	"crypto/tls"
	"fmt"
	"log/slog"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/spiffe/go-spiffe/v2/bundle/x509bundle"
	"github.com/spiffe/go-spiffe/v2/spiffeid"
	"golang.org/x/sync/errgroup"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/rest"
	gatewayapi "sigs.k8s.io/gateway-api/apis/v1"
	"sigs.k8s.io/yaml"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/deploy"
	"github.com/federator/federator/ingress"
	"github.com/federator/federator/ingress/compile"
	"github.com/federator/federator/ingress/secretreport"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/peering/svid"
	"github.com/federator/federator/test/controlplane"
	"github.com/federator/federator/test/performance"
	"github.com/federator/federator/test/performance/result"
	"github.com/federator/federator/test/support/fleet"
	"github.com/federator/federator/test/support/ingresstest"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/sandbox"
)

// kubeGateway is an agent that reads a real API server, and the Envoy of its Gateway shop/edge.
type kubeGateway struct {
	t       *testing.T
	world   *controlplane.World
	fleet   *fleet.Fleet
	agent   *performance.Agent
	routes  dynamic.ResourceInterface
	backend *backend
	client  client
}

func newKubeGateway(t *testing.T, routes int) *kubeGateway {
	g := &kubeGateway{t: t, backend: newBackend(t, "backend", nil)}
	g.world = controlplane.Need(t, controlplane.Options{Clusters: []string{"west"}})
	g.fleet = performance.NewFleet(t)
	g.installCRDs()
	// The Service of the controller has no cluster IP, so the agent connects to its own machine.
	g.kubectl("create", "-f", g.fleet.Write("objects.yaml", fmt.Sprintf(`
{apiVersion: v1, kind: Namespace, metadata: {name: shop}}
---
{apiVersion: v1, kind: Namespace, metadata: {name: federator-system}}
---
{apiVersion: v1, kind: Service, metadata: {namespace: federator-system, name: %s}, spec: {type: ExternalName, externalName: localhost}}
---
{apiVersion: gateway.networking.k8s.io/v1, kind: GatewayClass, metadata: {name: %s}, spec: {controllerName: %s}}
%s`, ingress.ComponentName, ingress.ClassName, ingress.ControllerName, gateway(httpListener))))

	unlimited := rest.CopyConfig(g.world.Cluster("west").Config)
	unlimited.QPS = -1
	unlimited.RateLimiter = nil
	api, err := dynamic.NewForConfig(unlimited)
	must.OK(t, err)
	g.routes = api.Resource(schema.GroupVersion(gatewayapi.GroupVersion).WithResource("httproutes")).Namespace("shop")
	var writers errgroup.Group
	writers.SetLimit(4)
	for n := range routes {
		object := g.route(fmt.Sprint("app-", n), n)
		writers.Go(func() error { return g.create(object) })
	}
	must.OK(t, writers.Wait())

	g.agent = &performance.Agent{Replica: g.startAgent(), Fleet: g.fleet}
	g.client = newClient(t, ingresstest.StartPrinted(t, g.agent.Replica, "shop/edge").At(8080), nil)
	g.awaitRoute(fmt.Sprint("app-", routes-1))
	return g
}

func (g *kubeGateway) kubectl(args ...string) {
	_, err := g.world.Kubectl(g.t.Context(), "west", args...)
	must.OK(g.t, err)
}

func (g *kubeGateway) installCRDs() {
	own, err := deploy.Definitions()
	must.OK(g.t, err)
	module, err := exec.Command("go", "list", "-m", "-f", "{{.Dir}}", "sigs.k8s.io/gateway-api").Output()
	must.OK(g.t, err)
	files, err := filepath.Glob(filepath.Join(strings.TrimSpace(string(module)), "config/crd/standard", gatewayapi.GroupName+"_*s.yaml"))
	must.OK(g.t, err)
	files = append(files, g.fleet.Write("crds.yaml", string(own)))
	g.kubectl("apply", "--server-side", "--force-conflicts", "-f", strings.Join(files, ","))
	g.kubectl("wait", "--for=condition=Established", "--timeout=2m", "customresourcedefinitions", "--all")
}

// tokenMachine is a loopback address, whose programs find a token for the ingress controller where a pod would.
type tokenMachine struct {
	net.Dialer
	fleet   *fleet.Fleet
	address string
}

func (m *tokenMachine) Address() string { return m.address }

func (m *tokenMachine) Start(cmd *exec.Cmd) error {
	const setup = "mount -t tmpfs tmpfs /var/run; mkdir -p %s; echo token >%s"
	sandbox.Sandbox{Setup: fmt.Sprintf(setup, filepath.Dir(ingress.TokenFile), ingress.TokenFile)}.Wrap(cmd)
	return m.fleet.Start(cmd)
}

// startAgent also serves the empty report of an ingress controller, which reads no routes and so has no part in their changes.
func (g *kubeGateway) startAgent() *fleet.Replica {
	listener, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", ingress.ReportPort))
	must.OK(g.t, err)
	g.t.Cleanup(func() { _ = listener.Close() })

	f := g.fleet
	f.Machines = func(string, string) (fleet.Machine, error) { return &tokenMachine{fleet: f, address: f.Address()}, nil }
	const config = "kubernetes: {enabled: true, kubeconfig: %q, ingress: {enabled: true}}\n"
	f.Config = f.Write("agent.yaml", fmt.Sprintf(config, g.world.Cluster("west").Kubeconfig))
	f.Serve("west", tenServices(g.backend.address.String()))
	agent := f.Init("west")

	report := &secretreport.Server{TrustDomain: fleet.TrustDomain, Region: "west", Log: slog.New(slog.DiscardHandler)}
	report.Authenticate = func(context.Context, string) error { return nil }
	report.SetCertificate(g.issue(agent, "federator-system/"+ingress.ComponentName))
	report.SetSecrets(map[traffic.Name]*compile.Secret{})
	report.SetStates(map[compile.Key]*secretreport.State{})
	var serving errgroup.Group
	ctx := g.t.Context()
	serving.Go(func() error { return report.Serve(ctx, listener) })
	g.t.Cleanup(func() { must.OK(g.t, serving.Wait()) })
	return agent
}

func (g *kubeGateway) issue(agent *fleet.Replica, workload string) svid.Bundle {
	dir := g.t.TempDir()
	agent.CLI("svid", "issue", workload, "--out", dir).OK(g.t)
	pair, err := tls.LoadX509KeyPair(filepath.Join(dir, svid.CertificateFile), filepath.Join(dir, svid.KeyFile))
	must.OK(g.t, err)
	roots, err := x509bundle.Load(spiffeid.RequireTrustDomainFromString(fleet.TrustDomain), filepath.Join(dir, svid.BundleFile))
	must.OK(g.t, err)
	return svid.Bundle{Chain: pair.Certificate, Key: pair.PrivateKey.(crypto.Signer), Roots: roots.X509Authorities()}
}

// route returns an HTTPRoute with a host of its own, which leads to one of the ten services.
func (g *kubeGateway) route(name string, service int) *unstructured.Unstructured {
	const rule = "backendRefs: [{group: multicluster.x-k8s.io, kind: ServiceImport, name: s%d, port: %d}]"
	object := &unstructured.Unstructured{}
	text := route(name, name+".example.com", fmt.Sprintf(rule, service%10, g.backend.address.Port()))
	must.OK(g.t, yaml.Unmarshal([]byte(text), &object.Object))
	return object
}

func (g *kubeGateway) create(route *unstructured.Unstructured) error {
	_, err := g.routes.Create(g.t.Context(), route, metav1.CreateOptions{})
	return err
}

func (g *kubeGateway) awaitRoute(name string) time.Time {
	return performance.Poll(g.t, "route "+name, func() error { return expected("backend", g.client.outcome("http://"+name+".example.com/")) })
}

// changeRoutes moves ten of the first routes to another service every second, until the returned function is called.
func (g *kubeGateway) changeRoutes(routes int) (stop func()) {
	ctx, cancel := context.WithCancel(g.t.Context())
	var changing sync.WaitGroup
	changing.Go(func() {
		tick := time.NewTicker(100 * time.Millisecond)
		defer tick.Stop()
		for n := 0; ctx.Err() == nil; n++ {
			<-tick.C
			i := n * 7919 % routes // 7919 is a prime
			patch := fmt.Appendf(nil, `[{"op":"replace","path":"/spec/rules/0/backendRefs/0/name","value":"s%d"}]`, (i+1+n/routes)%10)
			if _, err := g.routes.Patch(g.t.Context(), fmt.Sprint("app-", i), types.JSONPatchType, patch, metav1.PatchOptions{}); err != nil {
				g.t.Error(err)
				return
			}
		}
	})
	return func() {
		cancel()
		changing.Wait()
	}
}

// TestPerformanceKubernetesRoute measures how soon a new HTTPRoute serves.
//
// One agent reads a real API server with 3,000 HTTPRoutes, which each have a host of their own on one ingress
// gateway. Ten of them change every second, and the agent is still writing their statuses. Meanwhile the test creates 101 routes,
// one after another. The time is from the start of the request to the API server until the first response of the backend. The
// baseline is the time until the API server has answered that request. All of them share the cores, and etcd does not sync its
// disk.
func TestPerformanceKubernetesRoute(t *testing.T) {
	result.Require(t)
	if os.Geteuid() != 0 {
		t.Skip("real Kubernetes needs root")
	}
	routes := result.Size(3000, 100)
	rounds := result.Size(101, 5)
	g := newKubeGateway(t, routes)
	defer g.changeRoutes(routes)()
	defer g.agent.ProfileCPU("route", 10*time.Second)()
	var written, served []float64
	for round := range rounds {
		wait.For(t.Context(), 73*time.Millisecond) // out of step with the other changes
		name := fmt.Sprintf("app-%d-new", round*routes/rounds)
		object := g.route(name, round)
		began := time.Now()
		must.OK(t, g.create(object))
		written = append(written, time.Since(began).Seconds())
		served = append(served, g.awaitRoute(name).Sub(began).Seconds())
	}
	const baseline = "the write alone"
	result.Record(t, result.Row{
		Table:        "routes",
		What:         "A new route among " + result.Thousands(routes) + " serves, written to an API server while other routes change",
		Unit:         result.Seconds,
		Value:        result.Median(served),
		Baseline:     result.Median(written),
		BaselineName: baseline,
		Max:          0.03,
	})
	result.Record(t, result.Row{
		Table:        "routes",
		What:         "The slowest of those routes in Kubernetes",
		Unit:         result.Seconds,
		Value:        slices.Max(served),
		Baseline:     slices.Max(written),
		BaselineName: baseline,
	})
}
