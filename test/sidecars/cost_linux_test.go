//go:build e2e

package sidecars

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/access"
	"github.com/federator/federator/test/internal/minimalenvoy"
	"github.com/federator/federator/test/performance/result"
)

// The filters of the server's Envoy in a [site.minimalPair].
const readsHTTP, forwardsBytes = "http", "tcp"

// minimalPair starts two minimal Envoys with mTLS, which lead from port 8000 of the client's loopback to port 80 of the server.
func (w *site) minimalPair(namespace, serverFilter string) (client, server *pod) {
	client, server = w.pod(namespace+"/client"), w.pod(namespace+"/server")
	server.serveHTTP(80)
	between := netip.AddrPortFrom(server.IP(), 8000)
	server.startEnvoy(json.RawMessage(minimalenvoy.Bootstrap(minimalenvoy.Hop{
		From: between, To: netip.AddrPortFrom(server.IP(), 80), ReadsHTTP: serverFilter == readsHTTP, ServerSVID: server.writeIdentity().SVID,
	})))
	client.startEnvoy(json.RawMessage(minimalenvoy.Bootstrap(minimalenvoy.Hop{
		From: netip.MustParseAddrPort("127.0.0.1:8000"), To: between, ReadsHTTP: true, ClientSVID: client.writeIdentity().SVID,
	})))
	client.gets("127.0.0.1:8000", "/", "200")
	return client, server
}

// cpu returns how long all threads of the pod's Envoy have run.
func (p *pod) cpu() (total time.Duration) {
	threads, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/schedstat", p.process.PID()))
	p.w.Must(err)
	for _, file := range threads {
		text, err := os.ReadFile(file)
		p.w.Must(err)
		nanoseconds, err := strconv.Atoi(strings.Fields(string(text))[0])
		p.w.Must(err)
		total += time.Duration(nanoseconds)
	}
	return total
}

// measuredPath collects the CPU per request of each round, and the latency of all requests.
type measuredPath struct {
	client *http.Client
	// moreClients send at the same time, each on a connection of its own.
	moreClients    []*http.Client
	address        any
	envoys         []*pod
	cpu, latencies []float64
}

func (m *measuredPath) round(w *site, requests int) {
	used := func() (total time.Duration) {
		for _, p := range m.envoys {
			total += p.cpu()
		}
		return total
	}
	before := used()
	clients := append([]*http.Client{m.client}, m.moreClients...)
	latencies := make([]float64, requests)
	var sending errgroup.Group
	for first, client := range clients {
		sending.Go(func() error {
			for i := first; i < requests; i += len(clients) {
				began := time.Now()
				answer := request(client, http.MethodGet, m.address, "/")
				latencies[i] = time.Since(began).Seconds()
				if err := expect(answer, "200"); err != nil {
					return err
				}
			}
			return nil
		})
	}
	w.Must(sending.Wait())
	m.latencies = append(m.latencies, latencies...)
	m.cpu = append(m.cpu, (used()-before).Seconds()/float64(requests))
}

func (m *measuredPath) latency(percentile int) float64 {
	return slices.Sorted(slices.Values(m.latencies))[len(m.latencies)*percentile/100]
}

// loadedPath returns a path that a pod calls on eight connections at once.
func loadedPath(client *pod, address any, envoys ...*pod) *measuredPath {
	m := &measuredPath{client: client.httpClient(true), address: address, envoys: envoys}
	for range 7 {
		m.moreClients = append(m.moreClients, client.httpClient(true))
	}
	return m
}

