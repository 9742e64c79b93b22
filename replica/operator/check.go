package operator

import (
	"context"
	"time"

	"github.com/federator/federator/dataplane/sidecar"
	"github.com/federator/federator/replica/xdsclients"

	"google.golang.org/protobuf/proto"

	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/federation/state"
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
	if ctx.Err() == nil {
		h := s.Health.Record(e).Federation
		out.Health, out.HealthReasons = h.Level.String(), h.Texts()
	}
	return out, nil
}

// Examine runs the checks for a [health.Monitor].
func (s *Server) Examine(ctx context.Context) *health.Examination {
	if !s.Health.IsWatched() {
		return s.examine(ctx, idleHandshakeInterval)
	}
	return s.examine(ctx, watchedHandshakeInterval)
}

func (s *Server) examine(ctx context.Context, handshakeInterval time.Duration) *health.Examination {
	began := time.Now()
	reports := s.Facts.AskRegion(ctx)
	// ports is the input of the checks of mTLS and access policies. The view keeps the pointer, so it can be filled in below.
	ports := &policycheck.Ports{}
	v := s.checkSnapshot(ports)
	// Test mTLS at the endpoints of the whole region. CheckLocal, which the other replicas run, therefore skips this.
	ports.Handshakes = s.handshakes.Probe(ctx, v.Facts(), s.DialEndpoint, s.Trust, handshakeInterval)
	if s.Catalog.Conditions().Access != nil { // only access policies need these
		ports.Replicas = s.xdsClients(ctx)
		ports.Calls = s.Facts.RecentCalls()
	}
	e := v.Examine(ctx, reports)
	e.Began = began
	return e
}

// LostRegions returns the problems of unreachable regions, without asking any other replica.
func (s *Server) LostRegions() []*pb.Problem {
	v := s.briefSnapshot(s.Catalog.Services())
	v.Trust = s.Trust.List() // a region that was removed gets other advice
	v.CountServices()
	return feature.Visible(v.CheckReach(), v.Now)
}

// CheckLocal returns the problems that this replica finds by itself, for another replica of
// the region. The least severe are left out if there are too many.
func (s *Server) CheckLocal() *pb.CheckResponse {
	return s.checkSnapshot(&policycheck.Ports{}).LocalReport()
}

// checkSnapshot returns a view with the facts that are too expensive to collect for status.
func (s *Server) checkSnapshot(ports *policycheck.Ports) *diagnose.View {
	v := s.snapshot()
	s.Facts.AddForCheck(v)
	s.Raft.Read(func(st *state.State) { v.Audit = st.Audit(0) })
	policies := &policycheck.Snapshot{
		Refusals:        v.Refusals,
		Policies:        s.Catalog.ClusterPolicies(),
		TrafficStatuses: s.Ingress.TrafficStatuses(s.Catalog),
		AccessStatuses:  sidecar.AccessStatuses(s.Catalog, s.Sidecars.Directory(), s.Self.Cluster, s.TrustDomain),
	}
	v.Features = append(v.Features, policies, &xdsclients.ServerSnapshot{XDS: v.XDS}, ports)
	return v
}
