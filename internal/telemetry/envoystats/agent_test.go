package envoystats_test

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"net"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	metricsv1 "go.opentelemetry.io/proto/otlp/metrics/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/test/bufconn"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/telemetry/envoystats"
	"github.com/federator/federator/internal/test/await"
	"github.com/federator/federator/internal/test/must"
	"github.com/federator/federator/internal/test/xdsserver"
	"github.com/federator/federator/internal/wiring/xds"
	"github.com/federator/federator/internal/xds/ir"
	"github.com/federator/federator/internal/xds/relay"
	"github.com/federator/federator/peering/rpc"
)

// testAgent is an agent in the zone west/a, for which the test plays Envoy.
type testAgent struct {
	t           *testing.T
	socket      *bufconn.Listener
	envoy       *grpc.ClientConn
	connections atomic.Int32
}

// startAgent returns an agent whose connections lead to the replicas in turn.
func startAgent(t *testing.T, replicas ...rpc.Connect) *testAgent {
	a := &testAgent{t: t, socket: bufconn.Listen(1 << 16)}
	agent := envoystats.Agent{
		Connect: func(ctx context.Context) (net.Conn, error) {
			return replicas[int(a.connections.Add(1)-1)%len(replicas)](ctx)
		},
		Locality: catalog.Locality{Region: "west", Zone: "a"},
		Log:      slog.New(slog.DiscardHandler),
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		agent.Serve(t.Context(), a.socket)
	}()
	t.Cleanup(func() { <-done })
	a.startEnvoy()
	return a
}

func (a *testAgent) startEnvoy() {
	conn := must.Get(rpc.Client(a.socket.DialContext, grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: time.Hour})))
	a.t.Cleanup(func() { _ = conn.Close() })
	a.envoy = conn
}

func (a *testAgent) send(metrics ...*metricsv1.Metric) error {
	return a.envoy.Invoke(a.t.Context(), xdsserver.ExportMethod, xdsserver.Metrics(metrics...), &emptypb.Empty{})
}

// report sends a message in each of some intervals, and returns how many have failed.
func (a *testAgent) report(intervals int) (failed int) {
	for range intervals {
		time.Sleep(ir.SignalsInterval)
		if a.send(oneRequest()) != nil {
			failed++
		}
	}
	return failed
}

func oneRequest() *metricsv1.Metric { return requests(inWest+"2||-", 1) }

func connectTo(s *xdsserver.Server) rpc.Connect {
	return (&relay.Relay{Servers: []string{s.Address}, SVID: s.SVID("shop/frontend", time.Now())}).Connect
}

func TestAgentStaysWithAReplicaOfItsZone(t *testing.T) {
	for what, c := range map[string]struct {
		otherZones []string
		far, near  uint64
	}{
		"there is one":  {otherZones: []string{"a", "c"}, far: 1, near: 3},
		"there is none": {otherZones: []string{"c"}, far: 4},
	} {
		replicaIn := func(zone string) *xdsserver.Server {
			domain := xdsserver.NewDomain(t, xdsserver.TrustDomain)
			s := xdsserver.With(t, domain, catalog.New("west", "west"), func(config *xds.Config) { config.Self.Zone = zone })
			s.SetRegionFacts(xds.RegionFacts{Zones: c.otherZones})
			return s
		}
		far, near := replicaIn("b"), replicaIn("a")
		a := startAgent(t, connectTo(far), connectTo(near))
		for range 4 {
			must.OK(t, a.send(xdsserver.Counter("server.stats_overflow.counter", 1)))
		}
		atFar, _ := far.Received.Dropped()
		atNear, _ := near.Received.Dropped()
		if atFar != c.far || atNear != c.near {
			t.Errorf("%s: expected %d and %d reports, found %d and %d", what, c.far, c.near, atFar, atNear)
		}
	}
}

func TestThePortLimitsReducedMessagesTogetherWithFullOnes(t *testing.T) {
	s := xdsserver.New(t)
	conn := must.Get(rpc.Client(connectTo(s)))
	defer conn.Close()
	both := &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}
	stream := must.Get(conn.NewStream(t.Context(), both, "/federator.signals.v1.ReducedReports/Stream", grpc.WaitForReady(true)))
	isRefused := func(message []byte) bool {
		before := s.Received.Ignored()
		must.OK(t, stream.SendMsg(wrapperspb.Bytes(message)))
		must.OK(t, stream.RecvMsg(&wrapperspb.BoolValue{}))
		return s.Received.Ignored() > before
	}
	small := reduce(xdsserver.Counter("server.stats_overflow.counter", 1))
	large := append([]byte{0}, bytes.Repeat(small[1:], envoystats.MaxMessageBytes/len(small[1:])+1)...)
	if !isRefused(small[:5]) || !isRefused(large) || isRefused(small) {
		t.Error("expected only the malformed and the large message to be refused")
	}
	heavy := &metricsv1.MetricsData{ResourceMetrics: []*metricsv1.ResourceMetrics{{SchemaUrl: string(make([]byte, 1_000_000))}}}
	await.Until(t, xdsserver.Patience, "a flood to be refused", func() error {
		for range 1000 {
			if isRefused(small) {
				if conn.Invoke(t.Context(), xdsserver.ExportMethod, heavy, &emptypb.Empty{}) == nil {
					return errors.New("a full message is still accepted")
				}
				return nil
			}
		}
		return errors.New("all messages are accepted")
	})
}

