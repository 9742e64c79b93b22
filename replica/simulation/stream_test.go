package simulation

import (
	"context"
	"io"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/peering/replication"
)

// This file carries replication streams as encoded messages. The 9,900 gRPC connections of 100
// regions would need gigabytes in one process.

// streamConn is a connection for one replication stream.
type streamConn struct {
	grpc.ClientConnInterface // nil: there are no unary calls
	from, to                 *host
}

func (h *host) dialReplication(ctx context.Context, r catalog.Replica) (grpc.ClientConnInterface, io.Closer, error) {
	to, err := h.handshake(ctx, r.PeerAddress)
	return streamConn{from: h, to: to}, io.NopCloser(nil), err
}

func (c streamConn) NewStream(ctx context.Context, _ *grpc.StreamDesc, _ string, _ ...grpc.CallOption) (grpc.ClientStream, error) {
	return &clientStream{conn: c, ctx: ctx, events: newQueue[[]byte]()}, nil
}

type clientStream struct {
	grpc.ClientStream // nil
	conn              streamConn
	ctx               context.Context
	events            *queue[[]byte]
}

type callerKey struct{}

func callerOf(ctx context.Context) (replication.Caller, error) {
	return replication.Caller{Region: regionName(ctx.Value(callerKey{}).(*host).index), Replica: replicaName}, nil
}

// SendMsg sends the request, which starts the handler on the other host.
func (s *clientStream) SendMsg(m any) error {
	request, from, to := m.(*pb.WatchRequest), s.conn.from, s.conn.to
	from.network.count(records, proto.Size(request)+grpcOverhead)
	go func() {
		time.Sleep(from.delayTo(to))
		ctx, cancel := context.WithCancel(context.WithValue(s.ctx, callerKey{}, from))
		defer cancel()
		_ = to.server.Load().Watch(request, &grpc.GenericServerStream[pb.WatchRequest, pb.WatchEvent]{ServerStream: &serverStream{client: s, ctx: ctx}})
		if !to.stopped.Load() {
			s.events.close()
		}
	}()
	return nil
}

func (s *clientStream) CloseSend() error { return nil }

func (s *clientStream) RecvMsg(m any) error {
	encoded, err := s.events.receive(time.Time{}, s.ctx.Done())
	if err != nil {
		return err
	}
	return proto.Unmarshal(encoded, m.(proto.Message))
}

type serverStream struct {
	grpc.ServerStream // nil
	client            *clientStream
	ctx               context.Context
}

func (s *serverStream) Context() context.Context { return s.ctx }

func (s *serverStream) SendMsg(m any) error {
	event, server := m.(*pb.WatchEvent), s.client.conn.to
	encoded, err := proto.Marshal(event)
	if err != nil || server.stopped.Load() {
		return err
	}
	kind := records
	if event.GetHeartbeat() != nil {
		kind = keepalives
	}
	server.network.count(kind, len(encoded)+grpcOverhead)
	s.client.events.send(encoded, server.delayTo(s.client.conn.from))
	return nil
}
