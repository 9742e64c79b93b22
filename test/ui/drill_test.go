//go:build e2e && !race

package ui

import (
	"context"
	"net/http"
	"path/filepath"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/federator/federator/internal/host/child"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/test/support/fleet"
	"github.com/federator/federator/test/support/must"
)

// Two regions have a registered server of shop/checkout each, and an Envoy in west calls it.
func TestThePageShowsADrillThatPassesAndACallerThatStays(t *testing.T) {
	t.Parallel()
	s := &fixture{Fleet: newFleet(t)}
	s.Grow(1, "west", "east")
	s.home = s.Replicas("west")[0]
	west := s.register("west")
	s.register("east")
	url, _ := serve(s.Fleet, "ui", "--allow-changes", "--socket", s.home.Sock)
	b := newTab(t)
	b.open(url)
	b.visit("/services/shop/checkout", "2 of 2 endpoints healthy")
	var calling sync.WaitGroup
	t.Cleanup(calling.Wait)
	frontend := s.Address() + ":15001"
	s.envoy("shop/frontend", "xds", "bootstrap", "--envoy", "--listen", frontend)
	calling.Go(func() { keepCalling(t.Context(), "http://"+frontend, "checkout.shop", 50*time.Millisecond) })
	s.Watch(fleet.ServiceName("shop/checkout"), s.Replicas("")...)

	t.Log("the views that need Envoy")
	b.inspect(view{"envoy-service", "/services/shop/checkout", all("#percentiles", "#callers .name", "#statuses", ".endpoint-load")}, 2)
	b.inspect(view{"envoy-graph", "/graph", `.edge[data-from="shop/frontend"][data-to="shop/checkout"]`}, 2)
	b.inspect(view{"envoy-overview", "/", ".measured[data-from=west][data-to=west]"}, 2)

	t.Log("a drill passes")
	b.startDrill("region", "west", "ramp", "0s", "hold", "20s", "return", "0s")
	b.has(".ribbon[data-from=west][data-to=east]")
	const report = "document.querySelector('iframe').contentDocument"
	b.until("document.querySelector('h1 .badge').innerText === 'Judging'")
	b.until("%[1]s.querySelector('#verdict.judging') && !/unproven|failed lookups|none were seen/i.test(%[1]s.body.innerText)", report)
	b.inspect(view{"drill-judging", b.evaluate("location.pathname"), "h1 .badge"}, 2)
	b.until("document.querySelector('h1 .badge').innerText === 'Passed'")
	b.until("%[1]s.querySelector('#verdict.passed') && %[1]s.querySelectorAll('.pill.passed').length === 2", report)
	b.inspect(view{"drill-passed", b.evaluate("location.pathname"), "h1 .badge.good"}, 2)
	b.visit("/operations", "Passed")

	t.Log("a client keeps its connection to the evacuated region")
	calling.Go(func() { callOnOneConnection(t.Context(), "http://"+west+":8080") })
	b.visit("/services/shop/checkout")
	b.until("document.querySelector('#arrivals tbody')?.innerText.includes(%q)", west)
	b.lacks("#arrivals .status.warn")
	s.run("evacuate", "west", "--for", "1h")
	b.until("/Still calls the withdrawn endpoint, on a connection/.test(document.querySelector('#arrivals tbody tr').innerText)")
	b.inspect(view{"callers", "/services/shop/checkout", "#arrivals .status.warn"}, 2)
}

// register starts a server of shop/checkout and "federator register" beside it, and returns its address.
func (s *fixture) register(region string) string {
	address := s.Address()
	s.listen(address)
	token := s.Replicas(region)[0].CLI("svid", "token", "create", "shop/checkout", "--service", "shop/checkout", "--cidr", address+"/32").OK(s)
	state := filepath.Join(s.Dir, "machine-"+region)
	cmd := s.Command("register", "--join", s.Write(region+".token", token.Out), "--state", state, "--ip", address,
		"--service", "shop/checkout", "--port", "http=8080", "--drain", "1s")
	process, err := child.Launch(s.Start, state+".log", cmd)
	must.OK(s, err)
	s.Cleanup(func() {
		if process.End(syscall.SIGTERM, time.Minute); s.Failed() {
			s.Log(child.Tail(state+".log", 10))
		}
	})
	return address
}

func callOnOneConnection(ctx context.Context, url string) {
	client := &http.Client{Transport: &http.Transport{}, Timeout: time.Minute}
	defer client.CloseIdleConnections()
	for wait.For(ctx, 100*time.Millisecond) {
		if response, err := client.Get(url); err == nil {
			_ = response.Body.Close()
		}
	}
}
