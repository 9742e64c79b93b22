//go:build e2e

package globalfailover

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/federator/federator/internal/host/child"
	"github.com/federator/federator/internal/test/fleet"
	"github.com/federator/federator/internal/test/xdsserver"
	"github.com/federator/federator/internal/xds/bootstrap"
)

const (
	host     = "www.app.example.com"
	patience = 90 * time.Second
)

type region struct {
	name     string
	replicas []*fleet.Replica
	backends []*http.Server
	gateways []*gateway
}

type gateway struct {
	*child.Process
	address string
}

type world struct {
	*fleet.Fleet
	west, central, east *region
}

func (w *world) regions() []*region { return []*region{w.west, w.central, w.east} }

func (w *world) must(err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}

// sample returns the first YAML sample of the manual's page that contains a text.
func (w *world) sample(text string) string {
	page, err := os.ReadFile("../../docs/global-failover.md")
	w.must(err)
	for _, block := range regexp.MustCompile("(?s)```yaml\n(.*?)```").FindAllStringSubmatch(string(page), -1) {
		if strings.Contains(block[1], text) {
			return block[1]
		}
	}
	w.Fatalf("the page has no sample with %q", text)
	return ""
}

func newWorld(t *testing.T) *world {
	binary, err := fleet.Binary("../..", t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	w := &world{Fleet: fleet.New(t, binary), west: &region{name: "us-west"}, central: &region{name: "eu-central"}, east: &region{name: "asia-east"}}
	for _, r := range w.regions() {
		w.Serve(r.name, w.startBackends(r))
	}
	w.Grow(2, w.west.name, w.central.name, w.east.name)
	for _, r := range w.regions() {
		r.replicas = w.Replicas(r.name)
		for _, replica := range r.replicas {
			replica.Stop()
			w.startWithZone(replica)
			replica.Ready()
		}
	}
	w.apply("{kind: Policy, name: default, spec: {regionOrder: [us-west, eu-central, asia-east], ramp: 0s}}")
	w.apply(w.sample("kind: Gateway"))
	for _, r := range w.regions() {
		r.gateways = []*gateway{w.startGateway(r.replicas[0]), w.startGateway(r.replicas[0])}
	}
	return w
}

func (w *world) apply(text string) {
	w.Helper()
	w.Until(patience, "apply to succeed", func() error {
		if result := w.Pipe(text, "apply", "-f", "-", "--socket", w.west.replicas[0].Sock); result.Code != 0 {
			return fmt.Errorf("%s", result.Err)
		}
		return nil
	})
}

// startBackends starts two servers that answer with the name of their region, and returns their services file.
func (w *world) startBackends(r *region) string {
	file := "services:\n  - name: shop/checkout\n    ports: [{name: http, port: 80}]\n    check: {http: {path: /}}\n    endpoints:\n"
	for range 2 {
		address := w.Address()
		r.backends = append(r.backends, w.serve(r, address+":8080"))
		file += fmt.Sprintf("      - {address: %s, ports: {http: 8080}}\n", address)
	}
	return file
}

func (w *world) serve(r *region, address string) *http.Server {
	listener, err := net.Listen("tcp", address)
	w.must(err)
	answer := func(out http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(out, r.name) }
	server := &http.Server{Addr: address, Handler: http.HandlerFunc(answer), ReadHeaderTimeout: patience}
	go func() { _ = server.Serve(listener) }()
	w.Cleanup(func() { _ = server.Close() })
	return server
}

func publicAddress(r *fleet.Replica) string { return strings.Replace(r.DNS, ":8600", ":8653", 1) }

func (w *world) startWithZone(r *fleet.Replica) {
	config := strings.Replace(w.sample("nameServers"), ":8653", publicAddress(r), 1)
	r.Start("--config", w.Write(r.Name+".yaml", config))
}

func (w *world) startGateway(r *fleet.Replica) *gateway {
	g := &gateway{address: w.Address()}
	dir := filepath.Join(w.Dir, g.address)
	r.CLI("svid", "issue", "shop/web-gateway", "--out", dir).OK(w)
	printed := r.CLI("ingress", "bootstrap", "shop/web", "--svid", dir, "--ip", g.address).OK(w)
	args := []string{"-c", w.Write(g.address+".yaml", printed.Out), "-l", "warning", "--concurrency", "1"}
	var err error
	g.Process, err = child.Launch(w.Start, dir+".log", exec.Command(xdsserver.Envoy(), append(args, bootstrap.IngressFlags()...)...))
	w.must(err)
	w.Cleanup(func() {
		g.Kill()
		if w.Failed() {
			w.Logf("the end of the log of the Envoy at %s:\n%s", g.address, child.Tail(dir+".log", 5))
		}
	})
	return g
}

// answers checks that the public DNS of each replica of one region has exactly these gateways.
func (r *region) answers(gateways ...*gateway) error {
	var want []string
	for _, g := range gateways {
		want = append(want, g.address)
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

// get returns the region that serves a request to the gateway, which has a connection of its own.
func (g *gateway) get() (string, error) {
	request, err := http.NewRequest(http.MethodGet, "http://"+g.address+":8080/", nil)
	if err != nil {
		return "", err
	}
	request.Host = host
	client := &http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
	response, err := client.Do(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s", response.Status, body)
	}
	return string(body), err
}

// sendsTo checks that ten requests to each gateway of one region are served by another, or by itself.
func (r *region) sendsTo(want *region) error {
	for _, g := range r.gateways {
		for range 10 {
			if found, err := g.get(); err != nil || found != want.name {
				return fmt.Errorf("gateway %s: expected %s, found %q, %v", g.address, want.name, found, err)
			}
		}
	}
	return nil
}

// load is 100 requests a second to each gateway of a region.
type load struct {
	mu       sync.Mutex
	requests int
	failures []time.Time // when each failed request was sent
	stop     func()
}

func (w *world) startLoad(r *region) *load {
	stopped := make(chan struct{})
	var callers sync.WaitGroup
	l := &load{stop: sync.OnceFunc(func() {
		close(stopped)
		callers.Wait()
	})}
	w.Cleanup(l.stop)
	for _, g := range r.gateways {
		callers.Go(func() {
			for tick := time.Tick(10 * time.Millisecond); ; {
				select {
				case <-stopped:
					return
				case <-tick:
					callers.Go(func() { l.call(g) })
				}
			}
		})
	}
	return l
}

func (l *load) call(g *gateway) {
	sent := time.Now()
	_, err := g.get()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.requests++
	if err != nil {
		l.failures = append(l.failures, sent)
	}
}

// awaitMore returns when n more requests have ended.
func (w *world) awaitMore(l *load, n int) {
	count := func() int {
		l.mu.Lock()
		defer l.mu.Unlock()
		return l.requests
	}
	want := count() + n
	w.Until(patience, "more requests", func() error {
		if missing := want - count(); missing > 0 {
			return fmt.Errorf("%d are missing", missing)
		}
		return nil
	})
}
