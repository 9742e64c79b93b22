package replication

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/wait"
)

// Caller identifies the client of a stream, by its certificate.
type Caller struct{ Region, Replica string }

// ServerConfig configures a [Server]. Fields without a default are required.
type ServerConfig struct {
	// Region and Replica identify the serving replica.
	Region, Replica string
	Exports         Exports
	// Caller returns the client of a call, from the TLS connection.
	Caller func(context.Context) (Caller, error)
	// Removed reports whether an epoch of a region was removed from the
	// federation; nil means that none was.
	Removed func(region string, epoch uint64) bool
	// Heard is called with the addresses that a caller advertises. Optional.
	Heard func(caller Caller, peerAddress, gossipAddress string)
	// Evidence returns when an imported region was last heard from, so that relayed streams can report their age; see
	// [Importer.Evidence]. If it is nil, regions count as never heard from.
	Evidence func(region string) time.Time
	// Unheard reports whether a region has become unreachable, in which case streams to it are
	// closed; see [codeUnheard]. Optional.
	Unheard func(region string) bool
	// Leaderless reports whether this replica's copy of a region gets no changes from a Raft leader. Optional.
	Leaderless func(region string) bool
	// Contradicted is called when a caller has a version of the local region that this replica has not reached. It is also
	// called, with forked set, if their records differ at the same version. It reports whether the claim will be examined, and
	// may thus start a new epoch. It is optional, and must not block.
	Contradicted func(callerRegion string, held catalog.Version, forked bool) (examined bool)
	// NeverSent is called before each stream of the local region to another one. It reports whether the caller holds a version that it
	// cannot have from the region's present history. Optional.
	NeverSent func(callerRegion string, held catalog.Version) bool

	Logger     *slog.Logger          // default: discard
	Registerer prometheus.Registerer // default: none
	Now        func() time.Time      // default: time.Now
	// Heartbeat is the interval between heartbeats on a stream (default 1 s).
	Heartbeat time.Duration
	// SendTimeout is how long a consumer may stop reading before its stream is ended (default 30 s).
	SendTimeout time.Duration
	// MaxStreams bounds the streams served at once (default 1024).
	MaxStreams int
}

// Server serves regions to other replicas. It implements pb.ReplicationServer.
type Server struct {
	pb.UnimplementedReplicationServer
	cfg     ServerConfig
	streams atomic.Int64
	metrics *serverMetrics
}

// NewServer returns a server. It fails only if its metrics cannot be registered.
func NewServer(cfg ServerConfig) (*Server, error) {
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	if cfg.Removed == nil {
		cfg.Removed = func(string, uint64) bool { return false }
	}
	if cfg.Evidence == nil {
		cfg.Evidence = func(string) time.Time { return time.Time{} }
	}
	if cfg.Unheard == nil {
		cfg.Unheard = func(string) bool { return false }
	}
	if cfg.Leaderless == nil {
		cfg.Leaderless = func(string) bool { return false }
	}
	if cfg.Contradicted == nil {
		cfg.Contradicted = func(string, catalog.Version, bool) bool { return false }
	}
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	cfg.Heartbeat = cmp.Or(cfg.Heartbeat, time.Second)
	cfg.SendTimeout = cmp.Or(cfg.SendTimeout, 30*time.Second)
	cfg.MaxStreams = cmp.Or(cfg.MaxStreams, 1024)
	s := &Server{cfg: cfg}
	var err error
	s.metrics, err = newServerMetrics(cfg.Registerer, func() float64 { return float64(s.streams.Load()) })
	return s, err
}

// Watch implements pb.ReplicationServer.
func (s *Server) Watch(req *pb.WatchRequest, stream grpc.ServerStreamingServer[pb.WatchEvent]) error {
	defer s.streams.Add(-1)
	if s.streams.Add(1) > int64(s.cfg.MaxStreams) {
		return status.Errorf(codes.ResourceExhausted, "the limit of %d streams is reached; use another replica", s.cfg.MaxStreams)
	}
	caller, err := s.admit(stream.Context(), req)
	if err != nil {
		return err
	}
	// The hello announces the version that was compared. If the region reached the caller's version in between, a later one would
	// make the caller accept a history that nobody has compared with its own.
	version := s.cfg.Exports.Version(req.GetRegion())
	forked, err := s.compareHistory(caller, req, version)
	if err != nil {
		return err
	}
	return s.guard(stream.Context(), &watch{
		server:  s,
		region:  req.GetRegion(),
		relayed: req.GetRegion() != s.cfg.Region,
		stream:  stream,
		caller:  caller,
		epoch:   req.GetCallerEpoch(),
		first:   version,
		held:    VersionFromPB(req.GetFrom()),
		full:    req.GetFull() || forked,
	})
}

