//go:build e2e

package traffic

import (
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/federator/federator/test/internal/tracingexample"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/fleet"
	"github.com/federator/federator/test/support/must"
)

// telemetryYAML returns a TelemetryPolicy for a service, or for the namespace if the name is "all".
func telemetryYAML(service, settings string) string {
	if service != "all" {
		settings = fmt.Sprintf("targetRefs: [{kind: Service, name: %s}], %s", service, settings)
	}
	return fmt.Sprintf("\n---\napiVersion: federator.dev/v1alpha1\nkind: TelemetryPolicy\nmetadata: {name: %s, namespace: $NS}\nspec: {%s}\n", service, settings)
}

func tracingTo(c *collector, percentage int) string {
	return fmt.Sprintf("tracing: {samplingPercentage: %d, collector: {address: '%s'}}", percentage, c.endpoint.address())
}

func (s *scenario) workloadID(account string) string {
	return "spiffe://" + fleet.TrustDomain + "/ns/" + s.namespace + "/sa/" + account
}

// The request goes from a gRPC program in west through its Envoy, by mTLS to an Envoy in east, and to a
// gRPC program there.
func TestOneTraceCrossesGRPCEnvoyAndTwoRegions(t *testing.T) {
	s := newScenario(t)
	otlp := s.collector()
	webSpans, err := tracingexample.NewProvider(t.Context(), otlp.endpoint.address(), "web", "west")
	must.OK(s, err)
	defer webSpans.Shutdown(t.Context())
	shopSpans, err := tracingexample.NewProvider(t.Context(), otlp.endpoint.address(), "shop", "east")
	must.OK(s, err)
	defer shopSpans.Shutdown(t.Context())
	dialOption, _ := tracingexample.Options(webSpans)
	_, serverOption := tracingexample.Options(shopSpans)

	shop := s.grpcServer("shop", serverOption)
	program := shop.address()
	shop.ip, shop.identity = s.local.Address(), s.identity("shop")
	s.export("east", "shop", shop)
	s.export("south", "otel", &otlp.endpoint)
	s.run("east", "mtls", "require", "$NS/shop")
	s.apply("east", telemetryYAML("shop", "accessLog: {}, tracing: {samplingPercentage: 0, collector: {service: 'otel.$NS:8080'}}"))
	s.awaitOutput("west", `telemetry.*otel\.$NS:8080`, "resolve", "$NS/shop", "--path", "/")
	sidecar := s.startEnvoy("east", "shop", shop.address(), "--listen", "off", "--serve", shop.address()+"="+program).flushQuickly()
	caller := s.envoy("west", "web").flushQuickly()
	web := s.dialGRPC("gRPC", caller.address, grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithAuthority(s.host("shop")), dialOption)
	web.await(request{}, "a response", func(r response) bool { return r.err == nil })

	var chain []span
	await.Until(s, patience, "a trace of four spans, each the parent of the next", func() error {
		web.call(request{})
		must.OK(s, webSpans.ForceFlush(t.Context()))
		must.OK(s, shopSpans.ForceFlush(t.Context()))
		for _, root := range otlp.find(func(c span) bool { return c.parent == "" }) {
			if chain = descendants(otlp, root); len(chain) == 4 {
				return nil
			}
		}
		return fmt.Errorf("found %v", chain)
	})
	if all := otlp.find(func(c span) bool { return c.trace == chain[0].trace }); len(all) != len(chain) {
		t.Errorf("expected no other span in the trace, found %v", all)
	}
	id := s.workloadID("web")
	for i, want := range []map[string]string{
		{"service.name": "web", "cloud.region": "west"},
		{"service.name": "web.$NS", "federator.side": "client", "federator.caller": id, "federator.source_region": "west", "federator.destination_region": "east"},
		{"service.name": "shop.$NS", "federator.side": "server", "federator.caller": id, "federator.source_region": "west", "federator.destination_region": "east"},
		{"service.name": "shop", "cloud.region": "east"},
	} {
		t.Log(chain[i])
		for name, value := range want {
			if chain[i].attributes[name] != s.expand(value) {
				t.Errorf("span %d: expected %s=%s, found %v", i, name, s.expand(value), chain[i])
			}
		}
	}
	if issuer := chain[2].attributes["federator.caller_issuer"]; !strings.Contains(issuer, "OU=west") {
		t.Errorf("expected the CA of west as the caller's issuer, found %q", issuer)
	}
	sidecar.awaitLog(func() {}, map[string]string{"trace_id": chain[0].trace, "caller": id, "source_region": "west", "destination_region": "east", "grpc_status": "OK"})
}

