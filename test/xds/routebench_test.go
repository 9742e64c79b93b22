//go:build e2e

package xds

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/test/performance"
	"github.com/federator/federator/test/performance/result"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/testcatalog"
	"github.com/federator/federator/test/support/xdsserver"
	xdsenvoy "github.com/federator/federator/xds/translate/envoy"
)

const routeChangesTable = "routes"

// The services after those with routes are the backends of all routes. The first two have the split.
const benchBackends = 4

// routeBench is one xDS server, whose first services have a route with a split and a header rule.
type routeBench struct {
	*xdsserver.Server
	t               *testing.T
	routes, changes int
	// favored is the backend of service 0 that has nearly all weight, and canary that of its header rule.
	favored, canary int
}

func newRouteBench(t *testing.T, routes, endpoints int) *routeBench {
	r := &routeBench{Server: xdsserver.Over(t, testcatalog.Region(t, routes+benchBackends, endpoints)), t: t, routes: routes, canary: 2}
	var records []catalog.Record
	for service := range routes {
		records = append(records, r.route(service))
	}
	r.store(records...)
	return r
}

func (r *routeBench) route(service int) catalog.Record {
	backend := func(n int) traffic.Backend {
		b := traffic.Backend{Service: traffic.Name(nameOf(r.routes + n)), Weight: 1}
		if n == r.favored {
			b.Weight = 9999
		}
		return b
	}
	spec, err := json.Marshal(traffic.Route{Parents: []traffic.Parent{{Service: traffic.Name(nameOf(service))}}, Rules: []traffic.RouteRule{
		ruleFor(everyCall, backend(0), backend(1)),
		ruleFor(traffic.Match{Headers: []traffic.ValueMatch{{Name: "x-canary", Value: "yes"}}}, backend(r.canary)),
	}})
	must.OK(r.t, err)
	r.changes++
	return catalog.Record{Object: &catalog.Object{
		ObjectKey: catalog.ObjectKey{Kind: catalog.ObjectKind(traffic.HTTPRoute.StoredAs()), Name: nameOf(service).String()},
		Spec:      spec,
		Version:   catalog.ObjectVersion{Generation: uint64(r.changes), Region: "r"},
	}}
}

func (r *routeBench) store(records ...catalog.Record) {
	version := r.Catalog.Version("r")
	version.Seq++
	must.OK(r.t, r.Catalog.Apply(catalog.Delta{Region: "r", Version: version, Upserts: records}, time.Now()))
}

// The two changes of the route of service 0.
func (r *routeBench) swapWeights() { r.favored = 1 - r.favored }
func (r *routeBench) moveRule()    { r.canary = 5 - r.canary }

// timeChange returns the seconds from storing a change until arrived returns. It starts when the clients have
// acknowledged everything.
func (r *routeBench) timeChange(change func(*routeBench), arrived func()) float64 {
	performance.Poll(r.t, "the clients to acknowledge everything", r.allAcknowledged)
	change(r)
	record := r.route(0)
	began := time.Now()
	r.store(record)
	arrived()
	return time.Since(began).Seconds()
}

func (r *routeBench) allAcknowledged() error {
	for _, c := range r.Clients() {
		for _, s := range c.GetSubscriptions() {
			if s.GetState() != "acknowledged" {
				return fmt.Errorf("client %s has %v", c.GetId(), s)
			}
		}
	}
	return nil
}

// TestPerformanceRouteChangeForGRPC measures how soon a changed route reaches many clients.
//
// 5,000 services each have a route with a split and a header rule. The time starts when one route changes in
// the catalog of an idle xDS server, which runs in the test's process.
//
// The gRPC clients are simulated in that process too. Each has an mTLS connection and one stream for ten services, including the
// one that changes. They acknowledge every response, and subscribe and unsubscribe as gRPC does, but each distinct resource is
// decoded only once. The time ends when the last client has the new routes. New weights take one response for each client, and a
// new backend takes four in sequence, so that no call fails.
func TestPerformanceRouteChangeForGRPC(t *testing.T) {
	result.Require(t)
	clients := result.Size(1000, 20)
	r := newRouteBench(t, result.Size(5000, 50), benchEndpoints)
	simulation := newGRPCSimulation(t, r.Server, clients)
	for i := range clients {
		targets := []string{clusterOf(0)}
		for j := range 9 {
			targets = append(targets, clusterOf(1+(9*i+j)%(r.routes-1)))
		}
		simulation.connect(targets)
	}
	measure := func(what string, change func(*routeBench), target float64) {
		var seconds []float64
		for range result.Size(15, 3) {
			seconds = append(seconds, r.timeChange(change, func() { simulation.await(clients, gotFinalRoutes) }))
		}
		result.Record(t, result.Row{Table: routeChangesTable, What: what, Unit: result.Seconds, Value: result.Median(seconds), Max: target})
	}
	measure("New weights reach "+result.Thousands(clients)+" gRPC clients", (*routeBench).swapWeights, 0.08)
	measure("A rule moves to a new backend, for the same clients", (*routeBench).moveRule, 0.25)
}

