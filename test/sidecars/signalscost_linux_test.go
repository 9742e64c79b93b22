//go:build e2e

package sidecars

import (
	"fmt"
	"testing"
	"time"

	"github.com/federator/federator/bootstrap"
	"github.com/federator/federator/test/performance/result"
	"github.com/federator/federator/xds/ir"
)

// withoutSignals makes a sidecar neither record nor send golden signals, and gather its statistics only on demand.
func withoutSignals(config bootstrap.Document) {
	delete(config["node"].(bootstrap.Document)["metadata"].(bootstrap.Document), ir.SignalsMetadataKey)
	for _, key := range []string{"stats_sinks", "stats_config", "stats_flush_interval", "stats_eviction_interval"} {
		delete(config, key)
	}
	config["stats_flush_on_admin"] = true
}

// TestPerformanceGoldenSignalsInASidecar measures what counting costs a sidecar.
//
// Six callers have the same configuration, except that three have a bootstrap without golden signals. They take
// turns, in 101 rounds of 200 HTTP/1.1 requests over mTLS, one after another. The CPU time is that of the caller's Envoy alone:
// the median of the rounds, averaged over the three. Do not compare it with that of concurrent requests. The result includes the
// access log of "federator tap", which is off. The baseline lacks that too.
func TestPerformanceGoldenSignalsInASidecar(t *testing.T) {
	result.Require(t)
	w := newSite(t)
	server := w.pod("shop/server")
	server.serveHTTP(80)
	var services []any
	for i := range 10 {
		services = append(services, w.service(fmt.Sprint("shop/web-", i), "http", 80, server))
	}
	server.inject()
	// Two processes of the same Envoy differ by about as much as is to be measured, so each kind has several.
	const with, without = 0, 1
	var paths [2][]*measuredPath
	for i := range result.Size(6, 2) {
		client := w.pod(fmt.Sprint("team/client-", i))
		if i%2 == without {
			client.editBootstrap = withoutSignals
		}
		client.inject()
		paths[i%2] = append(paths[i%2], &measuredPath{client: client.httpClient(true), address: services[0], envoys: []*pod{client}})
	}
	mean := func(kind int, of func(*measuredPath) float64) (sum float64) {
		for _, path := range paths[kind] {
			sum += of(path)
		}
		return sum / float64(len(paths[kind]))
	}
	each := func(do func(*measuredPath)) {
		for i := range paths[with] {
			do(paths[with][i])
			do(paths[without][i])
		}
	}
	record := func(row result.Row, of func(*measuredPath) float64) {
		row.Table, row.Value, row.Baseline, row.BaselineName = "signals", mean(with, of), mean(without, of), "without signals"
		result.Record(t, row)
	}
	callAll := func(path *measuredPath) {
		for _, at := range services {
			path.envoys[0].gets(at, "/", "200")
		}
	}

	each(callAll)
	for range result.Size(101, 3) {
		each(func(path *measuredPath) { path.round(w, result.Size(200, 10)) })
	}
	record(result.Row{What: "CPU of the caller's sidecar for one HTTP request", Unit: result.Seconds, MaxRatio: 1.03},
		func(path *measuredPath) float64 { return result.Median(path.cpu) })

	used, reports := map[*measuredPath]time.Duration{}, result.Size(6, 1)
	for range reports {
		each(callAll)
		each(func(path *measuredPath) { used[path] -= path.envoys[0].cpu() })
		time.Sleep(ir.SignalsInterval)
		each(func(path *measuredPath) { used[path] += path.envoys[0].cpu() })
	}
	record(result.Row{What: "Share of one core that it uses between requests, with ten services", Unit: result.Percent},
		func(path *measuredPath) float64 {
			return 100 * used[path].Seconds() / ir.SignalsInterval.Seconds() / float64(reports)
		})
	if lines := w.Received.Lines("shop/web-9"); len(lines) != 1 {
		t.Errorf("expected the signals of the callers, found %q", lines)
	}
}