// Each baseline reads HTTP as often as the sidecars beside it: the server's sidecar does so only for a policy on paths.
//
// A client sends HTTP/1.1 requests on eight connections to a server in another network namespace: through two transparent
// sidecars, through two Envoys with a minimal hand-written configuration and mTLS, and directly. The paths take turns, in 21
// rounds of 4,000 requests. Each Envoy has one worker thread. The CPU time is the median of the rounds, for both Envoys together.
// The added latency is the difference to the same percentile of the direct requests.
func TestPerformanceSidecarRequests(t *testing.T) {
	result.Require(t)
	w := newSite(t)
	client := w.meshed("shop/client")
	meshedPair := func(name string) *measuredPath {
		server := w.pod("shop/" + name)
		server.serveHTTP(80)
		service := w.service("shop/"+name, "http", 80, server)
		server.inject()
		client.gets(service, "/", "200")
		return loadedPath(client, service, client, server)
	}
	sidecars := meshedPair("web")
	withPolicy := meshedPair("guarded")
	w.Object(catalog.KindAccessPolicy, "shop/guarded", access.Policy{
		TargetRefs: []access.TargetRef{{Kind: "Service", Name: "guarded"}},
		Deny:       []access.Rule{{Paths: []string{"/admin/*"}}},
	})
	client.gets(withPolicy.address, "/admin", "403")

	plainClient, plainServer := w.minimalPair("once", forwardsBytes)
	minimal := loadedPath(plainClient, "127.0.0.1:8000", plainClient, plainServer)
	direct := loadedPath(plainClient, plainServer.port(80))
	plainClient, plainServer = w.minimalPair("twice", readsHTTP)
	minimalHTTP := loadedPath(plainClient, "127.0.0.1:8000", plainClient, plainServer)
	for range result.Size(21, 1) {
		for _, path := range []*measuredPath{sidecars, minimal, withPolicy, minimalHTTP, direct} {
			path.round(w, result.Size(4000, 16))
		}
	}
	const baseline = "two minimal Envoys"
	result.Record(t, result.Row{
		Table: "sidecars", What: "CPU of two sidecars for one HTTP request", Unit: result.Seconds, Value: result.Median(sidecars.cpu),
		Baseline: result.Median(minimal.cpu), BaselineName: baseline, MaxRatio: 1.2,
	})
	result.Record(t, result.Row{
		Table: "sidecars", What: "CPU of two sidecars for one HTTP request, with a policy on paths", Unit: result.Seconds,
		Value: result.Median(withPolicy.cpu), Baseline: result.Median(minimalHTTP.cpu), BaselineName: "both read HTTP", MaxRatio: 1.2,
	})
	for _, percentile := range []int{50, 99} {
		result.Record(t, result.Row{
			Table: "sidecars", What: fmt.Sprintf("Without a policy, the latency that they add at the %dth percentile", percentile), Unit: result.Seconds,
			Value:    sidecars.latency(percentile) - direct.latency(percentile),
			Baseline: minimal.latency(percentile) - direct.latency(percentile), BaselineName: baseline,
		})
	}
}

// memory returns a line of the status of the pod's Envoy, in bytes.
func (p *pod) memory(field string) float64 {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", p.process.PID()))
	p.w.Must(err)
	kib, err := strconv.ParseFloat(string(regexp.MustCompile(field + `:\s+(\d+)`).FindSubmatch(status)[1]), 64)
	p.w.Must(err)
	return kib * 1024
}

// TestPerformanceSidecarMemory compares a sidecar's memory in a large and a small cluster.
//
// Half of the Services that the sidecar does not call are in its own namespace. The figures are VmRSS and RssAnon
// of Envoy. The difference is Envoy's program file, which all sidecars of a node share.
func TestPerformanceSidecarMemory(t *testing.T) {
	result.Require(t)
	among := func(services int) *pod {
		w := newSite(t)
		server, other := w.meshed("shop/server"), w.pod("shop/other")
		server.serveHTTP(80)
		for i := range services - 10 { // half of them are in the caller's own namespace
			w.service(fmt.Sprintf("%s/other-%d", []string{"team", "shop"}[i%2], i), "http", 80, other)
		}
		client := w.meshed("team/client")
		for i := range 10 {
			client.gets(w.service(fmt.Sprint("shop/web-", i), "http", 80, server), "/", "200")
		}
		return client
	}
	few, many := among(100), among(result.Size(10_000, 200))
	for _, row := range []struct{ what, field string }{
		{"Resident memory of a sidecar's Envoy that calls ten of 10,000 services", "VmRSS"},
		{"The part of it that other Envoys on the node do not share", "RssAnon"},
	} {
		result.Record(t, result.Row{
			Table: "sidecars", What: row.what, Unit: result.Bytes, Value: many.memory(row.field),
			Baseline: few.memory(row.field), BaselineName: "among 100 services", MaxRatio: 1.1,
		})
	}
}
