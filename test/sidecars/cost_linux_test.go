//go:build e2e

package sidecars

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/test/performance/result"
)

// minimalEnvoy is a hand-written bootstrap with one HTTP listener and one cluster. It is a format for the listener's
// address and transport socket, and those of the cluster.
const minimalEnvoy = `{"static_resources": {
  "listeners": [{"address": {"socket_address": {"address": %q, "port_value": 8000}}, "filter_chains": [{%s "filters": [{"name": "http", "typed_config": {
    "@type": "type.googleapis.com/envoy.extensions.filters.network.http_connection_manager.v3.HttpConnectionManager", "stat_prefix": "all",
    "route_config": {"virtual_hosts": [{"name": "all", "domains": ["*"], "routes": [{"match": {"prefix": "/"}, "route": {"cluster": "next"}}]}]},
    "http_filters": [{"name": "router", "typed_config": {"@type": "type.googleapis.com/envoy.extensions.filters.http.router.v3.Router"}}]}}]}]}],
  "clusters": [{%s "name": "next", "load_assignment": {"cluster_name": "next", "endpoints": [{"lb_endpoints": [
    {"endpoint": {"address": {"socket_address": {"address": %q, "port_value": %d}}}}]}]}}]}}`

// minimalTLS is a format for the kind of context, its other fields, and the directory of the certificate.
const minimalTLS = `"transport_socket": {"name": "tls", "typed_config": {
  "@type": "type.googleapis.com/envoy.extensions.transport_sockets.tls.v3.%sTlsContext", %s "common_tls_context": {
    "tls_params": {"tls_maximum_protocol_version": "TLSv1_3"},
    "tls_certificates": [{"certificate_chain": {"filename": "%[3]s/svid.pem"}, "private_key": {"filename": "%[3]s/key.pem"}}],
    "validation_context": {"trusted_ca": {"filename": "%[3]s/bundle.pem"}}}}},`

// minimalPair starts two minimal Envoys with mTLS, which lead from port 8000 of the client's loopback to port 80 of the server.
func (w *site) minimalPair() (client, server *pod) {
	client, server = w.pod("plain/client"), w.pod("plain/server")
	server.serveHTTP(80)
	downstream := fmt.Sprintf(minimalTLS, "Downstream", `"require_client_certificate": true,`, server.writeIdentity().SVID)
	server.startEnvoy(json.RawMessage(fmt.Sprintf(minimalEnvoy, server.Address(), downstream, "", server.Address(), 80)))
	upstream := fmt.Sprintf(minimalTLS, "Upstream", "", client.writeIdentity().SVID)
	client.startEnvoy(json.RawMessage(fmt.Sprintf(minimalEnvoy, "127.0.0.1", "", upstream, server.Address(), 8000)))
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
	client         *http.Client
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
	for range requests {
		began := time.Now()
		answer := request(m.client, http.MethodGet, m.address, "/")
		m.latencies = append(m.latencies, time.Since(began).Seconds())
		w.is("a request", answer, "200")
	}
	m.cpu = append(m.cpu, (used()-before).Seconds()/float64(requests))
}

func (m *measuredPath) latency(percentile int) float64 {
	return slices.Sorted(slices.Values(m.latencies))[len(m.latencies)*percentile/100]
}

func TestPerformanceSidecarRequests(t *testing.T) {
	result.Require(t)
	w := newSite(t)
	client, server := w.meshed("shop/client"), w.pod("shop/server")
	server.serveHTTP(80)
	web := w.service("shop/web", "http", 80, server)
	server.inject()
	client.gets(web, "/", "200")
	plainClient, plainServer := w.minimalPair()

	sidecars := &measuredPath{client: client.httpClient(true), address: web, envoys: []*pod{client, server}}
	minimal := &measuredPath{client: plainClient.httpClient(true), address: "127.0.0.1:8000", envoys: []*pod{plainClient, plainServer}}
	direct := &measuredPath{client: plainClient.httpClient(true), address: plainServer.port(80)}
	for range result.Size(21, 1) {
		for _, path := range []*measuredPath{sidecars, minimal, direct} {
			path.round(w, result.Size(1000, 10))
		}
	}
	const baseline = "two minimal Envoys"
	result.Record(t, result.Row{
		Table: "sidecars", What: "CPU of two sidecars for one HTTP request", Unit: result.Seconds, Value: result.Median(sidecars.cpu),
		Baseline: result.Median(minimal.cpu), BaselineName: baseline, MaxRatio: 1.15,
	})
	for _, percentile := range []int{50, 99} {
		result.Record(t, result.Row{
			Table: "sidecars", What: fmt.Sprintf("The latency that they add at the %dth percentile", percentile), Unit: result.Seconds,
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
			Baseline: few.memory(row.field), BaselineName: "of 100", MaxRatio: 1.1,
		})
	}
}
