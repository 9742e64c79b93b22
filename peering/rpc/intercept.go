package rpc

import (
	"context"
	"errors"
	"log/slog"
	"runtime/debug"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// maxUnary limits the duration of a unary call, whatever the caller's deadline.
const maxUnary = 2 * time.Minute

func (s *interceptors) unary(ctx context.Context, req any, info *grpc.UnaryServerInfo, handle grpc.UnaryHandler) (resp any, err error) {
	ctx, cancel := context.WithTimeout(ctx, maxUnary)
	defer cancel()
	defer func() { s.finish(ctx, info.FullMethod, err) }()
	defer s.recover(ctx, info.FullMethod, &err)
	if err := s.access.Authorise(ctx, info.FullMethod); err != nil {
		return nil, err
	}
	return handle(ctx, req)
}

// stream intercepts every streaming call. The stream ends when its caller loses access, and at
// the latest with its connection.
func (s *interceptors) stream(srv any, ss grpc.ServerStream, info *grpc.StreamServerInfo, handle grpc.StreamHandler) (err error) {
	ctx := ss.Context()
	defer func() { s.finish(ctx, info.FullMethod, err) }()
	defer s.recover(ctx, info.FullMethod, &err)
	if err := s.access.Authorise(ctx, info.FullMethod); err != nil {
		return err
	}
	return handle(srv, &authorisedStream{ServerStream: ss, access: s.access, method: info.FullMethod, checked: time.Now()})
}

// reauthoriseEvery is how long a stream may send without its caller being authorised again.
const reauthoriseEvery = 250 * time.Millisecond

// authorisedStream stops sending to a caller that was deleted or removed after the call began.
type authorisedStream struct {
	grpc.ServerStream
	access  *Access
	method  string
	checked time.Time
}

// SendMsg implements grpc.ServerStream.
func (s *authorisedStream) SendMsg(m any) error {
	if time.Since(s.checked) >= reauthoriseEvery {
		if err := s.access.Authorise(s.Context(), s.method); err != nil {
			return err
		}
		s.checked = time.Now()
	}
	return s.ServerStream.SendMsg(m)
}

// interceptors add authorization, panic recovery, metrics and rate-limited logging of failures to every gRPC call.
type interceptors struct {
	access  *Access
	log     *slog.Logger
	metrics *metrics
	limit   *rate.Limiter
	dropped atomic.Uint64 // the warnings that limit has suppressed since the last one
}

func newInterceptors(a *Access, m *metrics) *interceptors {
	return &interceptors{access: a, log: a.Log, metrics: m, limit: rate.NewLimiter(1, 20)}
}

// recover turns a panic into an error, so that only this call fails.
func (s *interceptors) recover(ctx context.Context, method string, err *error) {
	if v := recover(); v != nil {
		s.log.Error("a call panicked", "method", method, "peer", Actor(ctx), "panic", v, "stack", string(debug.Stack()))
		*err = status.Error(codes.Internal, "internal error; see the replica's log")
	}
}

// isOrdinary reports whether a code only tells the caller to retry later or at another replica. Such failures need no warning.
func isOrdinary(code codes.Code) bool {
	return code == codes.NotFound || code == codes.FailedPrecondition || code == codes.Unavailable
}

// finish counts the call, and logs its failure unless too many fail.
func (s *interceptors) finish(ctx context.Context, method string, err error) {
	code := status.Code(err)
	if _, known := methods[method]; !known {
		method = "unknown"
	}
	s.metrics.calls.WithLabelValues(method, code.String()).Inc()
	if err == nil || code == codes.Canceled {
		return
	}
	if isOrdinary(code) || errors.Is(err, context.Canceled) {
		s.log.Debug("a call failed", "method", method, "peer", Actor(ctx), "code", code.String(), "error", status.Convert(err).Message())
		return
	}
	if !s.limit.Allow() {
		s.dropped.Add(1)
		return
	}
	s.log.Warn("a call failed", "method", method, "peer", Actor(ctx), "origin", Origin(ctx),
		"code", code.String(), "error", status.Convert(err).Message(), "unlogged", s.dropped.Swap(0))
}
