package xdsserver

import (
	"context"
	"net/netip"
	"time"

	"golang.org/x/time/rate"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/signals"
	"github.com/federator/federator/telemetry/envoyoverload"
	"github.com/federator/federator/telemetry/envoystats"
	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/translate"
)

// The limits on the golden signals of one connection, in bytes. An Envoy with all the series that it can have stays below them.
const (
	signalsRate, signalsBurst = 2 << 20, 16 << 20
	// minSignalsCost is what a small message counts for.
	minSignalsCost = 64 << 10
)

func newSignalsLimiter() *rate.Limiter { return rate.NewLimiter(signalsRate, signalsBurst) }

// receiveSignals passes on the report of one message of an Envoy, if the limits allow that. A message that is refused counts as one
// ignored entry.
func (s *Server) receiveSignals(ctx context.Context, message []byte) error {
	sender := authOf(ctx)
	size := len(message)
	reader := s.signals.Borrow()
	defer s.signals.Return(reader)
	id, _ := sender.conn.Peer()
	var report signals.Report
	var err error
	switch now := time.Now(); {
	case size > envoystats.MaxMessageBytes:
		err = status.Errorf(codes.ResourceExhausted, "expected at most %d bytes of metrics, found %d", envoystats.MaxMessageBytes, size)
	case !sender.signals.AllowN(now, max(size, minSignalsCost)):
		err = status.Errorf(codes.ResourceExhausted, "expected at most %d messages and %d bytes of metrics a second",
			signalsRate/minSignalsCost, signalsRate)
	default:
		report, err = reader.Read(message, id.String(), s.regionOfSender(ctx, sender.conn), now)
		if sender.watched != nil && sender.watched.pauses.Affects(report.Late, now) {
			envoystats.BlamePause(&report)
		}
		if err != nil {
			err = status.Error(codes.InvalidArgument, err.Error())
		}
	}
	if err != nil {
		report = signals.Report{Caller: id.String(), Ignored: 1}
	}
	if report.Overloaded {
		from, _ := netip.ParseAddrPort(sender.conn.RemoteAddr().String())
		s.OverloadedEnvoys.Note(envoyoverload.Envoy{Identity: report.Caller, Address: from.Addr().Unmap()}, time.Now())
	}
	for _, processor := range report.FailedOpen {
		s.SkippedProcessors.Note(processor, time.Now())
	}
	entries := len(report.Rows) + len(report.Routes) + len(report.Saturation) + report.Ignored
	if s.Signals != nil && (entries > 0 || report.Dropped+report.DroppedRoutes > 0) {
		s.Signals(report)
	}
	return err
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