// routedEnvoy is an Envoy with all services of a [routeBench], whose backends answer with their numbers.
type routedEnvoy struct {
	*routeBench
	port netip.AddrPort
	web  *http.Client
}

func newRoutedEnvoy(t *testing.T, routes int) *routedEnvoy {
	e := &routedEnvoy{routeBench: newRouteBench(t, routes, 0), web: &http.Client{Timeout: patience, Transport: &http.Transport{}}}
	t.Cleanup(e.web.CloseIdleConnections)
	var records []catalog.Record
	for n := range benchBackends {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, n) }))
		t.Cleanup(server.Close)
		at := netip.MustParseAddrPort(server.Listener.Addr().String())
		set := *e.Catalog.Service(nameOf(routes + n)).Backends[0].Set
		set.Endpoints = []catalog.Endpoint{
			{ID: "e", Address: at.Addr(), Ports: map[string]uint16{"http": at.Port()}, Weight: 1, Health: catalog.Healthy},
		}
		records = append(records, catalog.Record{Set: &set})
	}
	e.store(records...)
	e.port = envoy(t, e.Bootstrap("shop/proxy"), xdsenvoy.Proxy{}, delta)
	e.awaitBackends()
	return e
}

// awaitBackends returns when both rules of service 0 lead to their latest backends.
func (e *routedEnvoy) awaitBackends() {
	performance.Poll(e.t, "Envoy to follow the split", func() error { return e.reaches("no", e.favored) })
	performance.Poll(e.t, "Envoy to follow the header rule", func() error { return e.reaches("yes", e.canary) })
}

func (e *routedEnvoy) reaches(canary string, backend int) error {
	request, err := http.NewRequest(http.MethodGet, "http://"+e.port.String(), nil)
	must.OK(e.t, err)
	request.Host = clusterOf(0)
	request.Header.Set("X-Canary", canary)
	response, err := e.web.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if !slices.Equal(body, fmt.Append(nil, backend)) {
		return fmt.Errorf("expected backend %d, found %s %q, %v", backend, response.Status, body, err)
	}
	return nil
}

// TestPerformanceRouteChangeForEnvoy does the same for an Envoy.
//
// The explicit Envoy is real, and has all services. Its time ends when requests reach the new backend. It gets new weights
// without its routes. For any other change it builds the routes of all its services again; --service limits that work.
func TestPerformanceRouteChangeForEnvoy(t *testing.T) {
	result.Require(t)
	const few = 50
	many := result.Size(5000, 100)
	small := newRoutedEnvoy(t, few)
	large := newRoutedEnvoy(t, many)
	measure := func(row result.Row, rounds int, change func(*routeBench)) {
		var amongFew, amongMany []float64
		for range rounds {
			amongFew = append(amongFew, small.timeChange(change, small.awaitBackends))
			amongMany = append(amongMany, large.timeChange(change, large.awaitBackends))
		}
		row.Table = routeChangesTable
		row.Unit = result.Seconds
		row.Value = result.Median(amongMany)
		row.Baseline = result.Median(amongFew)
		row.BaselineName = fmt.Sprint(few, " services")
		result.Record(t, row)
	}
	weights := result.Row{What: "New weights reach an Envoy with " + result.Thousands(many) + " services", MaxRatio: 2}
	measure(weights, result.Size(21, 3), (*routeBench).swapWeights)
	measure(result.Row{What: "A rule moves to a new backend, for the same Envoy"}, 3, (*routeBench).moveRule)
}
