//go:build e2e

package sidecars

import (
	"context"
	"encoding/json"
	"fmt"
	"net/netip"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	discoveryv3 "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/access"
	"github.com/federator/federator/mesh/localcatalog"
	"github.com/federator/federator/test/performance/result"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/xdsserver"
	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/translate"
)

var (
	// failoverRegions are in order of their distance from the clients, which are in the first.
	failoverRegions = []string{xdsserver.Region, "east", "north", "south", "far"}
	failoverZones   = []string{"a", "b", "c"}
)

const (
	endpointsPerZone = 2
	// A zone can serve 200 requests a second. The clients' zones ask for more, so they overflow to the nearest region.
	requestsPerEndpoint = 100
	demandOfOwnZones    = 240
	demandOfOtherZones  = 40
)

// heldEndpoints is what one simulated client has last received for one cluster.
type heldEndpoints struct {
	// updates is shared by all clients.
	updates *atomic.Int64

	mu      sync.Mutex
	body    *anypb.Any
	arrived time.Time
}

func (h *heldEndpoints) receive(body *anypb.Any) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.body = body
	h.arrived = time.Now()
	h.updates.Add(1)
}

func (h *heldEndpoints) latest() (*anypb.Any, time.Time) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.body, h.arrived
}

// followTarget simulates the stream that gRPC opens for one target without routes, whose resources all have the same name.
func followTarget(ctx context.Context, conn *grpc.ClientConn, node *corev3.Node, target string, held *heldEndpoints) error {
	stream, err := discoveryv3.NewAggregatedDiscoveryServiceClient(conn).StreamAggregatedResources(ctx, grpc.WaitForReady(true))
	if err != nil {
		return err
	}
	names := []string{target}
	for _, kind := range []translate.Kind{translate.LDS, translate.CDS, translate.EDS} {
		_ = stream.Send(&discoveryv3.DiscoveryRequest{Node: node, TypeUrl: kind.URL(), ResourceNames: names}) // Recv reports a failure
	}
	for {
		response, err := stream.Recv()
		if err != nil {
			return err
		}
		if response.GetTypeUrl() == translate.EDS.URL() {
			held.receive(response.GetResources()[0])
		}
		_ = stream.Send(&discoveryv3.DiscoveryRequest{
			TypeUrl: response.GetTypeUrl(), ResourceNames: names, VersionInfo: response.GetVersionInfo(), ResponseNonce: response.GetNonce(),
		})
	}
}

// failoverBench is one replica's catalog and xDS server, with simulated clients.
type failoverBench struct {
	*xdsserver.Server
	t        *testing.T
	local    *localcatalog.Catalog
	services []catalog.ServiceName
	// streams ends when the first stream fails.
	streams context.Context
	held    []*heldEndpoints
	updates atomic.Int64
}

// newFailoverBench exports services from all zones. Each has a capacity, demand and an access policy.
func newFailoverBench(t *testing.T, services int) *failoverBench {
	federated := catalog.New(xdsserver.Region, xdsserver.Region)
	b := &failoverBench{t: t, local: xdsserver.Cluster(t, federated)}
	b.Server = xdsserver.WithSidecars(t, xdsserver.NewDomain(t, xdsserver.TrustDomain), federated, b.local)
	var sets []*catalog.EndpointSet
	var policies []catalog.Record
	demand := map[catalog.ServiceName][]catalog.Demand{}
	for i := range services {
		name := catalog.ServiceName{Namespace: "backend", Name: fmt.Sprint("service-", i)}
		b.services = append(b.services, name)
		sets = append(sets, setsInAllZones(name, i)...)
		policies = append(policies, failoverPolicies(name)...)
		demand[name] = demandOfAllZones()
		b.local.SetService(localcatalog.Service{
			Name:      catalog.ServiceName{Namespace: name.Namespace, Name: "derived-" + name.Name},
			Imports:   name.Name,
			Addresses: []netip.Addr{numbered(12, i)},
			Ports:     []localcatalog.Port{{Name: "grpc", Number: 80}},
		})
	}
	b.Export(sets...)
	b.Publish(xdsserver.Region, policies...)
	federated.SetDemand(demand)
	return b
}

func setsInAllZones(name catalog.ServiceName, number int) (sets []*catalog.EndpointSet) {
	network := byte(20)
	for _, region := range failoverRegions {
		set := xdsserver.Set(name.String(), region)
		for _, zone := range slices.Repeat(failoverZones, endpointsPerZone) {
			network++
			address := numbered(network, number)
			set.Endpoints = append(set.Endpoints, catalog.Endpoint{
				ID: address.String(), Address: address, Zone: zone, Weight: 1, Health: catalog.Healthy, Sidecar: name.Name,
			})
		}
		sets = append(sets, set)
	}
	return sets
}

