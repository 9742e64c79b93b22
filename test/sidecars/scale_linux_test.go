//go:build e2e

package sidecars

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/netip"
	"runtime"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	discoveryv3 "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/dataplane/sidecar"
	"github.com/federator/federator/mesh/localcatalog"
	"github.com/federator/federator/test/performance/result"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/xdsserver"
	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/translate"
)

// simulatedSidecar speaks delta xDS as Envoy does: it acknowledges every response, and subscribes to the endpoints of
// its clusters and the routes of its listeners.
type simulatedSidecar struct {
	// dials are the names of the destinations that it requests, and received counts those that it has got.
	dials    []string
	received atomic.Int64
	// endpointUpdates counts the versions of the endpoints of the Service that all sidecars call.
	endpointUpdates atomic.Int64
	// endpoints has the clusters whose endpoints a test observes. It may be nil.
	endpoints map[string]*heldEndpoints
}

const popularCluster = "service-0.shop.local:80"

func (s *simulatedSidecar) run(ctx context.Context, conn *grpc.ClientConn, node *corev3.Node) error {
	stream, err := discoveryv3.NewAggregatedDiscoveryServiceClient(conn).DeltaAggregatedResources(ctx, grpc.WaitForReady(true))
	if err != nil {
		return err
	}
	requests := []*discoveryv3.DeltaDiscoveryRequest{
		{TypeUrl: translate.CDS.URL(), Node: node},
		{TypeUrl: translate.LDS.URL()},
		{TypeUrl: translate.CDS.URL(), ResourceNamesSubscribe: s.dials},
	}
	for known := map[string]bool{}; ; {
		for _, r := range requests {
			if err := stream.Send(r); err != nil {
				return err
			}
		}
		response, err := stream.Recv()
		if err != nil {
			return err
		}
		requests = []*discoveryv3.DeltaDiscoveryRequest{{TypeUrl: response.GetTypeUrl(), ResponseNonce: response.GetNonce()}}
		if next := s.take(response, known); len(next.GetResourceNamesSubscribe()) > 0 {
			requests = append(requests, next)
		}
	}
}

// take returns the subscription that a response makes necessary.
func (s *simulatedSidecar) take(response *discoveryv3.DeltaDiscoveryResponse, known map[string]bool) *discoveryv3.DeltaDiscoveryRequest {
	kind, _ := translate.KindOf(response.GetTypeUrl())
	next := &discoveryv3.DeltaDiscoveryRequest{}
	for _, r := range response.GetResources() {
		name, cluster := r.GetName(), &clusterv3.Cluster{}
		isNew := !known[kind.String()+name]
		known[kind.String()+name] = true
		switch {
		case kind == translate.EDS && name == popularCluster:
			s.endpointUpdates.Add(1)
		case kind == translate.EDS && s.endpoints[name] != nil:
			s.endpoints[name].receive(r.GetResource())
		case !isNew:
		case kind == translate.CDS && ir.IsDestination(name):
			if slices.Contains(s.dials, name) {
				s.received.Add(1)
			}
		case kind == translate.CDS && r.GetResource().UnmarshalTo(cluster) == nil && cluster.GetType() == clusterv3.Cluster_EDS:
			next.TypeUrl, next.ResourceNamesSubscribe = translate.EDS.URL(), append(next.ResourceNamesSubscribe, name)
		case kind == translate.LDS && ir.IsDestination(name):
			next.TypeUrl, next.ResourceNamesSubscribe = translate.RDS.URL(), append(next.ResourceNamesSubscribe, name)
		}
	}
	return next
}

func numbered(first byte, i int) netip.Addr {
	return netip.AddrFrom4([4]byte{first, 1, byte(i / 250), byte(1 + i%250)})
}

// describeCluster sets Services of ten pods with sidecars each.
func describeCluster(local *localcatalog.Catalog, pods int) (services []localcatalog.Service) {
	for i := range pods {
		name := fmt.Sprint("service-", i/10)
		labels := map[string]string{"app": name}
		if i%10 == 0 {
			services = append(services, localcatalog.Service{
				Name: catalog.ServiceName{Namespace: "shop", Name: name}, Addresses: []netip.Addr{numbered(11, i/10)},
				Ports: []localcatalog.Port{{Name: "http", Number: 80}}, Selector: labels,
			})
		}
		uid := fmt.Sprint("pod-", i)
		local.SetPod(localcatalog.Pod{
			PodName: sidecar.PodName{Namespace: "shop", Name: uid}, UID: uid, Account: name,
			Addresses: []netip.Addr{numbered(10, i)}, Sidecar: true, Labels: labels,
		})
		s := &services[i/10]
		s.Endpoints = append(s.Endpoints, localcatalog.Endpoint{Address: numbered(10, i), Ports: map[string]uint16{"http": 80}, Pod: uid})
	}
	for _, s := range services {
		local.SetService(s)
	}
	local.SetReady()
	return services
}

