package operator

import (
	"context"

	"github.com/federator/federator/internal/feature/health"
	"github.com/federator/federator/peering/pb"
)

// Status returns the state of the federation as this replica sees it.
func (s *Server) Status(ctx context.Context, _ *pb.StatusRequest) (*pb.StatusResponse, error) {
	var result *health.Result
	if s.Health != nil {
		result = s.Health.Current(ctx) // this may wait briefly, so it precedes the snapshot
	}
	v := s.snapshot()
	out := v.Status()
	out.Build = version(v.CommonProtocol)
	if result != nil {
		result.WriteStatus(out)
	}
	return out, nil
}