func failoverPolicies(name catalog.ServiceName) []catalog.Record {
	record := func(kind catalog.ObjectKind, spec any) catalog.Record {
		return catalog.Record{Object: &catalog.Object{
			ObjectKey: catalog.ObjectKey{Kind: kind, Name: name.String()},
			Spec:      must.Get(json.Marshal(spec)),
			Version:   catalog.ObjectVersion{Generation: 1, Region: xdsserver.Region},
		}}
	}
	return []catalog.Record{
		record(catalog.KindPolicy, catalog.Policy{
			Capacity: &catalog.Capacity{RequestsPerEndpoint: requestsPerEndpoint},
			Ramp:     new(catalog.Duration(time.Millisecond)), // so that the next round can start soon
		}),
		record(catalog.KindAccessPolicy, access.Policy{
			TargetRefs: []access.TargetRef{{Kind: "Service", Name: name.Name}},
			Deny:       []access.Rule{{Paths: []string{"/admin/*"}}},
		}),
	}
}

func demandOfAllZones() (demand []catalog.Demand) {
	for _, region := range slices.Sorted(slices.Values(failoverRegions)) {
		rate := uint32(demandOfOtherZones)
		if region == xdsserver.Region {
			rate = demandOfOwnZones
		}
		for _, zone := range failoverZones {
			demand = append(demand, catalog.Demand{Client: catalog.Locality{Region: region, Zone: zone}, RequestsPerSecond: rate})
		}
	}
	return demand
}

// calls has the number of services that one client calls, and that all call together.
type calls struct{ bySidecar, byGRPCClient, byAll int }

// connect starts so many sidecars, and as many gRPC clients. Each group of ten has an identity, is spread over the zones, and
// calls the same services.
func (b *failoverBench) connect(clients int, called calls) {
	streams, ctx := errgroup.WithContext(b.t.Context())
	b.streams = ctx
	b.t.Cleanup(func() { _ = streams.Wait() })
	unbuffered := grpc.WithReadBufferSize(0) // TLS has a buffer
	// Envoy has large fixed windows. gRPC sizes its windows with pings, which the replica has to answer.
	streamWindow, connectionWindow := grpc.WithStaticStreamWindowSize(16<<20), grpc.WithStaticConnWindowSize(16<<20)
	groups := describeCluster(b.local, clients)
	for g, group := range groups {
		identity := grpc.WithTransportCredentials(credentials.NewTLS(xdsserver.Showing(b.SVID(group.Name.String(), time.Now()))))
		for i := 10 * g; i < 10*(g+1); i++ {
			place := &corev3.Locality{Region: xdsserver.Region, Zone: failoverZones[i%len(failoverZones)]}
			s := &simulatedSidecar{endpoints: map[string]*heldEndpoints{}}
			for j := range called.bySidecar {
				service := (g + j) % called.byAll
				target := b.services[service].Name + ".backend:80"
				s.dials = append(s.dials, ir.DestinationPrefix+numbered(12, service).String()+":80")
				s.endpoints[target] = b.observe()
				if j < called.byGRPCClient {
					conn := dialReplica(b.t, b.Server, numbered(127, clients+i), identity, unbuffered)
					held := b.observe()
					streams.Go(func() error { return followTarget(ctx, conn, &corev3.Node{Locality: place}, target, held) })
				}
			}
			node := nodeOfPod(b.t, i)
			node.Locality = place
			node.Metadata.Fields[ir.SignalsMetadataKey] = structpb.NewBoolValue(true)
			node.Metadata.Fields[ir.BootstrapMetadataKey] = structpb.NewNumberValue(ir.BootstrapVersion)
			conn := dialReplica(b.t, b.Server, numbered(127, i), identity, unbuffered, streamWindow, connectionWindow)
			streams.Go(func() error { return s.run(ctx, conn, node) })
		}
		b.awaitUpdates()
	}
}

func (b *failoverBench) observe() *heldEndpoints {
	held := &heldEndpoints{updates: &b.updates}
	b.held = append(b.held, held)
	return held
}

// awaitUpdates waits until there have been as many updates as observed clusters. It takes almost no CPU from the replica.
func (b *failoverBench) awaitUpdates() {
	await.True(b.t, xdsserver.Patience, "the endpoints of all clients", func() bool {
		must.OK(b.t, context.Cause(b.streams))
		return b.updates.Load() >= int64(len(b.held))
	})
}

// setEast tells the catalog the state of the region east, as failure detection does.
func (b *failoverBench) setEast(state catalog.Reach) {
	reach := catalog.Reachability{Regions: map[string]catalog.Reach{}, RTT: map[string]time.Duration{}}
	for i, region := range failoverRegions {
		reach.Regions[region] = catalog.Reachable
		reach.RTT[region] = time.Duration(i) * 40 * time.Millisecond
	}
	reach.Regions["east"] = state
	b.Catalog.SetReachability(reach, time.Now())
}