// dialReplica returns a new connection from a loopback address.
func dialReplica(t *testing.T, replica *xdsserver.Server, from netip.Addr, options ...grpc.DialOption) *grpc.ClientConn {
	dialer := &net.Dialer{LocalAddr: &net.TCPAddr{IP: from.AsSlice()}}
	dial := func(ctx context.Context, address string) (net.Conn, error) {
		return dialer.DialContext(ctx, "tcp", address)
	}
	conn, err := grpc.NewClient(replica.Address, append(options, grpc.WithNoProxy(), grpc.WithContextDialer(dial))...)
	must.OK(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	return conn
}

// nodeOfPod returns the node of the sidecar of pod i of [describeCluster].
func nodeOfPod(t *testing.T, i int) *corev3.Node {
	described := sidecar.Node{Pod: fmt.Sprint("pod-", i), Addresses: []netip.Addr{numbered(10, i)}, Secrets: "/run/sidecar"}
	text := must.Get(json.Marshal(map[string]any{"metadata": map[string]any{sidecar.MetadataKey: described}}))
	node := &corev3.Node{}
	must.OK(t, protojson.Unmarshal(text, node))
	node.Metadata.Fields[sidecar.MetadataKey].GetStructValue().Fields["cpu"] = structpb.NewNumberValue(ir.LongQueuesCPU)
	return node
}

func heap() float64 {
	var stats runtime.MemStats
	runtime.GC()
	runtime.GC() // the first leaves the free buffers in gRPC's pools, whose number depends on timing
	runtime.ReadMemStats(&stats)
	return float64(stats.HeapAlloc)
}

// TestPerformanceSidecarsOfOneReplica measures one replica with many sidecars.
//
// The simulated sidecars speak delta xDS over their own mTLS connections, in the same process as the replica's xDS server. They
// belong to 200 Services of ten pods, and each requests ten of those.
func TestPerformanceSidecarsOfOneReplica(t *testing.T) {
	result.Require(t)
	count := result.Size(2000, 100)
	federated := catalog.New(xdsserver.Region, xdsserver.Region)
	local := xdsserver.Cluster(t, federated)
	services := describeCluster(local, count)
	replica := xdsserver.WithSidecars(t, xdsserver.NewDomain(t, xdsserver.TrustDomain), federated, local)
	var identities []credentials.TransportCredentials
	for _, s := range services {
		identities = append(identities, credentials.NewTLS(xdsserver.Showing(replica.SVID(s.Name.String(), time.Now()))))
	}

	ctx, cancel := context.WithCancel(t.Context())
	streams, ctx := errgroup.WithContext(ctx)
	defer func() {
		cancel()
		_ = streams.Wait()
	}()
	before, began := heap(), time.Now()
	sidecars := make([]*simulatedSidecar, count)
	for i := range sidecars {
		s := &simulatedSidecar{dials: []string{ir.DestinationPrefix + numbered(11, 0).String() + ":80"}}
		for j := range 9 {
			s.dials = append(s.dials, ir.DestinationPrefix+numbered(11, 1+(i/10+j)%(len(services)-1)).String()+":80")
		}
		sidecars[i] = s
		conn := dialReplica(t, replica, numbered(127, i), grpc.WithTransportCredentials(identities[i/10]))
		node := nodeOfPod(t, i)
		streams.Go(func() error { return s.run(ctx, conn, node) })
	}
	awaitAll := func(done func(*simulatedSidecar) bool) {
		t.Helper()
		deadline := time.Now().Add(xdsserver.Patience)
		for _, s := range sidecars {
			for !done(s) {
				if ctx.Err() != nil || time.Now().After(deadline) {
					t.Fatalf("a sidecar was not served: %v", context.Cause(ctx))
				}
				time.Sleep(time.Millisecond)
			}
		}
	}
	awaitAll(func(s *simulatedSidecar) bool { return s.received.Load() == int64(len(s.dials)) })
	record := func(what string, unit result.Unit, value float64) {
		result.Record(t, result.Row{Table: "sidecars", What: what, Unit: unit, Value: value})
	}
	record("One replica configures 2,000 simulated sidecars that start at once", result.Seconds, time.Since(began).Seconds())
	record("Live heap for each of them, in the replica and the simulation together", result.Bytes, (heap()-before)/float64(count))

	var times []float64
	for round := range 7 {
		updates := sidecars[0].endpointUpdates.Load()
		changed := services[0]
		changed.Endpoints = changed.Endpoints[:9+round%2]
		began := time.Now()
		local.SetService(changed)
		awaitAll(func(s *simulatedSidecar) bool { return s.endpointUpdates.Load() > updates })
		times = append(times, time.Since(began).Seconds())
	}
	record("A change of the endpoints of a Service that all of them call reaches the last", result.Seconds, result.Median(times))
}
