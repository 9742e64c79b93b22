package envoystats

import (
	"context"
	"slices"
	"sync"

	"google.golang.org/grpc"
	"google.golang.org/grpc/encoding"
	protocodec "google.golang.org/grpc/encoding/proto"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/types/known/emptypb"
)

// MaxMessageBytes limits a message.
const MaxMessageBytes = 1 << 20

const serviceName, methodName = "opentelemetry.proto.collector.metrics.v1.MetricsService", "Export"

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

// ServerCodec returns the option that a server of [Service] needs.
func ServerCodec() grpc.ServerOption {
	return grpc.ForceServerCodecV2(codec{encoding.GetCodecV2(protocodec.Name)})
}

// Service describes OpenTelemetry's metrics service, which Envoy calls. A message is valid until receive returns.
func Service(receive func(ctx context.Context, message []byte) error) *grpc.ServiceDesc {
	buffers := sync.Pool{New: func() any { return &encodedMessage{} }}
	export := func(_ any, ctx context.Context, decode func(any) error, _ grpc.UnaryServerInterceptor) (any, error) {
		message := buffers.Get().(*encodedMessage)
		defer buffers.Put(message)
		if err := decode(message); err != nil {
			return nil, err
		}
		return &emptypb.Empty{}, receive(ctx, message.bytes)
	}
	return &grpc.ServiceDesc{ServiceName: serviceName, Methods: []grpc.MethodDesc{{MethodName: methodName, Handler: export}}}
}
