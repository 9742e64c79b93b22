//go:build e2e

package xds

import (
	"fmt"
	"maps"
	"runtime"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	discoveryv3 "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	"github.com/envoyproxy/go-control-plane/pkg/cache/types"
	cachev3 "github.com/envoyproxy/go-control-plane/pkg/cache/v3"
	serverv3 "github.com/envoyproxy/go-control-plane/pkg/server/v3"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/testcatalog"
	"github.com/federator/federator/test/support/xdsserver"
)

const benchServices, benchEndpoints = 10_000, 10

func benchClients() int {
	if testing.Short() {
		return 20
	}
	return 1000
}

func nameOf(service int) catalog.ServiceName {
	return catalog.ServiceName{Namespace: "n", Name: fmt.Sprintf("s%05d", service)}
}

func clusterOf(service int) string { return nameOf(service).Name + ".n:80" }

// watchedBy lists ten services: the first, which all watch, and nine that only this client does.
func watchedBy(client int) []string {
	names := []string{clusterOf(0)}
	for i := 1; i < 10; i++ {
		names = append(names, clusterOf(10*client+i))
	}
	return names
}

// controlPlane serves a catalog. changed tells it of a flip that so many clients watch, the first
// ones, and returns how many get a response.
type controlPlane func(*testing.B, *catalog.Catalog) (d *xdsserver.Domain, address string, changed func(service, watchers int) int)

// BenchmarkFlip measures from a flip in the catalog until the last client has its response, over
// mTLS. The clients run in this process, so CPU and memory include theirs, alike for all.
//
// There are 10,000 services with ten endpoints each, and 1,000 clients that each watch ten services. The baselines are two ways
// to use the snapshot cache of go-control-plane: a snapshot for each locality, and one for each client whose subscriptions are
// known in advance.
func BenchmarkFlip(b *testing.B) {
	b.Run("federator", func(b *testing.B) {
		flips(b, func(b *testing.B, c *catalog.Catalog) (*xdsserver.Domain, string, func(int, int) int) {
			s := xdsserver.Over(b, c)
			return s.Domain, s.Address, func(_, watchers int) int { return watchers }
		})
	})
	b.Run("a snapshot for each place", func(b *testing.B) { flips(b, snapshots(false)) })
	b.Run("a snapshot for each client", func(b *testing.B) { flips(b, snapshots(true)) })
}

func flips(b *testing.B, start controlPlane) {
	c := testcatalog.Region(b, benchServices, benchEndpoints)
	before := heap()
	domain, address, changed := start(b, c)
	responses, bytes := watch(b, domain, address)
	memory, seq, sick := heap()-before, uint64(0), map[int]bool{}
	for service, watchers := range []int{benchClients(), 1} {
		b.Run(fmt.Sprint("watched by ", watchers), func(b *testing.B) {
			bytes.Store(0)
			began := cpu()
			for b.Loop() {
				seq, sick[service] = seq+1, !sick[service]
				version := catalog.HealthVersion{Epoch: 1, Tenure: 256, Seq: seq}
				flip := catalog.HealthChange{Service: nameOf(service), Endpoint: "e0", Health: catalog.Healthy, Version: version}
				if sick[service] {
					flip.Health = catalog.Unhealthy
				}
				c.ApplyHealth(catalog.HealthDelta{Cluster: "c", Changes: []catalog.HealthChange{flip}}, time.Now())
				for range changed(service, watchers) {
					must.OK(b, <-responses)
				}
			}
			b.ReportMetric(float64(cpu()-began)/float64(b.N), "cpu-ns/op")
			b.ReportMetric(float64(bytes.Load())/float64(b.N), "sent-B/op")
			b.ReportMetric(memory/(1<<20), "MiB")
		})
	}
}

