package live

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/ingress"
	"github.com/federator/federator/internal/api/livepb"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/api/plaintextpb"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/kinds/egress/external"
	"github.com/federator/federator/locality"
	"github.com/federator/federator/mesh/localcatalog"
	"github.com/federator/federator/signals/health"
)

const (
	maxStreams = 256
	// refreshEvery is how often a view is built for what the catalog does not report, such as time.
	refreshEvery = time.Second
	// After building a view, a stream pauses for pauseFactor times as long, within these bounds.
	pauseFactor        = 150
	minPause, maxPause = 200 * time.Millisecond, 700 * time.Millisecond
	// askTimeout limits how long an unreachable replica delays a view.
	askTimeout = 2 * time.Second
	// batchPause lets the catalog's changes accumulate.
	batchPause = 100 * time.Millisecond
)

// Operator is the part of the operator API that the views include.
type Operator interface {
	BriefStatus(services []*catalog.Service) *pb.StatusResponse
	BriefDrills(services []*catalog.Service, limit int) []*pb.DrillInfo
	DrillVerdicts(limit int) map[string]string
	RecentAudit(limit int) (byPeople, automatic []*pb.AuditEntry)
	Endpoints(context.Context, *pb.EndpointsRequest) (*pb.EndpointsResponse, error)
	Resolve(context.Context, *pb.ResolveRequest) (*pb.ResolveResponse, error)
}

// Config holds the dependencies of a [Server].
type Config struct {
	Catalog     *catalog.Catalog
	Operator    Operator
	TrustDomain string
	// Zone is the DNS zone.
	Zone string
	// Health is the source of every level of health in the views.
	Health   *health.Monitor
	Ingress  ingress.Directory
	External *external.Directory
	// XDSServers returns the region's replicas with their xDS clients.
	XDSServers func(context.Context) []*pb.XDSServer
	// Pods has the pods of the replica's cluster. It is nil unless sidecars are enabled there.
	Pods *localcatalog.Catalog
	// Plaintext returns the calls that Envoys have seen in plaintext, and which reports are missing.
	Plaintext func() (calls []*livepb.PlaintextCall, gaps []string)
	// PlaintextCallers returns the programs that have called the region's sidecars in plaintext, and which may be missing.
	PlaintextCallers func(context.Context) (callers []*plaintextpb.Caller, gaps []string)
	// Ramp returns the share of a service's recovering capacity that is in use.
	Ramp func(catalog.ServiceName) locality.Factors
	// RequireRole returns an error unless the caller has the role.
	RequireRole func(context.Context, catalog.Role) error
	// StaleReason says why this replica is not up to date, or returns "".
	StaleReason func(context.Context) string
}

// Server implements [livepb.LiveServer]. Its streams send only while [Server.Run] runs.
type Server struct {
	livepb.UnimplementedLiveServer
	Config
	streams atomic.Int32
	stopped chan struct{}
	flows   flowCache

	verdicts    shared[map[string]string]
	audit       shared[*livepb.Audit]
	envoys      shared[envoyList]
	coverage    shared[*livepb.Coverage]
	maintenance shared[*livepb.Maintenance]

	mu      sync.Mutex
	index   index
	changed chan struct{} // closed and replaced when the index changes
}

// New returns a server.
func New(c Config) *Server {
	return &Server{Config: c, stopped: make(chan struct{}), changed: make(chan struct{})}
}

// Run follows the catalog until ctx ends, and then ends all streams.
func (s *Server) Run(ctx context.Context) error {
	defer close(s.stopped)
	watch := s.Catalog.Watch()
	defer watch.Close()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-watch.Changed():
		}
		s.mu.Lock()
		s.index.update(s.Catalog, watch.Take(), time.Now())
		close(s.changed)
		s.changed = make(chan struct{})
		s.mu.Unlock()
		wait.For(ctx, batchPause)
	}
}

// current returns the latest snapshot, which is nil at first, and a channel that is closed when
// there is a newer one.
func (s *Server) current() (*snapshot, <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.index.snapshot(), s.changed
}

// follow sends the view that build returns whenever it differs from the one before.
func follow[View any, Message interface {
	*View
	proto.Message
}](s *Server, stream grpc.ServerStreamingServer[View], build func(*snapshot) Message) error {
	defer s.streams.Add(-1)
	if s.streams.Add(1) > maxStreams {
		return status.Errorf(codes.ResourceExhausted, "this replica already streams %d views; close some pages, or use another replica", maxStreams)
	}
	ctx := stream.Context()
	var sent Message
	for {
		began := time.Now()
		latest, changed := s.current()
		if latest != nil {
			view := build(latest)
			pause := min(max(pauseFactor*time.Since(began), minPause), maxPause)
			if sent == nil || !proto.Equal(sent, view) {
				if err := stream.Send(view); err != nil {
					return err
				}
				sent = view
			}
			wait.For(ctx, pause)
		}
		select {
		case <-ctx.Done():
			return status.FromContextError(ctx.Err()).Err()
		case <-s.stopped:
			return status.Error(codes.Unavailable, "the replica is stopping")
		case <-changed:
		case <-time.After(refreshEvery - time.Since(began)):
		}
	}
}
