//go:build unix

package replica

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"net"
	"sync"
	"sync/atomic"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	discoveryv3 "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	lrsv3 "github.com/envoyproxy/go-control-plane/envoy/service/load_stats/v3"
	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/test/support/virtualnet"
	"github.com/federator/federator/xds/translate"
)

// This file has the xDS clients of [TestPerformanceSizing].

// workloadListener accepts connections as those of one workload, without TLS.
type workloadListener struct{ net.Listener }

type workloadConn struct{ net.Conn }

func (l workloadListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	return workloadConn{c}, err
}

func (workloadConn) Peer() (identity.ID, bool) {
	return identity.WorkloadID("test.example", "shop", "caller"), true
}

// zoneClient stands for the clients in one zone. It follows the endpoints of some services, and reports the requests that it would
// have sent to them.
type zoneClient struct {
	at      catalog.Locality
	targets []string
	// rate is the mean number of requests per second to each target.
	rate   float64
	random *rand.Rand

	mu     sync.Mutex
	shares map[string][]localityShare // by target
}

// localityShare is the part of a client's requests that goes to a locality, from 0 to 1.
type localityShare struct {
	locality *corev3.Locality
	share    float64
}

func (c *zoneClient) sharesOf(target string) []localityShare {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.shares[target]
}

// run returns when ctx ends or a stream fails.
func (c *zoneClient) run(ctx context.Context, host *virtualnet.Host, server string) error {
	dial := func(ctx context.Context, address string) (net.Conn, error) {
		return host.DialContext(ctx, "tcp", address)
	}
	conn, err := grpc.NewClient("passthrough:///"+server, grpc.WithContextDialer(dial), grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		return err
	}
	defer conn.Close()
	node := &corev3.Node{Id: c.at.String(), Locality: &corev3.Locality{Region: c.at.Region, Zone: c.at.Zone}}
	streams, ctx := errgroup.WithContext(ctx)
	streams.Go(func() error { return c.followEndpoints(ctx, conn, node) })
	streams.Go(func() error { return c.reportLoad(ctx, conn, node) })
	return streams.Wait()
}

func (c *zoneClient) followEndpoints(ctx context.Context, conn *grpc.ClientConn, node *corev3.Node) error {
	stream, err := discoveryv3.NewAggregatedDiscoveryServiceClient(conn).StreamAggregatedResources(ctx)
	if err != nil {
		return err
	}
	request := &discoveryv3.DiscoveryRequest{Node: node, TypeUrl: translate.EDS.URL(), ResourceNames: c.targets}
	for {
		_ = stream.Send(request) // Recv reports a failure
		response, err := stream.Recv()
		if err != nil {
			return err
		}
		for _, resource := range response.GetResources() {
			var endpoints endpointv3.ClusterLoadAssignment
			if err := resource.UnmarshalTo(&endpoints); err != nil {
				return fmt.Errorf("decode endpoints: %w", err)
			}
			c.take(&endpoints)
		}
		request.VersionInfo, request.ResponseNonce = response.GetVersionInfo(), response.GetNonce()
	}
}

// take keeps the shares of the first priority, which gets all requests.
func (c *zoneClient) take(endpoints *endpointv3.ClusterLoadAssignment) {
	var shares []localityShare
	var total float64
	for _, l := range endpoints.GetEndpoints() {
		if l.GetPriority() == 0 {
			weight := float64(l.GetLoadBalancingWeight().GetValue())
			shares = append(shares, localityShare{l.GetLocality(), weight})
			total += weight
		}
	}
	for i := range shares {
		shares[i].share /= total
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.shares[endpoints.GetClusterName()] = shares
}

// reportLoad reports at the interval that the replica has asked for last.
func (c *zoneClient) reportLoad(ctx context.Context, conn *grpc.ClientConn, node *corev3.Node) error {
	stream, err := lrsv3.NewLoadReportingServiceClient(conn).StreamLoadStats(ctx)
	if err != nil {
		return err
	}
	_ = stream.Send(&lrsv3.LoadStatsRequest{Node: node}) // Recv reports a failure
	var interval atomic.Int64
	var reporting sync.WaitGroup
	defer reporting.Wait()
	for {
		response, err := stream.Recv()
		if err != nil {
			return err
		}
		if isFirst := interval.Swap(int64(response.GetLoadReportingInterval().AsDuration())) == 0; !isFirst {
			continue
		}
		reporting.Go(func() {
			for last := time.Now(); wait.For(stream.Context(), time.Duration(interval.Load())); last = time.Now() {
				_ = stream.Send(c.report(time.Since(last)))
			}
		})
	}
}

// report counts the requests of a period, with the noise of random arrivals.
func (c *zoneClient) report(period time.Duration) *lrsv3.LoadStatsRequest {
	report := &lrsv3.LoadStatsRequest{}
	for _, target := range c.targets {
		stats := &endpointv3.ClusterStats{ClusterName: target, LoadReportInterval: durationpb.New(period)}
		for _, to := range c.sharesOf(target) {
			mean := c.rate * to.share * period.Seconds()
			requests := uint64(max(0, math.Round(mean+math.Sqrt(mean)*c.random.NormFloat64())))
			stats.UpstreamLocalityStats = append(stats.UpstreamLocalityStats,
				&endpointv3.UpstreamLocalityStats{Locality: to.locality, TotalIssuedRequests: requests, TotalSuccessfulRequests: requests})
		}
		report.ClusterStats = append(report.ClusterStats, stats)
	}
	return report
}