// awaitOverflow waits until all clients send the excess of their demand to one region, and returns when each cluster got that.
func (b *failoverBench) awaitOverflow(region string) (arrivals []time.Time) {
	checked := map[string]bool{}
	for _, held := range b.held {
		await.Until(b.t, xdsserver.Patience, "a client to overflow to "+region, func() error {
			body, arrived := held.latest()
			if !checked[string(body.GetValue())] {
				if err := overflowsTo(body, region); err != nil {
					return err
				}
				checked[string(body.GetValue())] = true
			}
			arrivals = append(arrivals, arrived)
			return nil
		})
	}
	return arrivals
}

func overflowsTo(body *anypb.Any, region string) error {
	var endpoints endpointv3.ClusterLoadAssignment
	if err := body.UnmarshalTo(&endpoints); err != nil {
		return err
	}
	shares := map[string]uint32{} // in parts per million
	for _, l := range endpoints.GetEndpoints() {
		if l.GetPriority() == 0 {
			shares[l.GetLocality().GetRegion()] += l.GetLoadBalancingWeight().GetValue()
		}
	}
	const percent = 100 * (demandOfOwnZones - endpointsPerZone*requestsPerEndpoint) / demandOfOwnZones
	if shares[region]/10_000 != percent {
		return fmt.Errorf("%s has the shares %v, want %d %% in %s", endpoints.GetClusterName(), shares, percent, region)
	}
	return nil
}

// isAtRest reports whether all ramps have ended, and the clients have acknowledged everything.
func (b *failoverBench) isAtRest() bool {
	if slices.ContainsFunc(b.services, func(name catalog.ServiceName) bool { return b.Ramp(name) != nil }) {
		return false
	}
	for _, c := range b.Clients() {
		for _, s := range c.GetSubscriptions() {
			if s.GetState() != "acknowledged" {
				return false
			}
		}
	}
	return true
}

// measure returns the seconds from each loss of east until the last client had its new endpoints.
func (b *failoverBench) measure() []float64 {
	var first, last []float64
	for range result.Size(9, 2) {
		b.setEast(catalog.Reachable)
		b.awaitOverflow("east")
		await.True(b.t, xdsserver.Patience, "the replica to be at rest", b.isAtRest)
		runtime.GC() // the garbage is that of the recovery and of the checks above
		b.updates.Store(0)
		began := time.Now()
		b.setEast(catalog.Out)
		b.awaitUpdates()
		arrivals := b.awaitOverflow("north")
		first = append(first, slices.MinFunc(arrivals, time.Time.Compare).Sub(began).Seconds())
		last = append(last, slices.MaxFunc(arrivals, time.Time.Compare).Sub(began).Seconds())
	}
	b.t.Logf("seconds until the first client: %.3f; until the last: %.3f", first, last)
	return last
}

// TestPerformanceSidecarsAndGRPCFailover measures how soon the loss of a region reaches many clients.
//
// The catalog and the xDS server are real, and run in the test's process. 1,000 services each have an access policy, a capacity,
// and two endpoints in each of three zones of five regions. All zones have demand. That of the clients' region is 120 % of its
// capacity, so a sixth of its traffic goes to the nearest region. The time starts when the catalog is told that this region is
// out. It ends when the last client has received endpoints that send that sixth to the next region. The result is the median of
// nine losses, each of which follows a garbage collection.
//
// No client is real. Each simulated sidecar has an mTLS connection with a delta stream. Each simulated gRPC client has a
// connection and a stream for each service, as gRPC does. The clients are spread over three zones, acknowledge every response,
// and send no reports. Their endpoints are decoded and checked after the time has ended.
func TestPerformanceSidecarsAndGRPCFailover(t *testing.T) {
	result.Require(t)
	clients := result.Size(1000, 20)
	record := func(t *testing.T, what string, seconds []float64) {
		result.Record(t, result.Row{Table: "failover", What: what, Unit: result.Seconds, Value: result.Median(seconds), Max: 0.25})
	}
	t.Run("one service", func(t *testing.T) {
		b := newFailoverBench(t, result.Size(1000, 20))
		b.connect(clients, calls{bySidecar: 1, byGRPCClient: 1, byAll: 1})
		record(t, "The loss of a region reaches 1,000 sidecars and 1,000 gRPC clients that call one service", b.measure())
	})
	t.Run("many services", func(t *testing.T) {
		b := newFailoverBench(t, result.Size(1000, 20))
		b.connect(clients, calls{bySidecar: 10, byGRPCClient: 3, byAll: result.Size(100, 10)})
		record(t, "The same, when each sidecar calls ten of 100 services, and each gRPC client three", b.measure())
	})
}
