package live

import (
	"cmp"
	"slices"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/federator/federator/federation/feature/hide"
	"github.com/federator/federator/internal/api/livepb"
)

// WatchAudit implements [livepb.LiveServer].
func (s *Server) WatchAudit(r *livepb.AuditRequest, stream grpc.ServerStreamingServer[livepb.Audit]) error {
	if r.GetLimit() > maxRows {
		return status.Errorf(codes.InvalidArgument, "expected a limit of at most %d, found %d", maxRows, r.GetLimit())
	}
	limit := int(cmp.Or(r.GetLimit(), defaultRows))
	return follow(s, stream, func(*snapshot) *livepb.Audit {
		all := s.audit.get(s.recentAudit)
		return &livepb.Audit{ByPeople: first(all.GetByPeople(), limit), Automatic: first(all.GetAutomatic(), limit)}
	})
}

func (s *Server) recentAudit() *livepb.Audit {
	byPeople, automatic := s.Operator.RecentAudit(maxRows)
	for _, e := range slices.Concat(byPeople, automatic) {
		hide.InAudit(e)
	}
	return &livepb.Audit{ByPeople: byPeople, Automatic: automatic}
}
