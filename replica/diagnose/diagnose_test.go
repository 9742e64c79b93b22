package diagnose

import (
	"context"
	"errors"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/test/bufconn"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/test/support/leaks"
	"github.com/federator/federator/test/support/testcatalog"
)

func TestMain(m *testing.M) { leaks.Main(m) }

// replica answers Check with result, or never if that is nil.
type replica struct {
	pb.UnimplementedSiblingsServer
	result *pb.CheckResponse
}

func (r replica) Check(ctx context.Context, _ *pb.CheckRequest) (*pb.CheckResponse, error) {
	if r.result == nil {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	return r.result, nil
}

func connect(t *testing.T, r pb.SiblingsServer) *grpc.ClientConn {
	t.Helper()
	listener, server := bufconn.Listen(1<<16), grpc.NewServer()
	pb.RegisterSiblingsServer(server, r)
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(server.Stop)
	conn, err := grpc.NewClient("passthrough:///replica", grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return listener.DialContext(ctx) }))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	return conn
}

// The other replica never answers the request, and its heartbeats stop after a second. ask must give up at its next poll.
func TestAskStopsWhenHeartbeatsStop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		_, err := ask(t.Context(), connect(t, replica{}), func() bool { return time.Since(start) < time.Second })
		if !errors.Is(err, errNoHeartbeat) || time.Since(start) > time.Second+alivePoll {
			t.Errorf("expected it to give up after a second, found %v after %v", err, time.Since(start))
		}
	})
}

func TestOversizedReportIsRefused(t *testing.T) {
	conn := connect(t, replica{result: &pb.CheckResponse{Checked: []string{strings.Repeat("x", MaxReport)}}})
	if _, err := ask(t.Context(), conn, func() bool { return true }); status.Code(err) != codes.ResourceExhausted {
		t.Errorf("expected ResourceExhausted, found %v", err)
	}
}

// With two of three endpoints unhealthy, a service with a threshold is in panic mode. Panics looks for that every 5 s, and dates a panic from the
// first look that finds it. Each step changes the health, waits for 61 s, and checks the age of the panic.
func TestPanicsTrackDuration(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := testcatalog.Region(t, 1, 3) // region r, with one service of three endpoints
		self := catalog.Replica{Region: "r"}
		seq := uint64(1)
		threshold := &catalog.Object{
			ObjectKey: catalog.ObjectKey{Kind: catalog.KindPolicy, Name: catalog.DefaultPolicy},
			Version:   catalog.ObjectVersion{Generation: 1, Region: "r"}, Spec: []byte(`{"panicThresholdPercent":50}`),
		}
		setTwoOfThree := func(h catalog.Health) {
			set := *c.Services()[0].Backends[0].Set
			set.Endpoints = append([]catalog.Endpoint(nil), set.Endpoints...)
			set.Endpoints[0].Health = catalog.Healthy
			set.Endpoints[1].Health = h
			set.Endpoints[2].Health = h
			seq++
			if err := c.Apply(catalog.Delta{Region: "r", Version: catalog.Version{Epoch: 1, Seq: seq},
				Upserts: []catalog.Record{{Set: &set}, {Object: threshold}}}, time.Now()); err != nil {
				t.Fatal(err)
			}
		}
		var panics Panics
		go func() { _ = panics.Run(t.Context(), self, c) }()
		for _, step := range []struct {
			health   catalog.Health
			wantAges []time.Duration
		}{
			{catalog.Unhealthy, []time.Duration{56 * time.Second}}, // from 5 s to 61 s
			{catalog.Healthy, nil},
			{catalog.Unhealthy, []time.Duration{58 * time.Second}}, // begins at 122 s, and counts from 125 s to 183 s
		} {
			setTwoOfThree(step.health)
			time.Sleep(61 * time.Second)
			var ages []time.Duration
			for _, p := range panics.Current(self, c, time.Now()) {
				ages = append(ages, time.Since(p.Since))
			}
			if diff := cmp.Diff(step.wantAges, ages); diff != "" {
				t.Errorf("ages of the panics with two %s endpoints (-want +got):\n%s", step.health, diff)
			}
		}
	})
}
