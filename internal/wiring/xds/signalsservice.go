package xds

import (
	"context"
	"net/netip"
	"slices"
	"sync"
	"time"

	"golang.org/x/time/rate"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/signals"
	"github.com/federator/federator/internal/telemetry/envoystats"
	"github.com/federator/federator/internal/xds/ir"
	"github.com/federator/federator/internal/xds/translate"
)

// The limits on the golden signals of one connection, in bytes. An Envoy with all the series that it can have stays below them.
const (
	maxSignalsBytes           = 1 << 20
	signalsRate, signalsBurst = 2 << 20, 16 << 20
	// minSignalsCost is what a small message counts for.
	minSignalsCost = 64 << 10
)

func newSignalsLimiter() *rate.Limiter { return rate.NewLimiter(signalsRate, signalsBurst) }

// encodedMessage is a request that [portCodec] does not decode.
type encodedMessage struct{ bytes []byte }

// portCodec is gRPC's codec for Protobuf, except for an [encodedMessage]. gRPC would clear a buffer of 1 MiB for each
// message of more than 32 KiB.
type portCodec struct{ encoding.CodecV2 }

func (c portCodec) Unmarshal(data mem.BufferSlice, into any) error {
	m, isEncoded := into.(*encodedMessage)
	if !isEncoded {
		return c.CodecV2.Unmarshal(data, into)
	}
	m.bytes = slices.Grow(m.bytes[:0], data.Len())[:data.Len()]
	data.CopyTo(m.bytes)
	return nil
}

// signalsService describes OpenTelemetry's metrics service.
func (s *Server) signalsService() *grpc.ServiceDesc {
	buffers := sync.Pool{New: func() any { return &encodedMessage{} }}
	export := func(_ any, ctx context.Context, decode func(any) error, _ grpc.UnaryServerInterceptor) (any, error) {
		message := buffers.Get().(*encodedMessage)
		defer buffers.Put(message)
		if err := decode(message); err != nil {
			return nil, err
		}
		return &emptypb.Empty{}, s.receiveSignals(ctx, message.bytes)
	}
	return &grpc.ServiceDesc{
		ServiceName: "opentelemetry.proto.collector.metrics.v1.MetricsService",
		Methods:     []grpc.MethodDesc{{MethodName: "Export", Handler: export}},
	}
}

// receiveSignals passes on the report of one message. A message that is refused counts as one ignored entry.
func (s *Server) receiveSignals(ctx context.Context, encoded []byte) error {
	p, _ := peer.FromContext(ctx)
	sender := p.AuthInfo.(authInfo)
	id, _ := sender.conn.Peer()
	var report signals.Report
	var err error
	switch now := time.Now(); {
	case len(encoded) > maxSignalsBytes:
		err = status.Errorf(codes.ResourceExhausted, "expected at most %d bytes of metrics, found %d", maxSignalsBytes, len(encoded))
	case !sender.signals.AllowN(now, max(len(encoded), minSignalsCost)):
		err = status.Errorf(codes.ResourceExhausted, "expected at most %d messages and %d bytes of metrics a second",
			signalsRate/minSignalsCost, signalsRate)
	default:
		if report, err = s.signals.Read(encoded, id.String(), s.regionOfSender(ctx, sender.conn), now); err != nil {
			err = status.Error(codes.InvalidArgument, err.Error())
		}
	}
	if err != nil {
		report = signals.Report{Caller: id.String(), Ignored: 1}
	}
	sender.watched.blamePause(&report)
	entries := len(report.Rows) + len(report.Routes) + len(report.Saturation) + report.Ignored
	if s.Signals != nil && (entries > 0 || report.Dropped+report.DroppedRoutes > 0) {
		s.Signals(report)
	}
	return err
}

// blamePause applies [envoystats.BlamePause] to a late report of the connection, and to those that follow it. c may be nil.
func (c *watchedConn) blamePause(report *signals.Report) {
	if c == nil {
		return
	}
	// The period of an Envoy's first messages includes its start.
	c.firstReport.CompareAndSwap(nil, new(time.Now()))
	if report.Late && time.Since(*c.firstReport.Load()) > ir.SignalsInterval {
		c.late.Store(new(time.Now()))
	}
	if late := c.late.Load(); late != nil && time.Since(*late) < envoystats.PauseEffect {
		envoystats.BlamePause(report)
	}
}

// regionOfSender places an Envoy as its xDS stream is placed.
func (s *Server) regionOfSender(ctx context.Context, conn Conn) string {
	header := func(name string) string {
		if values := metadata.ValueFromIncomingContext(ctx, name); len(values) == 1 {
			return values[0]
		}
		return ""
	}
	from, _ := netip.ParseAddrPort(conn.RemoteAddr().String())
	c := &client{
		server:           s,
		Client:           translate.Client{Address: from.Addr().Unmap()},
		declaredLocality: catalog.Locality{Region: header(ir.SignalsRegionHeader), Zone: header(ir.SignalsZoneHeader)},
	}
	return c.currentLocality().Region
}
