package operator

import (
	"context"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/failover/drillrun"
	"github.com/federator/federator/internal/api/pb"
)

func (s *Server) drills() *drillrun.Service {
	return &drillrun.Service{Store: s.Store(), Random: s.Random, MeasuredTraffic: s.MeasuredTraffic, CallGraph: s.CallGraph, Polls: s.Polls}
}

// PlanDrill says where traffic would go during a drill, and what would break.
func (s *Server) PlanDrill(ctx context.Context, r *pb.PlanDrillRequest) (*pb.PlanDrillResponse, error) {
	return s.drills().PlanDrill(ctx, r)
}

// StartDrill starts a drill, unless its plan is unsafe.
func (s *Server) StartDrill(ctx context.Context, r *pb.StartDrillRequest) (*pb.DrillInfo, error) {
	return s.drills().StartDrill(ctx, r)
}

// StopDrill stops a drill in all regions. Any region can do so.
func (s *Server) StopDrill(ctx context.Context, r *pb.StopDrillRequest) (*pb.DrillInfo, error) {
	return s.drills().StopDrill(ctx, r)
}

// ExtendDrill extends the hold phase of a drill.
func (s *Server) ExtendDrill(ctx context.Context, r *pb.ExtendDrillRequest) (*pb.DrillInfo, error) {
	return s.drills().ExtendDrill(ctx, r)
}

// ListDrills lists all drills that are kept, the newest first.
func (s *Server) ListDrills(ctx context.Context, r *pb.ListDrillsRequest) (*pb.ListDrillsResponse, error) {
	return s.drills().ListDrills(ctx, r)
}

// GetDrill returns one drill.
func (s *Server) GetDrill(ctx context.Context, r *pb.GetDrillRequest) (*pb.DrillInfo, error) {
	return s.drills().GetDrill(ctx, r)
}

// ReportDrill reports what happened in a drill.
func (s *Server) ReportDrill(ctx context.Context, r *pb.ReportDrillRequest) (*pb.ReportDrillResponse, error) {
	return s.drills().ReportDrill(ctx, r)
}

// OpenGate opens a gate for a limited time. The caller must be one of its operators.
func (s *Server) OpenGate(ctx context.Context, r *pb.OpenGateRequest) (*pb.GateInfo, error) {
	return s.drills().OpenGate(ctx, r)
}

// CloseGate closes a gate at once; drills that need it end.
func (s *Server) CloseGate(ctx context.Context, r *pb.CloseGateRequest) (*pb.GateInfo, error) {
	return s.drills().CloseGate(ctx, r)
}

// ListGates lists the gates, including those that a policy requires and that do not exist.
func (s *Server) ListGates(ctx context.Context, r *pb.ListGatesRequest) (*pb.ListGatesResponse, error) {
	return s.drills().ListGates(ctx, r)
}

// ListSchedules lists schedules, when each is due and how its last drill went.
func (s *Server) ListSchedules(ctx context.Context, r *pb.ListSchedulesRequest) (*pb.ListSchedulesResponse, error) {
	return s.drills().ListSchedules(ctx, r)
}

// RunSchedule starts a schedule's drill now, ignoring its times.
func (s *Server) RunSchedule(ctx context.Context, r *pb.RunScheduleRequest) (*pb.DrillInfo, error) {
	return s.drills().RunSchedule(ctx, r)
}

// BriefDrills returns up to limit drills, the newest first. The caller passes all services.
func (s *Server) BriefDrills(services []*catalog.Service, limit int) []*pb.DrillInfo {
	return s.drills().BriefDrills(services, limit)
}

// DrillVerdicts returns the verdicts of the ended drills among the newest limit, by their IDs.
func (s *Server) DrillVerdicts(limit int) map[string]string { return s.drills().DrillVerdicts(limit) }