// inMemory serves one of the two services of a replica without sockets, for tests with a simulated clock.
func inMemory(t *testing.T, service *grpc.ServiceDesc, options ...grpc.ServerOption) (connect rpc.Connect, stop func()) {
	l := bufconn.Listen(1 << 16)
	server := grpc.NewServer(append(options, envoystats.ServerCodec())...)
	server.RegisterService(service, nil)
	go server.Serve(l)
	t.Cleanup(server.Stop)
	return l.DialContext, server.Stop
}

func counting(n *atomic.Int32, hasNearer bool) *grpc.ServiceDesc {
	return envoystats.ReducedService(func(context.Context, []byte) bool {
		n.Add(1)
		return hasNearer
	})
}

func refusing(context.Context) (net.Conn, error) { return nil, errors.New("connection refused") }

func TestAgentLosesNothingInARollingUpgrade(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var full, reduced atomic.Int32
		old, stopOld := inMemory(t, envoystats.FullService(func(_ context.Context, message []byte) error {
			if bytes.Equal(message, encode(oneRequest())) {
				full.Add(1)
			}
			return nil
		}))
		aging := keepalive.ServerParameters{MaxConnectionAge: time.Minute, MaxConnectionAgeGrace: 10 * time.Second}
		upgraded, _ := inMemory(t, counting(&reduced, false), grpc.KeepaliveParams(aging))
		a := startAgent(t, old, refusing, upgraded)
		failed := a.report(3)
		stopOld()
		failed += a.report(40)
		if failed > 0 || full.Load() != 3 || reduced.Load() != 40 {
			t.Errorf("expected 3 full and 40 reduced messages, found %d and %d, and %d failures", full.Load(), reduced.Load(), failed)
		}
	})
}

func TestAgentLeavesAHangingReplicaAndRepeatsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		hanging, _ := inMemory(t, envoystats.ReducedService(func(ctx context.Context, _ []byte) bool {
			<-ctx.Done()
			return false
		}))
		var n atomic.Int32
		healthy, _ := inMemory(t, counting(&n, false))
		if failed := startAgent(t, hanging, healthy).report(3); failed != 1 || n.Load() != 2 {
			t.Errorf("expected 1 failure and 2 messages, found %d and %d", failed, n.Load())
		}
	})
}

func TestAgentsSendAtTheSameMoment(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began, arrivals := time.Now(), make(chan time.Duration, 3)
		replica, _ := inMemory(t, envoystats.ReducedService(func(context.Context, []byte) bool {
			arrivals <- time.Since(began)
			return false
		}))
		first, second := startAgent(t, replica), startAgent(t, replica)
		var sending sync.WaitGroup
		for _, a := range []*testAgent{first, second, second} {
			time.Sleep(70 * time.Millisecond)
			sending.Go(func() { _ = a.send(oneRequest()) }) // a failure leaves out an arrival
		}
		sending.Wait()
		for range 3 {
			if after := <-arrivals; after != 250*time.Millisecond {
				t.Errorf("a message arrived after %v", after)
			}
		}
	})
}

func TestAgentLimitsItsConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var n atomic.Int32
		far, _ := inMemory(t, counting(&n, true))
		a := startAgent(t, far, refusing)
		must.OK(t, a.send())
		if a.connections.Load() > 0 {
			t.Error("expected no connection for an empty message")
		}
		a.report(120)
		if found := a.connections.Load(); n.Load() != 120 || found < 10 || found > 20 {
			t.Errorf("while the nearer replica is down: expected 120 messages and 10 to 20 connections, found %d and %d", n.Load(), found)
		}

		a = startAgent(t, refusing)
		var sending sync.WaitGroup
		for range 100 {
			sending.Go(func() {
				if a.send(oneRequest()) == nil {
					t.Error("expected an error without a replica")
				}
			})
		}
		sending.Wait()
		if found := a.connections.Load(); found != 5 {
			t.Errorf("while all replicas are down: expected 5 connections, found %d", found)
		}
	})
}

func TestAgentTellsAPauseOfEnvoyFromItsStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		flags := make(chan byte, 3)
		replica, _ := inMemory(t, envoystats.ReducedService(func(_ context.Context, message []byte) bool {
			flags <- message[0]
			return false
		}))
		late := oneRequest()
		point := late.GetHistogram().GetDataPoints()[0]
		point.StartTimeUnixNano, point.TimeUnixNano = 1, uint64(time.Minute)
		a := startAgent(t, replica)
		for range 2 {
			must.OK(t, a.send(late))
			time.Sleep(time.Minute)
		}
		a.startEnvoy()
		must.OK(t, a.send(late))
		if found := []byte{<-flags, <-flags, <-flags}; !slices.Equal(found, []byte{0, 1, 0}) {
			t.Errorf("expected only the second message to be marked, found %v", found)
		}
	})
}

func TestListenReplacesAnOldSocketWithAPrivateOne(t *testing.T) {
	path := xdsserver.AgentSocket(t)
	must.OK(t, os.WriteFile(path, nil, 0o666))
	defer must.Get(envoystats.Listen(path)).Close()
	if mode := must.Get(os.Stat(path)).Mode(); mode != os.ModeSocket|0o600 {
		t.Errorf("found the mode %v", mode)
	}
}