// watch connects the clients, and returns when each has its first response.
func watch(b *testing.B, domain *xdsserver.Domain, address string) (<-chan error, *atomic.Int64) {
	responses, bytes := make(chan error, 2*benchClients()), new(atomic.Int64)
	creds := showing(domain.SVID("shop/frontend", time.Now()))
	for i := range benchClients() {
		conn, err := grpc.NewClient(address, grpc.WithTransportCredentials(creds), grpc.WithReadBufferSize(0))
		must.OK(b, err)
		b.Cleanup(func() { _ = conn.Close() })
		stream, err := discoveryv3.NewAggregatedDiscoveryServiceClient(conn).StreamAggregatedResources(b.Context(), grpc.WaitForReady(true))
		must.OK(b, err)
		names := watchedBy(i)
		must.OK(b, stream.Send(&discoveryv3.DiscoveryRequest{Node: &corev3.Node{Id: fmt.Sprint(i)}, TypeUrl: endpointsURL, ResourceNames: names}))
		go func() {
			for err := error(nil); err == nil; responses <- err {
				var r *discoveryv3.DiscoveryResponse
				if r, err = stream.Recv(); err == nil {
					bytes.Add(int64(proto.Size(r)))
					err = stream.Send(&discoveryv3.DiscoveryRequest{TypeUrl: endpointsURL, ResourceNames: names, VersionInfo: r.GetVersionInfo(), ResponseNonce: r.GetNonce()})
				}
			}
		}()
		must.OK(b, <-responses)
	}
	return responses, bytes
}

type onePlace struct{}

func (onePlace) ID(*corev3.Node) string { return "0" }

// snapshots is go-control-plane's snapshot cache. It builds only the resource that changed, and
// is told for nothing who watches what.
func snapshots(eachClient bool) controlPlane {
	return func(b *testing.B, c *catalog.Catalog) (*xdsserver.Domain, string, func(int, int) int) {
		all := map[string]types.ResourceWithTTL{}
		for service := range benchServices {
			all[clusterOf(service)] = assignment(c, service)
		}
		cache, version := cachev3.NewSnapshotCache(false, onePlace{}, nil), 0
		if eachClient {
			cache = cachev3.NewSnapshotCache(false, cachev3.IDHash{}, nil)
		}
		set := func(node int, items map[string]types.ResourceWithTTL) {
			var s cachev3.Snapshot
			s.Resources[types.Endpoint] = cachev3.Resources{Version: fmt.Sprint(version), Items: items}
			must.OK(b, cache.SetSnapshot(b.Context(), fmt.Sprint(node), &s))
		}
		var watched [][]string
		for i := range benchClients() {
			watched = append(watched, watchedBy(i))
		}
		changed := func(service, watchers int) int {
			version++
			all[clusterOf(service)] = assignment(c, service)
			if !eachClient {
				set(0, maps.Clone(all))
				return benchClients()
			}
			for i, names := range watched[:watchers] {
				own := make(map[string]types.ResourceWithTTL, len(names))
				for _, name := range names {
					own[name] = all[name]
				}
				set(i, own)
			}
			return watchers
		}
		changed(0, benchClients())
		domain, server := xdsserver.NewDomain(b, xdsserver.TrustDomain), grpc.NewServer(grpc.ReadBufferSize(0))
		discoveryv3.RegisterAggregatedDiscoveryServiceServer(server, serverv3.NewServer(b.Context(), cache, nil))
		l := domain.Listen()
		go server.Serve(l)
		b.Cleanup(server.Stop)
		return domain, l.Addr().String(), changed
	}
}

// assignment is what federator sends for a service of one cluster.
func assignment(c *catalog.Catalog, service int) types.ResourceWithTTL {
	b := c.Service(nameOf(service)).Backends[0]
	l := &endpointv3.LocalityLbEndpoints{Locality: &corev3.Locality{Region: b.Region, SubZone: b.Set.Cluster}, LoadBalancingWeight: wrapperspb.UInt32(1_000_000)}
	for i, e := range b.Set.Endpoints {
		if b.Health[i] == catalog.Healthy {
			at := &corev3.SocketAddress{Address: e.Address.String(), PortSpecifier: &corev3.SocketAddress_PortValue{PortValue: 80}}
			l.LbEndpoints = append(l.LbEndpoints, &endpointv3.LbEndpoint{HealthStatus: corev3.HealthStatus_HEALTHY, HostIdentifier: &endpointv3.LbEndpoint_Endpoint{
				Endpoint: &endpointv3.Endpoint{Address: &corev3.Address{Address: &corev3.Address_SocketAddress{SocketAddress: at}}},
			}})
		}
	}
	return types.ResourceWithTTL{Resource: &endpointv3.ClusterLoadAssignment{ClusterName: clusterOf(service), Endpoints: []*endpointv3.LocalityLbEndpoints{l}}}
}

func cpu() int64 {
	var used syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &used) // which cannot fail
	return used.Utime.Nano() + used.Stime.Nano()
}

// heap is the bytes in use, stacks too. The second collection empties the pools.
func heap() float64 {
	runtime.GC()
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return float64(m.HeapAlloc + m.StackInuse)
}
