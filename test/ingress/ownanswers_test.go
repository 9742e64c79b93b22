//go:build e2e

package ingress

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/federator/federator/internal/api/tappb"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/ingresstest"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/suite"
	"github.com/federator/federator/test/support/xdsserver"
	"github.com/federator/federator/xds/ir"
)

const ownAnswerPolicies = `---
{apiVersion: federator.dev/v1alpha1, kind: TelemetryPolicy, metadata: {namespace: shop, name: edge},
  spec: {targetRefs: [{kind: Gateway, name: edge}], accessLog: {}}}
---
{apiVersion: federator.dev/v1alpha1, kind: EdgePolicy, metadata: {namespace: shop, name: office},
  spec: {targetRefs: [{kind: HTTPRoute, name: office}], clientAddresses: {allow: [192.0.2.0/24]}}}
---
{apiVersion: gateway.networking.k8s.io/v1, kind: TCPRoute, metadata: {namespace: shop, name: db},
  spec: {parentRefs: [{kind: Gateway, name: edge}], rules: [{backendRefs: [{name: web, port: 80}]}]}}`

func TestAGatewayLogsAndCountsItsOwnAnswers(t *testing.T) {
	t.Parallel()
	r := ingresstest.NewReplica(t)
	r.Export(ingresstest.HTTPSet("shop/web", "west", newBackend(t, "b", nil).address))
	const redirect = "filters: [{type: RequestRedirect, requestRedirect: {hostname: elsewhere}}]"
	r.Apply(gateway(httpListener, "name: tcp, protocol: TCP, port: 5432") + route("office", "office", to("web")) +
		route("web", "web", at("/broken")+to("missing"), at("/old")+redirect, to("web")) + ownAnswerPolicies)
	e := r.StartEnvoy("shop/edge")
	c := newClient(t, e.At(8080), nil)

	c.expect(t, "b", "http://web/")
	c.expect(t, "500", "http://web/broken")
	c.expect(t, "302", "http://web/old")
	c.expect(t, "403", "http://office/")
	c.expect(t, "404", "http://unknown/wp-admin?secret")
	tcp := newClient(t, e.At(5432), nil)
	tcp.expect(t, "b", "http://any/")
	tcp.transport.CloseIdleConnections()

	const from, own = "shop/edge-gateway in west: ", "shop/edge-gateway in west: gateway shop/edge"
	const denied = "federated shop/web [edge-denied clientAddresses of edgepolicy/shop/office]: 4xx=1"
	r.Received.Await(t, "shop/edge", own+": 3xx=1", own+" [missing-backend]: 5xx=1 errors=1", own+" [no-route]: 4xx=1")
	r.Received.Await(t, "shop/edge"+xdsserver.ByRoute,
		"rule 1 of httproute/shop/web from "+own+" [missing-backend]: 5xx=1 errors=1",
		"rule 2 of httproute/shop/web from "+own+": 3xx=1",
		"no rule from "+own+" [no-route]: 4xx=1")
	r.Received.Await(t, "shop/web"+xdsserver.ByRoute,
		"rule 1 of httproute/shop/office from "+from+denied,
		"rule 3 of httproute/shop/web from "+from+"federated shop/web in west-1 plaintext: 2xx=1")
	equal(t, "ignored entries", r.Received.Ignored(), 0)

	for _, line := range []string{
		`"backend":"web.shop:80.*"gateway":"shop/edge".*"route":"rule 3 of httproute/shop/web","side":"gateway".*"status":200`,
		`"path":"/broken".*"route":"rule 1 of httproute/shop/web".*"status":500`,
		`"path":"/old".*"status":302`,
		`"client":"127\..*"route":"rule 1 of httproute/shop/office".*"status":403`,
		`"details":"route_not_found".*"path":"/wp-admin",.*"status":404`,
		`"protocol":"TCP","side":"gateway"`,
	} {
		await.True(t, patience, "the log line "+line, func() bool {
			text, _ := os.ReadFile(e.Log)
			return regexp.MustCompile(line).Match(text)
		})
	}
	checkTapOfGateway(t, r, c)
}

func checkTapOfGateway(t *testing.T, r *ingresstest.Replica, c client) {
	ctx, stop := context.WithCancel(t.Context())
	var tapping sync.WaitGroup
	defer tapping.Wait()
	defer stop()
	var seen sync.Map
	tapping.Go(func() {
		request := &tappb.WatchRequest{Service: "shop/edge", OnlyFailed: true, MaxRate: 1000, Duration: durationpb.New(time.Minute)}
		_ = r.Taps.Watch(ctx, request, func(response *tappb.WatchResponse) error { // it ends with the context
			for _, one := range response.GetRequests() {
				seen.Store(one.GetPath(), one.GetCause())
			}
			return nil
		})
	})
	await.True(t, patience, "the tap to show the gateway's answers", func() bool {
		c.expect(t, "404", "http://unknown/wp-admin")
		c.expect(t, "500", "http://web/broken")
		unknown, _ := seen.Load("/wp-admin")
		broken, _ := seen.Load("/broken")
		return unknown == "no-route" && broken == "missing-backend"
	})
}