// compareHistory reports whether a caller's copy of the local region has forked from this replica's, so that no delta
// applies to it. If the copy has forked or is ahead, this region may have been put back from an old copy of its data, which
// Contradicted is told. Only callers from other regions that are still members count.
//
// A forked copy may be the only one that still has the lost changes, and a snapshot of the same epoch would overwrite it. So the
// stream is refused until the new epoch has begun, before which the caller saves its copy. A caller that is ahead ends the
// stream itself.
func (s *Server) compareHistory(caller Caller, req *pb.WatchRequest, version catalog.Version) (forked bool, err error) {
	region, held := req.GetRegion(), VersionFromPB(req.GetFrom())
	if region != s.cfg.Region || caller.Region == region || s.cfg.Removed(caller.Region, req.GetCallerEpoch()) {
		return false, nil
	}
	forked = s.cfg.NeverSent != nil && s.cfg.NeverSent(caller.Region, held)
	if d, ok := s.cfg.Exports.(digester); ok && !forked {
		forked = d.forkedAt(region, held, req.GetDigest())
	}
	if !forked && held.Compare(version) <= 0 {
		return false, nil
	}
	if examined := s.cfg.Contradicted(caller.Region, held, forked); examined && forked {
		return true, status.Errorf(codes.Unavailable,
			"region %q has other records at version %s: its data directory was put back from a copy, and it is about to start a new epoch",
			region, held)
	}
	return forked, nil
}

// admit authorizes a request.
func (s *Server) admit(ctx context.Context, req *pb.WatchRequest) (Caller, error) {
	caller, err := s.cfg.Caller(ctx)
	if err != nil {
		return caller, status.Errorf(codes.Unauthenticated, "replication is for replicas of the federation: %v", err)
	}
	if peer, gossip := req.GetCallerPeerAddress(), req.GetCallerGossipAddress(); s.cfg.Heard != nil && isAddress(peer) && isAddress(gossip) {
		s.cfg.Heard(caller, peer, gossip)
	}
	if err := catalog.ValidateLabel("region", req.GetRegion()); err != nil {
		return caller, status.Error(codes.InvalidArgument, err.Error())
	}
	if req.GetRegion() != s.cfg.Region && caller.Region != s.cfg.Region {
		return caller, status.Errorf(codes.PermissionDenied,
			"replica %q of region %q asked region %q for the data of region %q, but replicas relay only within their own region; ask a replica of %q",
			caller.Replica, caller.Region, s.cfg.Region, req.GetRegion(), req.GetRegion())
	}
	if s.cfg.Exports.Version(req.GetRegion()) == (catalog.Version{}) {
		return caller, status.Errorf(codes.NotFound, "region %q is not known here yet", req.GetRegion())
	}
	return caller, nil
}

func isAddress(s string) bool {
	host, port, err := net.SplitHostPort(s)
	return err == nil && len(s) <= maxText && host != "" && port != ""
}

// codeUnheard ends a stream to a region from which nothing arrives. In a one-way partition,
// our data still reaches that region for as long as TCP retransmits, and makes this region
// look reachable. This code tells the consumer that the link does not work in both directions.
const codeUnheard = codes.Aborted

var (
	errSlowConsumer = errors.New("the receiver stopped reading the stream")
	errUnheard      = errors.New("nothing arrives there from this region any more")
)

// reachabilityCheckInterval is how often a stream checks that its consumer's region is reachable.
const reachabilityCheckInterval = 200 * time.Millisecond

// guard runs a watch, and ends it when the consumer stops reading or its region becomes
// unreachable. The watch is then blocked in Send, which only returning from the handler can
// interrupt.
func (s *Server) guard(ctx context.Context, w *watch) error {
	done := make(chan error, 1)
	go func() { done <- w.run(ctx) }()
	ticker := time.NewTicker(s.cfg.SendTimeout)
	defer ticker.Stop()
	nextCheck := wait.NextPoll(ctx, reachabilityCheckInterval)
	// Only a change to unreachable ends the stream. A region that opens one while it counts as unreachable is recovering.
	unreachable := s.unreachable(w.caller)
	for sentAtLastTick := int64(-1); ; {
		select {
		case err := <-done:
			return err
		case <-ctx.Done():
			return status.FromContextError(ctx.Err()).Err()
		case <-nextCheck:
			nextCheck = wait.NextPoll(ctx, reachabilityCheckInterval)
			wasUnreachable := unreachable
			unreachable = s.unreachable(w.caller)
			if unreachable && !wasUnreachable {
				return status.Error(codeUnheard, errUnheard.Error())
			}
		case <-ticker.C:
			sent := w.sent.Load()
			if sent == sentAtLastTick { // not even a heartbeat was sent for a whole SendTimeout
				s.cfg.Logger.Warn("replication stream ended", "region", w.region, "error", errSlowConsumer)
				return status.Error(codes.DeadlineExceeded, errSlowConsumer.Error())
			}
			sentAtLastTick = sent
		}
	}
}

func (s *Server) unreachable(c Caller) bool {
	return c.Region != s.cfg.Region && s.cfg.Unheard(c.Region)
}
