//go:build e2e

package xds

import (
	"encoding/json"
	"fmt"
	"slices"
	"testing"
	"time"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	discoveryv3 "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/policy/traffic"
	"github.com/federator/federator/internal/test/await"
	"github.com/federator/federator/internal/test/testcatalog"
	"github.com/federator/federator/internal/test/xdsserver"
	xdsenvoy "github.com/federator/federator/internal/xds/translate/envoy"
)

const (
	listenersURL = "type.googleapis.com/envoy.config.listener.v3.Listener"
	clustersURL  = "type.googleapis.com/envoy.config.cluster.v3.Cluster"
)

// routeBench is a catalog whose first services have a route each, and one xDS server.
type routeBench struct {
	*xdsserver.Server
	routes, changes int
}

// BenchmarkRouteChange measures from a route change in the catalog until the last client has it.
// Every route has a split and a header rule. The simulated gRPC clients run in this process, and
// each watches the listeners, clusters and endpoints of ten services, including the changed one.
func BenchmarkRouteChange(b *testing.B) {
	sizes := []int{50, 5000}
	if testing.Short() {
		sizes = sizes[:1]
	}
	for _, routes := range sizes {
		b.Run(fmt.Sprint(routes, " routes"), func(b *testing.B) {
			r := newRouteBench(b, routes)
			b.Run("gRPC", r.grpcClients)
			b.Run("Envoy with all services", r.envoy)
		})
	}
}

// The services after those with routes are the backends of all routes.
const benchBackends = 4

func newRouteBench(b *testing.B, routes int) *routeBench {
	r := &routeBench{Server: xdsserver.Over(b, testcatalog.Region(b, routes+benchBackends, benchEndpoints)), routes: routes}
	var records []catalog.Record
	for service := range routes {
		records = append(records, r.route(b, service, 10, 2))
	}
	r.store(b, records...)
	return r
}

func (r *routeBench) route(b *testing.B, service int, weight uint32, canary int) catalog.Record {
	backend := func(n int, weight uint32) traffic.Backend {
		return traffic.Backend{Service: traffic.Name(nameOf(r.routes + n)), Weight: weight}
	}
	spec, err := json.Marshal(traffic.Route{Parents: []traffic.Parent{{Service: traffic.Name(nameOf(service))}}, Rules: []traffic.RouteRule{
		ruleFor(everyCall, backend(0, 100-weight), backend(1, weight)),
		ruleFor(traffic.Match{Headers: []traffic.ValueMatch{{Name: "x-canary", Value: "yes"}}}, backend(canary, 1)),
	}})
	ok(b, err)
	r.changes++
	return catalog.Record{Object: &catalog.Object{
		ObjectKey: catalog.ObjectKey{Kind: catalog.ObjectKind(traffic.HTTPRoute.StoredAs()), Name: nameOf(service).String()},
		Spec:      spec, Version: catalog.ObjectVersion{Generation: uint64(r.changes), Region: "r"},
	}}
}

func (r *routeBench) store(b *testing.B, records ...catalog.Record) {
	version := r.Catalog.Version("r")
	version.Seq++
	ok(b, r.Catalog.Apply(catalog.Delta{Region: "r", Version: version, Upserts: records}, time.Now()))
}

// measure changes the weights of service 0, and then the backend of its header rule. arrived returns
// when all clients have the change.
func (r *routeBench) measure(b *testing.B, arrived func(*testing.B)) {
	weight, canary := uint32(10), 2
	b.Run("weights", func(b *testing.B) {
		for b.Loop() {
			weight = 30 - weight
			r.store(b, r.route(b, 0, weight, canary))
			arrived(b)
		}
	})
	b.Run("new backend", func(b *testing.B) {
		for b.Loop() {
			canary = 5 - canary
			r.store(b, r.route(b, 0, weight, canary))
			arrived(b)
		}
	})
	r.store(b, r.route(b, 0, 10, 2))
}

func (r *routeBench) grpcClients(b *testing.B) {
	events := make(chan benchEvent, 100*benchClients())
	awaitEvents := func(b *testing.B, clients int, want benchEvent) {
		for clients > 0 {
			event := <-events
			if ok(b, event.err); event == want {
				clients--
			}
		}
	}
	creds := showing(r.SVID("shop/frontend", time.Now()))
	for i := range benchClients() {
		targets := []string{clusterOf(0)}
		for j := range 9 {
			targets = append(targets, clusterOf(1+(9*i+j)%(r.routes-1)))
		}
		r.simulateGRPC(b, creds, targets, events)
		awaitEvents(b, 1, benchEvent{url: endpointsURL})
	}
	r.measure(b, func(b *testing.B) { // with a new backend, the first listener only has a standby route to its cluster
		awaitEvents(b, benchClients(), benchEvent{url: listenersURL, final: true})
	})
}