func descendants(c *collector, root span) []span {
	children := c.find(func(s span) bool { return s.trace == root.trace && s.parent == root.id })
	if len(children) != 1 {
		return []span{root}
	}
	return append([]span{root}, descendants(c, children[0])...)
}

// Before a replica notices the failure, Envoy retries in the other region.
func TestTheAccessLogNamesTheRegionThatAnswered(t *testing.T) {
	s := newScenario(t)
	near, far := s.server("near"), s.server("far")
	s.export("west", "shop", near)
	s.export("east", "shop", far)
	s.apply("west", telemetryYAML("all", "accessLog: {}"))
	tcpPort := s.local.Address() + ":5432"
	caller := s.envoy("west", "web", "--forward", tcpPort+"=shop.$NS")
	shop, id := caller.http("shop"), s.workloadID("web")
	shop.reaches(request{}, "near")
	shop.call(request{path: "/before/%25START_TIME%25?secret=1"})
	near.stop()
	shop.reaches(request{}, "far")
	shop.call(request{path: "/after"})
	s.httpClient(tcpPort, "shop").await(request{header: map[string]string{"Connection": "close"}}, "a response", func(r response) bool { return r.err == nil })

	nothing := func() {}
	caller.awaitLog(nothing, map[string]string{"path": "/after", "service": "$NS/shop", "caller": id, "source_region": "west", "destination_region": "east", "status": "200"})
	caller.awaitLog(nothing, map[string]string{"path": "/before/%25START_TIME%25", "destination_region": "west", "upstream": near.address()})
	caller.awaitLog(nothing, map[string]string{"protocol": "TCP", "caller": id, "destination_region": "east"})
	if wrong := caller.logLines(map[string]string{"upstream": far.address(), "destination_region": "west"}); len(wrong) > 0 {
		t.Errorf("expected the region of the last attempt, found %s", wrong)
	}
}

func TestErrorsOnlyLogsFailedRequests(t *testing.T) {
	s := newScenario(t)
	server, sidecar := s.sidecar("west", "shop", "shop")
	server.setBehavior(func(e echo) behavior {
		if strings.HasPrefix(e.Path, "/bad") {
			return behavior{status: http.StatusBadGateway, code: codes.NotFound}
		}
		return behavior{}
	})
	s.apply("west", serviceYAML("shop", "", server)+telemetryYAML("shop", "accessLog: {errorsOnly: true}"))
	await.Until(s, patience, "the server to read HTTP", func() error {
		if page, err := sidecar.Admin("/config_dump?resource=dynamic_listeners"); err != nil || !strings.Contains(page, "observed") {
			return fmt.Errorf("found no such filter chain: %v", err)
		}
		return nil
	})
	caller := s.envoy("west", "web")
	for _, c := range []*client{caller.http("shop"), caller.grpc("shop")} {
		c.reaches(request{}, "shop")
		c.call(request{path: "/bad/Call"})
	}
	for _, e := range []*envoyProxy{caller, sidecar} {
		e.awaitLog(func() {}, map[string]string{"path": "/bad/Call", "grpc_status": "NOT_FOUND"})
		e.awaitLog(func() {}, map[string]string{"path": "/bad/Call", "status": "502"})
		if lines := e.logLines(map[string]string{"path": defaultPath, "status": "200"}); len(lines) > 0 {
			t.Errorf("expected no successful request in the log, found %s", lines[0])
		}
	}
}

func TestEachServiceHasItsOwnSamplingAndCollector(t *testing.T) {
	s := newScenario(t)
	first, second, server := s.collector(), s.collector(), s.server("any")
	s.apply("west", serviceYAML("always", "", server)+serviceYAML("never", "", server)+serviceYAML("exempt", "", server)+
		telemetryYAML("all", tracingTo(first, 100))+telemetryYAML("never", tracingTo(second, 0))+telemetryYAML("exempt", ""))
	caller := s.envoy("west", "web").flushQuickly()
	const requests, parent = 20, "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"
	sampled := request{path: "/sampled?token=secret", header: map[string]string{"traceparent": parent, "x-request-id": "no UUID"}}
	for _, name := range []string{"exempt", "never", "always"} {
		c := caller.http(name)
		c.reaches(request{}, "any")
		for range requests {
			must.OK(s, c.call(request{path: "/" + name}).err)
		}
		if seen := c.call(sampled).Header.Get("traceparent"); (seen == parent) != (name == "exempt") {
			t.Errorf("%s: expected a new parent span only with tracing, found %q", name, seen)
		}
	}
	await.Until(s, patience, "the spans of all sampled requests", func() error {
		if found := []int{len(first.withPath("/always")), len(first.withPath("/sampled")), len(second.withPath("/sampled"))}; !slices.Equal(found, []int{requests, 1, 1}) {
			return fmt.Errorf("found %v", found)
		}
		return nil
	})
	if found := first.find(func(c span) bool { return strings.Contains(fmt.Sprint(c), "secret") }); len(found) > 0 {
		t.Errorf("expected no query string in a span, found %v", found)
	}
	if found := first.find(func(c span) bool { return c.attributes["federator.service"] != s.expand("$NS/always") }); len(found) > 0 {
		t.Errorf("expected only the spans of one service at its collector, found %v", found)
	}
	if found := second.find(func(span) bool { return true }); len(found) != 1 {
		t.Errorf("expected only the span that the caller had sampled at 0%%, found %v", found)
	}
}

