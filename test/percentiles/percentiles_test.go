//go:build e2e

package percentiles

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/federator/federator/internal/api/loadpb"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/xds/ir"
)

const (
	requestsPerSecond = 50
	// window is that of Load.Top. The generator's own samples cover one more report, because their ends differ.
	window    = 10 * time.Second
	tolerance = 0.10
)

// delayAt returns the quantile u of a server's delays. Its 50th, 95th and 99th percentiles are 1.5, 4.3 and 13 times the base.
func delayAt(u float64, base time.Duration) time.Duration {
	factor := 1 + u
	switch {
	case u >= 0.965:
		factor = 10 + 4*(u-0.965)/0.035
	case u >= 0.88:
		factor = 4 + 4*(u-0.88)
	}
	return time.Duration(factor * float64(base))
}

// generator sends requests from a region to a service at a fixed rate, and records how long each has taken.
type generator struct {
	from, service, to string
	base              time.Duration

	mu      sync.Mutex
	samples []sample
	failure error
}

type sample struct {
	end     time.Time
	seconds float64
}

func (g *generator) run(ctx context.Context, e proxy) {
	var requests sync.WaitGroup
	defer requests.Wait()
	ticks := time.Tick(time.Second / requestsPerSecond)
	for i := 0; ctx.Err() == nil; i++ {
		<-ticks
		// Multiples of the golden ratio give every period of some seconds the same distribution.
		_, u := math.Modf(float64(i) * math.Phi)
		requests.Go(func() {
			began := time.Now()
			err := e.get(g.service, "delay="+delayAt(u, g.base).String())
			done := sample{time.Now(), time.Since(began).Seconds()}
			g.mu.Lock()
			defer g.mu.Unlock()
			g.samples, g.failure = append(g.samples, done), errors.Join(g.failure, err)
		})
	}
}

// recent returns the sorted latencies of some generators.
func recent(generators ...*generator) (seconds []float64) {
	for _, g := range generators {
		g.mu.Lock()
		for _, s := range g.samples {
			if time.Since(s.end) < window+ir.SignalsInterval {
				seconds = append(seconds, s.seconds)
			}
		}
		g.mu.Unlock()
	}
	slices.Sort(seconds)
	return seconds
}

// compare describes a row beside the measurements of the generators that it covers. It fails if they differ.
func compare(what string, row *loadpb.TopRow, generators ...*generator) (string, error) {
	own, p := recent(generators...), row.GetPercentiles()
	if len(own) == 0 {
		return "", fmt.Errorf("%s: the generators have no samples", what)
	}
	rate := float64(len(own)) / (window + ir.SignalsInterval).Seconds()
	line := fmt.Sprintf("%-24s %5.1f/s (%5.1f)", what, row.GetRequestsPerSecond(), rate)
	worst := math.Abs(row.GetRequestsPerSecond()/rate - 1)
	for i, found := range []float64{p.GetP50Seconds(), p.GetP95Seconds(), p.GetP99Seconds()} {
		percentile := []int{50, 95, 99}[i]
		measured := own[(len(own)*percentile+99)/100-1]
		line += fmt.Sprintf("   p%d %5.1f ms (%5.1f, %+.1f %%)", percentile, 1000*found, 1000*measured, 100*(found/measured-1))
		worst = max(worst, math.Abs(found/measured-1))
	}
	if worst > tolerance {
		return line, errors.New(line)
	}
	return line, nil
}

func TestPercentilesAreThoseThatTheClientsMeasure(t *testing.T) {
	regions := []string{"west", "east", "south"}
	f := newFederation(t, regions...)
	f.serve("west", "web")
	f.serve("east", "web")
	f.serve("south", "web", "archive")
	generators := []*generator{
		{from: "west", service: "web", to: "west", base: 20 * time.Millisecond},
		{from: "east", service: "web", to: "east", base: 28 * time.Millisecond},
		{from: "south", service: "web", to: "south", base: 36 * time.Millisecond},
		{from: "west", service: "archive", to: "south", base: 14 * time.Millisecond},
	}
	envoys := map[string]proxy{}
	for _, region := range regions {
		envoys[region] = f.startEnvoy(region, "shop/frontend", func(printed string) string { return printed })
	}
	for _, g := range generators {
		f.Await("an answer in "+g.from, func() error { return envoys[g.from].get(g.service, "") })
	}
	ctx, stop := context.WithCancel(t.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer stop()
	for _, g := range generators {
		running.Go(func() { g.run(ctx, envoys[g.from]) })
	}
	wait.For(ctx, window+ir.SignalsInterval) // the load, not a delay of the replicas

	for _, region := range regions {
		load := f.load(region)
		var table string
		f.Await("the percentiles in "+region, func() (err error) {
			table, err = compareAll(ctx, load, generators)
			return err
		})
		t.Logf("as %s reports them, and as the generators have measured them:\n%s", region, table)
	}
	stop()
	running.Wait()
	for _, g := range generators {
		must.OK(f, g.failure)
	}
}

// compareAll compares each edge, and shop/web in all regions together.
func compareAll(ctx context.Context, load loadpb.LoadClient, generators []*generator) (string, error) {
	var lines []string
	var failures []error
	check := func(what string, filter *loadpb.Key, generators ...*generator) {
		top, err := load.Top(ctx, &loadpb.TopRequest{Filter: filter})
		line, mismatch := compare(what, top.GetTotal(), generators...)
		lines, failures = append(lines, line), append(failures, err, mismatch)
	}
	for _, g := range generators {
		edge := &loadpb.Key{Service: "shop/" + g.service, ClientRegion: g.from, Region: g.to}
		check(fmt.Sprint(g.service, ", ", g.from, " to ", g.to), edge, g)
	}
	check("web, all regions", &loadpb.Key{Service: "shop/web"}, generators[:3]...)
	return strings.Join(lines, "\n"), errors.Join(failures...)
}
