//go:build e2e

package ingress

import (
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/federator/federator/internal/api/kindspb"
	"github.com/federator/federator/kinds"
	"github.com/federator/federator/replica/builtin"
	"github.com/federator/federator/test/performance"
	"github.com/federator/federator/test/performance/result"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/fleet"
	"github.com/federator/federator/test/support/ingresstest"
	"github.com/federator/federator/test/support/must"
)

const ingressTable = "ingress"

// layout says how the routes of a Gateway differ.
type layout struct {
	name string
	// host and path are formats for the number of a route.
	host, path string
}

func (l layout) of(n int) (host, path string) {
	number := fmt.Sprint(n)
	return strings.ReplaceAll(l.host, "%d", number), strings.ReplaceAll(l.path, "%d", number)
}

// routedGateway is an agent and an Envoy with some routes to ten services.
type routedGateway struct {
	t       *testing.T
	layout  layout
	routes  int
	agent   *fleet.Replica
	objects kindspb.ObjectsClient
	envoy   *ingresstest.Envoy
	client  client
}

// tenServices returns a services file with shop/s0 to shop/s9, which all have one endpoint.
func tenServices(backend string) string {
	host, port, _ := strings.Cut(backend, ":")
	services := "services:\n"
	for n := range 10 {
		services += fmt.Sprintf("  - {name: shop/s%d, ports: [{name: http, port: %s}], endpoints: [{address: %s}]}\n", n, port, host)
	}
	return services
}

func newRoutedGateway(t *testing.T, f *fleet.Fleet, l layout, routes int, backend string) *routedGateway {
	f.Serve("west", tenServices(backend))
	g := &routedGateway{t: t, layout: l, routes: routes, agent: f.Init("west")}
	conn, err := grpc.NewClient("unix:"+g.agent.Sock, grpc.WithTransportCredentials(insecure.NewCredentials()))
	must.OK(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	g.objects = kindspb.NewObjectsClient(conn)
	var documents strings.Builder
	documents.WriteString(gateway(httpListener))
	for n := range routes {
		documents.WriteString(g.route(n))
	}
	for objects := range slices.Chunk(g.request(documents.String()).GetObjects(), 100) {
		await.Until(t, patience, "the routes to be applied", func() error {
			_, err := g.objects.Apply(t.Context(), &kindspb.ChangeRequest{Objects: objects})
			return err
		})
	}
	g.envoy = ingresstest.StartPrinted(t, g.agent, "shop/edge")
	g.client = newClient(t, g.envoy.At(8080), nil)
	return g
}

func (g *routedGateway) route(n int) string {
	host, path := g.layout.of(n)
	return route(fmt.Sprint("route-", n), host, at(path)+fmt.Sprintf("backendRefs: [{name: s%d}]", n%10))
}

func (g *routedGateway) request(documents string) *kindspb.ChangeRequest {
	l := &kinds.Loader{Kinds: builtin.Kinds()}
	l.Load("routes.yaml", []byte(documents), func(string) ([]byte, error) { return nil, fs.ErrNotExist })
	if len(l.Errors) > 0 {
		g.t.Fatal(l.Errors)
	}
	request := &kindspb.ChangeRequest{}
	for _, o := range l.Objects {
		request.Objects = append(request.Objects, &kindspb.Object{Kind: o.Kind.Name, Name: o.Name, Spec: o.Spec})
	}
	return request
}

// timeNewRoute deletes a route, and returns the seconds from the start of its next write until it serves.
func (g *routedGateway) timeNewRoute(n int) float64 {
	host, path := g.layout.of(n)
	awaitAnswer := func(want string) time.Time {
		return performance.Poll(g.t, "route "+host+path, func() error { return expected(want, g.client.outcome("http://"+host+path)) })
	}
	request := g.request(g.route(n))
	_, err := g.objects.Delete(g.t.Context(), request)
	must.OK(g.t, err)
	awaitAnswer("404")
	time.Sleep(200 * time.Millisecond) // for the work that follows the deletion
	began := time.Now()
	_, err = g.objects.Apply(g.t.Context(), request)
	must.OK(g.t, err)
	return awaitAnswer("backend").Sub(began).Seconds()
}

// TestPerformanceIngressRoutes measures how a gateway's memory, and the time for a new route, grow with its routes.
//
// The test deletes one route and applies it again, 41 times, at the large and the small gateway in turns. The
// time is the median from the start of the call that "federator apply" makes to the first response of the backend. It includes
// the write to Raft. The memory is VmRSS of Envoy when it has become ready.
func TestPerformanceIngressRoutes(t *testing.T) {
	result.Require(t)
	const few = 30
	many, rounds := result.Size(3000, 100), result.Size(41, 3)
	binary, backend := performance.NewFleet(t).Binary(), newBackend(t, "backend", nil).address.String()
	for _, l := range []layout{{"a host each", "app-%d.example.com", "/"}, {"paths of one host", "example.com", "/api/app-%d"}} {
		t.Run(l.name, func(t *testing.T) {
			small, large := newRoutedGateway(t, fleet.New(t, binary), l, few, backend), newRoutedGateway(t, fleet.New(t, binary), l, many, backend)
			among, baseline := fmt.Sprintf("%s routes (%s)", result.Thousands(many), l.name), fmt.Sprint(few, " routes")
			memory := func(g *routedGateway) float64 {
				resident, _ := performance.Memory(t, g.envoy.Cmd.Process.Pid)
				return resident
			}
			result.Record(t, result.Row{
				Table: ingressTable, What: "Resident memory of Envoy with " + among, Unit: result.Bytes,
				Value: memory(large), Baseline: memory(small), BaselineName: baseline,
			})
			var amongFew, amongMany []float64
			for round := range rounds {
				amongFew = append(amongFew, small.timeNewRoute(round*few/rounds))
				amongMany = append(amongMany, large.timeNewRoute(round*many/rounds))
			}
			result.Record(t, result.Row{
				Table: ingressTable, What: "A new route among " + among + " serves", Unit: result.Seconds,
				Value: result.Median(amongMany), Baseline: result.Median(amongFew), BaselineName: baseline, Max: 0.1, MaxRatio: 2,
			})
			result.Record(t, result.Row{
				Table: ingressTable, What: "The slowest of those routes", Unit: result.Seconds,
				Value: slices.Max(amongMany), Baseline: slices.Max(amongFew), BaselineName: baseline,
			})
		})
	}
}
