package federation

import (
	"context"

	"google.golang.org/grpc"

	"github.com/federator/federator/internal/wait"
)

// onSchedule lets the loops of streaming calls share the wake-ups of the replica's own loops.
func onSchedule(s *wait.Schedule) grpc.StreamServerInterceptor {
	return func(server any, stream grpc.ServerStream, _ *grpc.StreamServerInfo, handle grpc.StreamHandler) error {
		return handle(server, scheduledStream{stream, s.In(stream.Context())})
	}
}

type scheduledStream struct {
	grpc.ServerStream
	ctx context.Context
}

// Context implements [grpc.ServerStream].
func (s scheduledStream) Context() context.Context { return s.ctx }
