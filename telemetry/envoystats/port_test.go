package envoystats_test

import (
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

	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/xdsserver"
	"github.com/federator/federator/xds/ir"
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
