package lrs

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	lrsv3 "github.com/envoyproxy/go-control-plane/envoy/service/load_stats/v3"
	"google.golang.org/grpc"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/traffic"
)

// pacedClient reports on one cluster every second, and opens a new stream when one ends.
type pacedClient struct {
	mu      sync.Mutex
	streams [][]time.Duration // the intervals that were sent on each stream
	errors  atomic.Uint64     // in each report
}

type pacedStream struct {
	grpc.ServerStream
	ctx     context.Context
	client  *pacedClient
	cluster string
}

func (s *pacedStream) Context() context.Context { return s.ctx }

func (s *pacedStream) Send(r *lrsv3.LoadStatsResponse) error {
	s.client.mu.Lock()
	defer s.client.mu.Unlock()
	last := &s.client.streams[len(s.client.streams)-1]
	*last = append(*last, r.GetLoadReportingInterval().AsDuration())
	return nil
}

func (s *pacedStream) Recv() (*lrsv3.LoadStatsRequest, error) {
	select {
	case <-s.ctx.Done():
		return nil, s.ctx.Err()
	case <-time.After(time.Second):
		report := loadStats(s.cluster, inClusterC, 8)
		report.ClusterStats[0].UpstreamLocalityStats[0].TotalErrorRequests = s.client.errors.Load()
		return report, nil
	}
}

func (r *replica) pacedClient(ctx context.Context, account, userAgent, cluster string) *pacedClient {
	c := &pacedClient{}
	r.readers.Go(func() {
		for ctx.Err() == nil {
			c.mu.Lock()
			c.streams = append(c.streams, nil)
			c.mu.Unlock()
			one, cancel := context.WithCancel(ctx)
			_ = r.Serve(&pacedStream{ctx: one, client: c, cluster: cluster}, r.sender(account, &corev3.Node{UserAgentName: userAgent}), &r.readers)
			cancel()
		}
	})
	return c
}

func (c *pacedClient) expect(t *testing.T, want ...[]time.Duration) {
	t.Helper()
	c.mu.Lock()
	defer c.mu.Unlock()
	if !slices.EqualFunc(c.streams, want, slices.Equal) {
		t.Fatalf("expected streams with the intervals %v, found %v", want, c.streams)
	}
}

func (r *replica) reviewPaceFor(d time.Duration) {
	for range d / ReviewPaceEvery {
		time.Sleep(ReviewPaceEvery)
		r.Review(time.Now())
	}
	synctest.Wait()
}

func TestOnlyCallersOfServicesThatNeedItReportEverySecond(t *testing.T) {
	type stream = []time.Duration
	const fast, slow = fastReports, slowReports
	service := catalog.ServiceName{Namespace: "n", Name: "s00000"}
	drill := func(scope catalog.Scope) func(*replica) {
		return func(r *replica) {
			r.write(string(catalog.KindDrill), "d", catalog.Drill{
				ID: "d", Kind: catalog.DrillEvacuate, Scope: scope, Region: "r", Created: time.Now(), State: catalog.DrillRunning, Begun: time.Now(),
				Shape: catalog.Shape{Hold: catalog.Duration(10 * time.Minute)},
			})
		}
	}
	for title, c := range map[string]struct {
		begin      func(*replica)
		everywhere bool
	}{
		"failover on errors": {begin: func(r *replica) {
			r.putObject(catalog.ObjectKind(traffic.TrafficPolicy.StoredAs()), service.String(),
				`{"targetRefs":[{"group":"multicluster.x-k8s.io","kind":"ServiceImport","name":"s00000"}],"errorFailover":{}}`)
		}},
		"a drill of the service": {begin: drill(catalog.Scope{Region: "r", Service: service})},
		"a drill of a region":    {begin: drill(catalog.Scope{Region: "r"}), everywhere: true},
	} {
		t.Run(title, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newReplica(t, 2, 1)
				ctx, cancel := context.WithCancel(t.Context())
				defer r.readers.Wait()
				defer cancel()
				java, golang := r.pacedClient(ctx, "a", "gRPC Java", "s00000.n:80"), r.pacedClient(ctx, "b", "gRPC Go", "s00000.n:80")
				unrelated := r.pacedClient(ctx, "c", "gRPC Java", "s00001.n:80")
				r.reviewPaceFor(slowDownAfter + time.Second)
				java.expect(t, stream{fast, slow})
				golang.expect(t, stream{fast}, stream{slow})

				c.begin(r)
				for _, d := range []time.Duration{ReviewPaceEvery, 2 * slowDownAfter} {
					r.reviewPaceFor(d)
					java.expect(t, stream{fast, slow, fast})
					golang.expect(t, stream{fast}, stream{slow}, stream{fast})
				}
				unrelated.expect(t, map[bool]stream{false: {fast, slow}, true: {fast, slow, fast}}[c.everywhere])

				cancel()
				if r.reviewPaceFor(slowDownAfter + time.Second); len(r.pacer.callers) != 0 {
					t.Errorf("expected identities without streams to be forgotten, found %v", r.pacer.callers)
				}
			})
		})
	}
}

func TestAGoClientLosesNoReportOfAnOutageToSlowDown(t *testing.T) {
	type stream = []time.Duration
	synctest.Test(t, func(t *testing.T) {
		r := newReplica(t, 1, 1)
		ctx, cancel := context.WithCancel(t.Context())
		defer r.readers.Wait()
		defer cancel()
		golang := r.pacedClient(ctx, "a", "gRPC Go", "s00000.n:80")
		golang.errors.Store(2)
		r.reviewPaceFor(2 * slowDownAfter)
		golang.expect(t, stream{fastReports})

		golang.errors.Store(0)
		r.reviewPaceFor(3 * fastReports)
		golang.expect(t, stream{fastReports}, stream{slowReports})
	})
}
