package replication

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/status"

	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/wait"
)

var (
	errStalled        = errors.New("the stream stalled: no bytes received")
	errNoAnswer       = errors.New("no answer in time")
	errDirectUpstream = errors.New("a replica of the region is reachable again, so the relay is not needed")
	errClosed         = errors.New("closed")
	errLeaderless     = errors.New("the replica has no Raft leader")
)

// session is one open replication stream on the importing side. Its upstream is a replica of the region, or a local relay.
type session struct {
	up           upstream
	receiver     *receiver // checks the events, and turns them into snapshots and deltas
	stream       grpc.ServerStreamingClient[pb.WatchEvent]
	conn         io.Closer
	ctx          context.Context
	cancel       context.CancelCauseFunc
	timer        *time.Timer  // cancels ctx if the hello, or later the next event, takes too long
	extensions   atomic.Int32 // how often the current wait was extended
	stallTimeout time.Duration
	caughtUp     chan struct{} // closed once caught up for the first time
	caughtUpOnce sync.Once
	// leaderless is true if the upstream's hello reported no Raft leader. leaderlessBeats counts the consecutive heartbeats
	// that did.
	leaderless      bool
	leaderlessBeats int
	// outdated is signalled when another replica of the region might have newer data.
	outdated chan struct{}
}

// open connects to an upstream and reads the hello. The session ends with sessionCtx, and ctx limits only the opening.
func (l *link) open(ctx, sessionCtx context.Context, up upstream, forceSnapshot bool) (_ *session, err error) {
	s := &session{up: up, caughtUp: make(chan struct{}), outdated: make(chan struct{}, 1), receiver: &receiver{
		region:  l.region,
		relayed: up.relays,
		removed: func(epoch uint64) bool { return l.im.cfg.Removed(l.region, epoch) },
		held:    l.im.cfg.Sink.Version(l.region),
		partial: l.im.cfg.Sink.Partial(l.region),
	}}
	// The digest is a hash of the local copy, which the server compares with its own. repair is set if the copy is known to be wrong.
	var digest *pb.Digest
	digest, s.receiver.repair = l.claimedDigest(s.receiver.held)
	s.ctx, s.cancel = context.WithCancelCause(sessionCtx)
	detachFromCtx := context.AfterFunc(ctx, func() { s.cancel(context.Cause(ctx)) })
	defer detachFromCtx()
	s.timer = l.cancelAfter(s, l.im.cfg.Stall, errNoAnswer)
	defer func() {
		if err != nil {
			err = s.cause(err)
			s.close()
		}
	}()
	conn, closer, err := l.im.cfg.Dial(s.ctx, up.Replica)
	if err != nil {
		return nil, fmt.Errorf("connecting to %s: %w", up.PeerAddress, err)
	}
	s.conn = closer
	s.stream, err = pb.NewReplicationClient(conn).Watch(s.ctx, &pb.WatchRequest{
		Region:      l.region,
		From:        VersionToPB(s.receiver.held),
		Full:        forceSnapshot || s.receiver.partial, // a partial copy lacks the fields that an older release dropped
		CallerEpoch: l.im.cfg.Epoch(),
		Digest:      digest,

		CallerPeerAddress:   l.im.cfg.PeerAddress,
		CallerGossipAddress: l.im.cfg.GossipAddress,
	}, grpc.MaxCallRecvMsgSize(maxMessageBytes))
	if err != nil {
		return nil, err
	}
	ev, err := s.stream.Recv()
	if err != nil {
		return nil, err
	}
	if _, err = s.receiver.handle(ev); err != nil {
		return nil, err
	}
	s.leaderless = ev.GetHello().GetLeaderless()
	s.timer.Stop()
	s.stallTimeout = l.stallTimeout()
	s.timer = l.cancelAfter(s, s.stallTimeout, errStalled)
	return s, nil
}

// maxExtensions is how often one wait for a slow upstream is extended.
const maxExtensions = 3

// cancelAfter returns a timer that ends a session. A slow upstream gets more time. Otherwise replicas that lack CPU would spend it
// on handshakes that they abandon and repeat.
func (l *link) cancelAfter(s *session, timeout time.Duration, cause error) (timer *time.Timer) {
	timer = time.AfterFunc(math.MaxInt64, func() { // must not run before timer is assigned
		if l.im.cfg.Slow != nil && l.im.cfg.Slow(s.up.Replica) && s.extensions.Add(1) <= maxExtensions {
			timer.Reset(l.im.cfg.Stall)
			return
		}
		s.cancel(cause)
	})
	timer.Reset(timeout)
	return timer
}

// recv waits for the next event. Only this wait counts toward the stall timeout, not the time to apply a large snapshot.
func (s *session) recv() (*pb.WatchEvent, error) {
	s.extensions.Store(0)
	s.timer.Reset(s.stallTimeout)
	ev, err := s.stream.Recv()
	s.timer.Stop()
	if err != nil {
		return nil, s.cause(err)
	}
	return ev, nil
}

// cause returns why a stream failed. It prefers the cause of a cancellation to the stream's own error.
func (s *session) cause(err error) error {
	if c := context.Cause(s.ctx); c != nil {
		return c
	}
	if errors.Is(err, io.EOF) {
		return errors.New("the server ended the stream")
	}
	if st, ok := status.FromError(err); ok {
		if st.Code() == codeUnheard { // a one-way partition: the upstream no longer hears this region
			return errUnheard
		}
		return errors.New(st.Message())
	}
	return err
}

// electionBeats is how many heartbeats an upstream may be without a leader, which is normal during an election.
const electionBeats = 2 // two seconds, at the default interval

// noteLeader records whether the upstream has a Raft leader, as its latest heartbeat says.
func (s *session) noteLeader(beat *pb.Heartbeat) {
	s.leaderlessBeats++
	if !beat.GetLeaderless() {
		s.leaderlessBeats = 0
	}
	if s.leaderlessBeats > electionBeats {
		wait.Wake(s.outdated)
	}
}

func (s *session) markCaughtUp() {
	s.caughtUpOnce.Do(func() { close(s.caughtUp) })
}

func (s *session) close() {
	s.timer.Stop()
	s.cancel(errClosed)
	if s.conn != nil {
		s.conn.Close()
	}
}
