package envoystats

import (
	"context"
	"errors"
	"time"

	"golang.org/x/time/rate"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/federator/federator/internal/xds/ir"
	"github.com/federator/federator/peering/rpc"
)

const (
	// replyTimeout is how long an agent waits for a replica before it takes another one.
	replyTimeout = 2 * ir.SignalsInterval
	// maxAttempts limits the new connections of an agent in one interval.
	maxAttempts = 5
)

var errNoReplica = errors.New("no replica accepts a connection")

// sender chooses the replica of an agent, and sends one message at a time. It never repeats a message that a replica may have
// counted, and keeps none for later, because a replica counts a message at the time of its arrival.
//
// A pod knows neither its zone nor the addresses of single replicas. So while its replica says that another one is nearer, the
// sender connects again to a random one. The pauses grow, because the nearer replica may be down.
type sender struct {
	// ctx outlives each message, and has the headers of all calls.
	ctx      context.Context
	connect  rpc.Connect
	attempts *rate.Limiter

	// turn guards the other fields.
	turn chan struct{}
	link *link
	// searches counts the attempts to find a nearer replica, of which the next is due at nextSearch.
	searches   int
	nextSearch time.Time
}

func newSender(ctx context.Context, connect rpc.Connect) *sender {
	attempts := rate.NewLimiter(rate.Every(ir.SignalsInterval/maxAttempts), maxAttempts)
	return &sender{ctx: ctx, connect: connect, attempts: attempts, turn: make(chan struct{}, 1)}
}

// send delivers one of the two forms of a message, unless ctx ends before there is a connection for it.
func (s *sender) send(ctx context.Context, full, reduced []byte) error {
	select {
	case s.turn <- struct{}{}:
		defer func() { <-s.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if s.link != nil && s.link.conn.GetState() != connectivity.Ready { // the replica has closed the connection, or is about to
		s.disconnect()
	}
	s.search()
	err := errNoReplica
	for s.link == nil {
		if ctx.Err() != nil || !s.attempts.Allow() {
			return err
		}
		s.link, err = openLink(s.ctx, s.connect)
	}
	err = s.link.send(s.ctx, full, reduced)
	if err != nil {
		s.disconnect()
	} else if !s.link.hasNearer {
		s.searches = 0
	}
	return err
}

// search tries another replica if that is due. It keeps the present one if the attempt fails.
func (s *sender) search() {
	if s.link == nil || !s.link.hasNearer || time.Now().Before(s.nextSearch) {
		return
	}
	s.nextSearch = time.Now().Add(time.Duration(s.searches) * ir.SignalsInterval)
	s.searches++
	if other, err := openLink(s.ctx, s.connect); err == nil {
		s.disconnect()
		s.link = other
	}
}

func (s *sender) disconnect() {
	if s.link != nil {
		s.link.close()
		s.link = nil
	}
}

// link is a connection to one replica.
type link struct {
	conn *grpc.ClientConn
	// stream is nil once the replica is known to read only full messages, as release 0.5.0 does.
	stream grpc.ClientStream
	// hasNearer is the replica's last reply.
	hasNearer bool
}

func openLink(ctx context.Context, connect rpc.Connect) (*link, error) {
	conn, err := rpc.Client(connect,
		// Replies show that the replica is alive. Pings would only wake it, and dynamic windows need those too.
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: time.Hour}),
		grpc.WithStaticStreamWindowSize(64<<10), grpc.WithStaticConnWindowSize(64<<10),
		grpc.WithReadBufferSize(0), // TLS below has one
	)
	if err != nil {
		return nil, err
	}
	l := &link{conn: conn}
	defer time.AfterFunc(replyTimeout, l.close).Stop()
	l.stream, err = conn.NewStream(ctx, &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}, "/"+reducedService+"/"+reducedMethod)
	if err != nil {
		l.close()
		return nil, err
	}
	return l, nil
}

func (l *link) close() { _ = l.conn.Close() }

// send returns an error if the link is of no further use.
func (l *link) send(ctx context.Context, full, reduced []byte) error {
	defer time.AfterFunc(replyTimeout, l.close).Stop()
	if l.stream != nil {
		_ = l.stream.SendMsg(wrapperspb.Bytes(reduced)) // RecvMsg returns the reason for a failure
		var reply wrapperspb.BoolValue
		if err := l.stream.RecvMsg(&reply); status.Code(err) != codes.Unimplemented {
			l.hasNearer = reply.GetValue()
			return err
		}
		l.stream = nil
	}
	request := &emptypb.Empty{}
	request.ProtoReflect().SetUnknown(full)
	err := l.conn.Invoke(ctx, "/"+fullService+"/"+fullMethod, request, &emptypb.Empty{})
	if status.Code(err) == codes.ResourceExhausted { // the replica counts the refusal, and a new connection would evade its limit
		return nil
	}
	return err
}
