package operator

import (
	"context"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/replica/diagnose"
	"github.com/federator/federator/replica/policycheck"
	"github.com/federator/federator/signals/health"
)

// The checks connect to endpoints to test whether they enforce mTLS. [Server.Examine] runs repeatedly, so it reuses a
// successful handshake: for the first interval while a user watches the health, and for the second otherwise.
const watchedHandshakeInterval, idleHandshakeInterval = 30 * time.Second, 5 * time.Minute

// Check returns the problems that this replica and the other replicas of its region find.
func (s *Server) Check(ctx context.Context, _ *pb.CheckRequest) (*pb.CheckResponse, error) {
	e := s.examine(ctx, 0) // an explicit check reuses no handshake
	out := proto.CloneOf(e.Check)
	// If the caller has canceled, the checks are incomplete, so do not store them as the health that status shows.
	if s.Health != nil && ctx.Err() == nil {
		h := s.Health.Record(e).Federation
		out.Health, out.HealthReasons = h.Level.String(), h.Texts()
	}
	return out, nil
}

// Examine runs the checks for a [health.Monitor].
func (s *Server) Examine(ctx context.Context) *health.Examination {
	if s.Health != nil && !s.Health.IsWatched() {
		return s.examine(ctx, idleHandshakeInterval)
	}
	return s.examine(ctx, watchedHandshakeInterval)
}

func (s *Server) examine(ctx context.Context, handshakeInterval time.Duration) *health.Examination {
	began := time.Now()
	var reports []diagnose.Report
	if s.Diagnostics != nil {
		reports = s.Diagnostics.AskRegion(ctx) // what the region's other replicas find
	}
	// ports is the input of the checks of mTLS and access policies. The view keeps the pointer, so it can be filled in below.
	ports := &policycheck.Ports{}
	v := s.checkSnapshot(ports)
	// Test mTLS at the endpoints of the whole region. CheckLocal, which the other replicas run, therefore skips this.
	verifier, _ := s.Trust.(policycheck.Verifier)
	ports.Handshakes = s.handshakes.Probe(ctx, v.Facts(), s.DialEndpoint, verifier, handshakeInterval)
	if s.Catalog.Conditions().Access != nil { // only access policies need these
		ports.Replicas = s.xdsClients(ctx)
		if s.RecentCalls != nil {
			ports.Calls = s.RecentCalls()
		}
	}
	v.Investigate(ctx)
	e := v.Examine(reports)
	v.FindCauses(ctx, e, reports)
	e.Began = began
	return e
}

// CheckLocal returns the problems that this replica finds by itself, for another replica of
// the region. The least severe are left out if there are too many.
func (s *Server) CheckLocal() *pb.CheckResponse {
	return s.checkSnapshot(&policycheck.Ports{}).LocalReport()
}

// Diagnostics supplies the facts that only check needs; see [diagnose.Diagnostics].
type Diagnostics interface {
	AskRegion(context.Context) []diagnose.Report
	Sources() []diagnose.Source
	ServicesInPanic() []diagnose.Panic
}

// checkSnapshot returns a view with the facts that are too expensive to collect for status.
func (s *Server) checkSnapshot(ports *policycheck.Ports) *diagnose.View {
	v := s.snapshot()
	v.Features = append(v.Features, s.snapshotForCheck(v)...)
	v.Features = append(v.Features, ports)
	if s.ProbeFault != nil {
		v.ProbeFaultSince, v.ProbeFault = s.ProbeFault()
	}
	if s.Traffic != nil {
		v.Traffic = s.Traffic()
	}
	if s.Strangers != nil {
		v.UnregisteredRegions = s.Strangers()
	}
	if s.Diagnostics != nil {
		v.Sources, v.Panics = s.Diagnostics.Sources(), s.Diagnostics.ServicesInPanic()
	}
	return v
}
