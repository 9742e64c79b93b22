package envoystats

import (
	"context"
	"errors"
	"io"
	"slices"
	"sync"

	"google.golang.org/grpc"
	"google.golang.org/grpc/encoding"
	protocodec "google.golang.org/grpc/encoding/proto"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

// MaxMessageBytes limits a full or a reduced message.
const MaxMessageBytes = 1 << 20

const (
	fullService, fullMethod       = "opentelemetry.proto.collector.metrics.v1.MetricsService", "Export"
	reducedService, reducedMethod = "federator.signals.v1.ReducedReports", "Stream"
)

// encodedMessage is a request that [codec] does not decode.
type encodedMessage struct{ bytes []byte }

// codec is gRPC's codec for Protobuf, except for an [encodedMessage]. gRPC would clear a buffer of 1 MiB for each
// message of more than 32 KiB.
type codec struct{ encoding.CodecV2 }

func (c codec) Unmarshal(data mem.BufferSlice, into any) error {
	m, isEncoded := into.(*encodedMessage)
	if !isEncoded {
		return c.CodecV2.Unmarshal(data, into)
	}
	m.bytes = slices.Grow(m.bytes[:0], data.Len())[:data.Len()]
	data.CopyTo(m.bytes)
	return nil
}

// ServerCodec returns the option that a server of [FullService] needs.
func ServerCodec() grpc.ServerOption {
	return grpc.ForceServerCodecV2(codec{encoding.GetCodecV2(protocodec.Name)})
}

// FullService describes OpenTelemetry's metrics service, which Envoy calls. A message is valid until receive returns.
func FullService(receive func(ctx context.Context, message []byte) error) *grpc.ServiceDesc {
	buffers := sync.Pool{New: func() any { return &encodedMessage{} }}
	export := func(_ any, ctx context.Context, decode func(any) error, _ grpc.UnaryServerInterceptor) (any, error) {
		message := buffers.Get().(*encodedMessage)
		defer buffers.Put(message)
		if err := decode(message); err != nil {
			return nil, err
		}
		return &emptypb.Empty{}, receive(ctx, message.bytes)
	}
	return &grpc.ServiceDesc{ServiceName: fullService, Methods: []grpc.MethodDesc{{MethodName: fullMethod, Handler: export}}}
}

// ReducedService describes the stream on which the agents of release 0.6.0 send reduced messages. The reply to each one tells the
// agent that the replica is alive. A reply of true would make it look for another replica.
func ReducedService(receive func(ctx context.Context, message []byte)) *grpc.ServiceDesc {
	serve := func(_ any, stream grpc.ServerStream) error {
		for {
			var message wrapperspb.BytesValue
			err := stream.RecvMsg(&message)
			if err == nil {
				receive(stream.Context(), message.GetValue())
				err = stream.SendMsg(wrapperspb.Bool(false))
			}
			if errors.Is(err, io.EOF) {
				return nil
			}
			if err != nil {
				return err
			}
		}
	}
	stream := grpc.StreamDesc{StreamName: reducedMethod, Handler: serve, ClientStreams: true, ServerStreams: true}
	return &grpc.ServiceDesc{ServiceName: reducedService, Streams: []grpc.StreamDesc{stream}}
}
