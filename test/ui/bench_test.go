//go:build e2e && !race

package ui

import (
	"context"
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/fleet"
	"github.com/federator/federator/test/support/requests"
)

const benchServices = 10_000

// BenchmarkPage runs two regions that each export 10,000 services. It reports the time from
// opening the URL until the overview is drawn, and the CPU of the connected agent for each view,
// while a service of another region changes four times a second. Subtract the figure of no-page.
func BenchmarkPage(b *testing.B) {
	f := newFleet(b)
	regions := []string{"one", "two"} // a third would swap ranks by round-trip time, which is expensive
	for i, region := range regions {
		f.Serve(region, servicesFile(benchServices, i+1))
	}
	f.Grow(1, regions...)
	agent := f.Replicas("one")[0]
	await.Until(f, patience, "all services to arrive", func() error {
		status, err := agent.Status()
		if err == nil && status.GetEndpoints() != 4*benchServices {
			err = fmt.Errorf("%d endpoints", status.GetEndpoints())
		}
		return err
	})
	// New endpoints ramp up, which costs far more than the page.
	for tries := 0; tries < 10 && cpuPercent(b, agent.PID()) > 4; tries++ {
		b.Log("waiting until the agent is idle")
	}
	page := newTab(b)
	url, _ := serve(f, "ui", "--socket", agent.Sock)
	began := time.Now()
	page.open(url)
	page.has(".ribbon")
	b.ReportMetric(time.Since(began).Seconds(), "s-to-first-view")

	var changing sync.WaitGroup
	ctx, stop := context.WithCancel(b.Context())
	defer changing.Wait()
	defer stop()
	changing.Go(func() { keepChanging(ctx, b, f.Replicas("two")[0]) })
	paths := []string{"/", "/services?q=app", "/services/team-00/app-00001", "/graph", "/operations", "/identity", "/problems", "/sidecars"}
	for _, path := range paths {
		page.visit(path, "Live")
		name, _, _ := strings.Cut(path, "?")
		b.ReportMetric(cpuPercent(b, agent.PID()), "%CPU"+name)
	}
	page.do(chromedp.Navigate("about:blank"))
	b.ReportMetric(cpuPercent(b, agent.PID()), "%CPU-no-page")
}

func keepChanging(ctx context.Context, b *testing.B, r *fleet.Replica) {
	for i := 0; wait.For(ctx, 250*time.Millisecond); i++ {
		document := fmt.Sprintf("services: [{name: busy/app, ports: [{name: http, port: 80}], endpoints: [{address: 10.9.0.%d}]}]", 1+i%200)
		if err := r.Apply(requests.Services(document)); err != nil {
			b.Error(err)
			return
		}
	}
}

// cpuPercent returns the share of a core that a process uses, once the previous view's streams have ended.
func cpuPercent(b *testing.B, pid int) float64 {
	const ticksPerSecond = 100
	window := 30 * time.Second
	if testing.Short() {
		window = 5 * time.Second
	}
	ticks := func() float64 {
		stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
		if err != nil {
			b.Fatal(err)
		}
		fields := strings.Fields(string(stat[strings.LastIndex(string(stat), ")"):]))
		user, _ := strconv.ParseFloat(fields[12], 64)
		system, _ := strconv.ParseFloat(fields[13], 64)
		return user + system
	}
	time.Sleep(3 * time.Second)
	before := ticks()
	time.Sleep(window)
	return 100 * (ticks() - before) / ticksPerSecond / window.Seconds()
}
