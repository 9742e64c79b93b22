package demo

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/federator/federator/internal/host/child"
	"github.com/federator/federator/source/file"
	"github.com/federator/federator/test/support/await"
)

func testPlan() *Plan {
	ports := make([]int, portsNeeded())
	for i := range ports {
		ports[i] = 20000 + i
	}
	return NewPlan("/dir", ports)
}

// The demo's plan has the documented layout: three regions of three replicas, fixed DNS ports, no address twice, and the
// endpoints of region k on 127.10.k.x, with shop/checkout in two zones.
func TestPlanMatchesManifest(t *testing.T) {
	p := testPlan()
	const ( // regions times endpoints in each
		checkout  = 3 * 3
		catalog   = 2 * 2
		ledger    = 3 * 2
		payments  = 2 * 2
		inventory = 3*2 + 1 // the largest region has one more
	)
	otherVersions := 3 * 2 * len(checkoutVersions())
	wantEndpoints := checkout + catalog + ledger + payments + inventory + otherVersions
	if len(p.Replicas) != 9 || len(p.Endpoints) != wantEndpoints {
		t.Fatalf("got %d replicas and %d endpoints, want 9 and %d", len(p.Replicas), len(p.Endpoints), wantEndpoints)
	}

	// Three of the DNS ports serve as a sample.
	dns := map[string]string{"us-west-0": "127.0.0.1:8610", "eu-central-1": "127.0.0.1:8621", "asia-east-2": "127.0.0.1:8632"}
	taken := map[string]bool{}
	for _, r := range p.Replicas {
		if want := dns[r.Name]; want != "" && r.DNS != want {
			t.Errorf("%s: DNS on %s, want %s", r.Name, r.DNS, want)
		}
		for _, a := range []string{r.DNS, r.RPC, r.Gossip, r.HTTP} {
			if taken[a] {
				t.Errorf("%s is given twice", a)
			}
			taken[a] = true
		}
	}
	for i, s := range sites() {
		zones := map[string]bool{}
		for _, e := range p.endpointsIn(s.region, "shop/checkout") {
			zones[e.Zone] = true
			if !strings.HasPrefix(e.Address, "127.10."+strconv.Itoa(i+1)+".") {
				t.Errorf("an endpoint of %s is on %s", s.region, e.Address)
			}
		}
		if len(zones) != 2 {
			t.Errorf("shop/checkout in %s is in zones %v, want two zones", s.region, zones)
		}
	}
}

// The services file that the demo generates for each region (site) must parse, with one set for each service of that region.
func TestServicesFilesAreValid(t *testing.T) {
	p := testPlan()
	for _, s := range sites() {
		got, err := file.Parse([]byte(p.services(s)), s.cluster)
		if err != nil {
			t.Errorf("%s: %v\n%s", s.region, err, p.services(s))
			continue
		}
		want := 3 + len(checkoutVersions()) // checkout, ledger and inventory run in every region
		if s.region != "eu-central" {       // pay/payments
			want++
		}
		if s.catalog { // shop/catalog
			want++
		}
		if len(got.Sets) != want || len(got.Prefixes) != 2 {
			t.Errorf("%s: expected %d services and a client prefix for each zone, found %d and %d",
				s.region, want, len(got.Sets), len(got.Prefixes))
		}
	}
}

// signalingWriter is a writer that signals its first write.
type signalingWriter struct {
	once sync.Once
	did  chan struct{}
}

func (s *signalingWriter) Write(p []byte) (int, error) {
	s.once.Do(func() { close(s.did) })
	return len(p), nil
}

// serveDemo serves an endpoint for as long as the test runs, and returns its address. It tries another port if a free one
// was taken meanwhile.
func serveDemo(t *testing.T, name string) string {
	t.Helper()
	for range 20 {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		address := l.Addr().String()
		_ = l.Close()
		ctx, cancel := context.WithCancel(context.Background())
		out, done := &signalingWriter{did: make(chan struct{})}, make(chan error, 1)
		go func() { done <- ServeDemo(ctx, []string{name + "=" + address}, out) }()
		select {
		case err := <-done:
			cancel()
			if !errors.Is(err, syscall.EADDRINUSE) {
				t.Fatal(err)
			}
			continue
		case <-out.did:
		}
		t.Cleanup(func() {
			cancel()
			if err := <-done; err != nil {
				t.Error(err)
			}
		})
		return address
	}
	t.Fatal("every port was taken by somebody else")
	return ""
}

func TestDemoEndpointTogglesItsHealth(t *testing.T) {
	address := serveDemo(t, "shop/a@west/a")
	client := &http.Client{Timeout: 30 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
	get := func(path string) (int, string) {
		t.Helper()
		r, err := client.Get("http://" + address + path)
		if err != nil {
			t.Fatal(err)
		}
		b, _ := io.ReadAll(r.Body)
		_ = r.Body.Close()
		return r.StatusCode, string(b)
	}
	expectStatus := func(path string, status int) {
		t.Helper()
		if got, _ := get(path); got != status {
			t.Errorf("%s: status %d, want %d", path, got, status)
		}
	}
	postTo := func(path string) {
		t.Helper()
		// A request may time out on a busy machine.
		await.Until(t, time.Minute, path, func() error { return post(t.Context(), "http://"+address+path) })
	}
	if _, body := get("/"); !strings.Contains(body, "shop/a@west/a") {
		t.Errorf("/ says %q, want the endpoint's name", body)
	}
	expectStatus("/healthz", http.StatusOK)
	expectStatus("/fail", http.StatusMethodNotAllowed) // only POST changes the health
	postTo("/fail")
	expectStatus("/healthz", http.StatusServiceUnavailable)
	postTo("/recover")
	expectStatus("/healthz", http.StatusOK)
}

func TestStopKillsProcessThatIgnoresSIGTERM(t *testing.T) {
	l := &Lab{starter: child.NewStarter()}
	defer l.starter.Close()
	log := filepath.Join(t.TempDir(), "log")
	graceful, err := l.startProcess("graceful", log, exec.Command("sleep", "1000"))
	if err != nil {
		t.Fatal(err)
	}
	stubborn, err := l.startProcess("stubborn", log, exec.Command("sh", "-c", "trap '' TERM; echo stubborn; while :; do sleep 0.1; done"))
	if err != nil {
		t.Fatal(err)
	}
	for !strings.Contains(child.Tail(log, 1), "stubborn") { // wait until the trap is set
		time.Sleep(5 * time.Millisecond)
	}
	stop([]*process{stubborn, graceful}, time.Second) // enough time for the process that obeys the signal
	if graceful.Running() || stubborn.Running() {
		t.Error("a process still runs")
	}
	if !strings.Contains(exitReason(graceful), syscall.SIGTERM.String()) {
		t.Errorf("the graceful process ended by %s, want SIGTERM", exitReason(graceful))
	}
	if !strings.Contains(exitReason(stubborn), syscall.SIGKILL.String()) {
		t.Errorf("the stubborn process ended by %s, want SIGKILL", exitReason(stubborn))
	}
}

// A measurement passes if it has no error and, if it has a limit, took strictly less than that.
func TestMeasurementPassesOrFails(t *testing.T) {
	for _, tc := range []struct {
		m  measurement
		ok bool
	}{
		{measurement{took: time.Second, limit: 2 * time.Second}, true},
		{measurement{took: 2 * time.Second, limit: 2 * time.Second}, false},
		{measurement{note: "all"}, true},
		{measurement{err: io.EOF}, false},
	} {
		if tc.m.ok() != tc.ok {
			t.Errorf("%+v: ok is %v", tc.m, !tc.ok)
		}
	}
}