func TestChangingATelemetryPolicyFailsNoRequest(t *testing.T) {
	s := newScenario(t)
	server, _ := s.sidecar("west", "shop", "shop")
	s.export("west", "shop", server)
	s.run("west", "mtls", "require", "$NS/shop")
	caller, otlp := s.envoy("west", "web"), s.collector()
	probe := caller.http("shop")
	var stops []func() (int, []error)
	for _, c := range []*client{caller.http("shop"), caller.grpc("shop")} {
		c.reaches(request{}, "shop")
		stops = append(stops, c.load(request{}, 2*time.Millisecond))
	}
	for _, step := range []struct {
		settings       string
		region, traced bool
	}{{"accessLog: {errorsOnly: true}", true, false}, {tracingTo(otlp, 100), true, true}, {"", false, false}, {tracingTo(otlp, 0), true, true}} {
		s.apply("west", telemetryYAML("shop", step.settings))
		probe.await(request{}, "the headers of "+step.settings, func(r response) bool {
			must.OK(s, r.err)
			return (r.Header.Get("x-federator-source-region") == "west") == step.region && (r.Header.Get("traceparent") != "") == step.traced
		})
		probe.reaches(request{}, "shop")
	}
	for _, stop := range stops {
		if sent, errs := stop(); len(errs) > 0 {
			t.Errorf("%d of %d requests failed: %v", len(errs), sent, errs)
		}
	}
}

// The owner of a service can list the server of another namespace as an endpoint.
func TestAPolicyDoesNotReachTheServersOfOtherNamespaces(t *testing.T) {
	s := newScenario(t)
	server, sidecar := s.sidecar("west", "other-$NS/shop", "shop")
	s.apply("west", serviceYAML("shop", "", server)+telemetryYAML("all", "accessLog: {}"))
	s.run("west", "mtls", "require", "$NS/shop") // which the server receives after the telemetry policy
	s.awaitStatus(s.callerTLS("web"), server, "GET", "/", http.StatusOK)
	if page, err := sidecar.Admin("/config_dump"); err != nil || strings.Contains(page, "observed") {
		t.Errorf("expected no telemetry at the server, found a filter chain for it, or the error %v", err)
	}
}

func TestTheMetricsPortServesOnlyMetrics(t *testing.T) {
	s := newScenario(t)
	dir, err := os.MkdirTemp("", "sds") // the path of a socket is short
	must.OK(s, err)
	s.Cleanup(func() { _ = os.RemoveAll(dir) })
	for _, admin := range [][]string{{"--admin", "off", "--sds-dir", dir}, nil} {
		address := s.local.Address() + ":15090"
		s.envoy("west", "web", append(admin, "--metrics", address)...)
		scraper := s.httpClient(address, "envoy")
		scraper.await(request{path: "/stats/prometheus?usedonly"}, "metrics", func(r response) bool { return strings.Contains(r.body, "envoy_cluster_upstream_cx_total") })
		for _, r := range []request{
			{path: "/"}, {path: "/stats"}, {path: "/config_dump"}, {path: "/stats/prometheus/../../config_dump"},
			{method: "POST", path: "/quitquitquit"}, {method: "POST", path: "/stats/prometheus"},
		} {
			if answer := scraper.call(r); answer.status != http.StatusNotFound {
				t.Errorf("%+v: expected the status 404, found %d", r, answer.status)
			}
		}
	}
}

func TestTheManualHasTheTracingExample(t *testing.T) {
	source, sourceErr := os.ReadFile("../internal/tracingexample/tracing.go")
	page, pageErr := os.ReadFile("../../docs/operate/telemetry.md")
	if _, code, _ := strings.Cut(string(source), "\n)\n\n"); sourceErr != nil || pageErr != nil || !strings.Contains(string(page), "```go\n"+code+"```") {
		t.Errorf("expected the functions of test/internal/tracingexample in docs/operate/telemetry.md (errors: %v, %v)", sourceErr, pageErr)
	}
}
