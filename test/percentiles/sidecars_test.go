//go:build e2e

package percentiles

import (
	"bytes"
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	lrsv3 "github.com/envoyproxy/go-control-plane/envoy/service/load_stats/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/test/support/fleet"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/xdsserver"
	"github.com/federator/federator/xds/ir"
)

// sidecar is a simulated Envoy.
type sidecar struct {
	group     int
	toReplica *grpc.ClientConn
}

func (f federation) startSidecars(n int, replica *fleet.Replica) (all []sidecar) {
	address := strings.Replace(replica.Peer, ":7443", ":7444", 1)
	var svid string
	for i := range n {
		if i%sidecarsOfAnIdentity == 0 {
			svid = f.Machine("west", "client").SVID(fmt.Sprint("shop/caller", i))
		}
		// Like Envoy, it sends no pings to size its windows, and writes a whole message at once.
		conn, err := grpc.NewClient(address, grpc.WithTransportCredentials(credentials.NewTLS(xdsserver.Showing(svid))), grpc.WithNoProxy(),
			grpc.WithStaticStreamWindowSize(1<<20), grpc.WithWriteBufferSize(64<<10))
		must.OK(f, err)
		f.Cleanup(func() { _ = conn.Close() })
		must.OK(f, conn.Invoke(f.Context(), xdsserver.ExportMethod, &emptypb.Empty{}, &emptypb.Empty{}, grpc.WaitForReady(true)))
		all = append(all, sidecar{group: i / sidecarsOfAnIdentity % groups, toReplica: conn})
	}
	return all
}

// runEach runs a loop for each sidecar until the test ends. It spreads their starts over an interval.
func (f federation) runEach(all []sidecar, loop func(context.Context, sidecar) error) {
	ctx := f.Context()
	var running sync.WaitGroup
	for i, s := range all {
		running.Go(func() {
			wait.For(ctx, ir.SignalsInterval*time.Duration(i)/time.Duration(len(all)))
			if err := loop(ctx, s); ctx.Err() == nil {
				f.Error(err)
			}
		})
	}
	f.Cleanup(running.Wait)
}

// repeat sends the report for a group in every interval.
func (r report) repeat(ctx context.Context, to *grpc.ClientConn, group int) (err error) {
	ctx = metadata.NewOutgoingContext(ctx, r.headers)
	message := &emptypb.Empty{}
	message.ProtoReflect().SetUnknown(bytes.ReplaceAll(r.message, []byte("group0"), fmt.Append(nil, "group", group)))
	for due := time.Now(); err == nil && wait.For(ctx, time.Until(due)); due = due.Add(ir.SignalsInterval) {
		err = to.Invoke(ctx, xdsserver.ExportMethod, message, &emptypb.Empty{})
	}
	return err
}

func (s sidecar) openLoadStream(ctx context.Context) (lrsv3.LoadReportingService_StreamLoadStatsClient, error) {
	node := &corev3.Node{Id: "simulated", UserAgentName: "envoy", Metadata: must.Get(structpb.NewStruct(map[string]any{
		ir.SignalsMetadataKey: true, ir.BootstrapMetadataKey: ir.BootstrapVersion,
	}))}
	stream, err := lrsv3.NewLoadReportingServiceClient(s.toReplica).StreamLoadStats(ctx)
	if err == nil {
		_ = stream.Send(&lrsv3.LoadStatsRequest{Node: node}) // Recv returns the reason for a failure
	}
	return stream, err
}

// reportLoad sends load reports about the services of its group in a cluster, as often as the replica asks.
func (s sidecar) reportLoad(ctx context.Context, cluster string) error {
	load := &lrsv3.LoadStatsRequest{}
	for i := range servicesOfAGroup {
		load.ClusterStats = append(load.ClusterStats, &endpointv3.ClusterStats{
			ClusterName: serviceName(s.group, i) + ".shop:8080",
			UpstreamLocalityStats: []*endpointv3.UpstreamLocalityStats{{
				Locality: &corev3.Locality{Region: "west", SubZone: cluster}, TotalIssuedRequests: 100, TotalSuccessfulRequests: 100,
			}},
		})
	}
	var reading sync.WaitGroup
	defer reading.Wait()
	stream, err := s.openLoadStream(ctx)
	if err != nil {
		return err
	}
	var interval atomic.Int64
	readInterval := func() error {
		response, err := stream.Recv()
		interval.Store(int64(response.GetLoadReportingInterval().AsDuration()))
		return err
	}
	err = readInterval()
	reading.Go(func() {
		for readInterval() == nil {
		}
	})
	for err == nil && wait.For(ctx, time.Duration(interval.Load())) {
		err = stream.Send(load)
	}
	return err
}