// benchEvent is a response that a client has received.
type benchEvent struct {
	url   string
	final bool // it has listeners without a standby route
	err   error
}

// simulateGRPC subscribes to listeners, to the clusters of their routes and to their endpoints.
func (r *routeBench) simulateGRPC(b *testing.B, creds credentials.TransportCredentials, targets []string, events chan<- benchEvent) {
	conn := channel(b, r.Address, creds, grpc.WithReadBufferSize(0))
	stream, err := discoveryv3.NewAggregatedDiscoveryServiceClient(conn).StreamAggregatedResources(b.Context(), grpc.WaitForReady(true))
	ok(b, err)
	requests := map[string]*discoveryv3.DiscoveryRequest{clustersURL: {TypeUrl: clustersURL}, endpointsURL: {TypeUrl: endpointsURL}}
	requests[listenersURL] = &discoveryv3.DiscoveryRequest{TypeUrl: listenersURL, ResourceNames: targets, Node: &corev3.Node{Id: "bench"}}
	send := func(url string) { _ = stream.Send(requests[url]) } // Recv reports a failure
	send(listenersURL)
	go func() {
		for {
			response, err := stream.Recv()
			if err != nil {
				select {
				case events <- benchEvent{err: err}:
				default: // the benchmark has ended
				}
				return
			}
			url := response.GetTypeUrl()
			requests[url].VersionInfo, requests[url].ResponseNonce = response.GetVersionInfo(), response.GetNonce()
			send(url)
			next, names := dependencies(response)
			if next != "" && !slices.Equal(names, requests[next].GetResourceNames()) {
				requests[next].ResourceNames = names
				send(next)
			}
			events <- benchEvent{url: url, final: url == listenersURL && len(names) == 3*len(targets)}
		}
	}()
}

// dependencies returns the type and the names of the resources that a response refers to.
func dependencies(response *discoveryv3.DiscoveryResponse) (url string, names []string) {
	for _, body := range response.GetResources() {
		var listener listenerv3.Listener
		var manager hcmv3.HttpConnectionManager
		var cluster clusterv3.Cluster
		switch {
		case body.MessageIs(&listener) && body.UnmarshalTo(&listener) == nil && listener.GetApiListener().GetApiListener().UnmarshalTo(&manager) == nil:
			for _, route := range manager.GetRouteConfig().GetVirtualHosts()[0].GetRoutes() {
				url = clustersURL
				if name := route.GetRoute().GetCluster(); name != "" {
					names = append(names, name)
				}
				for _, version := range route.GetRoute().GetWeightedClusters().GetClusters() {
					names = append(names, version.GetName())
				}
			}
		case body.MessageIs(&cluster) && body.UnmarshalTo(&cluster) == nil:
			url, names = endpointsURL, append(names, cluster.GetName())
		}
	}
	return url, names
}

// envoy measures until a real Envoy has acknowledged the change, which includes its own work.
func (r *routeBench) envoy(b *testing.B) {
	envoy(b, r.Bootstrap("shop/proxy"), xdsenvoy.Proxy{}, delta)
	sent := func(kind string) (n float64) {
		families, err := r.Registry.Gather()
		ok(b, err)
		for _, family := range families {
			for _, m := range family.GetMetric() {
				if family.GetName() == "federator_xds_resources_sent_total" && m.GetLabel()[0].GetValue() == kind {
					n += m.GetCounter().GetValue()
				}
			}
		}
		return n
	}
	await.Until(b, patience, "Envoy to get its routes", func() error {
		if sent("RDS") == 0 {
			return fmt.Errorf("found %v", r.Clients())
		}
		return nil
	})
	acknowledged(b, r.Server)
	last := sent("RDS")
	r.measure(b, func(b *testing.B) {
		for deadline := time.Now().Add(patience); sent("RDS") == last || !r.allAcknowledged(); time.Sleep(time.Millisecond) {
			if time.Now().After(deadline) {
				b.Fatalf("Envoy did not acknowledge the change: %v", r.Clients())
			}
		}
		last = sent("RDS")
	})
}

func (r *routeBench) allAcknowledged() bool {
	for _, c := range r.Clients() {
		for _, s := range c.GetSubscriptions() {
			if s.GetState() != "acknowledged" {
				return false
			}
		}
	}
	return true
}
