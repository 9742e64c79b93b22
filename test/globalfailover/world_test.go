//go:build e2e

package globalfailover

import (
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/dataplane/envoyprocess"
	"github.com/federator/federator/test/internal/load"
	"github.com/federator/federator/test/internal/world"
	"github.com/federator/federator/test/support/fleet"
	"github.com/federator/federator/test/support/manual"
	"github.com/federator/federator/test/support/requests"
)

const host = "www.app.example.com"

func TestMain(m *testing.M) { world.Main(m) }

type region struct {
	name     string
	replicas []*fleet.Replica
	backends []*backend
	gateways []*world.Process
}

type backend struct {
	*http.Server
	machine *world.Machine
}

type site struct {
	*world.World
	west, central, east *region
}

func (w *site) regions() []*region { return []*region{w.west, w.central, w.east} }

// sample returns the first YAML sample of the manual's page that contains a text.
func (w *site) sample(text string) string {
	page := manual.Page(w, "../../docs/ingress/global-failover.md")
	for _, block := range regexp.MustCompile("(?s)```yaml\n(.*?)```").FindAllStringSubmatch(page, -1) {
		if strings.Contains(block[1], text) {
			return block[1]
		}
	}
	w.Fatalf("the page has no sample with %q", text)
	return ""
}

func newSite(t *testing.T) *site {
	w := &site{
		World:   world.OnLoopback(t),
		west:    &region{name: "us-west"},
		central: &region{name: "eu-central"},
		east:    &region{name: "asia-east"},
	}
	w.Patience = 90 * time.Second
	for _, r := range w.regions() {
		w.Serve(r.name, w.startBackends(r))
		w.Federate(world.Region{Name: r.name, Replicas: 2})
	}
	for _, r := range w.regions() {
		r.replicas = w.Replicas(r.name)
		for _, replica := range r.replicas {
			replica.Stop()
			w.startWithZone(replica)
			replica.Ready()
		}
	}
	w.Apply(requests.PolicyDocument("default", "{regionOrder: [us-west, eu-central, asia-east], ramp: 0s}"))
	w.Apply(w.sample("kind: Gateway"))
	for _, r := range w.regions() {
		for range 2 {
			ingress := world.Ingress{Gateway: "shop/web", EnvoyFlags: envoyprocess.IngressFlags()}
			r.gateways = append(r.gateways, w.NewMachine(r.name).IngressGateway(ingress))
		}
	}
	return w
}

// startBackends starts two servers that answer with the name of their region, and returns their services file.
func (w *site) startBackends(r *region) string {
	file := "services:\n  - name: shop/checkout\n    ports: [{name: http, port: 80}]\n    check: {http: {path: /}}\n    endpoints:\n"
	for range 2 {
		m := w.NewMachine(r.name)
		r.backends = append(r.backends, &backend{Server: m.ServeText(8080, r.name), machine: m})
		file += fmt.Sprintf("      - {address: %s, ports: {http: 8080}}\n", m.Address())
	}
	return file
}

func publicAddress(r *fleet.Replica) string { return strings.Replace(r.DNS, ":8600", ":8653", 1) }

func (w *site) startWithZone(r *fleet.Replica) {
	config := strings.Replace(w.sample("nameServers"), ":8653", publicAddress(r), 1)
	r.Start("--config", w.Write(r.Name+".yaml", config))
}

// answers checks that the public DNS of each replica of one region has exactly these gateways.
func (r *region) answers(gateways ...*world.Process) error {
	var want []string
	for _, g := range gateways {
		want = append(want, g.Machine.Address())
	}
	slices.Sort(want)
	for _, replica := range r.replicas {
		found, err := fleet.LookupAt(publicAddress(replica), host+".")
		if err != nil {
			return err
		}
		slices.Sort(found)
		if !slices.Equal(found, want) {
			return fmt.Errorf("%s: expected %v, found %v", replica, want, found)
		}
	}
	return nil
}

// request returns a call to a gateway, on a new connection each time. Its answer is the region that has served it.
func request(gateway *world.Process) load.Call {
	client := &http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
	return world.Request(client, http.MethodGet, gateway.Machine.URL(8080), host)
}

// sendsTo checks that ten requests to each gateway of one region are served by another, or by itself.
func (r *region) sendsTo(want *region) error {
	for _, g := range r.gateways {
		for range 10 {
			if err := world.Expect(request(g), want.name); err != nil {
				return fmt.Errorf("%v: %w", g, err)
			}
		}
	}
	return nil
}

// startLoad sends 100 requests a second to each gateway of a region.
func (w *site) startLoad(r *region) *load.Load {
	var calls []load.Call
	for _, g := range r.gateways {
		calls = append(calls, request(g))
	}
	return load.Start(w, 10*time.Millisecond, calls...)
}
