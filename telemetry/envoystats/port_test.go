package envoystats_test

import (
	"bytes"
	"errors"
	"strings"
	"testing"
	"time"

	metricsv1 "go.opentelemetry.io/proto/otlp/metrics/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/federator/federator/peering/rpc"
	"github.com/federator/federator/telemetry/envoystats"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/xdsserver"
	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/relay"
)

func TestThePortNamesTheCallerAndLimitsItsMessages(t *testing.T) {
	s := xdsserver.New(t)
	s.Export(xdsserver.Set("shop/web", "west", "10.0.0.1:80"))
	connect := func(workload string) func(proto.Message) error {
		tls := credentials.NewTLS(xdsserver.Showing(s.SVID(workload, time.Now())))
		conn, err := grpc.NewClient(s.Address, grpc.WithTransportCredentials(tls), grpc.WithNoProxy())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = conn.Close() })
		ctx := metadata.AppendToOutgoingContext(t.Context(), ir.SignalsRegionHeader, "invented")
		return func(m proto.Message) error {
			return conn.Invoke(ctx, xdsserver.ExportMethod, m, &emptypb.Empty{}, grpc.WaitForReady(true))
		}
	}
	send := connect("shop/noisy")
	if err := send(wrapperspb.String("\x0f")); status.Code(err) != codes.InvalidArgument {
		t.Errorf("expected a malformed message to be refused, found %v", err)
	}
	if err := send(xdsserver.Metrics(xdsserver.Counter(strings.Repeat("x", 2<<20), 1))); status.Code(err) != codes.ResourceExhausted {
		t.Errorf("expected a large message to be refused, found %v", err)
	}
	heavy := &metricsv1.MetricsData{ResourceMetrics: []*metricsv1.ResourceMetrics{{SchemaUrl: strings.Repeat("x", 1_000_000)}}}
	for deadline := time.Now().Add(xdsserver.Patience); status.Code(send(heavy)) != codes.ResourceExhausted; {
		if time.Now().After(deadline) {
			t.Fatal("expected a flood of messages to be refused")
		}
	}
	if n := s.Received.Ignored(); n != 3 {
		t.Errorf("expected 3 ignored messages, found %d", n)
	}

	send = connect("shop/frontend")
	err := await.Poll(t.Context(), xdsserver.Patience, func() error { // until the server has read the catalog
		if err := send(xdsserver.Metrics(requests(inWest+"2||-", 1))); err != nil || len(s.Received.Lines("shop/web")) > 0 {
			return err
		}
		return status.Error(codes.NotFound, "the service is not known yet")
	})
	if err != nil {
		t.Fatal(err)
	}
	s.Received.Await(t, "shop/web", from+" in west-1 encrypted: 2xx=1")
}

func TestThePortAcceptsReducedMessagesUnderTheLimitOfFullOnes(t *testing.T) {
	s := xdsserver.New(t)
	conn := must.Get(rpc.Client((&relay.Relay{Servers: []string{s.Address}, SVID: s.SVID("shop/frontend", time.Now())}).Connect))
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
	if dropped, _ := s.Received.Dropped(); dropped != 1 {
		t.Errorf("expected the small message to be counted, found %d", dropped)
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
