package live

import (
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/federator/federator/federation/feature/hide"
	"github.com/federator/federator/internal/api/livepb"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/signals/health"
)

const shownEpisodes, shownUrgent = 200, 30

// WatchProblems implements [livepb.LiveServer].
func (s *Server) WatchProblems(r *livepb.ProblemsRequest, stream grpc.ServerStreamingServer[livepb.Problems]) error {
	return follow(s, stream, func(*snapshot) *livepb.Problems {
		result := s.Health.Current(stream.Context())
		out := &livepb.Problems{Checked: result.Examination.Check.GetChecked(), Health: healthProto(result.Federation)}
		for _, p := range result.Examination.Check.GetProblems() {
			out.Problems = append(out.Problems, problemProto(p))
		}
		if r.GetHistory() {
			out.History = historyProto(s.Health.History())
		}
		return out
	})
}

func problemProto(p *pb.Problem) *livepb.Problem {
	out := &livepb.Problem{Problem: proto.CloneOf(p), HurtsUsers: health.HurtsUsers(p)}
	out.Problem.Found = hide.InMessage(p.GetFound())
	for _, c := range health.Commands(p.GetAction()) {
		out.Commands = append(out.Commands, &livepb.Command{Line: c.Line, Destructive: c.Destructive})
	}
	return out
}

func historyProto(episodes []health.Episode) *livepb.ProblemHistory {
	out := &livepb.ProblemHistory{Omitted: uint32(max(0, len(episodes)-shownEpisodes))}
	for _, e := range first(episodes, shownEpisodes) {
		reason := reasonProto(health.ReasonOf(e.Problem))
		episode := &livepb.Episode{
			Severity: e.Problem.GetSeverity(),
			Code:     reason.GetCode(),
			Subject:  reason.GetSubject(),
			Found:    reason.GetText(),
			Service:  reason.GetService(),
			Opened:   timestamppb.New(e.Opened),
		}
		if !e.Cleared.IsZero() {
			episode.Cleared = timestamppb.New(e.Cleared)
		}
		out.Episodes = append(out.Episodes, episode)
	}
	return out
}

// addUrgent lists the problems that make calls fail. The health of the federation has room for only a few reasons.
func addUrgent(out *livepb.Overview, problems []*pb.Problem) {
	for _, p := range problems {
		if !health.HurtsUsers(p) {
			continue
		}
		out.TotalUrgent++
		if len(out.Urgent) < shownUrgent {
			out.Urgent = append(out.Urgent, reasonProto(health.ReasonOf(p)))
		}
	}
}
