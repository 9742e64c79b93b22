package live

import (
	"cmp"
	"slices"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/federation/feature/hide"
	"github.com/federator/federator/internal/api/livepb"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/signals/health"
)

const (
	maxNodes, maxNodeName = 1000, 1024
	// maxReasonText limits the text of a reason, in characters. The problem has all of it.
	maxReasonText = 300
)

func healthProto(h health.Health) *livepb.Health {
	out := &livepb.Health{Level: h.Level.String(), MoreReasons: uint32(h.More)}
	for _, r := range h.Reasons {
		out.Reasons = append(out.Reasons, reasonProto(r))
	}
	return out
}

func reasonProto(r health.Reason) *livepb.Reason {
	return &livepb.Reason{
		Level: r.Level.String(), Code: r.Code, Subject: r.Subject, Service: r.Service,
		Text: brief.Characters(hide.InMessage(r.Text), maxReasonText),
	}
}

// trafficProto returns nil if no client has reported traffic to the destination.
func trafficProto(result *health.Result, to health.Destination) *livepb.Traffic {
	t, reported := result.Examination.Traffic[to]
	if !reported {
		return nil
	}
	return &livepb.Traffic{
		RequestsPerSecond: perSecond(t.Requests, t), ErrorRate: shareOf(t.Errors, t.Requests),
		P50Seconds: t.P50.Seconds(), P95Seconds: t.P95.Seconds(), P99Seconds: t.P99.Seconds(),
		ConnectionsPerSecond: perSecond(t.Connections, t), ConnectionFailureRate: shareOf(t.Failures, t.Connections),
		RefusedRate: shareOf(t.Refused+t.RefusedConnections, t.Requests+t.Connections),
	}
}

func perSecond(count uint64, t health.Traffic) float64 {
	return float64(count) / max(1, t.Period.Seconds())
}

func shareOf(part, all uint64) float64 { return float64(part) / float64(max(1, all)) }

// addHealth adds the health of the federation, and of the regions and clusters in the overview's status.
func addHealth(out *livepb.Overview, result *health.Result) {
	result.WriteStatus(out.Status)
	out.Status.HealthReasons = nil // they may quote hidden values
	out.Health = healthProto(result.Federation)
	out.RegionHealth, out.ClusterHealth = map[string]*livepb.Health{}, map[string]*livepb.Health{}
	for _, r := range out.Status.GetRegions() {
		if !r.GetRemoved() {
			out.RegionHealth[r.GetName()] = healthProto(result.Region(r.GetName()))
		}
	}
	for _, c := range out.Status.GetClusters() {
		out.ClusterHealth[c.GetName()] = healthProto(result.Cluster(c.GetName()))
	}
	out.ServicesByLevel = map[string]uint32{}
	out.ProblemsBySeverity = map[string]uint32{}
	for level, count := range result.ServicesByLevel {
		out.ServicesByLevel[health.Level(level).String()] = uint32(count)
	}
	for _, p := range result.Examination.Check.GetProblems() {
		out.ProblemsBySeverity[p.GetSeverity()]++
	}
	addUrgent(out, result.Examination.Check.GetProblems())
	if began := result.Examination.Began; !began.IsZero() {
		out.Checked = timestamppb.New(began)
	}
}

// WatchHealth implements [livepb.LiveServer].
func (s *Server) WatchHealth(r *livepb.HealthRequest, stream grpc.ServerStreamingServer[livepb.HealthList]) error {
	if len(r.GetServices()) > maxNodes || len(r.GetExternalServices()) > maxNodes {
		return status.Errorf(codes.InvalidArgument, "expected at most %d services and as many external services", maxNodes)
	}
	if slices.ContainsFunc(slices.Concat(r.GetServices(), r.GetExternalServices()), func(name string) bool { return len(name) > maxNodeName }) {
		return status.Errorf(codes.InvalidArgument, "expected names of at most %d bytes", maxNodeName)
	}
	return follow(s, stream, func(latest *snapshot) *livepb.HealthList {
		result := s.Health.Current(stream.Context())
		out := &livepb.HealthList{Services: map[string]*livepb.NodeHealth{}, ExternalServices: map[string]*livepb.NodeHealth{}}
		// A caller's name need not be that of a service. It then parses as the zero name, whose health is unknown.
		for _, written := range r.GetServices() {
			name, _ := catalog.ParseServiceName(written)
			node := &livepb.NodeHealth{Health: healthProto(result.Service(name)), Exported: latest.find(name) != nil}
			if !node.Exported {
				node.Health = cmp.Or(s.healthOfAccount(stream.Context(), result, traffic.Name(name)), node.Health)
			}
			out.Services[written] = node
		}
		for _, written := range r.GetExternalServices() {
			name, _ := catalog.ParseServiceName(written)
			out.ExternalServices[written] = &livepb.NodeHealth{Health: healthProto(result.External(name))}
		}
		return out
	})
}