func TestAGatewayCountsExactlyWhileItsRulesOutgrowTheSeriesOfServices(t *testing.T) {
	suite.Full.Require(t)
	t.Parallel()
	r := ingresstest.NewReplica(t)
	r.Export(ingresstest.HTTPSet("shop/web", "west", newBackend(t, "b", nil).address))
	r.Export(ingresstest.HTTPSet("shop/other", "west", newBackend(t, "o", nil).address))
	const twoBackends = "backendRefs: [{name: web, port: 80}, {name: other, port: 80}]"
	r.Apply(gateway(httpListener) + route("web", "web", twoBackends))
	e := r.StartEnvoy("shop/edge")
	c := newClient(t, e.At(8080), nil)
	answers := map[string]int{}
	callUntilSeries := func(part string) {
		await.True(t, patience, "series of both backends with "+part, func() bool {
			answers[c.outcome("http://web/")]++
			return strings.Count(must.Get(e.Admin("/stats?filter=golden")), part) == 2
		})
	}
	const changedListeners = "/stats?filter=listener_modified"
	callUntilSeries(ir.GatewayRouteItem)
	before := must.Get(e.Admin(changedListeners))

	var more string
	for i := range 32 {
		more += route(fmt.Sprint("r", i), fmt.Sprint("h", i), twoBackends)
	}
	r.Apply(more)
	callUntilSeries(ir.RuleTargetPrefix)
	equal(t, "changed listeners", must.Get(e.Admin(changedListeners)), before)
	for service, n := range map[string]int{"shop/web": answers["b"], "shop/other": answers["o"]} {
		line := fmt.Sprintf("shop/edge-gateway in west: federated %s in west-1 plaintext: 2xx=%d", service, n)
		r.Received.Await(t, service, line)
		r.Received.Await(t, service+xdsserver.ByRoute, "rule 1 of httproute/shop/web from "+line)
	}
}

// keepSeries stops an Envoy from evicting unused series, which makes room for others after a minute or two.
func keepSeries(t *testing.T, e *ingresstest.Envoy) {
	t.Helper()
	text, err := os.ReadFile(e.Config)
	must.OK(t, err)
	var bootstrap map[string]json.RawMessage
	must.OK(t, json.Unmarshal(text, &bootstrap))
	delete(bootstrap, "stats_eviction_interval")
	text, err = json.Marshal(bootstrap)
	must.OK(t, err)
	must.OK(t, os.WriteFile(e.Config, text, 0o600))
}

func TestAGatewayWithMoreBusyRulesThanSeriesCountsEveryRequestOfItsService(t *testing.T) {
	suite.Full.Require(t)
	t.Parallel()
	const routes, rulesEach = 160, 15
	r := ingresstest.NewReplica(t)
	r.Export(ingresstest.HTTPSet("shop/web", "west", newBackend(t, "b", nil).address))
	objects := gateway(httpListener)
	var urls []string
	for i := range routes {
		var rules []string
		for j := range rulesEach {
			rules = append(rules, at(fmt.Sprint("/p", j))+to("web"))
			urls = append(urls, fmt.Sprintf("http://h%d/p%d", i, j))
		}
		objects += route(fmt.Sprint("r", i), fmt.Sprint("h", i), rules...)
	}
	r.Apply(objects)
	e := r.NewEnvoy("shop/edge")
	keepSeries(t, e)
	e.Start()
	e.AwaitReady()
	c := newClient(t, e.At(8080), nil)
	for _, url := range urls {
		c.expect(t, "b", url)
	}
	r.Received.Await(t, "shop/web", fmt.Sprint("shop/edge-gateway in west: federated shop/web in west-1 plaintext: 2xx=", len(urls)))
	await.Until(t, patience, "each request to be in the figures of a rule, or among their losses", func() error {
		ofServices, ofRoutes := r.Received.Dropped()
		rules := len(r.Received.Lines("shop/web" + xdsserver.ByRoute))
		return expected(fmt.Sprint(0, 1000, len(urls)-1000), fmt.Sprint(ofServices, rules, ofRoutes))
	})
	equal(t, "ignored entries", r.Received.Ignored(), 0)
}

// The bootstrap makes both headers inline headers, which Envoy stores differently from others.
func TestAGatewayRemovesTheCauseOfAFailureAndForwardsALoadReport(t *testing.T) {
	t.Parallel()
	const reportHeader, report = "endpoint-load-metrics", "TEXT named_metrics.latency_seconds=0.25"
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set(ir.CauseHeader, "program-down")
		w.Header().Set(reportHeader, report)
		w.WriteHeader(http.StatusServiceUnavailable)
	}))
	t.Cleanup(server.Close)
	r := ingresstest.NewReplica(t)
	r.Export(ingresstest.HTTPSet("shop/web", "west", netip.MustParseAddrPort(server.Listener.Addr().String())))
	r.Apply(gateway(httpListener) + route("web", "web", to("web")))

	response := newClient(t, r.StartEnvoy("shop/edge").At(8080), nil).must(t, "http://web/")
	equal(t, "the cause that the client gets", response.Header.Get(ir.CauseHeader), "")
	equal(t, "the load report that the client gets", response.Header.Get(reportHeader), report)
	r.Received.Await(t, "shop/web", "shop/edge-gateway in west: federated shop/web in west-1 plaintext [program-down]: 5xx=1 errors=1")
}
