package xdsserver

import (
	"context"
	"slices"
	"strings"
	"sync/atomic"

	runtimev3 "github.com/envoyproxy/go-control-plane/envoy/service/runtime/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/translate"
)

// The runtime layer of taps shares a client's stream, and nothing else: it needs neither the cache nor an order.
const runtimeURL = "type.googleapis.com/envoy.service.runtime.v3.Runtime"

// maxTapBytes limits one message of a tap log. Envoy sends one when it has 16 KiB.
const maxTapBytes = 256 << 10

// runtimeLayer is a client's subscription to [ir.TapLayer].
type runtimeLayer struct {
	wanted atomic.Bool
	// countsOnce adds [ir.CountOnceKey].
	countsOnce atomic.Bool
	// due is woken when the layer may have changed.
	due *inbox
	// nonce also counts the responses of the [weightsLayer].
	nonce atomic.Uint64
	// version is the last one sent. Only the goroutine that sends uses it.
	version string
}

// subscribe handles a request, and reports whether it only replied to the last response.
func (l *runtimeLayer) subscribe(r request) (routine bool) {
	if l.wanted.Load() || !slices.Contains(r.names, ir.TapLayer) {
		return r.nonce != 0 && r.nonce == l.nonce.Load()
	}
	l.wanted.Store(true)
	l.due.wake()
	return false
}

func (l *runtimeLayer) setCountsOnce(once bool) {
	if l.countsOnce.Swap(once) != once && l.wanted.Load() {
		l.due.wake()
	}
}

// runtimeResponses returns the client's layer, unless it has that already.
func (c *client) runtimeResponses() []response {
	_, namespace := ir.WorkloadName(c.Identity)
	values := c.server.Taps.Layer(namespace)
	if c.runtime.countsOnce.Load() {
		values[ir.CountOnceKey] = 0
	}
	resource := encodeLayer(ir.TapLayer, values)
	if resource.Version == c.runtime.version {
		return nil
	}
	c.runtime.version = resource.Version
	return []response{{runtime: true, nonce: c.runtime.nonce.Add(1), resources: []*translate.Resource{resource}}}
}

func encodeLayer(name string, values map[string]uint32) *translate.Resource {
	layer := &structpb.Struct{Fields: map[string]*structpb.Value{}}
	for key, value := range values {
		layer.Fields[key] = structpb.NewNumberValue(float64(value))
	}
	return translate.Encode(name, &runtimev3.Runtime{Name: name, Layer: layer})
}

func (r response) url() string {
	if r.runtime {
		return runtimeURL
	}
	return r.kind.URL()
}

func (s *Server) tapsChanged() {
	for _, c := range s.connected() {
		if c.runtime.wanted.Load() {
			c.runtime.due.wake()
		}
	}
}

// countTappable leaves out gRPC clients, and the gateways between networks, which see no requests.
func (s *Server) countTappable() (current, old uint32) {
	for _, c := range s.connected() {
		c.mu.Lock()
		_, isGateway := c.role.(*gatewayRole)
		isEnvoy := strings.HasPrefix(c.userAgent, "envoy") && !isGateway
		c.mu.Unlock()
		switch {
		case c.runtime.wanted.Load():
			current++
		case isEnvoy:
			old++
		}
	}
	return current, old
}

// tapService describes OpenTelemetry's log service, whose messages package tap decodes.
func (s *Server) tapService() *grpc.ServiceDesc {
	export := func(_ any, ctx context.Context, decode func(any) error, _ grpc.UnaryServerInterceptor) (any, error) {
		var encoded emptypb.Empty
		if err := decode(&encoded); err != nil {
			return nil, err
		}
		message := encoded.ProtoReflect().GetUnknown()
		if len(message) > maxTapBytes {
			return nil, status.Errorf(codes.ResourceExhausted, "expected at most %d bytes of log entries, found %d", maxTapBytes, len(message))
		}
		s.Taps.Receive(CallerOf(ctx).String(), message)
		return &emptypb.Empty{}, nil
	}
	return &grpc.ServiceDesc{
		ServiceName: "opentelemetry.proto.collector.logs.v1.LogsService",
		Methods:     []grpc.MethodDesc{{MethodName: "Export", Handler: export}},
	}
}
